"""Refuses a change of leader that cannot finish within initLimit × tickTime (R15).

A new leader writes a snapshot before it answers any follower (`Leader.lead`). A follower waits for
that answer for its own initLimit, and then starts another election.

A sync is not limited as a whole: the limit is a timeout for each read from the socket. The longest
silence is the time in which the receiver writes the snapshot, and the leader waits for its own
initLimit (`LearnerHandler.run`).
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from math import ceil

import msgspec

from zkprov.checks.changes.data_size import DataSize, sync_s, write_s
from zkprov.checks.cluster.topology import Topology
from zkprov.model.cluster.members import Members
from zkprov.model.rules import Rule
from zkprov.model.survey.facts import ServerFacts
from zkprov.model.text.durations import short_duration
from zkprov.plan.commands import with_override
from zkprov.plan.next_start import NextStart
from zkprov.plan.plan import Plan, Refusal
from zkprov.plan.step import Step, StepKind

RULE = Rule.LEADER_READY_IN_TIME
AMPLE = 3
"""zkprov suggests a limit of so many whole syncs."""
USUAL_S = 20.0
"""The limit in ZooKeeper's sample configuration. zkprov suggests no shorter one."""
SHORTEST_S = 1.0
"""A sync that is faster than this fits into any limit that is in use, so an unknown limit does not matter."""
TAKES_LEADERSHIP = frozenset({StepKind.RESTART, StepKind.HAND_OVER, StepKind.DEMOTE, StepKind.REMOVE})
"""The steps that make another server the leader if they are about the leader."""
STARTING = frozenset({StepKind.START, StepKind.RETURN, StepKind.RESTART, StepKind.MOVE})


class InitLimit(msgspec.Struct, frozen=True):
    """initLimit and tickTime of one server."""

    ticks: int
    tick_ms: int

    @property
    def seconds(self) -> float:
        return self.ticks * self.tick_ms / 1000

    def __str__(self) -> str:
        return f"initLimit {self.ticks} × tickTime {self.tick_ms} ms = {short_duration(self.seconds)}"


def init_limit_in(settings: Mapping[str, str]) -> InitLimit | None:
    """None unless both settings are numbers above 0."""
    texts = [settings.get(name, "").strip() for name in ("initLimit", "tickTime")]
    if not all(text.isdecimal() and int(text) > 0 for text in texts):
        return None
    return InitLimit(*map(int, texts))


def present_init_limit(facts: ServerFacts) -> InitLimit | None:
    """The limit that the server reports, otherwise the one on its disk."""
    reported = init_limit_in(facts.conf.value.settings) if facts.conf.value else None
    return reported or (init_limit_in(facts.disk.value.settings) if facts.disk.value else None)


class Timing:
    """The limits that are in force at each step of a plan. A server that the plan starts has its new limit from then on."""

    def __init__(self, size: DataSize, plan: Plan, topology: Topology, starts: Sequence[NextStart]) -> None:
        self._size = size
        self._plan = plan
        self._present = {topology.member_id(facts): present_init_limit(facts) for facts in topology.members}
        self._new = {start.host: limit for start in starts if (limit := init_limit_in(start.settings))}

    def refusal(self, command: str) -> Refusal | None:
        """`command`: what to type again."""
        needed_s = write_s(self._size.at_least)
        for step in self._plan.steps:
            limits = self._limits_after(step)
            short = {i: limit for i, limit in limits.items() if limit and limit.seconds < needed_s}
            if (voting := self._electorate(step)) and not voting.quorums.contains_quorum(voting.voters - short.keys()):
                headline = "a new leader could not write its snapshot within initLimit."
                late = {i: limit for i, limit in short.items() if i in voting.voters}
                evidence = (*self._evidence(late), "the followers would give up, and the elections would not end")
                return Refusal(RULE, headline, evidence, self._ways(late, command))
            if step.kind in (StepKind.START, StepKind.RETURN) and self._plan.leader in short:
                of_leader = {self._plan.leader: short[self._plan.leader]}
                headline = f"{step.host} could not write its snapshot within initLimit."
                evidence = (*self._evidence(of_leader), "the leader would end the sync before it is complete")
                return Refusal(RULE, headline, evidence, self._ways(of_leader, command))
        return None

    def warnings(self) -> Iterator[str]:
        """What is close to the limit or unknown, by the limits that the members have after the plan."""
        needed_s = sync_s(self._size)
        limits = self._limits_after(self._plan.steps[-1])
        members = {i: limits.get(i) for i in sorted(self._plan.final.ids)}
        if len(members) < 2:
            return
        close = {i: limit for i, limit in members.items() if limit and limit.seconds < needed_s}
        if close:
            limit = _shortest(close)
            what = f"{self._names(close)}: {limit}, but a sync by snapshot takes about {short_duration(needed_s)}"
            yield f"{what}; {self._set_limit(limit)}, then run zkprov restart --config"
        unknown = {i: limit for i, limit in members.items() if limit is None}
        if unknown and needed_s >= SHORTEST_S:
            wanted = short_duration(self._ample_s)
            yield f"initLimit × tickTime of {self._names(unknown)} is unknown: it should be at least {wanted}"

    def _limits_after(self, step: Step) -> dict[int, InitLimit | None]:
        limits = dict(self._present)
        for done in self._plan.steps[: step.number]:
            if done.kind in STARTING and done.host in self._new:
                limits[done.server] = self._new[done.host]
        return limits

    def _electorate(self, step: Step) -> Members | None:
        """The configuration that gets a new leader in this step; None if the leader stays or has no followers."""
        if step.server != self._plan.leader or step.kind not in TAKES_LEADERSHIP:
            return None
        # after a plain restart, the former leader votes too
        plain = step.kind is StepKind.RESTART and not step.hands_over
        voting = step.before if plain else step.before.without(step.server)
        return voting if len(voting.voters) > 1 else None

    def _evidence(self, short: Mapping[int, InitLimit]) -> Iterator[str]:
        yield f"a snapshot of the data ({self._size}) takes about {short_duration(write_s(self._size))} to write"
        for limit in dict.fromkeys(short.values()):
            yield f"{self._names({i: x for i, x in short.items() if x == limit})}: {limit}"

    def _ways(self, short: Mapping[int, InitLimit], command: str) -> tuple[tuple[str, str], ...]:
        raising = "zkprov restart --config"
        ways = [("", self._set_limit(_shortest(short))), (raising, "applies that to all members, the leader last")]
        if not command.startswith(raising):
            ways.append((command, "again, after that"))
        ways.append((with_override(command, self._plan, RULE), "if you know that the estimate is too high"))
        return tuple(ways)

    @property
    def _ample_s(self) -> float:
        return max(USUAL_S, AMPLE * sync_s(self._size))

    def _set_limit(self, limit: InitLimit) -> str:
        ticks = ceil(self._ample_s * 1000 / limit.tick_ms / 10) * 10
        return f"set initLimit to {ticks} in zkprov_settings of all members"

    def _names(self, by_id: Mapping[int, object]) -> str:
        return ", ".join(self._plan.name_of(i) for i in sorted(by_id))


def _shortest(limits: Mapping[int, InitLimit]) -> InitLimit:
    return min(limits.values(), key=lambda limit: limit.seconds)
