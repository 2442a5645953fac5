"""Compares a manifest with the present StatefulSet, for a user who may not ask the API server with a dry run.

The API server adds defaults, so a manifest never equals what it has stored. A difference that this module does not
know to be a default counts as a change.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from fractions import Fraction
from typing import Any

from zkprov.kubernetes.model.documents import Document

_IMMUTABLE = ("serviceName", "selector", "podManagementPolicy", "volumeClaimTemplates")
_CONTAINER = {"terminationMessagePath": "/dev/termination-log", "terminationMessagePolicy": "File"}
_PROBE = {
    "failureThreshold": 3,
    "initialDelaySeconds": 0,
    "periodSeconds": 10,
    "successThreshold": 1,
    "timeoutSeconds": 1,
}
_DEFAULTS: dict[str, Document] = {
    "": {"podManagementPolicy": "OrderedReady"},
    "spec": {
        "dnsPolicy": "ClusterFirst",
        "hostIPC": False,
        "hostNetwork": False,
        "hostPID": False,
        "restartPolicy": "Always",
        "schedulerName": "default-scheduler",
        "terminationGracePeriodSeconds": 30,
        "volumeMode": "Filesystem",
    },
    **dict.fromkeys(("containers", "initContainers"), _CONTAINER),
    **dict.fromkeys(("livenessProbe", "readinessProbe", "startupProbe"), _PROBE),
    **{volume: {"defaultMode": 0o644} for volume in ("configMap", "secret", "projected", "downwardAPI")},
    "fieldRef": {"apiVersion": "v1"},
    "httpGet": {"path": "/", "scheme": "HTTP"},
    "ports": {"protocol": "TCP"},
    "resourceFieldRef": {"divisor": "0"},
    "volumeClaimTemplates": {"apiVersion": "v1", "kind": "PersistentVolumeClaim", "status": {"phase": "Pending"}},
    "volumeMounts": {"readOnly": False},
}
"""The field that has an object, or a list of them → the defaults in that object."""
_FREE_MAPS = ("labels", "annotations", "nodeSelector", "matchLabels")
"""An empty value counts in them."""
_EMPTY_COUNTS = ("affinity", "labelSelector", "namespaceSelector", "lifecycle")
"""The API server stores these objects even if they are empty, and does not add them."""
_QUANTITY = re.compile(r"([0-9]{1,20}(?:\.[0-9]{1,9})?)(m|k|[KMGT]i|[MGT])?")
_FACTORS: dict[str | None, Fraction | int] = {
    None: 1,
    "m": Fraction(1, 1000),
    **{unit: 1000**power for power, unit in enumerate(("k", "M", "G", "T"), start=1)},
    **{unit: 1024**power for power, unit in enumerate(("Ki", "Mi", "Gi", "Ti"), start=1)},
}


def has_same_template(wanted: Document, live: Document) -> bool:
    """`wanted`: a StatefulSet from a manifest. `live`: the same one from the API server."""
    return bool(_plain(wanted["spec"]).get("template") == _plain(live["spec"]).get("template"))


def changed_immutable_fields(wanted: Document, live: Document) -> tuple[str, ...]:
    """The fields of `spec` that only a new StatefulSet can have."""
    new, old = _plain(wanted["spec"]), _plain(live["spec"])
    return tuple(field for field in _IMMUTABLE if new.get(field) != old.get(field))


def _plain(value: Any, field: str = "") -> Any:
    """`value` without defaults and empty parts, and with each quantity as a number."""
    if isinstance(value, list):
        return [_plain(item, field) for item in value]
    if not isinstance(value, Mapping) or field in _FREE_MAPS:
        return value
    if field in ("limits", "requests"):
        return {name: _amount(quantity) for name, quantity in value.items()}

    defaults = dict(_DEFAULTS.get(field, {}))
    if "image" in value:
        defaults["imagePullPolicy"] = _pull_policy_for(str(value["image"]))
    if "serviceAccountName" in value:
        defaults["serviceAccount"] = value["serviceAccountName"]
    stated = {name: _plain(item, name) for name, item in value.items() if item != defaults.get(name)}
    counting = (*_EMPTY_COUNTS, "securityContext") if field != "spec" else _EMPTY_COUNTS
    return {name: item for name, item in stated.items() if item not in (None, "", [], {}) or name in counting}


def _pull_policy_for(image: str) -> str:
    name = image.rpartition("/")[2]
    return "Always" if ":" not in name or name.partition("@")[0].endswith(":latest") else "IfNotPresent"


def _amount(quantity: object) -> object:
    """The number for `0.5` or `500m`; any other value as it is."""
    match = _QUANTITY.fullmatch(str(quantity))
    return Fraction(match[1]) * _FACTORS[match[2]] if match else quantity
