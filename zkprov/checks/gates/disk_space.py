"""The gate `enough_disk_space`: whether each member has disk space to write, by its disks and by its log.

A member without disk space does not serve for long. If it leads, it fails with the highest zxid. So
it may be elected again and again, while nothing is committed. One survey may see it as the leader,
the next one as stopped.
"""

from __future__ import annotations

from collections.abc import Sequence, Set

import msgspec

from zkprov.checks.cluster.server_reports import leads
from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.leaders import Leader
from zkprov.checks.gates.membership import NO_LIST, members_to_check, why_unknown
from zkprov.checks.verdict import REPEAT, Evidence, GateResult, Purpose, gate_result
from zkprov.model.host.disk_facts import Disk, DiskSpace
from zkprov.model.survey.facts import ServerFacts
from zkprov.model.text.shell import is_plain_path, shell_command
from zkprov.model.text.sizes import short_size

GATE = Gate.DISK_SPACE
SOURCES = ("free space of dataDir and dataLogDir", "the server's log")
FULL = 1 << 20
"""A disk with fewer free bytes is full.

One transaction may be as large (`jute.maxbuffer`), and the kernel allocates whole blocks.
"""
SOON = 1 << 30
SOON_OF = 0.05
"""Nearly full: less than 1 GiB free, or less than 5 % of a disk below 20 GiB.

The next write may be a snapshot of the whole tree, seldom larger than 1 GB, and a log with 64 MB
allocated in advance. A percentage of a large disk says nothing about those, and a small disk never
has 1 GiB free.
"""
TO_KNOW = "give zkprov read access to the disks of the members"
RECENT_S = 20.0
"""A server that failed to write within this time has not recovered, even if it serves.

Between two elections it serves for a moment.
"""


class FullDisk(msgspec.Struct, frozen=True):
    """A member that cannot write, or that has stopped because it could not.

    `where`: a folder on that disk; empty if none is known.
    `ended`: whether it has stopped, and its disk has space again.
    `has_space`: whether its disk has space now. Then a limit or quota may be the cause.
    `doubtful`: whether it may have recovered: it runs, its disk has space, and it failed some time ago. It does not serve, but
        the members may just elect a leader.
    """

    facts: ServerFacts
    where: str
    evidence: tuple[Evidence, ...]
    ended: bool = False
    has_space: bool = False
    doubtful: bool = False


def members_with_full_disk(topology: Topology) -> tuple[FullDisk, ...]:
    """The members without disk space, by id."""
    return tuple(found for facts in topology.members if (found := _full_disk(facts)) is not None)


def _full_disk(facts: ServerFacts) -> FullDisk | None:
    disk = facts.disk.value
    if disk is None:
        return None
    # two folders on one disk have the same free space
    apart = tuple({(r.free, r.size): r for r in disk.rooms}.values())
    full = [r for r in apart if r.free < FULL]
    said = disk.unwritten
    runs = facts.up or disk.active is True
    failed = said is not None and (not facts.serving or 0 <= said.ago_s <= RECENT_S)
    evidence = [Evidence(facts.name, f"its disk is full: {', '.join(_free_space(r) for r in full)}")] if full else []
    if said is not None and failed:
        ago = f", {said.ago_s:.0f} s ago" if said.ago_s >= 0 else ""
        what = "could not write" if runs else "has stopped, and could not write"
        evidence.append(Evidence(facts.name, f"{what}: {said.said} ({said.log}{ago})"))
        if not full:
            rooms = ", ".join(_free_space(r) for r in apart)
            evidence.append(
                Evidence(
                    facts.name,
                    f"{rooms or 'free disk space unknown'}: space was freed since, or a quota or limit (ulimit -f) is reached",
                )
            )
    if not evidence:
        return None
    where = full[0].path if full else disk.rooms[-1].path if disk.rooms else ""
    doubtful = not full and runs and said is not None and said.ago_s > RECENT_S
    return FullDisk(facts, where, tuple(evidence), not full and not runs, bool(apart) and not full, doubtful)


