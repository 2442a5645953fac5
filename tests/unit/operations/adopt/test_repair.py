"""The repair starts no server with an overwritten zoo.cfg, an unsafe release or the configuration of another ensemble."""

from __future__ import annotations

import threading
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import msgspec
import pytest

from tests.cases.repairs import repaired
from tests.cases.surveys import WORDS, survey_of
from tests.unit.facts_made import FakeSurvey, disk_of, found, host, inventory, members
from tests.unit.plans_made import PROVENANCE
from zkprov.checks.topology import topology_of
from zkprov.engine.events import Event
from zkprov.engine.gates import GateFailed
from zkprov.ensemble.tasks import THREADS
from zkprov.model.facts import Fact, Outcome
from zkprov.model.inventory import STOPPED
from zkprov.model.members import Members
from zkprov.model.start_facts import ServerJar, StartFacts
from zkprov.operations.adopt.repair_findings import lacks_config
from zkprov.operations.adopt.repair_plan import RepairRequest, plan_repair
from zkprov.operations.adopt.repair_steps import REPAIRED, RepairSteps
from zkprov.plan.plan import Options, Plan, Refusal
from zkprov.plan.start_checks import judge_planned, planned_starts, with_start_checks
from zkprov.plan.step import StepKind

FIVE = ("healthy 5", "ledger 1 2 3 4 5")
LEFT_OUT = (*FIVE, "overwritten 1 2 3 list=1,2,3 leader=3", "looking 4 5")
ONE_RESTARTED = (*FIVE, "looking 1", "overwritten 1 list=1,2,3")
ALL_STOPPED = (*FIVE, "down 1 2 3 4 5 disk")
AGAIN = "overwritten 3 4 list=3,4,5"


def plan_for(*lines: str) -> Plan:
    plan = repaired(survey_of(lines), [])
    assert isinstance(plan, Plan), plan
    return plan


def starting(release: str) -> Fact[StartFacts]:
    return found("next start", StartFacts(jars=(ServerJar("/zookeeper.jar", release),)))


class FakeHosts:
    """Five hosts that record their stops and starts. `after_act` may change the survey."""

    def __init__(self, plan: Plan, *lines: str, release: str = "3.9.5") -> None:
        self.made = survey_of(lines)
        self.acts: list[str] = []
        self.events: list[Event] = []
        self.after_act: Callable[[str], None] = lambda _: None
        ensemble = Mock(size=None, tasks=THREADS, host=self._host)
        ensemble.survey = lambda clients: self.made.survey
        ensemble.quick_looks = lambda names: []
        ensemble.next_start_of = lambda name: starting(release)
        clock = Mock(now=lambda: 0.0, monotonic=lambda: 0.0, wait=lambda stop, wait_s: False)
        context: Any = SimpleNamespace(
            ensemble=ensemble, journal=Mock(), who="", clock=clock, stop=threading.Event(), readers=[self.events.append]
        )
        self._steps = RepairSteps(plan, context)

    def _host(self, name: str) -> Mock:
        return Mock(
            before_stop=lambda: False,
            logged_transaction=lambda: None,
            start=lambda: self._record("start"),
            stop=lambda _: self._record("stop"),
            restart=lambda _: self._record("restart"),
        )

    def _record(self, act: str) -> None:
        self.acts.append(act)
        self.after_act(act)

    def take(self, kind: StepKind) -> None:
        self._steps.act(next(step for step in self._steps.plan.steps if step.kind is kind))


@pytest.mark.parametrize(
    ("planned", "kind", "now"),
    [
        (LEFT_OUT, StepKind.REUNITE, ALL_STOPPED),
        (LEFT_OUT, StepKind.REUNITE, (*FIVE, "down 3 4 disk")),
        (ONE_RESTARTED, StepKind.RESTART, (*FIVE, "looking 1")),
    ],
    ids=["all stopped", "a quorum serves", "one restart"],
)
def test_a_second_overwrite_stops_the_step(planned: tuple[str, ...], kind: StepKind, now: tuple[str, ...]) -> None:
    sound = FakeHosts(plan_for(*planned), *now)
    sound.take(kind)
    assert {"start", "restart"} & set(sound.acts)

    hosts = FakeHosts(plan_for(*planned), *now, AGAIN)
    with pytest.raises(GateFailed, match="zk3, zk4") as failed:
        hosts.take(kind)
    assert hosts.acts == []
    assert failed.value.gate.remedy.splitlines()[1:] == ["zkprov abort", "zkprov adopt"]


