"""Brings writes back if a stop or a handover has left the ensemble without a leader. `checks/changes/missing_leader.py` decides.

A step begins the watch when it acts, and each wait of the run then calls `check`. Without a leader there is neither a lock nor a
ledger, so the watch relies on the fences of the hosts, and on the journal.

The watch acts when an election should be over: after 5 s for a small ensemble, and about 15 s at 1,000,000 znodes. It restarts
no server for a leader that serves but cannot commit. The step then fails by its gates or its time limit.
"""

from __future__ import annotations

import contextlib
import math
import threading
from collections.abc import Iterator, Set
from dataclasses import dataclass, field
from functools import partial
from typing import TYPE_CHECKING, Protocol

from zkprov.checks.changes.missing_leader import Rescue, Stall, change_of_leader_s, choose_rescue
from zkprov.checks.gate_names import Gate
from zkprov.checks.start.rule import Start
from zkprov.checks.topology.server_reports import leads
from zkprov.checks.topology.topology import Topology, topology_of
from zkprov.checks.verdict import Evidence, GateResult, failed_gate
from zkprov.engine.journal.event_kinds import Fixing
from zkprov.engine.run.doors.start import MemberDown, StartBlocked, start_at_once, start_server
from zkprov.engine.run.doors.stop import NoMemberServes, stop_server
from zkprov.engine.run.gates import GateFailed
from zkprov.ensemble.surveys.readiness import judge_starts
from zkprov.model.errors import InterruptedRun, ZkprovError
from zkprov.model.suggestion import STATUS
from zkprov.model.text.durations import duration_text
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import TAKING_VOTE, StepKind

if TYPE_CHECKING:
    from zkprov.checks.changes.data_size import DataSize
    from zkprov.engine.journal.events import Events
    from zkprov.engine.journal.store import Journal
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.hosts.host import Host
    from zkprov.hosts.transport import FenceHolder
    from zkprov.plan.plan import Plan
    from zkprov.system.clock import Clock

PROBE_EVERY_S = 1.0
"""Time between two questions while a member serves."""
SURVEY_EVERY_S = 0.3
"""Time between two surveys while none does."""


class Outage(GateFailed):
    """The ensemble had no leader. `is_over`: whether it has one again."""

    def __init__(self, gate: GateResult, *, is_over: bool) -> None:
        super().__init__(gate)
        self.is_over = is_over


class _Run(Protocol):
    whole_plan: Plan
    clock: Clock
    ensemble: Ensemble
    events: Events
    journal: Journal
    stop: threading.Event

    @property
    def holder(self) -> FenceHolder: ...


@dataclass
class _Watched:
    """What the watch knows about one step. Times are by the monotonic clock.

    `others`: the hosts that are asked whether they serve
    `size`: from before the act, because later only some servers may report how long their snapshots take
    `may_start`, `deposed`, `unstartable`: as in `choose_rescue`
    `rescues`: those that were carried out. `notes`: what they did, in words.
    """

    step: Step
    others: list[str]
    size: DataSize | None
    may_start: set[int]
    served_at: float
    next_look_at: float
    stall: Stall | None = None
    started: set[int] = field(default_factory=set)
    deposed: set[int] = field(default_factory=set)
    unstartable: set[int] = field(default_factory=set)
    rescues: list[Rescue] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)


