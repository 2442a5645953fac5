"""Surveys the ensemble again and again until its gates pass, or until time runs out."""

from __future__ import annotations

import threading
from collections.abc import Callable, Mapping, Sequence, Set

from zkprov.checks.cluster.time_limits import QUICK_S, allowed_age_s, patience_s
from zkprov.checks.gate_names import Gate
from zkprov.checks.health import Condition, Health, check_health
from zkprov.checks.verdict import GateResult, Purpose, Verdict, first_stop
from zkprov.engine.journal.events import Events, Value
from zkprov.engine.run.start_meter import BacklogMeter
from zkprov.engine.run.time_limit import TimeLimit
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.logged_gates import log_gates
from zkprov.ensemble.surveys.next_digest import cause_digest
from zkprov.model.cluster.members import Members
from zkprov.model.errors import InterruptedRun
from zkprov.model.exit_codes import ExitCode
from zkprov.model.survey.facts import Survey
from zkprov.plan.plan import Options
from zkprov.plan.watching import unchecked_gates
from zkprov.system.clock import Clock

POLL_S = 0.05
"""Shortest time between two surveys while a gate fails."""
KEPT_S = 0.5
"""How long a survey may be kept for the next gate. It is then no older than a slow survey would be."""
REPORT_EVERY_S = 2.0
"""Shortest time between two events about a gate that goes on failing."""
MOST_EVIDENCE = 20
"""How many lines of a gate's evidence an event has."""


class GateFailed(Exception):
    """A gate that a step needs did not pass.

    `limit`: the time limit, if that has ended the wait
    `more_time_helps`: whether a server was still at work then
    """

    def __init__(self, gate: GateResult, limit: TimeLimit | None = None, *, more_time_helps: bool = False) -> None:
        super().__init__(gate.summary)
        self.gate = gate
        self.limit = limit
        self.more_time_helps = more_time_helps

    @property
    def exit_code(self) -> ExitCode:
        return ExitCode.UNSAFE if self.gate.unsafe else ExitCode.NOT_HEALTHY


