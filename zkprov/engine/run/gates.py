"""Surveys the ensemble again and again until its gates pass, or until time runs out."""

from __future__ import annotations

import threading
from collections.abc import Callable, Sequence
from typing import NamedTuple, Protocol, TypedDict

from zkprov.checks.changes.same_state import what_changed
from zkprov.checks.cluster.time_limits import QUICK_S, allowed_age_s, patience_s, sync_limit_s
from zkprov.checks.gate_names import Gate
from zkprov.checks.gate_requirements import Needs
from zkprov.checks.health import Condition, Health
from zkprov.checks.silence.broken_members import is_about_lost_member
from zkprov.checks.silence.unheard import dead_hosts
from zkprov.checks.topology.static_lists import same_members
from zkprov.checks.verdict import GateResult, Verdict, failed_gate
from zkprov.engine.journal.event_kinds import GateBlocking, GatesPassed, HealthyCheck
from zkprov.engine.journal.events import Events
from zkprov.engine.run.signals import signal_error
from zkprov.engine.run.start_meter import BacklogMeter
from zkprov.engine.run.time_limit import TimeLimit, time_limit
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.logged_gates import log_gates
from zkprov.ensemble.surveys.next_digest import trigger_new_digest
from zkprov.model.cluster.members import Members
from zkprov.model.exit_codes import ExitCode
from zkprov.model.suggestion import STATUS
from zkprov.model.survey.facts import Survey
from zkprov.plan.plan import Plan
from zkprov.plan.summary.watching import unchecked_gates
from zkprov.system.clock import Clock
from zkprov.system.waiting import Deadline

POLL_S = 0.05
"""Shortest time between two surveys while a gate fails."""
KEPT_SURVEY_MAX_AGE_S = 0.5
KEPT_SURVEY_TIMES = 2
"""How long a survey may be kept for the next gate: this long, or as long as so many surveys take at a distance."""
REPORT_EVERY_S = 2.0
"""Shortest time between two events about a gate that continues to fail."""
MOST_EVIDENCE = 20
"""How many lines of a gate's evidence an event has."""

ExtraGate = Callable[[Health], GateResult | None]
"""A gate of one step. It returns its result if that stops the step, otherwise None."""


class GateFailed(Exception):
    """A gate that a step needs did not pass.

    `limit`: the time limit, if that has ended the wait
    `more_time_helps`: whether a server was still at work then
    `is_explained`: whether the logs of the servers were read already, or would not help; by default, if there is no `limit`
    """

    def __init__(
        self,
        gate: GateResult,
        limit: TimeLimit | None = None,
        *,
        more_time_helps: bool = False,
        is_explained: bool | None = None,
    ) -> None:
        super().__init__(gate.summary)
        self.gate = gate
        self.limit = limit
        self.more_time_helps = more_time_helps
        self.is_explained = limit is None if is_explained is None else is_explained

    @property
    def exit_code(self) -> ExitCode:
        return ExitCode.UNSAFE if self.gate.unsafe else ExitCode.NOT_HEALTHY


class MemberLost(GateFailed):
    """`resume` has ended a wait early, because a member is stopped or its host is silent."""


class _KeptSurvey(NamedTuple):
    survey: Survey
    ended_at: float
    """When the survey ended, by the monotonic clock."""
    earlier: Survey | None = None

    @property
    def usable_until(self) -> float:
        return self.ended_at + min(patience_s(self.survey, KEPT_SURVEY_MAX_AGE_S, KEPT_SURVEY_TIMES), QUICK_S)


class _Run(Protocol):
    """The part of a `PlanRun` that its gates use."""

    plan: Plan
    ensemble: Ensemble
    events: Events
    clock: Clock
    stop: threading.Event

    @property
    def needs(self) -> Needs: ...
    def check_survey(self, health: Health) -> None: ...
    def before_pause(self) -> None: ...


