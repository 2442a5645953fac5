"""Which surveys the gates of a run judge, how long they wait, and what they report."""

from __future__ import annotations

from types import SimpleNamespace

import msgspec
import pytest
from msgspec.structs import replace

from tests.simulation.support.parts import Parts, evidence_of
from tests.simulation.support.scene import Scene
from tests.support.plans import plan
from tests.support.surveys import ZXID, healthy
from zkprov.checks.gate_requirements import Needs
from zkprov.checks.verdict import Verdict
from zkprov.engine.journal.events import Events
from zkprov.engine.run.gates import KEPT_SURVEY_MAX_AGE_S, GateFailed, GateWaiter, leader_fields
from zkprov.ensemble.surveys.watch import Watcher
from zkprov.model.errors import InterruptedRun
from zkprov.model.survey.facts import Fact, FactOutcome, Survey
from zkprov.plan.plan import Options


def run_of(parts: Parts, **options: float) -> SimpleNamespace:
    return SimpleNamespace(
        plan=plan(options=Options(**options)),
        clock=parts.clock,
        ensemble=parts.ensemble,
        events=Events("4f1c00", parts.clock.now, [parts.events.append]),
        stop=parts.process.stop,
        needs=Needs(),
        check_survey=lambda _: None,
        before_pause=lambda: None,
    )


def gates_of(parts: Parts, **options: float) -> GateWaiter:
    return GateWaiter(run_of(parts, **options))


def under_load() -> Survey:
    """Clients write. The followers were asked first, and the leader answered 0.05 s later."""
    found = healthy(3).reading(1, zxid=ZXID - 2).survey
    servers = (replace(s, srvr=replace(s.srvr, at=0.05)) if s.name == "zk3" else s for s in found.servers)
    return replace(found, servers=tuple(servers))


def test_samples_are_an_interval_apart():
    parts = Parts()
    gates_of(parts, interval_s=0.5).wait_until_passed(samples=3)
    first, second, third = (survey.began for survey in parts.servers.taken)
    assert (second - first, third - second) == pytest.approx((0.5, 0.5), abs=0.001)


def test_a_kept_survey_is_the_first_sample_and_is_used_once():
    parts = Parts()
    gates = gates_of(parts)
    gates.keep(gates.take_survey())
    gates.wait_until_passed(samples=3)
    assert len(parts.servers.taken) == 3
    gates.keep(gates.take_survey())
    assert gates.survey_and_judge().topology.survey is not gates.survey_and_judge().topology.survey


def test_a_survey_that_was_kept_too_long_is_not_judged():
    parts = Parts()
    gates = gates_of(parts)
    kept = gates.take_survey()
    gates.keep(kept)
    parts.world.advance(KEPT_SURVEY_MAX_AGE_S + 0.01)
    assert gates.wait_until_passed().topology.survey is not kept


def test_a_survey_is_compared_with_the_one_before_but_never_with_itself():
    parts = Parts()
    parts.servers.script = [under_load(), replace(under_load(), began=under_load().began + 60)]
    gates = gates_of(parts)
    gates.keep(gates.survey_and_judge().topology.survey)
    assert gates.survey_and_judge().gate("synced").verdict is Verdict.PASS
    second = gates.survey_and_judge()
    assert second.gate("synced").verdict is Verdict.FAIL, "zk1 still lacks what the leader had before"
    gates.keep(second.topology.survey)
    assert gates.survey_and_judge().gate("synced").verdict is Verdict.FAIL


def test_a_watcher_that_judges_a_survey_again_does_not_compare_it_with_itself():
    parts = Parts()
    parts.servers.script = [under_load()]
    watcher = Watcher(parts.ensemble)
    first = watcher.once()
    assert first.gate("synced").verdict is Verdict.PASS
    assert watcher.judge(first.topology.survey).gate("synced").verdict is Verdict.PASS