class GateWaiter:
    """Takes and judges the surveys of one run. Each one is compared with the one before."""

    def __init__(
        self,
        ensemble: Ensemble,
        options: Options,
        events: Events,
        clock: Clock,
        stop: threading.Event,
        unneeded: Set[str] = frozenset(),
    ) -> None:
        """`unneeded`: gates that may fail."""
        self._ensemble = ensemble
        self._options = options
        self._events = events
        self._clock = clock
        self._stop = stop
        self._doubted_since: float | None = None
        self._last: Survey | None = None
        self._before: Survey | None = None
        self._began = 0.0
        self._kept: tuple[Survey, float] | None = None
        self._unneeded = unneeded
        self._said: dict[str, str] = {}
        self.unchecked: dict[str, str] = {}
        """Gate → a line, for each gate that has never passed, and was skipped because its result is unknown."""
        self.leaving: Set[int] = frozenset()
        """Servers that are being removed, which need not answer (R8)."""
        self.releases: Mapping[int, Set[str]] | None = None
        """The releases that each member may run during an upgrade; None if all must run the same."""
        self.allowed_s = QUICK_S
        """How old the last survey may be when zkprov acts on it (`checks.time_limits`)."""
        self.failure: GateResult | None = None
        """The last failure during `wait_until_passed`; None if all gates passed at once."""
        self.failing_s = 0.0
        """Time from the first failure to the survey in which all gates passed."""

    def look(self, names: Sequence[str] | None = None) -> Survey:
        return self._ensemble.survey(names, clients=False)

    def keep(self, survey: Survey, ended: float | None = None) -> None:
        """Uses this survey for the next gate, if that is asked within `KEPT_S`. There must be no act in between.

        `ended`: when the survey ended, by the monotonic clock; by default now
        """
        self._kept = survey, self._clock.monotonic() if ended is None else ended

    def keep_last(self) -> None:
        """Like `keep`, for the survey that was judged last."""
        if self._last is not None:
            self.keep(self._last, self._began + self._last.took)

    def health(self, excused: Set[int] = frozenset()) -> Health:
        """Takes a survey, or the one that was kept, and judges it for a change. Members in `excused` need not answer."""
        now = self._clock.monotonic()
        kept = self._kept
        self._kept = None
        survey, began = (kept[0], kept[1] - kept[0].took) if kept and now - kept[1] <= KEPT_S else (self.look(), now)
        earlier = self._before if survey is self._last else self._last
        health = check_health(
            survey,
            Purpose.CHANGE,
            earlier=earlier,
            doubted_s=0.0 if self._doubted_since is None else self._clock.monotonic() - self._doubted_since,
            excused=excused | self.leaving,
            releases=self.releases,
        )
        log_gates(health)
        several = sum(not x.stranger for x in health.leaders) > 1
        self._doubted_since = (self._doubted_since or self._clock.monotonic()) if several else None
        self._before = earlier
        self._last = survey
        self._began = began
        self.allowed_s = allowed_age_s(survey)
        return health

    @property
    def age_s(self) -> float:
        """Seconds since the last survey began."""
        return self._clock.monotonic() - self._began

    @property
    def fresh(self) -> bool:
        """Whether zkprov may act on the last survey without another one."""
        return self.age_s <= QUICK_S

    def patience_s(self, usual_s: float) -> float:
        """How long to wait until surveys show something: `usual_s`, or longer if surveys are slow."""
        return patience_s(self._last, usual_s) if self._last else usual_s

    def survey_again(self) -> Health:
        """Surveys only the servers that answered last time, because a silent one takes the whole time limit."""
        names = [s.name for s in self._last.servers if s.up] if self._last else None
        self._began = self._clock.monotonic()
        survey = self.look(names)
        self.allowed_s = allowed_age_s(survey)
        return check_health(survey, Purpose.CHANGE, earlier=self._last, excused=self.leaving, releases=self.releases)

    def wait_until_passed(
        self,
        *,
        samples: int = 1,
        expect: Members | None = None,
        excused: Set[int] = frozenset(),
        also: Callable[[Health], GateResult | None] | None = None,
    ) -> Health:
        """Waits until all gates pass in `samples` surveys in a row.

        `expect`: the members that the configuration must have
        `excused`: members that need not answer now
        `also`: another gate

        Raises `GateFailed` when time runs out, or at once if the ensemble is unsafe.
        """
        limit = TimeLimit(self._clock, self._options.step_timeout_s, self._ensemble.size)
        backlog = BacklogMeter(self._events, self._clock, limit)
        good = 0
        reported_at = 0.0
        reported: GateResult | None = None
        self.failure = None
        self.failing_s = 0.0
        failing_since = 0.0
        while True:
            health = self.health(excused)
            began = self._began
            failing = self.first_stop(health.gates) or _expected(health, expect) or (also(health) if also else None)
            if failing is None:
                good += 1
                self.failing_s = began - failing_since if self.failure else 0.0
                if samples > 1:
                    every = [f"{len(health.gates)} gates pass"]
                    took = round(health.topology.survey.took, 3)
                    self._events.emit(
                        "sample", good=good, of=samples, took_s=took, evidence=every, **leader_fields(health)
                    )
                if good >= samples:
                    passed = {g.gate: g.summary for g in health.gates if g.verdict is Verdict.PASS}
                    # most gates say the same in each survey
                    new = {gate: summary for gate, summary in passed.items() if self._said.get(gate) != summary}
                    self._said |= new
                    skipped = self.unchecked | unchecked_gates(health.gates)
                    self.unchecked = {gate: line for gate, line in skipped.items() if gate not in self._said}
                    self._events.emit("gates", passed=list(passed), said=new, **leader_fields(health))
                    return health
            else:
                good = 0
                failing_since = failing_since if self.failure else began
                self.failure = failing
                if _is_news(failing, reported, began - reported_at):
                    reported = failing
                    reported_at = began
                    self._report(failing, health, limit)
                if health.condition is Condition.UNSAFE:
                    raise GateFailed(failing)
                is_catching_up = backlog.see(health.topology.survey)
                if limit.is_over:
                    raise GateFailed(failing, limit, more_time_helps=is_catching_up)
                cause_digest(self._ensemble, health)
            taken = self._clock.monotonic() - began
            self.pause(max(0.0, self._options.interval_s - taken) if good else limit.pause_s(POLL_S))

    def _report(self, failing: GateResult, health: Health, limit: TimeLimit) -> None:
        self._events.emit(
            "gate",
            gate=failing.name,
            verdict=str(failing.verdict),
            summary=failing.summary,
            evidence=[str(e) for e in failing.evidence[:MOST_EVIDENCE]],
            elapsed_s=round(limit.elapsed_s, 1),
            limit_s=round(limit.seconds, 1),
            **leader_fields(health),
        )

    def first_stop(self, gates: Sequence[GateResult]) -> GateResult | None:
        """The first gate that stops the run."""
        return first_stop([g for g in gates if g.gate not in self._unneeded])

    def pause(self, wait_s: float) -> None:
        """Waits. Raises `InterruptedRun` as soon as there is a signal."""
        if self._clock.wait(self._stop, wait_s):
            raise InterruptedRun("stopped by a signal", remedy="zkprov resume")


def _is_news(failing: GateResult, reported: GateResult | None, since_s: float) -> bool:
    """Whether to report a gate again. Under writes, the numbers in its summary change with each survey."""
    if reported is None or (failing.name, failing.verdict) != (reported.name, reported.verdict):
        return True
    return failing.summary != reported.summary and since_s >= REPORT_EVERY_S


def leader_fields(health: Health) -> dict[str, Value]:
    """Fields for an event: the leader's id, its epoch, and the config version (hex). None if unknown."""
    ours = [x for x in health.leaders if not x.stranger]
    leader = ours[0] if len(ours) == 1 else None
    live = health.topology.live
    return {
        "leader": leader.id if leader else None,
        "epoch": leader.epoch if leader else None,
        "config": live.version_hex if live else None,
    }


def _expected(health: Health, expect: Members | None) -> GateResult | None:
    live = health.topology.live
    if expect is None or (live is not None and live.same_list(expect)):
        return None
    return GateResult(
        Gate.SAME_CONFIG, Verdict.FAIL, f"the members are {live} instead of {expect}", remedy="zkprov status"
    )
