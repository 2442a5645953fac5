"""Asking the brokers of an inventory: in a migration, with bad files, and again within a run."""

from __future__ import annotations

from contextlib import ExitStack

import msgspec
import pytest

from tests.simulation.support.parts import Parts
from tests.support.pace import paced
from tests.support.peers import Stubs, stubs  # noqa: F401
from tests.support.surveys import healthy, inventory
from tests.unit.observe.test_kafka import MIGRATING, broker, controller
from tests.unit.plan.rules.test_brokers import removing
from zkprov.checks.blocker import Blocker
from zkprov.checks.health import Condition
from zkprov.checks.verdict import Verdict
from zkprov.checks.vote.taking import ok_to_remove
from zkprov.engine.run.active_run import PlanRun
from zkprov.engine.step_helpers.dependents import _ask_brokers
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.brokers import ask_clusters, check_brokers, check_removal, with_broker_gate
from zkprov.inventory.dependents import dependents_of
from zkprov.model.errors import BadInput, InterruptedRun
from zkprov.plan.plan import Plan
from zkprov.plan.step_kinds import StepKind

NONE_SERVES = healthy(3).down(1, 2, 3).topology


@pytest.fixture
def ensemble():
    """An ensemble whose inventory has this Kafka cluster; no server is asked."""
    with ExitStack() as opened:

        def make(**kafka: object) -> Ensemble:
            system = {"preset": "kafka", "chroot": "/kafka", **kafka}
            known = dependents_of("hosts.yml", {"zk1": {"zkprov_dependents": [system]}})
            named = msgspec.structs.replace(inventory(9), dependents=known)
            return opened.enter_context(Ensemble(named, timeout_s=paced(1.0)))

        yield make


def test_without_brokers_the_plan_says_what_is_missing(ensemble) -> None:
    made = check_brokers(ensemble(), NONE_SERVES, removing(1))
    assert isinstance(made, Plan) and "name them in zkprov_dependents" in made.unchecked[-1]


def test_brokers_that_cannot_be_asked_are_each_named(ensemble, stubs: Stubs) -> None:  # noqa: F811
    at = stubs.listen(broker(connect="10.0.0.2,10.0.0.3/kafka"))
    refused = check_brokers(ensemble(brokers=[str(at), "7"]), NONE_SERVES, removing(1))
    assert isinstance(refused, Blocker) and refused.exit_code == 4
    assert "7: write it as host:port in zkprov_dependents" in refused.evidence


def test_a_password_that_others_can_read_is_not_used(ensemble, tmp_path) -> None:
    (tmp_path / "password").write_text("secret")
    (tmp_path / "password").chmod(0o644)
    login = {"user": "zkprov", "password_file": str(tmp_path / "password")}
    with pytest.raises(BadInput, match="others can read") as wrong:
        check_brokers(ensemble(brokers="127.0.0.1:1", sasl=login), NONE_SERVES, removing(1))
    assert "secret" not in str(wrong.value)


@pytest.mark.parametrize("is_known", [True, False], ids=["it would be stranded", "it cannot be asked"])
def test_a_run_stops_before_it_strands_a_broker(ensemble, stubs: Stubs, is_known: bool) -> None:  # noqa: F811
    """The run waits only for a broker that cannot be asked, because that one may be restarting."""
    at = [str(stubs.listen(broker(own=own, leaders=(1,), connect="10.0.0.2,10.0.0.3/kafka"))) for own in (1, 2)]
    parts = Parts()
    plan = removing(2)
    parts.runner.ensemble = ensemble(brokers=at if is_known else ["7"])
    parts.runner.begin(plan, 1, 0)
    removal = next(step for step in plan.steps if step.kind is StepKind.REMOVE)
    with pytest.raises(InterruptedRun) as stopped:
        _ask_brokers(PlanRun(plan, parts.runner), removal)
    assert ("restart first" if is_known else "correct the brokers") in stopped.value.remedy
    assert stopped.value.remedy.endswith("\nzkprov resume")
    assert (parts.elapsed_s > plan.options.step_timeout_s) is not is_known


def test_ok_to_remove_and_check_ask_the_brokers(ensemble, stubs: Stubs) -> None:  # noqa: F811
    at = stubs.listen(broker(connect="10.0.0.2,10.0.0.3/kafka"))
    health = healthy(5).health()
    asking = ensemble(brokers=[str(at)])
    silent = ensemble(brokers=["127.0.0.1:1"])
    unnamed = ensemble()
    for given, removed in ((asking, "zk2"), (silent, "zk1")):
        refused = check_removal(given, health, ok_to_remove(health, [removed]))
        assert [reason.rule for reason in refused.reasons] == ["R13"]
    assert "its brokers were not asked" in check_removal(unnamed, health, ok_to_remove(health, ["zk1"])).notes[-1]
    assert with_broker_gate(silent, health).condition is Condition.DEGRADED


def test_without_brokers_the_check_says_so(ensemble) -> None:
    health = with_broker_gate(ensemble(), healthy(3).health())
    assert health.gate("brokers").verdict is Verdict.UNKNOWN and health.condition is Condition.SAFE
    assert "its brokers were not asked" in health.gate("brokers").summary


def test_check_and_ok_to_remove_ask_the_controllers(ensemble, stubs: Stubs) -> None:  # noqa: F811
    brokers = [str(stubs.listen(broker(settings=MIGRATING)))]
    narrow = stubs.listen(controller(connect="10.0.0.1,10.0.0.2/kafka"))
    wide = stubs.listen(controller(own=31, connect="10.0.0.1,10.0.0.2,10.0.0.3/kafka"))
    named = ensemble(brokers=brokers, controllers=[f"30@{narrow}", f"31@{wide}"])
    health = healthy(5).health()
    assert with_broker_gate(named, health).gate("controllers").summary == "2 KRaft controllers know at least 2 members"
    reason = check_removal(named, health, ok_to_remove(health, ["zk1"])).reasons[-1]
    assert f"controller 30@{narrow} knows only zk2" in reason.evidence[0] and len(reason.evidence) == 1
    unknown = check_removal(ensemble(brokers=brokers), health, ok_to_remove(health, ["zk1"])).reasons[-1]
    assert "lacks 30@c1:9093, 31@c2:9093" in unknown.evidence[0]


def test_a_password_goes_only_to_the_addresses_of_its_entry(ensemble, stubs: Stubs, tmp_path) -> None:  # noqa: F811
    (tmp_path / "password").write_text("secret")
    (tmp_path / "password").chmod(0o600)
    login = {"user": "zkprov", "password_file": str(tmp_path / "password"), "mechanism": "SCRAM-SHA-256"}
    advertised = {1: "127.0.0.1", 2: "127.0.0.2"}
    listed = stubs.listen(broker(users={"zkprov": "secret"}, advertised=advertised))
    visits = []

    async def unlisted(reader, writer):
        visits.append(writer.get_extra_info("peername"))

    stubs.listen(unlisted, "127.0.0.2", listed.port)
    (cluster,) = ask_clusters(ensemble(brokers=str(listed), sasl=login), ())
    assert f"127.0.0.2:{listed.port}" in cluster.brokers[0].facts.brokers.values()
    assert visits == []
