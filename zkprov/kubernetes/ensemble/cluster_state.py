"""What the API server says about a StatefulSet at one moment: its pods, and what each of them would start with."""

from __future__ import annotations

import threading
from collections.abc import Mapping, Sequence
from functools import cached_property
from typing import NamedTuple

from msgspec.structs import replace

from zkprov.containers.new_start import NewStart
from zkprov.kubernetes.connect.errors import ApiError, Failure
from zkprov.kubernetes.connect.resources import Object
from zkprov.kubernetes.connect.statefulset import StatefulSetAccess
from zkprov.kubernetes.containers.kept_files import files_for, start_with_kept_files
from zkprov.kubernetes.containers.pod_template import pod_of, public_reason, spec_in_pod, why_not_created
from zkprov.kubernetes.containers.resizing import listed_size
from zkprov.kubernetes.containers.same_start import has_same_start, has_same_start_but_for_tags, starting_objects
from zkprov.kubernetes.containers.volumes import mount_of, volume_of
from zkprov.kubernetes.ensemble.other_pods import lent_to, witnessed_start
from zkprov.kubernetes.ensemble.resized_start import Resizing
from zkprov.kubernetes.ensemble.start_evidence import (
    LastReading,
    are_alike,
    evidence_for,
    repeated_start,
    why_not_repeated,
    why_not_static,
    why_objects_differ,
    with_reason,
)
from zkprov.kubernetes.model.objects import ObjectKind, Objects, Reference, needed_objects, uses_for_variables
from zkprov.kubernetes.model.pod import REVISION_LABEL, Container, Pod, read_pod, zookeeper_container
from zkprov.kubernetes.model.pod_state import NO_POD, PodState, pod_state
from zkprov.kubernetes.model.statefulset import StatefulSet, UpdateStrategy, read_statefulset
from zkprov.kubernetes.observe.reading import Expected
from zkprov.model.container.spec import ContainerSpec
from zkprov.model.host.disk_facts import StartEvidence

MOST_FILES = 20
"""Of a pod's ConfigMaps, and of its volumes, this many files are fetched at most."""


class ExistingPod(NamedTuple):
    """`container`: that of ZooKeeper."""

    pod: Pod
    container: Container
    state: PodState


