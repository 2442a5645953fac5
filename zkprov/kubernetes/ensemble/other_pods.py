"""What a pod starts with by the other pods, if a program of the image writes the members. Nothing here does I/O."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from zkprov.containers.new_start import NewStart
from zkprov.kubernetes.containers.pod_template import renamed
from zkprov.kubernetes.ensemble.start_evidence import LastReading, are_alike, repeated_start, with_reason
from zkprov.kubernetes.model.pod import Pod
from zkprov.model.cluster.members import Members
from zkprov.model.host.disk_facts import StartEvidence


def lent_to(name: str, other: LastReading) -> LastReading | None:
    """What a pod `name` with the definition of `other` would show. None unless the server lines name both pods."""
    members, disk, fact = other.members, other.disk, other.reading.disk
    if members is None or disk is None or fact is None or members.version or other.has_inputs_on_volume:
        return None
    my_id = _id_of(name, members)
    if my_id is None or disk.my_id is None or _id_of(other.name, members) != disk.my_id:
        return None
    reading = replace(other.reading, disk=replace(fact, value=replace(disk, my_id=my_id)), kept_files={})
    return LastReading(renamed(other.pod, name), reading)


def witnessed_start(new: Pod, last: LastReading, witnesses: Sequence[LastReading], unknown: NewStart) -> NewStart:
    """The start of `new`, if each witness has kept its id and the members of `last`; otherwise `unknown`, with the reason.

    `witnesses`: one or more pods that have started from the definition of `new`. They tell its settings and folders.
    """
    for witness in witnesses:
        if why := _why_other_members(witness, last.members or Members(())):
            return replace(with_reason(unknown, why), is_contradicted=True)
    first = min(witnesses, key=lambda witness: witness.pod.status.start_time)
    return replace(
        repeated_start(first, new),
        members=last.members,
        my_id=last.disk.my_id if last.disk else None,
        why_unknown=unknown.why_unknown,
        evidence=StartEvidence.OTHER_POD,
    )


def _why_other_members(witness: LastReading, expected: Members) -> str:
    if witness.members is None or not are_alike(witness.members, expected):
        return f"{witness.name} has started with other members than {expected}"
    expected_id = _id_of(witness.name, expected)
    if witness.disk and expected_id not in (None, witness.disk.my_id):
        return f"{witness.name} has started with the id {witness.disk.my_id}, not with {expected_id}"
    return ""


def _id_of(pod: str, members: Members) -> int | None:
    return next((line.id for line in members.servers if line.address.host.partition(".")[0] == pod), None)
