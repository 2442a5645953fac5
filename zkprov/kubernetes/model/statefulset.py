"""A StatefulSet: which pods it has, and how Kubernetes replaces them."""

from __future__ import annotations

import re
from collections.abc import Sequence
from enum import StrEnum
from typing import Annotated

import msgspec

from zkprov.kubernetes.model.documents import Document, MalformedObject, Metadata, ObjectPart, OwnerReference, convert
from zkprov.kubernetes.model.pod import PodTemplate

CLUSTER_DOMAIN = "cluster.local"

_Count = Annotated[int, msgspec.Meta(ge=0, lt=2**31)]


class UpdateStrategy(StrEnum):
    ON_DELETE = "OnDelete"
    ROLLING_UPDATE = "RollingUpdate"


ON_DELETE = {"spec": {"updateStrategy": {"type": UpdateStrategy.ON_DELETE, "rollingUpdate": None}}}
"""The patch that sets this strategy."""


class _PodManagement(StrEnum):
    ORDERED_READY = "OrderedReady"
    PARALLEL = "Parallel"


class DryRun(msgspec.Struct, frozen=True):
    """What the API server would make of a change. `result`: None if it rejects the change, for the `reasons`.

    `fields`: the field that each reason is about; empty if the API server names none
    """

    result: Document | None
    reasons: tuple[str, ...] = ()
    fields: tuple[str, ...] = ()

    def reasons_besides(self, immutable_fields: Sequence[str]) -> tuple[str, ...]:
        """The reasons for which a new StatefulSet would be rejected too. A forbidden update is blamed on the whole spec."""
        if not immutable_fields or not self.fields:
            return self.reasons
        explained = {"spec", *(f"spec.{field}" for field in immutable_fields)}
        return tuple(reason for reason, field in zip(self.reasons, self.fields, strict=True) if field not in explained)

    def __repr__(self) -> str:
        return f"DryRun(reasons={self.reasons!r})"


class StatefulSet(msgspec.Struct, frozen=True):
    """A StatefulSet, with Kubernetes' defaults for what it omits.

    `namespace`: empty if a manifest names none
    `states_replicas`: false if a manifest omits `replicas`
    `states_rolling_update`: whether it has the field `rollingUpdate`, even an empty one
    `partition`: a rolling update leaves this many pods alone, counted from the first
    `max_unavailable`: how many pods a rolling update may replace at once
    `min_ready_s`: for how long a pod must be Ready before a rolling update replaces the next one
    `is_parallel`: whether pods are created and deleted without waiting for each other
    `owner`: the object whose controller, such as an operator, manages it
    `claim_names`: the names of its claim templates
    `deletes_scaled_claims`: whether the claims of a pod are deleted when the pod is scaled away
    `deletes_claims_with_itself`: whether all claims are deleted when the StatefulSet is deleted
    `is_observed`: whether the revisions are those of the present definition
    """

    name: str
    namespace: str
    uid: str
    replicas: int
    states_replicas: bool
    first_ordinal: int
    strategy: UpdateStrategy
    states_rolling_update: bool
    partition: int
    max_unavailable: int
    min_ready_s: int
    is_parallel: bool
    service_name: str
    selector: dict[str, str]
    owner: OwnerReference | None
    claim_names: tuple[str, ...]
    deletes_scaled_claims: bool
    deletes_claims_with_itself: bool
    current_revision: str
    update_revision: str
    is_observed: bool
    template: PodTemplate

    @property
    def ordinals(self) -> range:
        return range(self.first_ordinal, self.first_ordinal + self.replicas)

    def pod_name(self, ordinal: int) -> str:
        return f"{self.name}-{ordinal}"

    def ordinal_of(self, pod_name: str) -> int | None:
        """The ordinal in the name of a pod; None if no pod of this StatefulSet has such a name."""
        match = re.fullmatch(rf"{re.escape(self.name)}-(0|[1-9][0-9]{{0,9}})", pod_name)
        return int(match[1]) if match else None

    def domain(self, cluster_domain: str = CLUSTER_DOMAIN) -> str:
        """The DNS domain of its pods; empty if it names no Service."""
        return pod_domain(self.service_name, self.namespace, cluster_domain)


