"""Detects a proposed configuration that cannot be committed any more.

The leader waits for voters that wait for the leader.

A reconfig is committed by a quorum of the old configuration and one of the new. Until then, a
joiner that is promoted is an observer, and its acknowledgement does not count (`LearnerHandler`).
So if a voter fails at this moment (it is paused or cut off, and the leader drops it), the new
configuration may lack a quorum. If that voter returns and has seen the proposal (`.next`), it votes
by both configurations, hears of too few followers, and looks for a leader for ever. After the
proposal nothing is committed, and no session is opened. The leader stays: each tick it looks for a
quorum of both configurations among the servers in sync, and there it counts observers
(`Leader.lead`).

A restart of the joiner ends this. The leader steps down, and in the election the joiner's vote
counts. Measured with 3.9.5, from 3 to 4 voters, with one voter stopped when the promotion was
requested: after the restart of the joiner, the servers elected a leader and the promotion was
committed, whether that voter was back or gone.

A removal or a demotion can get stuck in the same way. Then the leader steps down once it has
dropped the voter, and everything is committed when that voter is back.
"""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from zkprov.checks.cluster.server_reports import leads
from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gates.disk_space import stop_command
from zkprov.checks.verdict import Evidence
from zkprov.model.cluster.members import Members
from zkprov.model.survey.facts import ServerFacts
from zkprov.model.text.shell import shell_command


class PendingReconfig(msgspec.Struct, frozen=True):
    """A configuration that waits to be committed.

    `leader`: name of the leader
    `before`, `after`: the configuration in force, and the one that waits
    `acknowledge`: ids of voters of `before` that acknowledge it now
    `look`: those that look for a leader by both configurations
    `missing`: those that do not run or were not seen
    `promoted`: id → name of observers that serve and are to vote
    `evidence`: one line for each server
    `names`: id → name of the voters of `before`
    """

    leader: str
    before: Members
    after: Members
    acknowledge: frozenset[int]
    look: frozenset[int]
    missing: frozenset[int]
    promoted: dict[int, str] = {}
    evidence: tuple[Evidence, ...] = ()
    names: dict[int, str] = {}

    @property
    def elects(self) -> bool:
        """Whether the running servers could elect a leader: they are a quorum of each configuration."""
        up = self.acknowledge | self.look | self.promoted.keys()
        return self.before.quorums.contains_quorum(up) and self.after.quorums.contains_quorum(up)

    @property
    def to_restart(self) -> str:
        """Name of the promoted server, if its restart ends the wait; otherwise empty.

        If no server is promoted, those in sync are no quorum of the new configuration, and the
        leader steps down by itself. If the running servers could not elect a leader, a voter must
        return first.
        """
        return next(iter(self.promoted.values()), "") if self.elects else ""

    def __str__(self) -> str:
        short = f"acknowledged only by {self._named(self.acknowledge) or 'no voter'}, which is no quorum of it"
        looks = f"; still looking for a leader: {self._named(self.look)}" if self.look else ""
        lacks = f"; down, or not seen: {self._named(self.missing)}" if self.missing else ""
        return f"{self.after.config_text} waits to be committed, {short}{looks}{lacks}"

    def _named(self, ids: Iterable[int]) -> str:
        return ", ".join(self.names.get(i, f"server {i}") for i in sorted(ids))


def pending_reconfig(topology: Topology, name: str) -> PendingReconfig | None:
    """What waits under the leader `name` and cannot be committed now.

    None if there is nothing, or if its disk was not read.
    """
    leader = topology.survey.by_name(name)
    if leader is None or not leads(leader) or leader.disk.value is None or topology.live is None:
        return None
    waiting = leader.disk.value.next
    before = topology.live
    if waiting is None or not leader.disk.value.reconfig_enabled or waiting.members.version <= before.version:
        return None
    after = waiting.members
    seen = {i: facts for i in before.voters if (facts := topology.member(i)) is not None}
    acknowledge = frozenset(i for i, f in seen.items() if f.serving)
    if after.quorums.contains_quorum(acknowledge):
        return None
    look = frozenset(i for i, f in seen.items() if i not in acknowledge and f.up and _has(f, after))
    missing = before.voters - {i for i, f in seen.items() if f.up}
    evidence = [
        Evidence(f.name, f"{_activity(i, acknowledge, look)}; {f.disk.value.next.source} has {after}")
        for i, f in sorted(seen.items())
        if f.disk.value is not None and f.disk.value.next is not None and _has(f, after)
    ]
    promoted = {
        i: f.name for i in after.voters & before.observers if (f := topology.member(i)) is not None and f.serving
    }
    names = {i: f.name for i, f in seen.items()}
    return PendingReconfig(name, before, after, acknowledge, look, missing, promoted, tuple(evidence), names)


def _has(facts: ServerFacts, after: Members) -> bool:
    disk = facts.disk.value
    return disk is not None and disk.next is not None and disk.next.members.same_config(after)


def _activity(server_id: int, acknowledge: frozenset[int], look: frozenset[int]) -> str:
    if server_id in acknowledge:
        return "acknowledges the new configuration"
    return "looks for a leader with both configurations" if server_id in look else "does not run"


def repair_steps(topology: Topology, pending: PendingReconfig) -> tuple[str, ...]:
    """How to repair it: steps in order, as an operator types them."""
    if name := pending.to_restart:
        return (
            f"zkprov resume    try this first: if a run of zkprov requested this, it restarts {name} and continues",
            restart_manually(name, topology.survey.by_name(name)),
            "zkprov check",
        )
    if pending.missing:
        names = ", ".join(f.name if (f := topology.member(i)) else str(i) for i in sorted(pending.missing))
        return (
            f"start {names} with the data that is there; a server without the new configuration gets it from the leader",
            "zkprov status    show what else to do, if that did not help",
        )
    return ("zkprov check    repeat it when all voters run",)


def restart_manually(name: str, facts: ServerFacts | None) -> str:
    """How an operator restarts a server without zkprov."""
    disk = facts.disk.value if facts is not None else None
    if disk is not None and disk.own_unit:
        restart = shell_command("systemctl restart {}", disk.own_unit)
        return f"{restart}    on {name}, if there is no such run; all servers then elect a leader"
    return f"{stop_command(disk)}    on {name}, if there is no such run; then start it again (in a lab: zkprov lab up)"