@pytest.mark.parametrize(("after", "starts"), [("stop", 0), ("start", 3)])
def test_an_overwrite_within_the_step_stops_the_next_start(after: str, starts: int) -> None:
    hosts = FakeHosts(plan_for(*LEFT_OUT), *LEFT_OUT)
    for server_id in (1, 2, 3):
        hosts.made = hosts.made.having(server_id, disk=disk_of(server_id, hosts.made.live))

    def overwrite(act: str) -> None:
        if act == after and hosts.acts.count("stop") == 5:
            hosts.made = survey_of((*ALL_STOPPED, AGAIN))

    hosts.after_act = overwrite
    with pytest.raises(GateFailed) as failed:
        hosts.take(StepKind.REUNITE)
    assert failed.value.gate.gate == REPAIRED
    assert hosts.acts.count("start") == starts


def test_an_unread_disk_stops_the_step() -> None:
    hosts = FakeHosts(plan_for(*LEFT_OUT), *ALL_STOPPED)
    hosts.made = hosts.made.having(4, disk=Outcome.TIMEOUT)
    with pytest.raises(GateFailed, match="zk4 cannot be read"):
        hosts.take(StepKind.REUNITE)
    assert hosts.acts == []


def test_a_new_plan_repairs_the_second_overwrite() -> None:
    plan = plan_for(*ALL_STOPPED, AGAIN)
    assert [s.hosts for s in plan.steps if s.kind is StepKind.REWRITE] == [("zk3", "zk4")]


def test_an_older_dynamic_file_is_replaced_before_a_restart() -> None:
    made = survey_of((*LEFT_OUT, "disk 5 stale"))
    assert lacks_config(disk_of(5, made.live.at_version(made.live.version - 1)), made.live)
    assert 5 in plan_for(*LEFT_OUT, "disk 5 stale").lacks
    assert repaired(survey_of((*FIVE, "down 5", "disk 5 stale")), []) is None


@pytest.mark.parametrize(
    ("runs", "starts", "accepted"),
    [
        ("3.9.5", "3.8.6", True),
        ("3.8.6", "3.9.5", True),
        ("3.8.0", "3.8.0", True),
        ("3.9.5", "3.8.0", False),
        ("3.9.5", "3.6.4", False),
        ("3.6.4", "3.9.5", False),
        ("3.6.4", "3.5.10", False),
        ("3.5.10", "3.4.14", False),
    ],
)
def test_only_a_safe_release_is_planned(runs: str, starts: str, accepted: bool) -> None:
    made = WORDS["release"](survey_of(LEFT_OUT), [runs, "1", "2", "3"])
    plan = plan_for(*LEFT_OUT)
    topology = topology_of(made.survey)
    verdicts = {start: judge_planned(topology, start, starting(starts)) for start in planned_starts(plan)}
    assert isinstance(with_start_checks(plan, verdicts), Plan if accepted else Refusal)


@pytest.mark.parametrize("now", [ALL_STOPPED, (*FIVE, "down 3 4 disk")], ids=["all stopped", "a quorum serves"])
def test_a_release_that_changed_after_planning_is_judged(now: tuple[str, ...]) -> None:
    plan = plan_for(*LEFT_OUT)
    plan = msgspec.structs.replace(plan, releases=dict.fromkeys(plan.releases, "3.9.5"))
    refused = FakeHosts(plan, *now, release="3.6.4")
    with pytest.raises(GateFailed, match="unable to read the data"):
        refused.take(StepKind.REUNITE)
    assert refused.acts == []

    accepted = FakeHosts(plan, *now, release="3.8.6")
    accepted.take(StepKind.REUNITE)
    reports = [event for event in accepted.events if event.kind == "mend"]
    assert len(reports) == accepted.acts.count("start") > 0


def with_leftover(made: FakeSurvey, left: Members) -> Plan | Refusal | None:
    hosts = {f"zk{i}": host(i, admin_port=None, foreign_config_manager=STOPPED) for i in range(1, 10)}
    request = RepairRequest(PROVENANCE, Options(), left_on_disks={"zk1": left})
    return plan_repair(made.health(), inventory(9, **hosts), request)


@pytest.mark.parametrize("ids", [(1, 2, 3), (1, 2, 3, 4, 5, 6), (7, 8, 9)])
def test_a_newer_leftover_file_must_agree_with_the_ledger(ids: tuple[int, ...]) -> None:
    refusal = with_leftover(survey_of(LEFT_OUT), members(ids, version=0x900000000))
    assert isinstance(refusal, Refusal) and "unexpected members" in str(refusal)


def test_a_newer_leftover_file_with_the_voters_of_the_ledger_is_used() -> None:
    left = members(range(1, 6), version=0x900000000)
    plan = with_leftover(survey_of(LEFT_OUT), left)
    assert isinstance(plan, Plan) and plan.base == left