def test_a_watcher_names_a_leader_that_cannot_commit_after_two_surveys():
    parts = Parts()
    healthy = parts.ensemble.survey()
    lost = Fact("session", FactOutcome.TIMEOUT)
    servers = [msgspec.structs.replace(facts, config=lost, identity=lost, ledger=lost) for facts in healthy.servers]
    parts.servers.script = [msgspec.structs.replace(healthy, servers=tuple(servers), took=5.0) for _ in range(6)]
    parts.servers.taken.clear()
    health = Watcher(parts.ensemble).watch_until_clear()
    assert [incident.shape for incident in health.incidents] == ["cannot-commit"]
    assert len(parts.servers.taken) == 2


def test_the_gates_know_how_long_they_have_failed():
    parts = Parts(Scene("healthy 3", "crash zk1"))
    parts.world.after(2.0, lambda: parts.world.start(parts.scene["zk1"]))
    gates = gates_of(parts)
    gates.wait_until_passed()
    assert gates.failure is not None
    assert 2.5 < gates.failing_s == pytest.approx(parts.elapsed_s, abs=0.1)
    gates.wait_until_passed()
    assert (gates.failure, gates.failing_s) == (None, 0)


def test_a_signal_ends_a_wait():
    parts = Parts()
    parts.world.after(1.0, parts.process.stop.set)
    with pytest.raises(InterruptedRun):
        gates_of(parts).pause(1000.0)
    assert parts.elapsed_s == pytest.approx(1.0)


def test_each_sample_reports_the_leader():
    parts = Parts()
    gates_of(parts).wait_until_passed(samples=2)
    reported = [(e.kind, e.evidence["leader"], e.evidence["epoch"], e.evidence["config"]) for e in parts.events]
    assert reported == [(kind, 3, 1, "100000000") for kind in ("sample", "sample", "gates")]


def test_with_two_leaders_the_event_names_no_leader():
    parts = Parts(Scene("healthy 3", "spare zk4, zk5, zk6, zk7", "outage zk4, zk5, zk6, zk7"))
    assert leader_fields(gates_of(parts).survey_and_judge())["leader"] is None


def test_the_summary_of_a_gate_is_reported_once():
    parts = Parts(Scene("healthy 3", "idle"))
    gates = gates_of(parts)
    gates.wait_until_passed()
    gates.wait_until_passed()
    first, second = evidence_of(parts.events, "gates")
    assert first["said"]["one leader"] == "one leader: zk3"
    assert second["said"] == {}
    assert first["passed"] == second["passed"] == list(first["said"])


def test_a_failing_gate_is_reported_once_with_its_evidence():
    parts = Parts(Scene("healthy 3", "crash zk2"))
    with pytest.raises(GateFailed) as caught:
        gates_of(parts, step_timeout_s=3.0).wait_until_passed()
    (said,) = evidence_of(parts.events, "gate")
    assert caught.value.gate.verdict is Verdict.FAIL
    assert said["evidence"] == [str(line) for line in caught.value.gate.evidence] != []
    assert said["leader"] == 3


def test_the_wait_until_stable_begins_again_after_a_failure():
    scene = Scene("healthy 3")
    scene.world.is_punctual = True
    returned: list[float] = []

    def interrupt_zk2() -> None:
        scene.world.stop(scene["zk2"])
        scene.world.after(4.0, lambda: scene.world.start(scene["zk2"]))
        returned.append(scene.world.now + 5.0)

    outcome = scene.play("restart --only zk1 --settle 6s", at={"event settling #3": interrupt_zk2})
    assert 6.0 <= scene.world.now - returned[0] < 8.0
    assert evidence_of(outcome.events, "settling")[-1]["good"] in (6, 7)


def test_an_ensemble_that_is_never_stable_for_long_ends_the_wait():
    scene = Scene("healthy 3", checked=False)
    scene.world.is_punctual = True

    def interrupt_zk2() -> None:
        scene.world.stop(scene["zk2"])
        scene.world.after(2.0, lambda: scene.world.start(scene["zk2"]))

    at = {f"event settling #{count}": interrupt_zk2 for count in (2, 4)}
    outcome = scene.play("restart --only zk1 --settle 6s --step-timeout 3s", at=at)
    assert outcome.exit_code == 7
    assert "of this wait; the limit is 3 s" in outcome.failed_step.evidence["why"]