def concerns_leader(one: FullDisk, leaders: Sequence[Leader]) -> bool:
    """Whether writes fail because of this member, now or soon: it leads, or there is no leader."""
    return leads(one.facts) or not any(x.established for x in leaders if not x.stranger)


def repair_steps(one: FullDisk) -> tuple[str, ...]:
    """How to repair it: steps in order, as an operator types them."""
    name = one.facts.name
    disk = one.facts.disk.value
    measure = shell_command("df -h {}", one.where) if one.where else "df -h"
    space = f"disk space on {name} ({measure})"
    free = f"free {space}: move away files of other programs, and files in version-2 older than the 3 newest snapshots"
    start = f"zkprov restart --only {name}    if it has stopped; a server that runs recovers by itself"
    if one.has_space:
        limit = "if it still cannot write, raise ulimit -f or the quota of the server's user"
        free = f"the disk of {name} has space now ({measure}); {limit}"
        start = f"zkprov restart --only {name}    if it has stopped, or after a change of ulimit -f"
    stop = f"{stop_command(disk)}    on {name}, if that cannot be done soon; the others continue"
    if one.ended:
        return f"check that there is {space}", start, "zkprov check"
    return free, start, stop, "zkprov check"


def stop_command(disk: Disk | None) -> str:
    """How an operator stops a server manually.

    zkprov cannot, because it writes to the ledger first, and nothing is committed without a quorum.
    """
    if disk is not None and disk.own_unit:
        return shell_command("systemctl stop {}", disk.own_unit)
    folder = disk.acting.source.rpartition("/")[0] if disk is not None and disk.acting is not None else ""
    # zoo.cfg names the folder, and pkill reads it as a regular expression
    if is_plain_path(folder):
        return shell_command("pkill -f {}/zoo.cfg", folder.replace("+", "[+]"))
    return "stop the server"


def enough_disk_space(topology: Topology, purpose: Purpose, excused: Set[int] = frozenset()) -> GateResult:
    """The gate. A nearly full disk is a warning. Unknown disk space stops nothing.

    A server that stopped for lack of disk space, and has some now, may be started.
    """
    bad = {id(x.facts): x for x in members_with_full_disk(topology)}
    failed: list[Evidence] = []
    unknown = [] if topology.live else [NO_LIST]
    warned: list[Evidence] = []
    remedy = ""
    asked = members_to_check(topology, excused)
    for server, facts in asked:
        found = bad.get(id(facts))
        if found is not None and found.doubtful:
            unknown += found.evidence
        elif found is not None and not found.ended:
            failed += found.evidence
            remedy = remedy or repair_steps(found)[0]
        elif found is not None:
            warned += found.evidence
        elif facts is None or facts.disk.value is None:
            unknown.append(why_unknown(server, facts, *([facts.disk] if facts else [])))
        elif not facts.disk.value.rooms:
            unknown.append(Evidence(facts.name, "its free disk space is unknown"))
        else:
            free_space = {(r.free, r.size): _free_space(r) for r in facts.disk.value.rooms if nearly_full(r)}.values()
            warned += [Evidence(facts.name, f"its disk is nearly full: {what}") for what in free_space]
    passed = f"{len(asked)} members have free disk space"
    to_know = REPEAT if any(x.doubtful for x in bad.values()) else TO_KNOW
    result = gate_result(GATE, failed, unknown, passed, SOURCES, required=False, remedy=remedy, to_know=to_know)
    return msgspec.structs.replace(result, warnings=tuple(warned))


def nearly_full(one: DiskSpace) -> bool:
    return one.free < min(SOON, SOON_OF * one.size)


def _free_space(one: DiskSpace) -> str:
    return f"{short_size(one.free)} of {short_size(one.size)} free at {one.path}"