def pod_domain(service_name: str, namespace: str, cluster_domain: str) -> str:
    return f"{service_name}.{namespace or 'default'}.svc.{cluster_domain}" if service_name else ""


class _RollingUpdate(ObjectPart, frozen=True):
    partition: _Count = 0
    max_unavailable: _Count | str = 1


class _Strategy(ObjectPart, frozen=True):
    type: UpdateStrategy = UpdateStrategy.ROLLING_UPDATE
    rolling_update: _RollingUpdate | None = None


class _Ordinals(ObjectPart, frozen=True):
    start: _Count = 0


class _Selector(ObjectPart, frozen=True):
    match_labels: dict[str, str] = msgspec.field(default_factory=dict)


class _ClaimTemplate(ObjectPart, frozen=True):
    metadata: Metadata = Metadata()


class _Retention(ObjectPart, frozen=True):
    when_scaled: str = "Retain"
    when_deleted: str = "Retain"


class _Spec(ObjectPart, frozen=True):
    template: PodTemplate
    replicas: _Count | None = None
    min_ready_seconds: _Count = 0
    ordinals: _Ordinals = _Ordinals()
    update_strategy: _Strategy = _Strategy()
    pod_management_policy: _PodManagement = _PodManagement.ORDERED_READY
    service_name: str = ""
    selector: _Selector = _Selector()
    volume_claim_templates: tuple[_ClaimTemplate, ...] = ()
    persistent_volume_claim_retention_policy: _Retention = _Retention()


class _Status(ObjectPart, frozen=True):
    current_revision: str = ""
    update_revision: str = ""
    observed_generation: int = 0


class _StatefulSet(ObjectPart, frozen=True):
    metadata: Metadata
    spec: _Spec
    status: _Status = _Status()


def read_statefulset(document: Document) -> StatefulSet:
    """Raises `MalformedObject`."""
    read = convert(document, _StatefulSet)
    metadata, spec, status = read.metadata, read.spec, read.status
    replicas = 1 if spec.replicas is None else spec.replicas
    rolling_update = spec.update_strategy.rolling_update or _RollingUpdate()
    return StatefulSet(
        name=metadata.name,
        namespace=metadata.namespace,
        uid=metadata.uid,
        replicas=replicas,
        states_replicas=spec.replicas is not None,
        first_ordinal=spec.ordinals.start,
        strategy=spec.update_strategy.type,
        states_rolling_update=spec.update_strategy.rolling_update is not None,
        partition=rolling_update.partition,
        max_unavailable=_count_pods(rolling_update.max_unavailable, replicas),
        min_ready_s=spec.min_ready_seconds,
        is_parallel=spec.pod_management_policy is _PodManagement.PARALLEL,
        service_name=spec.service_name,
        selector=spec.selector.match_labels,
        owner=next((owner for owner in metadata.owner_references if owner.controller), None),
        claim_names=tuple(claim.metadata.name for claim in spec.volume_claim_templates),
        deletes_scaled_claims=spec.persistent_volume_claim_retention_policy.when_scaled == "Delete",
        deletes_claims_with_itself=spec.persistent_volume_claim_retention_policy.when_deleted == "Delete",
        current_revision=status.current_revision,
        update_revision=status.update_revision,
        is_observed=status.observed_generation >= metadata.generation,
        template=spec.template,
    )


def _count_pods(max_unavailable: int | str, replicas: int) -> int:
    """`maxUnavailable` as a number of pods. The controller rounds down, although the API's manual says up."""
    if isinstance(max_unavailable, int):
        return max(max_unavailable, 1)
    if not re.fullmatch(r"[0-9]{1,3}%", max_unavailable):
        raise MalformedObject(
            "Expected a number or a percentage - at `spec.updateStrategy.rollingUpdate.maxUnavailable`"
        )
    return max(int(max_unavailable[:-1]) * replicas // 100, 1)
