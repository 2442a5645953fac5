"""One StatefulSet in a cluster, and its pods."""

from __future__ import annotations

from functools import cache

from zkprov.kubernetes.connect.api import KubernetesApi
from zkprov.kubernetes.connect.errors import ApiError, Failure
from zkprov.kubernetes.connect.login import log_in
from zkprov.kubernetes.connect.resources import Object, Resource
from zkprov.kubernetes.connect.wire import Wire
from zkprov.kubernetes.model.objects import ObjectKind, Reference
from zkprov.kubernetes.model.statefulset import read_statefulset
from zkprov.model.errors import BadInput
from zkprov.model.inventory.statefulset_source import StatefulSetName
from zkprov.model.limits import REPLICAS

MOST_NAMES_SHOWN = 10
_RESOURCES = {ObjectKind.CONFIG_MAP: Resource.CONFIG_MAP, ObjectKind.SECRET: Resource.SECRET}


class StatefulSetAccess:
    """Each method asks the API server again, and raises `ApiError` if that fails."""

    def __init__(self, name: StatefulSetName, api: KubernetesApi) -> None:
        self.name = name
        self.api = api

    def definition(self) -> Object:
        """The StatefulSet. Raises `BadInput` if it does not exist."""
        statefulset = self.api.get(Resource.STATEFULSET, self.name.name)
        if statefulset is None:
            context = self.api.wire.login.context
            where = f"the context {context}" if context else "this cluster"
            raise BadInput(f"no StatefulSet {self.name} in {where}", place="--statefulset", remedy=self._how_to_find())
        return statefulset

    def _how_to_find(self) -> str:
        try:
            names = [other["metadata"]["name"] for other in self.api.list(Resource.STATEFULSET)]
        except ApiError as error:
            if error.kind is not Failure.FORBIDDEN:
                raise
            names = []
        if names:
            return f"the namespace has: {', '.join(names[:MOST_NAMES_SHOWN])}"
        return self.name.kubectl("get statefulsets --all-namespaces")

    def used_object(self, reference: Reference) -> Object | None:
        """A ConfigMap or a Secret; None if it does not exist."""
        return self.api.get(_RESOURCES[reference.kind], reference.name)

    def pods(self, statefulset: Object) -> dict[str, Object]:
        """Name → pod, for those of its pods that exist, by rising ordinal.

        A pod counts by its name. It may have lost its labels and its owner, and still run a member.
        """
        parsed = read_statefulset(statefulset)
        selector = ",".join(f"{key}={value}" for key, value in parsed.selector.items())
        by_ordinal = {}
        for pod in self.api.list(Resource.POD, selector):
            ordinal = self.name.ordinal_of(pod["metadata"]["name"])
            if ordinal is not None:
                by_ordinal[ordinal] = pod
        REPLICAS.check(parsed.replicas, "--statefulset")
        for ordinal in parsed.ordinals:
            if ordinal not in by_ordinal and (unlabelled := self.api.list(Resource.POD, name=self.name.pod(ordinal))):
                by_ordinal[ordinal] = unlabelled[0]
        return {self.name.pod(ordinal): by_ordinal[ordinal] for ordinal in sorted(by_ordinal)}


@cache
def access_to(name: StatefulSetName) -> StatefulSetAccess:
    """The access that all parts of this process share. Raises `BadInput`, and `ApiError` without credentials."""
    return StatefulSetAccess(name, KubernetesApi(Wire(log_in(name.context)), name.namespace))