class GateWaiter:
    """Takes and judges the surveys of one run. Each one is compared with the one before."""

    def __init__(self, run: _Run) -> None:
        self._run = run
        self._ensemble = run.ensemble
        self._events = run.events
        self._clock = run.clock

        self.unchecked: dict[str, str] = {}
        """Gate → a line, for each gate that has never passed, and was skipped because its result is unknown."""
        self.max_age_of_second_survey_s = QUICK_S
        """How old the second survey may be when zkprov acts on it.

        A first survey may be `QUICK_S` old. If it is older, a second survey must confirm it, and the limit for that one grows with
        the time that the servers take to answer (`checks/cluster/time_limits.py`).
        """
        self.awaits_lost_members = True
        """If not, a wait ends when two surveys show a lost member. It is set again as soon as the gates pass."""
        self.failure: GateResult | None = None
        """The last failure during `wait_until_passed`; None if all gates passed at once."""
        self.failing_s = 0.0
        """Time from the first failure to the survey in which all gates passed."""

        self._kept: _KeptSurvey | None = None
        """A survey that the next gate may use instead of a new one; see `keep`."""
        self._last_survey: Survey | None = None
        """The last survey of all servers that was judged. A confirming survey never replaces it."""
        self._last_needs: Needs | None = None
        """The needs by which `_last_survey` was judged."""
        self._survey_before_last: Survey | None = None
        """The survey that `_last_survey` was compared with."""
        self._survey_began_at = 0.0
        """When `_last_survey` began, or the confirming survey after it. A wait for slow hosts before its last round does not count."""
        self._host_wait_s = 0.0
        """How long the last survey has waited for slow hosts before its last round."""
        self._dead_hosts: frozenset[str] = frozenset()
        """The hosts that did not answer in the last survey, if its gates passed anyway. The next survey hardly waits for them."""
        self._two_leaders_since: float | None = None
        self._passed_summaries: dict[str, str] = {}
        """Gate → its last summary, for each gate that has ever passed in this run."""

    # One survey

    def take_survey(self, names: Sequence[str] | None = None) -> Survey:
        """Takes a survey of these servers, or of all, and does not judge it."""
        began = self._clock.monotonic()
        survey = self._ensemble.surveys.take_once(names, clients=False, dead=self._dead_hosts)
        self._host_wait_s = max(0.0, self._clock.monotonic() - began - survey.took)
        return survey

    def await_dead_hosts(self) -> None:
        """Makes the next survey wait its full time for the hosts that seemed dead. One may be back, and answer slowly."""
        self._dead_hosts = frozenset()

    def keep(self, survey: Survey, ended: float | None = None, earlier: Survey | None = None) -> None:
        """Uses this survey for the next gate, if that is asked soon enough. There must be no act in between.

        `ended`: when the survey ended, by the monotonic clock; by default now
        `earlier`: a survey since which there was no act either, so that it may begin a row of healthy checks
        """
        ended_at = self._clock.monotonic() if ended is None else ended
        self._kept = _KeptSurvey(survey, ended_at, earlier)

    def keep_last(self) -> None:
        """Uses the survey that was judged last for the next gate; see `keep`."""
        if self._last_survey is not None:
            self.keep(self._last_survey, ended=self._survey_began_at + self._last_survey.took)

    def drop_kept(self) -> None:
        """Makes the next gate take a new survey. Call this after an act of the operator, such as a hook."""
        self._kept = None

    @property
    def judged_survey(self) -> Survey:
        """The last survey of all servers that was judged; before the first gate, the one that was kept, or else a new one."""
        if self._last_survey is not None:
            return self._last_survey
        return self._kept.survey if self._kept is not None else self.take_survey()

    def survey_and_judge(self, needs: Needs | None = None) -> Health:
        """Takes a survey, or the one that was kept, and judges it by `needs`; by default by those of the present step.

        It becomes the last survey: `age_s` is its age, and the next one is compared with it.
        """
        survey, began_at = self._next_survey()
        # a kept survey may have been judged already, and must not be compared with itself
        earlier = self._survey_before_last if survey is self._last_survey else self._last_survey
        self._last_needs = needs or self._run.needs
        health = self._last_needs.judge(survey, earlier, self._two_leaders_for_s())
        log_gates(health)

        self._note_leaders(health)
        self._survey_before_last = earlier
        self._last_survey = survey
        self._survey_began_at = began_at
        self.max_age_of_second_survey_s = allowed_age_s(survey)
        return health

    def _next_survey(self) -> tuple[Survey, float]:
        """The kept survey if it is recent, otherwise a new one; and when it began."""
        kept = self._kept
        self._kept = None
        if kept is None or self._clock.monotonic() > kept.usable_until:
            kept = _KeptSurvey(self.take_survey(), self._clock.monotonic())
        return kept.survey, kept.ended_at - kept.survey.took

    def _note_leaders(self, health: Health) -> None:
        our_leaders = [leader for leader in health.leaders if not leader.stranger]
        if len(our_leaders) <= 1:
            self._two_leaders_since = None
        elif self._two_leaders_since is None:
            self._two_leaders_since = self._clock.monotonic()

    def _two_leaders_for_s(self) -> float:
        """For how long every survey has shown more than one leader."""
        if self._two_leaders_since is None:
            return 0.0
        return self._clock.monotonic() - self._two_leaders_since

    def take_confirming_survey(self) -> Health:
        """Takes and judges a second survey, to confirm a last survey that has become too old to act on.

        It asks only the servers, AdminServers and hosts that answered last time, because a silent one takes the whole time limit.
        So it renews `age_s`, but later surveys are still compared with the last complete one.
        """
        last = self._last_survey
        survey = self.take_survey() if last is None else self._ensemble.surveys.repeat_answered(last)
        self._survey_began_at = self._clock.monotonic() - survey.took
        self.max_age_of_second_survey_s = allowed_age_s(survey)
        return self._judged_by.judge(survey, earlier=last)

    @property
    def _judged_by(self) -> Needs:
        return self._last_needs or self._run.needs

    def first_stop(self, gates: Sequence[GateResult]) -> GateResult | None:
        """The first of the last survey's gates that stops the run."""
        return self._judged_by.first_stop(gates)

    @property
    def age_s(self) -> float:
        """Seconds since the newest survey began, whether that was a complete or a confirming one."""
        return self._clock.monotonic() - self._survey_began_at

    @property
    def survey_is_fresh(self) -> bool:
        """Whether zkprov may act on the last survey without another one."""
        return self.age_s <= QUICK_S

    # Waiting

    def patience_s(self, usual_s: float) -> float:
        """How long to wait until surveys show something: `usual_s`, or longer if surveys are slow."""
        if self._last_survey is None:
            return usual_s
        return patience_s(self._last_survey, usual_s) + 2 * self._host_wait_s

    def pause(self, wait_s: float) -> None:
        """Waits. Raises `InterruptedRun` as soon as there is a signal."""
        end = Deadline(wait_s, self._clock)
        self._run.before_pause()
        if self._clock.wait(self._run.stop, end.left_s):
            raise signal_error()

    def wait_until_passed(
        self,
        *,
        samples: int = 1,
        expect: Members | None = None,
        needs: Needs | None = None,
        also: ExtraGate | None = None,
        while_failing: Callable[[Health], None] = lambda _: None,
    ) -> Health:
        """Waits until all gates pass in `samples` surveys in a row.

        `expect`: the members that the configuration must have
        `needs`: by default those of the present step
        `also`: a gate that is asked when all others pass
        `while_failing`: gets each survey in which a gate fails, and raises an error if more waiting is pointless

        Raises `GateFailed` when time runs out, or at once if the ensemble is unsafe.
        """
        limit = time_limit(self._run)
        failures = _FailureWatch(self._events, self._clock, limit)
        self.failure = None
        self.failing_s = 0.0
        healthy_checks = 0

        while True:
            kept = self._kept
            health = self.survey_and_judge(needs)
            self._run.check_survey(health)
            began_at = self._survey_began_at

            failure = self._first_failure(health, expect, also)
            self._dead_hosts = frozenset() if failure else dead_hosts(health.topology)
            if failure:
                is_repeated = self.failure is not None
                healthy_checks = 0
                self.failure = failure
                failures.record(failure, health, began_at)
                failures.check_worth_waiting(failure, health)
                if is_repeated and not self.awaits_lost_members and is_about_lost_member(failure, health.topology):
                    raise MemberLost(failure, is_explained=False)
                while_failing(health)
                trigger_new_digest(self._ensemble, health)
                self.pause(limit.pause_s(POLL_S))
                continue

            if samples > 1 and (first_check := self._earlier_healthy_check(kept, health)):
                healthy_checks = 1
                self._report_healthy_check(first_check, healthy_checks, samples)
            healthy_checks += 1
            self.awaits_lost_members = True
            self.failing_s = failures.lasted_s(until=began_at)
            if samples > 1:
                self._report_healthy_check(health, healthy_checks, samples)
            if healthy_checks >= samples:
                self._report_passed(health)
                return health
            elapsed_s = self._clock.monotonic() - began_at
            self.pause(max(0.0, self._run.plan.options.interval_s - elapsed_s))

    def _earlier_healthy_check(self, kept: _KeptSurvey | None, health: Health) -> Health | None:
        """The survey before the kept one, if it is recent, and shows the same healthy state as `health`."""
        if kept is None or kept.earlier is None or kept.survey is not self._last_survey:
            return None
        apart_s = kept.survey.began - kept.earlier.began
        if not self._run.plan.options.interval_s <= apart_s <= sync_limit_s(kept.survey):
            return None
        earlier = self._judged_by.judge(kept.earlier, earlier=None)
        return None if self.first_stop(earlier.gates) or what_changed(earlier, health) else earlier

    def _first_failure(self, health: Health, expect: Members | None, also: ExtraGate | None) -> GateResult | None:
        if failure := self.first_stop(health.gates):
            return failure
        live = health.topology.live
        if self._judged_by.changing_between:
            if failure := self._other_change(health):
                return failure
        elif expect is not None and (live is None or not live.same_list(expect)):
            return failed_gate(Gate.SAME_CONFIG, f"the members are {live} instead of {expect}", remedy=STATUS)
        return also(health) if also is not None else None

    def _other_change(self, health: Health) -> GateResult | None:
        """A failure if a server has a configuration that is not one of `changing_between`."""
        change = health.topology.change
        configs = (health.topology.live,) if change is None else (change.smaller, change.larger)
        for config in configs:
            if config is None or not any(same_members(config, planned) for planned in self._judged_by.changing_between):
                planned_text = " and ".join(map(str, self._judged_by.changing_between))
                summary = f"a server has the members {config}, but the plan was made for {planned_text}"
                return failed_gate(Gate.SAME_CONFIG, summary, remedy=STATUS)
        return None

    def _report_healthy_check(self, health: Health, number: int, needed: int) -> None:
        event = HealthyCheck(
            good=number,
            of=needed,
            took_s=round(health.topology.survey.took, 3),
            evidence=[f"{len(health.gates)} gates pass"],
            **leader_fields(health),
        )
        self._events.emit(event)

    def _report_passed(self, health: Health) -> None:
        """Emits the gates that have passed, and brings `unchecked` up to date."""
        summaries = {gate.name: gate.summary for gate in health.gates if gate.verdict is Verdict.PASS}
        # most gates say the same in each survey
        changed = {name: text for name, text in summaries.items() if self._passed_summaries.get(name) != text}
        self._passed_summaries |= changed

        skipped = self.unchecked | unchecked_gates(health.gates)
        self.unchecked = {name: line for name, line in skipped.items() if name not in self._passed_summaries}
        self._events.emit(GatesPassed(passed=list(summaries), said=changed, **leader_fields(health)))


