"""What applying a manifest does to the pods of a StatefulSet."""

from __future__ import annotations

from enum import StrEnum

import msgspec

from zkprov.containers.new_start import NewStart
from zkprov.kubernetes.containers.volumes import NODE, Storage
from zkprov.kubernetes.model.budget import DisruptionBudget, Labels
from zkprov.kubernetes.model.objects import Reference
from zkprov.kubernetes.model.statefulset import StatefulSet
from zkprov.model.cluster.members import Members
from zkprov.model.container.spec import ContainerSpec
from zkprov.model.inventory.statefulset_source import StatefulSetName


class Basis(StrEnum):
    """The evidence that a verdict rests on.

    `dry-run`: the answer of the API server
    `comparison`: a comparison with the present StatefulSet
    `definition`: the variables, files and start script of each pod
    `running-pods`: the present pods, whose start the manifest does not change
    `assumed`: the present pods, and the number of servers in the manifest
    """

    DRY_RUN = "dry-run"
    COMPARISON = "comparison"
    DEFINITION = "definition"
    RUNNING_PODS = "running-pods"
    ASSUMED = "assumed"


class ManifestAcceptance(msgspec.Struct, frozen=True):
    """What keeps the cluster from getting a part of the manifest.

    `rejections`: the reasons of the API server in a dry run, besides the `immutable_fields`
    `immutable_fields`, `immutable_objects`: those that the manifest changes, although Kubernetes forbids that
    `may_keep_rolling_update`: whether the field `rollingUpdate` may stay although the manifest omits it
    `used_hooks`: the hooks that would change the StatefulSet, or an object of its pods
    """

    rejections: tuple[str, ...] = ()
    immutable_fields: tuple[str, ...] = ()
    immutable_objects: tuple[Reference, ...] = ()
    may_keep_rolling_update: bool = False
    used_hooks: tuple[str, ...] = ()
    other_hooks: tuple[str, ...] = ()


class PodStart(msgspec.Struct, frozen=True):
    """What ZooKeeper starts with in one container of a pod.

    `storage`: where `dataDir` and `dataLogDir` are kept, each None if it ends with the pod; empty if unknown
    `uses_objects`: whether the container gets anything from a ConfigMap or a Secret
    `init_commands`: what the init containers run; they may write `myid`
    `missing`: the objects that the container cannot start without, and that do not exist or lack a key
    `unread`: the objects that zkprov may not read
    `credentials`: the values from Secrets, the passwords in variables, and the JAAS files; never to be shown
    `has_probe`: whether a probe delays the moment at which the pod is Ready
    """

    start: NewStart
    spec: ContainerSpec = ContainerSpec(image="")
    storage: tuple[Storage | None, ...] = ()
    uses_objects: bool = False
    init_commands: tuple[tuple[str, ...], ...] = ()
    missing: tuple[Reference, ...] = ()
    unread: tuple[Reference, ...] = ()
    credentials: frozenset[str] = frozenset()
    has_probe: bool = True
    labels: dict[str, str] = {}

    def __repr__(self) -> str:
        return f"PodStart(image={self.spec.image!r})"


class PlannedPod(msgspec.Struct, frozen=True):
    """A pod that the StatefulSet has before the manifest is applied, or after.

    `is_outdated`: whether the pod exists, stays, and was made from another template than the manifest's
    `is_rolled`: whether Kubernetes then replaces it by itself
    `keeps_start`: whether the manifest changes nothing that could give a new pod of this name other members
    `present`: what the pod has now; None for a pod that the manifest adds
    `after_crash`: what its container starts with in the same pod, with the manifest's ConfigMaps and Secrets
    `following`: what a new pod of this name starts with; None for a pod that the manifest removes
    `resized`: the members that a new pod should get, if the manifest changes only the number of servers or a tag
    `revision`, `was_ever_ready`, `has_old_objects`: of the present pod
    `dropped_folders`: its data folders that a new pod no longer names, or has on another volume
    """

    name: str
    exists: bool
    is_ready: bool
    is_outdated: bool
    is_rolled: bool
    keeps_start: bool
    present: PodStart | None
    after_crash: PodStart | None
    following: PodStart | None
    resized: Members | None = None
    revision: str = ""
    was_ever_ready: bool = False
    has_old_objects: bool = False
    dropped_folders: tuple[str, ...] = ()

    @property
    def is_added(self) -> bool:
        return self.present is None

    @property
    def is_removed(self) -> bool:
        return self.following is None

    @property
    def storage(self) -> tuple[Storage | None, ...]:
        """Where the present pod and a new one keep their data folders."""
        return tuple(place for start in (self.present, self.following) if start for place in start.storage)

    @property
    def has_data_on_node(self) -> bool:
        return any(place is not None and place.volume == NODE for place in self.storage)

    @property
    def gets_other_objects(self) -> bool:
        """Whether the manifest changes a variable or a file that the pod has from a ConfigMap or a Secret."""
        return self.after_crash is not None and self.present is not None and self.after_crash.spec != self.present.spec

    @property
    def needs_restart(self) -> bool:
        """Whether the pod gets the change only when the operator restarts it."""
        differs = self.is_outdated or self.gets_other_objects or self.has_old_objects
        return differs and not self.is_removed and not self.is_rolled


class Rollout(msgspec.Struct, frozen=True):
    """The change that a manifest makes to a StatefulSet and its pods. `pods`: by rising ordinal.

    `has_statefulset`: false if the manifest has only ConfigMaps or Secrets of the StatefulSet
    `selectors`: the name of each Service in the manifest → the labels of its pods
    `network_policies`: the names of those in the manifest
    `old_claims`: the claims of added pods that exist already; None if zkprov may not read claims
    `changed_others`: the other StatefulSets with members of the ensemble, if the manifest changes them or their objects
    `has_dry_run`: whether the API server has answered a dry run of the StatefulSet
    `budgets`: those of the namespace after the apply; only those of the manifest, unless `are_budgets_read`
    `other_pods`: the labels of pods that a budget may cover together with the StatefulSet's
    """

    name: StatefulSetName
    before: StatefulSet
    after: StatefulSet
    pods: tuple[PlannedPod, ...]
    has_statefulset: bool
    selectors: dict[str, dict[str, str]]
    network_policies: tuple[str, ...]
    cluster_domain: str
    old_claims: frozenset[str] | None
    acceptance: ManifestAcceptance
    changed_others: tuple[str, ...]
    has_dry_run: bool
    budgets: tuple[DisruptionBudget, ...]
    are_budgets_read: bool
    other_pods: tuple[Labels, ...]
