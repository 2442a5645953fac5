"""The `spec` that a StatefulSet has once a manifest is applied, still without the defaults of the API server.

kubectl, Helm and server-side apply all remove a field that the former manifest had, and leave one that an operator has
set manually. The `managedFields` of the StatefulSet say which command has set each field.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any

from zkprov.kubernetes.model.documents import Document, without_nulls

LAST_APPLIED = "kubectl.kubernetes.io/last-applied-configuration"

_EDITORS = {f"kubectl-{command}" for command in ("edit", "patch", "set", "rollout")}
_RESTARTED: Document = {"f:template": {"f:metadata": {"f:annotations": {"f:kubectl.kubernetes.io/restartedAt": {}}}}}
"""Dashboards set this annotation too."""


def applied(wanted: Document, live: Document) -> Document:
    """`wanted`: a StatefulSet from a manifest. `live`: the same one from the API server."""
    former = last_applied_spec(live)
    edits = [fields for entry, fields in _managed_fields(live) if entry.get("manager") in _EDITORS]
    spec = wanted["spec"]
    for fields in (*edits, _RESTARTED):
        # Any manifest may have had `replicas`, whichever command has scaled since.
        others = {key: inner for key, inner in fields.items() if key != "f:replicas"}
        spec = _with_edits(spec, live["spec"], others, former)
    if spec.get("replicas") is None and former and "replicas" not in former:
        spec = {**spec, "replicas": live["spec"].get("replicas")}
    return {**wanted, "spec": without_nulls(spec)}


def may_keep_rolling_update(wanted: Document, live: Document) -> bool:
    """Whether the field `rollingUpdate` may stay although `wanted` has none. The API server adds it as a default.

    A patch removes it if it is null, or if the former manifest had it. Server-side apply removes it only if it is
    omitted, and if the former manifest had it.
    """
    stated = _strategy_in(wanted["spec"])
    if _strategy_in(live["spec"]).get("rollingUpdate") is None or stated.get("rollingUpdate") is not None:
        return False
    is_null = "rollingUpdate" in stated
    for entry, fields in _managed_fields(live):
        if entry.get("operation") == "Apply" and "f:selector" in fields:
            return is_null or "f:rollingUpdate" not in fields.get("f:updateStrategy", {})
    return not is_null and "rollingUpdate" not in _strategy_in(last_applied_spec(live))


def last_applied_spec(live: Document) -> Document:
    """That of the former manifest, as `kubectl apply` and Argo CD record it; empty if there is no such record."""
    annotations = live["metadata"].get("annotations") or {}
    try:
        return dict(json.loads(annotations[LAST_APPLIED])["spec"])
    except (KeyError, TypeError, ValueError, RecursionError):
        return {}


def _strategy_in(spec: Document) -> Document:
    return spec.get("updateStrategy") or {}


def _managed_fields(live: Document) -> list[tuple[Document, Document]]:
    """Each writer of the StatefulSet, with the fields of `spec` that it has set."""
    entries = live["metadata"].get("managedFields") or ()
    return [(entry, entry.get("fieldsV1", {}).get("f:spec", {})) for entry in entries]


def _with_edits(wanted: Any, live: Any, edited: Document, former: Any) -> Any:
    """`wanted`, with those `edited` fields of `live` that it omits, and that the `former` manifest omitted too."""
    if isinstance(wanted, list) and isinstance(live, list):
        return _with_edited_items(wanted, live, edited, former if isinstance(former, list) else [])
    if not isinstance(wanted, Mapping) or not isinstance(live, Mapping):
        return wanted
    former = former if isinstance(former, Mapping) else {}
    result = dict(wanted)
    for key, inner in edited.items():
        name = key.removeprefix("f:")
        if name not in live:
            continue
        if name in wanted:
            result[name] = _with_edits(wanted[name], live[name], inner, former.get(name))
        elif name in former:
            continue
        elif not inner:
            result[name] = live[name]
        elif kept := _with_edits(type(live[name])(), live[name], inner, None):
            result[name] = kept
    return result


def _with_edited_items(wanted: list[Any], live: list[Any], edited: Document, former: list[Any]) -> list[Any]:
    """An item has a key such as `k:{"name":"zookeeper"}`. Its field `.` says that the editor has added the item."""
    result = list(wanted)
    by_item = {key.removeprefix("k:"): inner for key, inner in edited.items() if key.startswith("k:")}
    for position, present in enumerate(live):
        for key, inner in by_item.items():
            identity = json.loads(key)
            if _item_with(identity, [present]) is None:
                continue
            earlier = _item_with(identity, former)
            if (stated := _item_with(identity, result)) is not None:
                result[result.index(stated)] = _with_edits(stated, present, inner, earlier)
            elif "." in inner and earlier is None:
                result.insert(position, present)
    return result


def _item_with(identity: Document, items: list[Any]) -> Document | None:
    """A manifest may omit a part of the identity that has a default, such as the protocol of a port."""
    mappings = [item for item in items if isinstance(item, Mapping)]
    return next(
        (item for item in mappings if all(item.get(key, value) == value for key, value in identity.items())), None
    )