class _FailureWatch:
    """Reports the failures during one wait for the gates, and decides when to give up."""

    def __init__(self, events: Events, clock: Clock, limit: TimeLimit) -> None:
        self._events = events
        self._limit = limit
        self._backlog = BacklogMeter(events, clock, limit)
        self._first_at: float | None = None
        self._reported: GateResult | None = None
        self._reported_at = 0.0
        self._has_changed = False
        """Whether the last survey has failed at another gate than the one before."""
        self._is_in_overtime = False

    def record(self, failure: GateResult, health: Health, surveyed_at: float) -> None:
        """Notes a failure, and reports it unless it repeats the last one."""
        if self._first_at is None:
            self._first_at = surveyed_at
        self._has_changed = self._reported is not None and failure.name != self._reported.name
        if self._is_news(failure, surveyed_at):
            self._reported = failure
            self._reported_at = surveyed_at
            self._report(failure, health)

    def check_worth_waiting(self, failure: GateResult, health: Health) -> None:
        """Raises `GateFailed` if the ensemble is unsafe, or if the time is over."""
        if health.condition is Condition.UNSAFE:
            raise GateFailed(failure)
        is_catching_up = self._backlog.see(health.topology.survey)  # progress renews the limit
        if not self._limit.is_over:
            return
        if self._has_changed and not self._is_in_overtime:
            # one lost answer must not hide what has failed for the whole wait
            self._is_in_overtime = True
            return
        raise GateFailed(failure, self._limit, more_time_helps=is_catching_up)

    def lasted_s(self, *, until: float) -> float:
        """The time from the first failure to `until`; 0 if there was no failure."""
        return 0.0 if self._first_at is None else until - self._first_at

    def _is_news(self, failure: GateResult, surveyed_at: float) -> bool:
        reported = self._reported
        if reported is None or failure.name != reported.name or failure.verdict != reported.verdict:
            return True
        # under writes, the numbers in a summary change with each survey
        return failure.summary != reported.summary and surveyed_at - self._reported_at >= REPORT_EVERY_S

    def _report(self, failure: GateResult, health: Health) -> None:
        event = GateBlocking(
            gate=failure.name,
            verdict=str(failure.verdict),
            summary=failure.summary,
            evidence=[str(evidence) for evidence in failure.evidence[:MOST_EVIDENCE]],
            elapsed_s=round(self._limit.elapsed_s, 1),
            limit_s=round(self._limit.seconds, 1),
            **leader_fields(health),
        )
        self._events.emit(event)


class LeaderFields(TypedDict):
    """What each event about gates has: the leader's id, its epoch, and the config version (hex). None if unknown."""

    leader: int | None
    epoch: int | None
    config: str | None


def leader_fields(health: Health) -> LeaderFields:
    our_leaders = [leader for leader in health.leaders if not leader.stranger]
    leader = our_leaders[0] if len(our_leaders) == 1 else None
    live = health.topology.live
    return LeaderFields(
        leader=leader.id if leader else None,
        epoch=leader.epoch if leader else None,
        config=live.version_hex if live else None,
    )
