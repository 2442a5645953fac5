"""Works out what applying a manifest does to each pod, as the controller of StatefulSets would."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

import msgspec
from msgspec.structs import replace

from zkprov.containers.new_start import NewStart, new_start
from zkprov.kubernetes.containers.applied import applied, may_keep_rolling_update
from zkprov.kubernetes.containers.kept_files import KeptFiles, files_for, start_with_kept_files
from zkprov.kubernetes.containers.manifest import STATEFULSET, Manifest
from zkprov.kubernetes.containers.pod_template import pod_of, public_reason, renamed, spec_in_pod
from zkprov.kubernetes.containers.resizing import changed_texts, listed_size, names_folder, size_after, with_size
from zkprov.kubernetes.containers.same_spec import changed_immutable_fields, has_same_template
from zkprov.kubernetes.containers.same_start import has_same_start, has_same_start_but_for_tags, starting_objects
from zkprov.kubernetes.containers.volumes import Storage, storage_of
from zkprov.kubernetes.manifest.checks.rollout import ManifestAcceptance, PlannedPod, PodStart, Rollout
from zkprov.kubernetes.model.budget import DisruptionBudget, Labels
from zkprov.kubernetes.model.documents import Document
from zkprov.kubernetes.model.objects import (
    ObjectKind,
    Objects,
    Reference,
    Use,
    data_of,
    objects_of_pod,
    uses_of,
    values_of,
)
from zkprov.kubernetes.model.pod import Container, NoZooKeeperContainer, Pod, PodTemplate, zookeeper_container
from zkprov.kubernetes.model.statefulset import CLUSTER_DOMAIN, DryRun, StatefulSet, UpdateStrategy, read_statefulset
from zkprov.model.cluster.members import Members
from zkprov.model.container.spec import ContainerSpec
from zkprov.model.disclosure import names_password
from zkprov.model.errors import BadInput
from zkprov.model.inventory.statefulset_source import StatefulSetName


class SurveyedPod(NamedTuple):
    """What a survey has read in a pod.

    `data_folders`: its `dataDir` and `dataLogDir`; empty if they are unknown
    `members`: those that its definition and the present objects have given it; None if they may have another source
    `has_old_objects`: whether a ConfigMap or a Secret has changed since its server has started
    """

    pod: Pod
    files: KeptFiles
    data_folders: tuple[str, ...] = ()
    members: Members | None = None
    has_old_objects: bool = False


class LiveObjects(msgspec.Struct, frozen=True):
    """What the API server has now. Its objects may have secrets.

    `objects`: the ConfigMaps and Secrets that the present pods, the template or the manifest's template use
    `claims`: the names of those claims of new pods that exist already; None if zkprov may not read them
    `current_template`: the template of the current revision; None if it was not read
    `surveyed`: by the name of the pod
    `dry_run`: that of the manifest's StatefulSet; None if it has none, or if zkprov may not ask
    `others`: the other StatefulSets that have members of the ensemble
    `revisions`: the name of a pod's revision → its part of a StatefulSet, as far as zkprov may read that
    `budgets`: those of the namespace; None if zkprov may not list them
    `other_pods`: the labels of pods that a budget may cover together with the StatefulSet's
    """

    name: StatefulSetName
    statefulset: Document
    pods: Mapping[str, Pod]
    objects: Objects
    claims: frozenset[str] | None = frozenset()
    current_template: PodTemplate | None = None
    cluster_domain: str = CLUSTER_DOMAIN
    surveyed: Mapping[str, SurveyedPod] = {}
    dry_run: DryRun | None = None
    others: tuple[Document, ...] = ()
    revisions: Mapping[str, Document] = {}
    budgets: tuple[DisruptionBudget, ...] | None = ()
    other_pods: tuple[Labels, ...] = ()

    def __repr__(self) -> str:
        return f"LiveObjects(name={self.name!r})"


def statefulset_after(manifest: Manifest, live: Document, dry_run: DryRun | None) -> StatefulSet:
    """The StatefulSet once the manifest is applied."""
    if manifest.statefulset is None:
        return read_statefulset(live)
    after = read_statefulset(applied(manifest.statefulset, live))
    if dry_run is None or dry_run.result is None:
        return after
    return replace(read_statefulset(dry_run.result), states_replicas=after.states_replicas)


def _has_template_of(stored: Document, manifest: Manifest, cluster: LiveObjects) -> bool:
    """The controller makes a new revision for any difference between the stored templates, and uses a former one again."""
    live = cluster.statefulset
    if cluster.dry_run is not None and cluster.dry_run.result is not None:
        return bool(cluster.dry_run.result["spec"]["template"] == stored["spec"]["template"])
    return has_same_template(applied(manifest.statefulset, live) if manifest.statefulset else live, stored)


def _acceptance(manifest: Manifest, cluster: LiveObjects, used: set[Reference]) -> ManifestAcceptance:
    """`used`: the objects of the present pods and of new ones."""
    changed = sorted(used & _changed_objects(manifest, cluster))
    deciding = {f"{STATEFULSET} {cluster.name.name}", *map(str, changed)}
    acceptance = ManifestAcceptance(
        immutable_objects=tuple(each for each in changed if (cluster.objects.get(each) or {}).get("immutable")),
        used_hooks=tuple(hook for hook in manifest.hooks if hook in deciding),
        other_hooks=tuple(hook for hook in manifest.hooks if hook not in deciding),
    )
    wanted, live, dry_run = manifest.statefulset, cluster.statefulset, cluster.dry_run
    if wanted is None:
        return acceptance
    is_accepted = dry_run is not None and dry_run.result is not None
    immutable_fields = () if is_accepted else changed_immutable_fields(applied(wanted, live), live)
    return replace(
        acceptance,
        rejections=dry_run.reasons_besides(immutable_fields) if dry_run else (),
        immutable_fields=immutable_fields,
        may_keep_rolling_update=may_keep_rolling_update(wanted, live),
    )


def _changed_others(manifest: Manifest, cluster: LiveObjects) -> Iterator[str]:
    changed_objects = _changed_objects(manifest, cluster)
    for live in cluster.others:
        before = read_statefulset(live)
        stated = manifest.other_statefulsets.get(before.name)
        wanted = applied(stated, live) if stated else live
        after = read_statefulset(wanted)
        has_same_pods = after.ordinals == before.ordinals and has_same_template(wanted, live)
        has_same_pace = after.strategy is UpdateStrategy.ON_DELETE or (after.strategy, after.partition) == (
            before.strategy,
            before.partition,
        )
        if not has_same_pods or not has_same_pace or changed_objects & objects_of_pod(before.template.spec):
            yield before.name


def _changed_objects(manifest: Manifest, cluster: LiveObjects) -> set[Reference]:
    """Also those that zkprov may not read."""
    return {
        reference
        for reference, document in manifest.objects.items()
        if (live := cluster.objects.get(reference)) is None or data_of(reference, live) != data_of(reference, document)
    }


def rollout_of(manifest: Manifest, cluster: LiveObjects) -> Rollout:
    """Raises `BadInput` if nothing in the manifest concerns the StatefulSet."""
    planner = _PodPlanner(manifest, cluster)
    before, after = planner.before, planner.after
    used = objects_of_pod(before.template.spec) | objects_of_pod(after.template.spec)
    if manifest.statefulset is None and not manifest.objects.keys() & used:
        raise BadInput(
            f"the manifest has neither the StatefulSet {cluster.name}, nor a ConfigMap or a Secret of its servers",
            place=manifest.source,
            remedy="check that this is the right manifest, and the right --statefulset",
        )
    existing = {ordinal for name in cluster.pods if (ordinal := before.ordinal_of(name)) is not None}
    ordinals = sorted({*before.ordinals, *after.ordinals, *existing})
    budgets = {budget.name: budget for budget in (*(cluster.budgets or ()), *manifest.budgets)}
    return Rollout(
        name=cluster.name,
        before=before,
        after=after,
        pods=tuple(planner.plan(ordinal) for ordinal in ordinals),
        has_statefulset=manifest.statefulset is not None,
        selectors=manifest.selectors,
        network_policies=manifest.network_policies,
        cluster_domain=cluster.cluster_domain,
        old_claims=cluster.claims,
        acceptance=_acceptance(manifest, cluster, used),
        changed_others=tuple(_changed_others(manifest, cluster)),
        has_dry_run=cluster.dry_run is not None,
        budgets=tuple(budgets.values()),
        are_budgets_read=cluster.budgets is not None,
        other_pods=cluster.other_pods,
    )


def _credentials_in(spec: ContainerSpec, uses: Iterable[Use], objects: Objects) -> frozenset[str]:
    from_secrets = [values_of(use, objects) or {} for use in uses if use.reference.kind is ObjectKind.SECRET]
    return frozenset(
        (
            *(value for values in from_secrets for value in values.values()),
            *(value for name, value in spec.environment.items() if names_password(name)),
            *(text for path, text in spec.files.items() if "jaas" in path.lower()),
        )
    )


def _dropped_folders(surveyed: SurveyedPod, new: Pod) -> tuple[str, ...]:
    def use_of(folder: str, pod: Pod) -> tuple[bool, Storage | None]:
        return names_folder(pod, folder), storage_of(pod, zookeeper_container(pod.spec), folder, {})

    dropped = []
    with contextlib.suppress(NoZooKeeperContainer):
        for folder in surveyed.data_folders:
            was_named, former_place = use_of(folder, surveyed.pod)
            is_named, place = use_of(folder, new)
            if former_place is not None and (place != former_place or (was_named and not is_named)):
                dropped.append(folder)
    return tuple(dropped)


class _PodPlanner:
    def __init__(self, manifest: Manifest, cluster: LiveObjects) -> None:
        self.before = read_statefulset(cluster.statefulset)
        self.after = statefulset_after(manifest, cluster.statefulset, cluster.dry_run)
        self._cluster = cluster
        self._objects_after: Objects = {**cluster.objects, **manifest.objects}
        self._changes_template = not _has_template_of(cluster.statefulset, manifest, cluster)
        self._restored = {
            name for name, stored in cluster.revisions.items() if _has_template_of(stored, manifest, cluster)
        }
        self._changed_objects = _changed_objects(manifest, cluster)

    def plan(self, ordinal: int) -> PlannedPod:
        name = self.before.pod_name(ordinal)
        pod = self._cluster.pods.get(name)

        surveyed = self._cluster.surveyed.get(name)
        folders = surveyed.data_folders if surveyed else ()

        present = None
        if pod is not None or ordinal in self.before.ordinals:
            present = self._start(pod or pod_of(self.before, ordinal), self._cluster.objects, folders)
        after_crash = self._start(pod, self._objects_after) if pod else None

        following = None
        keeps_start = False
        resized = None
        dropped_folders: tuple[str, ...] = ()
        if ordinal in self.after.ordinals:
            new = self._new_pod(ordinal)
            keeps_start = new is not None and self._keeps_start(ordinal, new)
            if new is not None and pod is not None and surveyed is not None and not keeps_start:
                model = self._witness(new) or surveyed
                folders = model.data_folders
                resized = self._resized_members(model, new)
                dropped_folders = _dropped_folders(surveyed, new)
            following = self._following(new, folders if keeps_start or resized else ())

        is_outdated = following is not None and pod is not None and self._is_outdated(pod)
        return PlannedPod(
            name=name,
            exists=pod is not None,
            is_ready=pod is not None and pod.is_ready,
            is_outdated=is_outdated,
            is_rolled=is_outdated and self._is_rolling(ordinal),
            keeps_start=keeps_start,
            present=present,
            after_crash=after_crash,
            following=following,
            resized=resized,
            revision=pod.revision if pod else "",
            was_ever_ready=pod is not None and pod.was_ever_ready,
            dropped_folders=dropped_folders,
            has_old_objects=surveyed is not None and surveyed.has_old_objects,
        )

    def _is_outdated(self, pod: Pod) -> bool:
        if pod.revision in self._restored:
            return False
        return self._changes_template or not self.before.is_observed or pod.revision != self.before.update_revision

    def _is_rolling(self, ordinal: int) -> bool:
        return self.after.strategy is UpdateStrategy.ROLLING_UPDATE and not self._is_below_partition(ordinal)

    def _is_below_partition(self, ordinal: int) -> bool:
        is_rolling = self.after.strategy is UpdateStrategy.ROLLING_UPDATE
        return is_rolling and ordinal < self.after.first_ordinal + self.after.partition

    def _new_pod(self, ordinal: int) -> Pod | None:
        """Below the partition, Kubernetes makes it from the current revision. None if that cannot be read."""
        if not self._is_below_partition(ordinal):
            return pod_of(self.after, ordinal)
        template = self._cluster.current_template
        return pod_of(replace(self.after, template=template), ordinal) if template else None

    def _keeps_start(self, ordinal: int, new: Pod) -> bool:
        """Compares with the present template. A script may count the pods, so their number must stay too."""
        if self.before.ordinals != self.after.ordinals:
            return False
        former = pod_of(self.before, ordinal)
        has_present_template = not self._changes_template and not self._is_below_partition(ordinal)
        try:
            is_same = has_present_template or (has_same_start(former, new) and has_same_start(new, former))
            return is_same and self._changed_objects.isdisjoint(starting_objects(new.spec))
        except NoZooKeeperContainer:
            return False

    def _witness(self, new: Pod) -> SurveyedPod | None:
        """A pod that already runs with the start of `new`, as after a rollout that has stopped. It gets that name."""
        name = new.metadata.name
        own_first = sorted(self._cluster.surveyed.values(), key=lambda other: other.pod.metadata.name != name)
        others = (other._replace(pod=renamed(other.pod, name)) for other in own_first)
        try:
            return next((other for other in others if has_same_start(other.pod, new)), None)
        except NoZooKeeperContainer:
            return None

    def _resized_members(self, surveyed: SurveyedPod, new: Pod) -> Members | None:
        """The members that `new` should get, if it differs from that pod only in the number of servers, or only in tags."""
        try:
            in_objects = self._changed_values(new)
            is_retagged = not in_objects and has_same_start_but_for_tags(surveyed.pod, new)
            changes = changed_texts(surveyed.pod, new) if self._is_outdated(surveyed.pod) and not is_retagged else []
        except NoZooKeeperContainer:
            return None
        if surveyed.members is None or changes is None or in_objects is None or self._cluster.others:
            return None
        former_size = len(surveyed.members.servers)
        size = size_after(former_size, [*changes, *in_objects], self.after)
        # If only replicas changes, the program may count the pods, or may not.
        highest = self._cluster.pods.get(self.after.pod_name(self.after.ordinals[-1]))
        if size is None or former_size == size != listed_size(new, highest, self.after):
            return None
        # `restart` cannot see the former text of an object. It then needs an added pod as evidence.
        if in_objects and size < former_size:
            return None
        return with_size(surveyed.members, size, self.after)

    def _changed_values(self, new: Pod) -> list[tuple[str, str]] | None:
        """Each value that differs in the objects of the start, before and after. None if anything else differs."""
        changes = []
        for reference in self._changed_objects.intersection(starting_objects(new.spec)):
            before, after = self._cluster.objects.get(reference), self._objects_after[reference]
            if before is None or after is None:
                return None
            old, values = data_of(reference, before), data_of(reference, after)
            if old.keys() != values.keys():
                return None
            changes += [(f"{key}={old[key]}", f"{key}={text}") for key, text in values.items() if text != old[key]]
        return changes

    def _following(self, new: Pod | None, data_folders: tuple[str, ...]) -> PodStart:
        if new is None:
            why = f"it is below the partition, and the revision {self.before.current_revision} cannot be read"
            return PodStart(NewStart(why_unknown=why))
        return self._start(new, self._objects_after, data_folders)

    def _start(self, pod: Pod, objects: Objects, data_folders: tuple[str, ...] = ()) -> PodStart:
        """`data_folders`: those that count if the definition of the pod does not tell them."""
        try:
            container = zookeeper_container(pod.spec)
        except NoZooKeeperContainer as error:
            return PodStart(NewStart(why_unknown=str(error)))
        spec = spec_in_pod(pod, container, objects, self._cluster.cluster_domain)
        start = self._new_start(pod, spec)
        if start.members is None:
            start = replace(start, why_unknown=self._reason_without_secrets(pod, container, objects, start))
        folders = (start.data_dir, start.data_log_dir) if start.members is not None else data_folders
        uses = list(uses_of(pod.spec, container))
        unusable = sorted({use.reference for use in uses if values_of(use, objects) is None})
        return PodStart(
            start=start,
            spec=spec,
            storage=tuple(storage_of(pod, container, folder, objects) for folder in folders),
            uses_objects=bool(uses),
            missing=tuple(reference for reference in unusable if reference in objects),
            unread=tuple(reference for reference in unusable if reference not in objects),
            init_commands=tuple((*init.command, *init.args) for init in self._own_init_containers(pod)),
            credentials=_credentials_in(spec, uses, objects),
            has_probe=container.readiness_probe is not None or container.startup_probe is not None,
            labels=pod.metadata.labels,
        )

    def _own_init_containers(self, pod: Pod) -> list[Container]:
        """Without those that a webhook has added to the pod. It adds them to the next pod too."""
        names = {init.name for each in (self.before, self.after) for init in each.template.spec.init_containers}
        return [init for init in pod.spec.init_containers if init.name in names]

    def _new_start(self, pod: Pod, spec: ContainerSpec) -> NewStart:
        """If zoo.cfg is on a volume, a new pod finds the one that the survey has read there."""
        start = new_start(spec)
        kept = self._cluster.surveyed.get(pod.metadata.name)
        if start.members is not None or kept is None:
            return start
        return start_with_kept_files(spec, files_for(pod, kept.pod, kept.files))

    def _reason_without_secrets(self, pod: Pod, container: Container, objects: Objects, start: NewStart) -> str:
        public = {reference: each for reference, each in objects.items() if reference.kind is not ObjectKind.SECRET}
        without_secrets = self._new_start(pod, spec_in_pod(pod, container, public, self._cluster.cluster_domain))
        return public_reason(start.why_unknown, without_secrets.why_unknown)
