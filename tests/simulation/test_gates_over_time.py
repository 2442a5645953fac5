"""What the gates of a run carry from one survey to the next: ages, doubts, limits and reports."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.simulation.parts import Parts, evidence_of
from tests.simulation.scene import Scene
from tests.simulation.test_gates import gates_of
from tests.support.surveys import healthy, outage
from zkprov.checks.changes.data_size import time_for_data_s
from zkprov.checks.cluster.time_limits import QUICK_S
from zkprov.checks.verdict import GateResult, Verdict
from zkprov.engine.run.gates import KEPT_SURVEY_MAX_AGE_S, REPORT_EVERY_S, GateFailed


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
    gates = gates_of(parts)
    parts.servers.script = [healthy(3).down(1).reading(2, release="3.8.6").survey]
    assert getattr(gates, look)().gate("members answer").stops
    gates.always_excused = {1}
    gates.releases = {number: {"3.8.6"} for number in (1, 2, 3)}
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
