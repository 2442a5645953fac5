"""What the gates of a run carry from one survey to the next: ages, doubts, limits and reports."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.simulation.runs.test_gates import gates_of, run_of, under_load
from tests.simulation.support.parts import Parts, evidence_of
from tests.simulation.support.scene import Scene
from tests.simulation.world.oracle import live_config
from tests.support.surveys import ZXID, ensemble, healthy, members, outage, serving
from zkprov.checks.changes.data_size import time_for_data_s
from zkprov.checks.cluster.time_limits import QUICK_S
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.members_to_check import Restarts
from zkprov.checks.verdict import Evidence, GateResult, Verdict, failed_gate
from zkprov.engine.run.ending import describe_failure
from zkprov.engine.run.gates import KEPT_SURVEY_MAX_AGE_S, REPORT_EVERY_S, GateFailed, GateWaiter, leader_fields
from zkprov.engine.run.time_limit import time_limit
from zkprov.model.suggestion import remedy_text


def test_the_age_of_a_kept_survey_counts_from_its_beginning() -> None:
    parts = Parts()
    gates = gates_of(parts)
    gates.keep(replace(healthy(3).survey, took=1.5))
    parts.world.advance(KEPT_SURVEY_MAX_AGE_S)
    gates.survey_and_judge()
    assert (gates.age_s, gates.survey_is_fresh) == (QUICK_S, True)
    parts.world.advance(0.01)
    assert not gates.survey_is_fresh


def test_the_last_survey_is_kept_only_from_its_own_end_on() -> None:
    parts = Parts()
    gates = gates_of(parts)
    first = gates.survey_and_judge().topology.survey
    gates.keep_last()
    assert gates.survey_and_judge().topology.survey is first
    parts.world.advance(KEPT_SURVEY_MAX_AGE_S + 0.01)
    gates.keep_last()
    assert gates.survey_and_judge().topology.survey is not first


def test_two_claims_to_lead_are_unsafe_once_they_have_lasted_without_a_break() -> None:
    """A leader that was replaced notices that within 12 s."""
    parts = Parts()
    doubt = outage().down(4, 5, 6).survey
    gates = gates_of(parts)

    def verdict_after(seconds: float, survey) -> Verdict:
        parts.world.advance(seconds)
        parts.servers.script = [replace(survey, began=survey.began + parts.elapsed_s)]
        return gates.survey_and_judge().gate("one leader").verdict

    assert verdict_after(0, doubt) is Verdict.UNKNOWN
    assert verdict_after(11, healthy(3).survey) is Verdict.PASS
    assert [verdict_after(seconds, doubt) for seconds in (20, 6, 5.5, 1)] == [*[Verdict.UNKNOWN] * 3, Verdict.FAIL]


@pytest.mark.parametrize("look", ["survey_and_judge", "take_confirming_survey"])
def test_each_survey_is_judged_for_a_change_and_for_this_run(look: str) -> None:
    parts = Parts()
    run = run_of(parts)
    gates = GateWaiter(run)
    parts.servers.script = [healthy(3).down(1).reading(2, release="3.8.6").survey]
    assert getattr(gates, look)().gate("members answer").stops
    run.needs = run.needs._replace(excused={1})
    run.needs = run.needs._replace(releases={number: {"3.8.6"} for number in (1, 2, 3)})
    health = getattr(gates, look)()
    assert not health.gate("members answer").stops
    assert health.gate("synced").required
    assert any("zk3" in gate.summary and "3.8.6" in gate.summary for gate in health.gates if gate.stops)


def test_a_second_survey_does_not_wait_for_a_silent_server() -> None:
    parts = Parts(Scene("healthy 3", "power off zk1"))
    gates = gates_of(parts)
    gates.survey_and_judge()
    parts.world.advance(10)
    assert [facts.name for facts in gates.take_confirming_survey().topology.survey.servers] == ["zk2", "zk3"]
    assert gates.age_s < 0.5
    assert gates.max_age_of_second_survey_s == QUICK_S


def test_the_time_limit_grows_with_the_data() -> None:
    parts = Parts()
    parts.servers.script = [healthy(3).holding(2_000_000).down(1).survey]
    gates = gates_of(parts, step_timeout_s=1.0)
    gates.take_survey()
    with pytest.raises(GateFailed) as caught:
        gates.wait_until_passed()
    limit_s = 1.0 + time_for_data_s(parts.ensemble.surveys.data_size())
    assert caught.value.limit.seconds == limit_s > 2
    assert evidence_of(parts.events, "gate")[0]["limit_s"] == round(limit_s, 1)
    assert caught.value.more_time_helps is False


def test_another_gate_stops_the_wait_and_is_reported_when_its_text_changes() -> None:
    parts = Parts()

    def counting(health) -> GateResult:
        return GateResult("joiner", Verdict.FAIL, f"survey {len(parts.servers.taken)}")

    with pytest.raises(GateFailed, match="survey"):
        gates_of(parts, step_timeout_s=2.5 * REPORT_EVERY_S).wait_until_passed(also=counting)
    times = [event["elapsed_s"] for event in evidence_of(parts.events, "gate")]
    assert times == pytest.approx([0, REPORT_EVERY_S, 2 * REPORT_EVERY_S], abs=0.35)


def test_another_failure_is_reported_at_once() -> None:
    parts = Parts()
    failures = [("one", Verdict.FAIL), ("one", Verdict.UNKNOWN), ("other", Verdict.UNKNOWN)]
    results = (GateResult(gate, verdict, "the same text") for gate, verdict in failures)
    gates_of(parts).wait_until_passed(also=lambda health: next(results, None))
    assert [(event["gate"], event["verdict"]) for event in evidence_of(parts.events, "gate")] == failures


def test_a_wait_for_one_survey_emits_no_sample_event() -> None:
    parts = Parts()
    gates_of(parts).wait_until_passed()
    assert [event.kind for event in parts.events] == ["gates"]


def test_before_the_first_survey_the_patience_is_the_usual_one() -> None:
    assert gates_of(Parts()).patience_s(2.0) == 2.0


def test_slow_surveys_lengthen_the_patience() -> None:
    parts = Parts()
    gates = gates_of(parts)
    gates.survey_and_judge()
    assert gates.patience_s(2.0) == pytest.approx(2.0)
    parts.scene.play("slow answers 1s")
    gates.survey_and_judge()
    assert gates.patience_s(2.0) == pytest.approx(3.0, abs=0.1)


def test_the_wait_for_a_slow_host_lengthens_the_patience_twice() -> None:
    parts = Parts()
    take_once = parts.ensemble.surveys.take_once

    def after_a_wait(*names, **options):
        parts.world.advance(4)
        return take_once(*names, **options)

    parts.ensemble.surveys.take_once = after_a_wait
    gates = gates_of(parts)
    gates.survey_and_judge()
    assert gates.patience_s(2.0) == pytest.approx(10.0)


@pytest.mark.parametrize(("answers_s", "kept_s"), [(0.1, KEPT_SURVEY_MAX_AGE_S), (0.75, 1.5), (1.5, QUICK_S)])
def test_a_slow_survey_is_kept_longer_but_within_a_limit(answers_s: float, kept_s: float) -> None:
    parts = Parts(Scene("healthy 3", f"slow answers {answers_s}s"))
    gates = gates_of(parts)

    def is_used_after(seconds: float) -> bool:
        survey = gates.take_survey()
        gates.keep(survey)
        parts.world.advance(seconds)
        return gates.survey_and_judge().topology.survey is survey

    assert is_used_after(kept_s - 0.1) and not is_used_after(kept_s + 0.1)


@pytest.mark.parametrize("look", ["survey_and_judge", "take_confirming_survey"])
def test_a_slow_survey_may_be_older_at_the_act(look: str) -> None:
    gates = gates_of(Parts(Scene("healthy 3", "slow answers 1.5s")))
    getattr(gates, look)()
    assert (gates.age_s, gates.max_age_of_second_survey_s) == pytest.approx((1.5, 3.0), abs=0.1)


def test_a_confirming_survey_is_compared_with_the_last_one() -> None:
    parts = Parts()
    parts.servers.script = [under_load(), replace(under_load(), began=under_load().began + 60)]
    gates = gates_of(parts)
    gates.survey_and_judge()
    assert gates.take_confirming_survey().gate("synced").verdict is Verdict.FAIL


def test_before_its_first_gate_a_run_goes_by_the_kept_survey_or_by_a_new_one() -> None:
    parts = Parts()
    gates = gates_of(parts)
    first = gates.judged_survey
    gates.keep(first)
    assert gates.judged_survey is first and parts.servers.taken == [first]


def test_a_gate_that_has_passed_once_is_not_reported_as_unchecked() -> None:
    parts = Parts(Scene("healthy 3", "no digests zk1, zk2, zk3"))
    gates = gates_of(parts)

    def unchecked_if(shows_digests: bool) -> list[str]:
        for machine in parts.world.machines.values():
            machine.shows_digests = shows_digests
        gates.wait_until_passed()
        return list(gates.unchecked)

    assert [unchecked_if(shows) for shows in (False, True, False)] == [["digests"], [], []]


def test_other_members_than_expected_fail_the_gates() -> None:
    gates = gates_of(Parts(), step_timeout_s=0.1)
    with pytest.raises(GateFailed, match=r"the members are \{1,2,3\} instead of \{1,2\}") as failed:
        gates.wait_until_passed(expect=members((1, 2)))
    assert (failed.value.gate.name, remedy_text(failed.value.gate.next)) == ("same config", "zkprov status")


def test_a_run_that_finishes_a_change_accepts_only_its_two_configurations() -> None:
    parts = Parts()
    live = live_config(parts.world)
    run = run_of(parts, step_timeout_s=0.1)
    gates = GateWaiter(run)
    run.needs = run.needs._replace(changing_between=(live.without(1), live))
    gates.wait_until_passed(expect=live.without(1))

    run.needs = run.needs._replace(changing_between=(live.without(1), live.without(1).without(2)))
    with pytest.raises(GateFailed) as failed:
        gates.wait_until_passed()
    assert str(failed.value) == "a server has the members {1,2,3}, but the plan was made for {2,3} and {3}"
    assert (failed.value.gate.name, remedy_text(failed.value.gate.next)) == ("same config", "zkprov status")


def test_a_healthy_check_reports_how_long_its_survey_took() -> None:
    parts = Parts()
    parts.servers.script = [replace(healthy(3).survey, took=0.12345)]
    gates_of(parts).wait_until_passed(samples=2)
    assert [event["took_s"] for event in evidence_of(parts.events, "sample")] == [0.123, 0.123]


@pytest.mark.parametrize("look", ["survey_and_judge", "take_confirming_survey"])
def test_during_an_upgrade_each_survey_accepts_both_releases(look: str) -> None:
    parts = Parts()
    run = run_of(parts)
    gates = GateWaiter(run)
    parts.servers.script = [healthy(3).reading(2, release="3.8.6").survey]
    run.needs = run.needs._replace(releases={1: {"3.9.5"}, 2: {"3.9.5"}, 3: {"3.9.5"}})
    assert getattr(gates, look)().gate("release").stops
    run.needs = run.needs._replace(releases={**run.needs.releases, 2: {"3.8.6", "3.9.5"}})
    assert not getattr(gates, look)().gate("release").stops


@pytest.mark.parametrize("look", ["survey_and_judge", "take_confirming_survey"])
def test_no_survey_stops_a_restart_for_a_fault_that_it_cures(look: str) -> None:
    scene = Scene("healthy 3")
    scene["zk2"].files[scene["zk2"].host.zoo_cfg] += "syncLimit=soon\n"
    run = run_of(Parts(scene))
    gates = GateWaiter(run)
    assert getattr(gates, look)().gate("next start").stops
    run.needs = run.needs._replace(restarts=Restarts(pending=frozenset({2}), new_zoo_cfg=frozenset({2})))
    assert not getattr(gates, look)().gate("next start").stops


@pytest.mark.parametrize("look", ["survey_and_judge", "take_confirming_survey"])
def test_only_a_run_that_finishes_a_static_change_accepts_its_two_configurations(look: str) -> None:
    three, four = members((1, 2, 3), version=0), members((1, 2, 3, 4), version=0)
    parts = Parts()
    half_done = ensemble(three, 3).without(1).also(serving(1, four, 3), serving(4, four, 3))
    parts.servers.script = [half_done.survey]
    run = run_of(parts)
    gates = GateWaiter(run)
    assert getattr(gates, look)().gate("same config").stops
    run.needs = run.needs._replace(changing_between=(three, four))
    assert not getattr(gates, look)().gate("same config").stops


def test_the_time_that_a_run_needs_before_a_pause_is_part_of_the_pause() -> None:
    parts = Parts()
    run = run_of(parts)
    gates = GateWaiter(run)
    run.before_pause = lambda: parts.world.advance(3)
    gates.pause(5)
    assert parts.elapsed_s == pytest.approx(5)


def test_without_any_server_an_event_names_neither_a_leader_nor_a_config() -> None:
    health = gates_of(Parts(Scene("healthy 3", "power off zk1, zk2, zk3"))).survey_and_judge()
    assert leader_fields(health) == {"leader": None, "epoch": None, "config": None}


def test_the_times_of_a_failing_gate_are_reported_in_tenths_of_a_second() -> None:
    parts = Parts()

    def slow_and_failing(_health) -> GateResult:
        parts.world.advance(1.26)
        return GateResult("joiner", Verdict.FAIL, "not yet")

    parts.servers.script = [healthy(3).survey]
    with pytest.raises(GateFailed):
        gates_of(parts, step_timeout_s=0.44).wait_until_passed(also=slow_and_failing)
    assert [(event["elapsed_s"], event["limit_s"]) for event in evidence_of(parts.events, "gate")] == [(1.3, 0.4)]


@pytest.mark.parametrize(
    ("has_limit", "given", "is_explained"), [(False, None, True), (True, None, False), (True, True, True)]
)
def test_the_logs_are_read_only_after_a_time_limit_and_only_once(
    has_limit: bool, given: bool | None, is_explained: bool
) -> None:
    scene = Scene("healthy 3", "spare zk4")
    plan = scene.play("zkprov plan add-node zk4").plan
    scene["zk1"].last_failure = "IOException: no space"
    run = Parts(scene).run(plan)
    gate = failed_gate(Gate.SAME_CONFIG, "not yet", evidence=(Evidence("zk1", "lags behind"),))
    outcome = describe_failure(run, GateFailed(gate, time_limit(run) if has_limit else None, is_explained=given))
    assert outcome.evidence[0] == "zk1: lags behind"
    assert ("zk1: its log says: IOException: no space" in outcome.evidence) is not is_explained


def test_a_wait_shows_a_server_that_is_behind_and_says_that_more_time_helps() -> None:
    parts = Parts()
    parts.servers.script = [healthy(3, zxid=ZXID + 50_000).reading(1, zxid=ZXID).survey]
    with pytest.raises(GateFailed) as failed:
        gates_of(parts, step_timeout_s=3.0).wait_until_passed()
    assert failed.value.more_time_helps
    assert {event.evidence.get("phase") for event in parts.events} == {None, "zk1 is behind the leader"}


def test_a_slow_last_survey_is_kept_from_its_end_and_keeps_its_age() -> None:
    gates = gates_of(Parts(Scene("healthy 3", "slow answers 1.5s")))
    first = gates.survey_and_judge().topology.survey
    gates.keep_last()
    assert gates.survey_and_judge().topology.survey is first
    assert gates.age_s == pytest.approx(first.took)


@pytest.mark.parametrize(
    ("of_plan", "apart_s", "kept_for_s", "new_surveys"),
    [
        pytest.param(healthy(3), 1.0, 0.0, 1, id="it counts"),
        pytest.param(healthy(3), 0.1, 0.0, 2, id="closer than the interval"),
        pytest.param(healthy(3), 60.0, 0.0, 2, id="too old"),
        pytest.param(healthy(3), 1.0, 5.0, 3, id="the kept one has expired"),
        pytest.param(healthy(3).down(1), 1.0, 0.0, 2, id="a gate fails"),
        pytest.param(healthy(5), 1.0, 0.0, 2, id="other members"),
    ],
)
def test_the_survey_of_the_plan_may_begin_a_row_of_healthy_checks(of_plan, apart_s, kept_for_s, new_surveys) -> None:
    parts = Parts()
    under_lock = healthy(3).survey
    parts.servers.script = [healthy(3).survey]
    gates = gates_of(parts, interval_s=0.5)
    gates.keep(under_lock, earlier=replace(of_plan.survey, began=under_lock.began - apart_s))
    parts.world.advance(kept_for_s)
    gates.wait_until_passed(samples=3)
    assert len(parts.servers.taken) == new_surveys
    assert [check["good"] for check in evidence_of(parts.events, "sample")] == [1, 2, 3]