class LeaderWatch:
    """For one attempt at a run. It does nothing before `begin`, and after it has raised `Outage`."""

    def __init__(self, run: _Run) -> None:
        self._run = run
        self._watched: _Watched | None = None
        self._rescued_at = -math.inf
        self._fenced: set[str] = set()
        """The hosts whose servers a rescue may have stopped or started."""

    def begin(self, step: Step, topology: Topology) -> None:
        """Call it at the act. `topology`: from before it. Only the members that serve there may be started if they fail."""
        self.end()
        others = [facts for facts in topology.members if topology.member_id(facts) != step.server]
        serving = [facts for facts in others if facts.serving]
        names = [facts.name for facts in serving or others if self._run.ensemble.inventory.host(facts.name)]
        now = self._run.clock.monotonic()
        size = self._run.ensemble.surveys.data_size() or self._run.whole_plan.data
        may_start = set(map(topology.member_id, serving))
        if step.begun and step.kind in TAKING_VOTE:
            may_start.add(step.server)  # it is stopped for an election
        self._watched = _Watched(step, names, size, may_start, now, now + PROBE_EVERY_S)

    @contextlib.contextmanager
    def suspended(self) -> Iterator[None]:
        """For a block in which another thread waits while this one changes a host. The time still counts."""
        watched = self._watched
        self._watched = None
        try:
            yield
        finally:
            self._watched = watched

    def see(self, topology: Topology, age_s: float) -> None:
        """A survey of the gates saves the next question, if it shows the same."""
        watched = self._watched
        if watched is None or watched.stall or watched.rescues:
            return
        if any(facts.serving and facts.name in watched.others for facts in topology.members):
            watched.served_at = max(watched.served_at, self._run.clock.monotonic() - age_s)
            watched.next_look_at = watched.served_at + PROBE_EVERY_S

    def check(self) -> None:
        """Looks at the ensemble if it is time to, and carries out a rescue that is due.

        Raises `Outage` once a member serves after a rescue, or if no rescue is left.
        """
        run = self._run
        watched = self._watched
        if watched is None or run.stop.is_set() or run.clock.monotonic() < watched.next_look_at:
            return
        if self._other_serves(watched) and not watched.rescues:
            watched.stall = None
            watched.served_at = run.clock.monotonic()
            watched.next_look_at = watched.served_at + PROBE_EVERY_S
            return
        self._survey_and_rescue(watched)
        watched.next_look_at = run.clock.monotonic() + SURVEY_EVERY_S

    def check_during_request(self) -> float:
        """Like `check`. Returns when the last rescue ended, because a request gets its time again from then on."""
        self.check()
        return self._rescued_at

    def end(self) -> None:
        """Call it when the step has succeeded. Raises `Outage` if it has needed a rescue."""
        watched = self._watched
        if watched is not None and watched.rescues:
            raise self._outage(watched, watched.rescues[0], self._survey())
        self._watched = None

    def cancel(self) -> None:
        """Call it when the run ends for another reason. No server that a rescue has stopped remains down."""
        self._watched = None
        with contextlib.suppress(InterruptedRun):
            self.release()

    def recall(self, step: Step) -> bool:
        """Returns whether an earlier attempt at `step` has begun a rescue, which `release` then finishes."""
        for event in self._run.journal.events(self._run.holder.run):
            if event.step == step.number and isinstance(event.body, Fixing):
                # the step starts its own server, perhaps with other files
                self._fenced.update(name for name in event.body.hosts or () if name != step.host)
        return bool(self._fenced)

    def release(self) -> list[str]:
        """Starts the servers that a rescue has left stopped, and frees the hosts that the plan does not need. Returns what it did."""
        run = self._run
        notes: list[str] = []
        topology = self._survey() if self._fenced else None
        while topology is not None and self._fenced:
            name = min(self._fenced)
            self._fenced.remove(name)
            with _noting_errors(name, notes):
                host = run.ensemble.host(name)
                if host.fence.held_by() != run.holder.run:
                    continue
                host.fence.take(run.holder)
                if not host.service.is_active():
                    notes += self._start_again(host, topology)
                if name not in run.whole_plan.hosts:
                    host.fence.release(run.holder)
        return notes

    def _start_again(self, host: Host, topology: Topology) -> list[str]:
        """Starts a member that a rescue has stopped, if that is safe. Returns what it did."""
        name = host.name
        line = topology.member_on(host.host)
        if line is None or topology.live is None:
            return []
        start = Start(name, line, topology.live)
        announce = partial(self._run.events.try_emit, Fixing(what=f"this run stopped {name}: start it"))
        try:
            start_server(self._run.ensemble, host, because=MemberDown(start, topology.survey), prepare=announce)
        except StartBlocked as blocked:
            note = f"{name} stays down: {blocked.blocker.line}"
            self._run.events.try_emit(Fixing(what=note))
            return [note]
        return [f"zkprov started {name} again"]

    def _other_serves(self, watched: _Watched) -> bool:
        return any(self._run.ensemble.probes.ask(name).serving for name in watched.others)

    def _survey(self) -> Topology:
        return topology_of(self._run.ensemble.surveys.take_once(clients=False))

    def _survey_and_rescue(self, watched: _Watched) -> None:
        run = self._run
        topology = self._survey()
        now = run.clock.monotonic()
        if any(facts.serving for facts in topology.members):
            if watched.rescues:
                raise self._outage(watched, watched.rescues[0], topology)
            watched.served_at = now
            watched.stall = None
            return

        returning = {number for number in watched.started if _runs(topology, number)}
        if watched.step.kind is StepKind.RESTART:
            returning.add(watched.step.server)
        rescue = choose_rescue(
            topology,
            may_start=watched.may_start,
            returning=returning,
            deposed=watched.deposed,
            unstartable=watched.unstartable,
        )
        needed_s = change_of_leader_s(topology, watched.size)
        step_timeout_s = run.whole_plan.options.step_timeout_s
        watched.stall = watched.stall or Stall(watched.served_at, step_timeout_s)
        if not watched.stall.is_due(rescue, topology, now, needed_s) or rescue is None:
            return
        if rescue.gives_up:
            raise self._outage(watched, rescue, topology)
        if unstartable := self._unstartable(topology, rescue.stop):
            watched.unstartable |= unstartable
            return
        self._carry_out(watched, rescue, topology)
        self._rescued_at = run.clock.monotonic()
        watched.stall = Stall(self._rescued_at, step_timeout_s)

    def _unstartable(self, topology: Topology, ids: Set[int]) -> set[int]:
        id_of = {topology.name_of(number): number for number in ids}
        starts = judge_starts(self._run.ensemble, topology, id_of)
        return {id_of[name] for name, start in starts.items() if start.fatal.obstacles}

    def _carry_out(self, watched: _Watched, rescue: Rescue, topology: Topology) -> None:
        """An error of a host becomes a note, and that act is not tried again."""
        run = self._run
        names = {number: topology.name_of(number) for number in sorted(rescue.stop | rescue.start)}
        acts = _describe_acts(rescue, topology)
        what = f"no leader for {self._lasted(watched)}: {rescue.cause}; {acts}"
        run.events.emit(Fixing(what=what, hosts=list(names.values())))
        self._fenced.update(names.values())
        watched.rescues.append(rescue)
        watched.may_start = (watched.may_start | rescue.stop) - rescue.start
        watched.started |= rescue.start
        if rescue.successor is not None:
            watched.deposed.add(rescue.successor)

        hosts = {}
        for number, name in names.items():
            with _noting_errors(name, watched.notes):
                host = run.ensemble.host(name)
                host.fence.take(run.holder)
                if number in rescue.stop:
                    host.service.run_hook_before_stop()
                # the step's own stop may have run `after-stop`, whose effect only `before-start` ends
                if number in rescue.stop or number != watched.step.server:
                    host.service.hold_hooks()
                hosts[number] = host
        # a stop may bring no leader if another host is left out, and the hooks have taken time
        if hosts.keys() != names.keys() or self._other_serves(watched):
            return
        watched.notes.append(f"rescue: {acts}")
        for number in sorted(rescue.stop):
            with _noting_errors(names[number], watched.notes):
                stop_server(hosts[number], because=NoMemberServes(topology))
        live = topology.live or run.whole_plan.base
        for server in (server for server in live.servers if server.id in rescue.start):
            with _noting_errors(names[server.id], watched.notes):
                start_at_once(run.ensemble, hosts[server.id], Start(names[server.id], server, live))

    def _lasted(self, watched: _Watched) -> str:
        return duration_text(round(self._run.clock.monotonic() - watched.served_at))

    def _outage(self, watched: _Watched, rescue: Rescue, topology: Topology) -> Outage:
        """Ends the watch. `rescue`: the one that names the cause."""
        self._watched = None
        is_over = any(facts.serving for facts in topology.members)
        summary = (
            f"the ensemble {'had' if is_over else 'has had'} no leader for {self._lasted(watched)}: {rescue.cause}"
        )
        notes = [*watched.notes, *self.release()]
        leader = next((facts.name for facts in topology.members if leads(facts)), "a member")
        notes.append(f"{leader} leads now" if is_over else "zkprov cannot bring writes back")

        findings = [*watched.rescues, rescue]
        evidence = dict.fromkeys(line for finding in findings for line in finding.evidence)
        # a voter that was started needs no command any more
        remaining = [finding for finding in findings if finding.successor is not None or not finding.start]
        advice = tuple(dict.fromkeys(step for finding in remaining for step in finding.advice))
        if is_over:
            advice += (STATUS,)
        lines = (*evidence, *(Evidence("", note) for note in dict.fromkeys(notes)))
        return Outage(failed_gate(Gate.ONE_LEADER, summary, evidence=lines, remedy=advice), is_over=is_over)


def _runs(topology: Topology, server_id: int) -> bool:
    disk = topology.survey.disk(topology.name_of(server_id))
    return disk is not None and bool(disk.active)


def _describe_acts(rescue: Rescue, topology: Topology) -> str:
    """Such as `stop zk1, restart zk2`."""
    acts: dict[str, Set[int]] = {
        "stop": rescue.stop - rescue.start,
        "restart": rescue.stop & rescue.start,
        "start": rescue.start - rescue.stop,
    }
    return ", ".join(f"{verb} {topology.names_of(ids)}" for verb, ids in acts.items() if ids)


@contextlib.contextmanager
def _noting_errors(name: str, notes: list[str]) -> Iterator[None]:
    try:
        yield
    except InterruptedRun:
        raise
    except GateFailed as failure:
        notes.append(failure.gate.summary)
    except ZkprovError as error:
        notes.append(f"{name}: {error.problem}")