class ClusterState:
    """Thread-safe. ConfigMaps and Secrets are read when they are needed, each once.

    `accesses`: the StatefulSet that the operator has named, then the others that have members of its ensemble
    `forbidden_secrets`: those of an earlier state. They are not asked for again, because audit logs record each denial.

    The constructor and the methods raise `ApiError`, `BadInput`, `MalformedObject` and `NoZooKeeperContainer`.
    """

    def __init__(self, accesses: Sequence[StatefulSetAccess], forbidden_secrets: Mapping[Reference, str]) -> None:
        self.statefulsets: list[StatefulSet] = []
        self.pods: dict[str, ExistingPod] = {}
        for access in accesses:
            document = access.definition()
            self.statefulsets.append(read_statefulset(document))
            self.pods |= {name: _existing_pod(pod) for name, pod in access.pods(document).items()}
        self.statefulset = self.statefulsets[0]
        self._access = accesses[0]
        self._objects: dict[Reference, Object | None] = {}
        self._forbidden = dict(forbidden_secrets)
        self._reading = threading.Lock()

    @cached_property
    def wanted(self) -> dict[str, Pod]:
        """Name → the pod that the present template makes, for each pod within `replicas`."""
        pods = [_next_pod(each, ordinal) for each in self.statefulsets for ordinal in each.ordinals]
        return {pod.metadata.name: pod for pod in pods}

    def statefulset_of(self, pod: str) -> StatefulSet:
        return next((each for each in self.statefulsets if each.ordinal_of(pod) is not None), self.statefulset)

    @property
    def forbidden_secrets(self) -> dict[Reference, str]:
        """Each Secret that zkprov may not read → the denial."""
        with self._reading:
            return {reference: why for reference, why in self._forbidden.items() if reference.kind is ObjectKind.SECRET}

    def state_of(self, name: str) -> PodState:
        return self.pods[name].state if name in self.pods else NO_POD

    def why_ending(self, name: str) -> str:
        """Why Kubernetes is about to stop the server of an existing pod; empty if it is not."""
        if self.pods[name].state.is_deleted:
            return "its pod is being deleted"
        if name not in self.wanted:
            return "its pod is beyond replicas, and will be deleted"
        is_next = name in self._next_in_rolling_update(self.statefulset_of(name))
        return "a rolling update replaces its pod next" if is_next else ""

    def _next_in_rolling_update(self, statefulset: StatefulSet) -> list[str]:
        """Kubernetes replaces the outdated pods with the highest ordinals first."""
        if statefulset.strategy is not UpdateStrategy.ROLLING_UPDATE:
            return []
        rolled = map(statefulset.pod_name, statefulset.ordinals[statefulset.partition :])
        existing = [self.pods[name].pod for name in rolled if name in self.pods]
        outdated = [pod.metadata.name for pod in existing if pod.revision != statefulset.update_revision]
        return outdated[-statefulset.max_unavailable :]

    def why_not_created(self, name: str) -> str:
        """Why Kubernetes would not create this pod now; empty if it would."""
        return why_not_created(self.statefulset_of(name), name, [existing.pod for existing in self.pods.values()])

    def start_in(self, pod: Pod, cluster_domain: str, readings: Mapping[str, LastReading]) -> NewStart:
        """What ZooKeeper starts with in a new container of `pod`, by the strongest evidence. `readings`: by pod."""
        last = readings.get(pod.metadata.name)
        predicted = self.predicted_start(pod, cluster_domain, last)
        if last is None and predicted.is_not_followed and (lent := self.lent_reading(pod, readings)):
            start = self._start_after(lent, pod, predicted, readings)
            evidence = StartEvidence.ASSUMED if start.evidence is StartEvidence.ASSUMED else StartEvidence.OTHER_POD
            return replace(start, evidence=evidence, why_unknown=predicted.why_unknown) if start.members else predicted
        return predicted if last is None else self._start_after(last, pod, predicted, readings)

    def lent_reading(self, pod: Pod, readings: Mapping[str, LastReading]) -> LastReading | None:
        """For a pod in which no server was seen: what another pod of its StatefulSet shows, if possible one like it."""
        name = pod.metadata.name
        others = (
            last for other, last in sorted(readings.items()) if self.statefulset_of(other) is self.statefulset_of(name)
        )
        lent = [reading for other in others if (reading := lent_to(name, other))]
        return max(lent, key=lambda reading: has_same_start(reading.pod, pod), default=None)

    def _start_after(
        self, last: LastReading, pod: Pod, predicted: NewStart, readings: Mapping[str, LastReading]
    ) -> NewStart:
        if last.members is None or predicted.varies:
            return predicted
        if not has_same_start(last.pod, pod):
            why = "the template has changed since the pod was started"
            return self._changed_start(predicted, last, pod, readings) or with_reason(predicted, why)
        if predicted.members is not None and are_alike(predicted.members, last.members):
            return predicted if last.reading.has_old_objects else replace(predicted, evidence=evidence_for(last, pod))
        if predicted.members is not None and last.has_inputs_on_volume:
            return predicted

        objects = self._read(starting_objects(pod.spec))
        existing = self.pods.get(next(reversed(self.wanted), ""))
        highest = existing.pod if existing else None
        size = listed_size(pod, highest, self.statefulset) if len(self.statefulsets) == 1 else len(self.wanted)
        if why := why_not_repeated(last, pod, objects, size, highest):
            return self._changed_start(predicted, last, pod, readings) or with_reason(predicted, why)
        return repeated_start(last, pod)

    def _changed_start(
        self, predicted: NewStart, last: LastReading, pod: Pod, readings: Mapping[str, LastReading]
    ) -> NewStart | None:
        if not predicted.is_not_followed or len(self.statefulsets) > 1:
            return None
        new = self.wanted.get(pod.metadata.name)
        is_of_template = new is not None and has_same_start(pod, new)
        read = [readings[name] for name in self.wanted if name in readings]
        witnesses = [reading for reading in read if is_of_template and self._is_present(reading)]
        objects = self._read(starting_objects(pod.spec))
        if resized := Resizing(self.statefulset, objects, witnesses).start_in(pod, last, predicted):
            return resized

        keeps_size = last.members is not None and len(last.members.servers) == len(self.wanted)
        if not keeps_size or any(why_not_static(reading, pod, objects) for reading in (last, *witnesses)):
            return None
        if witnesses:
            return witnessed_start(pod, last, witnesses, predicted)
        if has_same_start_but_for_tags(last.pod, pod) and not why_objects_differ(last, pod, objects):
            return replace(repeated_start(last, pod), why_unknown=predicted.why_unknown, evidence=StartEvidence.ASSUMED)
        return None

    def _is_present(self, last: LastReading) -> bool:
        """Whether the reading shows what the present template and the present objects give a pod."""
        new = self.wanted[last.name]
        if last.members is None or not has_same_start(last.pod, new):
            return False
        return not why_objects_differ(last, new, self._read(starting_objects(new.spec)))

    def predicted_start(self, pod: Pod, cluster_domain: str, last: LastReading | None) -> NewStart:
        """The same by its definition and its scripts alone. Secrets count only if it depends on them."""
        kept = files_for(pod, last.pod, last.reading.kept_files) if last else {}
        start = start_with_kept_files(_spec(pod, self._read_objects(pod, ObjectKind.CONFIG_MAP), cluster_domain), kept)
        if start.members is not None:
            return start
        why_without_secrets = start.why_unknown
        start = start_with_kept_files(_spec(pod, self._read_objects(pod, *ObjectKind), cluster_domain), kept)
        if start.members is not None:
            return start

        reason = public_reason(start.why_unknown, why_without_secrets)
        denials = [self._forbidden[needed] for needed in needed_objects(pod.spec) if needed in self._forbidden]
        return replace(start, why_unknown="; ".join((*dict.fromkeys(denials), reason)))

    def expected_in(self, name: str, cluster_domain: str, last: LastReading | None) -> Expected:
        """What to compare and to read in an existing pod. Its revision does not cover ConfigMaps, Secrets and volumes.

        The files from Secrets are not compared, because private keys must not leave the pod.
        """
        pod = self.pods[name].pod
        without = _spec(pod, {}, cluster_domain)
        for_variables = self._read([use.reference for use in uses_for_variables(self.pods[name].container)])
        environment = _spec(pod, for_variables, cluster_domain).environment
        variables = {key: value for key, value in environment.items() if key not in without.environment}
        with_maps = _spec(pod, self._read_objects(pod, ObjectKind.CONFIG_MAP), cluster_domain)
        paths = sorted(with_maps.files.keys() - without.files.keys())[:MOST_FILES]

        kept_paths = set(last.reading.kept_files if last else ())
        for version in (pod, self.wanted.get(name, pod)):
            kept_paths.update(self.predicted_start(version, cluster_domain, last).unread_files)
        files = {path: with_maps.files[path] for path in paths}
        untimed = frozenset(path for path in paths if _is_rewritten_often(self.pods[name], path))
        return Expected(variables, files, tuple(sorted(kept_paths))[:MOST_FILES], untimed)

    def _read_objects(self, pod: Pod, *kinds: ObjectKind) -> Objects:
        """Those of these kinds that the pod's server uses, and that zkprov may read."""
        return self._read([reference for reference in needed_objects(pod.spec) if reference.kind in kinds])

    def _read(self, references: Sequence[Reference]) -> Objects:
        with self._reading:
            for reference in references:
                if reference not in self._objects and reference not in self._forbidden:
                    self._read_object(reference)
        return {reference: self._objects[reference] for reference in references if reference in self._objects}

    def _read_object(self, reference: Reference) -> None:
        try:
            self._objects[reference] = self._access.used_object(reference)
        except ApiError as error:
            if error.kind is not Failure.FORBIDDEN:
                raise
            self._forbidden[reference] = error.problem


def _next_pod(statefulset: StatefulSet, ordinal: int) -> Pod:
    pod = pod_of(statefulset, ordinal)
    revision = statefulset.update_revision if statefulset.is_observed else ""
    return replace(pod, metadata=replace(pod.metadata, labels=pod.metadata.labels | {REVISION_LABEL: revision}))


def _is_rewritten_often(existing: ExistingPod, path: str) -> bool:
    mount = mount_of(existing.container, path)
    volume = volume_of(existing.pod, mount) if mount else None
    return volume is not None and volume.is_rewritten_often


def _existing_pod(document: Object) -> ExistingPod:
    pod = read_pod(document)
    container = zookeeper_container(pod.spec)
    return ExistingPod(pod, container, pod_state(document, container.name))


def _spec(pod: Pod, objects: Objects, cluster_domain: str) -> ContainerSpec:
    return spec_in_pod(pod, zookeeper_container(pod.spec), objects, cluster_domain)
