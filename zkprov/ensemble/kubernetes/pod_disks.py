"""Makes the `Disk` of a pod from what was read in its container, and from what Kubernetes says about it."""

from __future__ import annotations

import msgspec

from zkprov.connect.kubernetes.errors import ApiError
from zkprov.ensemble.kubernetes.cluster_state import ClusterState
from zkprov.model.container.new_start import NewStart
from zkprov.model.host.disk_facts import Disk, ProcessFacts, Recreation
from zkprov.model.kubernetes.pod import zookeeper_container
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.observe.host.pod import PodReading

NO_SERVER_YET = "its container runs, but ZooKeeper is not started in it"


class PodDisks:
    """The methods raise like those of `ClusterState`.

    A volume cannot be read while no container runs on it. Such a disk counts as one with data, which may vote.
    """

    def __init__(self, state: ClusterState, cluster_domain: str) -> None:
        self._state = state
        self._domain = cluster_domain

    def of_running(self, name: str, reading: PodReading) -> Fact[Disk]:
        if reading.disk is None:
            return self._without_server(name, NO_SERVER_YET, is_active=True)
        if reading.disk.value is None:
            return self._unread(name, f"its files cannot be read: {reading.disk.detail}")
        disk = reading.disk.value
        recreation = self._recreation(name, disk.my_id, has_old_objects=reading.has_old_objects)
        return _fact(name, msgspec.structs.replace(disk, process=self._process(name), recreation=recreation))

    def of_stopped(self, name: str) -> Fact[Disk]:
        why = self._state.state_of(name).why
        if name not in self._state.pods and name not in self._state.wanted:
            return Fact(f"disk@{name}", FactOutcome.ABSENT, detail=why)
        return self._without_server(name, why, is_active=False)

    def of_closed(self, name: str, error: ApiError) -> Fact[Disk]:
        """For a running container in which zkprov cannot run its script, now or later."""
        return self._unread(name, f"its files cannot be read: {error.problem}")

    def _unread(self, name: str, why: str) -> Fact[Disk]:
        """Its volume may have any id and any configuration, so its next start is unknown too."""
        recreation = self._recreation(name, present_id=None)
        if recreation is not None:
            recreation = msgspec.structs.replace(recreation, config=None, why_unknown=why)
        disk = Disk(
            my_id=recreation.my_id if recreation else None,
            settings=recreation.settings if recreation else {},
            has_data=True,
            active=True,
            problems=(why,),
            process=self._process(name),
            recreation=recreation,
        )
        return _fact(name, disk)

    def _without_server(self, name: str, why: str, *, is_active: bool) -> Fact[Disk]:
        """The server acts next under what its pod gives it, which may be older than the template."""
        existing = self._state.pods.get(name)
        start = self._state.start_in(existing.pod if existing else self._state.wanted[name], self._domain)
        source = f"pod/{name}" if existing else self._source
        disk = Disk(
            my_id=start.my_id,
            settings=start.settings,
            acting=None if start.keeps_config else start.as_recreation(source, None).config,
            has_data=True,
            active=is_active,
            problems=(why,),
            process=self._process(name) if is_active else None,
            recreation=self._recreation(name, present_id=None),
        )
        return _fact(name, disk)

    @property
    def _source(self) -> str:
        return f"statefulset/{self._state.statefulset.name}"

    def _process(self, name: str) -> ProcessFacts:
        existing = self._state.pods[name]
        return ProcessFacts(f"{existing.pod.metadata.uid}/{existing.state.restarts}")

    def _recreation(self, name: str, present_id: int | None, *, has_old_objects: bool = False) -> Recreation | None:
        """None for a pod beyond `replicas`, which Kubernetes does not make again."""
        wanted = self._state.wanted.get(name)
        if wanted is None:
            return None
        start: NewStart = self._state.start_in(wanted, self._domain)
        statefulset = self._state.statefulset
        existing = self._state.pods.get(name)
        has_old_template = existing is not None and existing.pod.revision != statefulset.update_revision
        return msgspec.structs.replace(
            start.as_recreation(self._source, present_id),
            image=zookeeper_container(wanted.spec).image,
            running_image=existing.container.image if existing else "",
            is_outdated=has_old_template or has_old_objects,
            is_on_restart=True,
            revision=statefulset.update_revision,
        )


def _fact(name: str, disk: Disk) -> Fact[Disk]:
    return Fact(f"disk@{name}", FactOutcome.OK, disk)
