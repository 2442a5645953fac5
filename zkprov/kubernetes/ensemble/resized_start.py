"""What a new pod starts with after the number of servers has changed, if a program of its image writes the members.

A pod that has started from the present definition is a witness of what the program does. A larger ensemble needs the
added pod as a witness. A smaller one has no added pod, so the first pod that is replaced becomes the first witness.
Nothing here does I/O.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from msgspec.structs import replace

from zkprov.containers.new_start import NewStart
from zkprov.kubernetes.containers.resizing import changed_texts, size_after, with_size
from zkprov.kubernetes.containers.same_start import starting_objects
from zkprov.kubernetes.ensemble.start_evidence import (
    LastReading,
    are_alike,
    repeated_start,
    why_not_static,
    why_objects_differ,
    with_reason,
)
from zkprov.kubernetes.model.objects import Objects
from zkprov.kubernetes.model.pod import Pod
from zkprov.kubernetes.model.statefulset import StatefulSet
from zkprov.model.cluster.members import Members
from zkprov.model.host.disk_facts import StartEvidence


class Resizing(NamedTuple):
    """The present definition of the pods, and its witnesses.

    `objects`: the `starting_objects` of a new pod, as far as zkprov may read them
    """

    statefulset: StatefulSet
    objects: Objects
    witnesses: Sequence[LastReading]

    def start_in(self, new: Pod, last: LastReading, unknown: NewStart) -> NewStart | None:
        """The start of `new`, which may be `unknown` with a further reason. None if more than the size has changed."""
        expected = self._expected_members(new, last)
        if expected is None:
            return None
        for witness in self.witnesses:
            if why := _why_unexpected(witness, expected, self.statefulset):
                return replace(with_reason(unknown, why), is_contradicted=True)
        if without_witness := self._without_added_pod(last, expected, unknown):
            return without_witness
        if why_objects_differ(last, new, self.objects) and not self._confirms_settings(last):
            return None
        return replace(
            repeated_start(last, new),
            members=expected,
            members_source="its number of servers",
            why_unknown=unknown.why_unknown,
            evidence=StartEvidence.OTHER_POD if self.witnesses else StartEvidence.ASSUMED,
        )

    def _expected_members(self, new: Pod, last: LastReading) -> Members | None:
        changes = changed_texts(last.pod, new)
        is_read = all(reference in self.objects for reference in starting_objects(new.spec))
        if changes is None or not is_read or last.members is None or why_not_static(last, new, self.objects):
            return None
        if changes:
            size = size_after(len(last.members.servers), changes, self.statefulset)
        else:
            # The former text of an object is gone, so only a witness can tell what has changed in it.
            size = self.statefulset.replicas if why_objects_differ(last, new, self.objects) else None
        return with_size(last.members, size, self.statefulset) if size else None

    def _without_added_pod(self, last: LastReading, expected: Members, unknown: NewStart) -> NewStart | None:
        """`unknown`, with the reason, if the ensemble grows and the first added pod is no witness."""
        former_size = len(last.members.servers) if last.members else 0
        added = self.statefulset.pod_name(self.statefulset.first_ordinal + former_size)
        if len(expected.servers) <= former_size or any(witness.name == added for witness in self.witnesses):
            return None
        if self.statefulset.replicas <= former_size:
            why = f"the template has {len(expected.servers)} servers, but replicas is {self.statefulset.replicas}"
            return replace(with_reason(unknown, why), is_contradicted=True)
        why = f"{added} must show the new members first, but its server has not started from this template"
        return replace(with_reason(unknown, why), awaited=added)

    def _confirms_settings(self, last: LastReading) -> bool:
        """Whether there are witnesses, and all have the settings of `last`, such as its data folders."""
        disks = [reading.disk for reading in (last, *self.witnesses) if reading.disk]
        return bool(self.witnesses) and all(disk.settings == disks[0].settings for disk in disks)


def _why_unexpected(witness: LastReading, expected: Members, statefulset: StatefulSet) -> str:
    """How the start of a witness differs from the expected one; empty if it does not."""
    members = witness.members
    if members is None or not members.servers:
        return f"{witness.name} has started standalone, not with the members {expected}"
    if members.ids != expected.ids:
        return f"{witness.name} has started with the members {members}, not with {expected}"
    if not are_alike(members, expected):
        return f"{witness.name} has started with other addresses, ports or roles for the members {expected}"
    position = (statefulset.ordinal_of(witness.name) or 0) - statefulset.first_ordinal
    expected_id = expected.servers[0].id + position
    if witness.disk and witness.disk.my_id != expected_id:
        return f"{witness.name} has started with the id {witness.disk.my_id}, not with {expected_id}"
    return ""
