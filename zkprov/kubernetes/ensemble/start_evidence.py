"""What a new pod starts with, by the server that ran in a pod with the same start. Nothing here does I/O."""

from __future__ import annotations

import posixpath
from typing import NamedTuple

from msgspec.structs import replace

from zkprov.checks.topology.static_lists import same_members
from zkprov.containers.new_start import NewStart
from zkprov.kubernetes.containers.same_start import lookup_in_start, starting_objects
from zkprov.kubernetes.containers.volumes import storage_of
from zkprov.kubernetes.model.objects import Objects, changed_at
from zkprov.kubernetes.model.pod import Pod, zookeeper_container
from zkprov.kubernetes.observe.reading import PodReading
from zkprov.model.cluster.members import Members
from zkprov.model.host.disk_facts import Disk, StartEvidence


class LastReading(NamedTuple):
    """What was found the last time that a server ran in a pod of this name, which may be gone by now."""

    pod: Pod
    reading: PodReading

    @property
    def name(self) -> str:
        return self.pod.metadata.name

    @property
    def disk(self) -> Disk | None:
        return self.reading.disk.value if self.reading.disk else None

    @property
    def members(self) -> Members | None:
        return self.disk.start_config.members if self.disk and self.disk.start_config else None

    @property
    def has_inputs_on_volume(self) -> bool:
        """Whether its start has read a file on a volume, besides the id. That file may have changed since."""
        kept = self.reading.kept_files.items()
        return any(text is not None and posixpath.basename(path) != "myid" for path, text in kept)


def are_alike(one: Members, other: Members) -> bool:
    """An entry point may write 0.0.0.0 into the server's own line."""
    are_standalone = not one.servers and not other.servers
    return are_standalone or same_members(one, other)


def evidence_for(last: LastReading, new: Pod) -> StartEvidence:
    """For two pods with the same start."""
    return StartEvidence.UNCHANGED if last.pod.revision == new.revision else StartEvidence.HARMLESS_CHANGE


def why_not_repeated(last: LastReading, new: Pod, objects: Objects, replicas: int, highest: Pod | None) -> str:
    """Why a pod with the same start may get other members than the server of `last` has; empty if it gets the same.

    `objects`: its `starting_objects`, as far as zkprov may read them
    `replicas`: how many pods the ensemble should have. A program may count them
    `highest`: the last of these pods, if it exists. A program that has started after it has left it out on purpose
    """
    if why := why_not_static(last, new, objects):
        return why
    size = max(len(last.members.servers), 1) if last.members else 0
    omits_highest = highest is not None and "" < highest.status.start_time < last.pod.status.start_time
    if size != replicas and not (omits_highest and size == replicas - 1 > 1):
        return f"it was started with the members {last.members}, but the number of replicas is {replicas}"
    return why_objects_differ(last, new, objects)


def why_not_static(last: LastReading, new: Pod, objects: Objects) -> str:
    """Why the members of `last` may depend on more than the definition of its pod; empty if they do not."""
    if last.disk is None or last.members is None:
        return "its zoo.cfg was not read"
    if last.members.version or last.disk.written_since:
        return "its configuration was written again after its start, perhaps by a reconfig"
    if lookup := lookup_in_start(new.spec, objects):
        return f"its start script uses {lookup}, which may find other members at the next start"
    return ""


def why_objects_differ(last: LastReading, new: Pod, objects: Objects) -> str:
    """Why `new` may get other ConfigMaps or Secrets than the server of `last` has started with; empty if it does not."""
    for reference in starting_objects(new.spec):
        if reference not in objects:
            return f"zkprov may not read the {reference}, which may have changed"
        if changed_at(objects[reference]) > last.pod.status.start_time:
            return f"the {reference} has changed since the pod was started"
    return "a ConfigMap or a Secret has changed since the pod was started" if last.reading.has_old_objects else ""


def repeated_start(last: LastReading, new: Pod) -> NewStart:
    """The start of `new`, if `why_not_repeated` is empty."""
    disk = last.disk or Disk(None, {})
    zoo_cfg, data_dir, data_log_dir = last.reading.folders
    container = zookeeper_container(new.spec)
    storage = [storage_of(new, container, f"{folder}/version-2", {}) for folder in (data_dir, data_log_dir)]
    return NewStart(
        members=last.members,
        members_source=f"{zoo_cfg} of the running pod",
        my_id=disk.my_id,
        zoo_cfg=zoo_cfg,
        data_dir=data_dir,
        data_log_dir=data_log_dir,
        settings=disk.settings,
        keeps_data=all(storage),
        evidence=evidence_for(last, new),
    )


def with_reason(start: NewStart, reason: str) -> NewStart:
    """`start`, with a further reason if it is unknown."""
    return replace(start, why_unknown=f"{start.why_unknown}; {reason}") if start.members is None else start
