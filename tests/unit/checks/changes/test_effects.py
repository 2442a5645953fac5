"""What proves a stop and a restart."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.support.surveys import healthy
from zkprov.checks.changes.effects import can_prove_restart, why_not_restarted, why_not_stopped, why_not_written
from zkprov.checks.verdict import GateResult, Verdict
from zkprov.model.host.disk_facts import ProcessFacts
from zkprov.model.survey.facts import Fact, FactOutcome, ServerFacts

SERVING = healthy(3).servers[0]
UNREAD = Fact(SERVING.disk.source, FactOutcome.TIMEOUT)


def verdict_of(result: GateResult | None) -> Verdict:
    return result.verdict if result else Verdict.PASS


def with_disk(facts: ServerFacts, **changes: object) -> ServerFacts:
    return replace(facts, disk=replace(facts.disk, value=replace(facts.disk.value, **changes)))


def serving(process: str, uptime_s: int | None) -> ServerFacts:
    metrics = {} if uptime_s is None else {"zk_uptime": str(uptime_s * 1000)}
    facts = replace(SERVING, mntr=replace(SERVING.mntr, value=metrics))
    return with_disk(facts, process=ProcessFacts(process) if process else None)


def silent(outcome: FactOutcome) -> ServerFacts:
    answers = {name: getattr(SERVING, name) for name in SERVING.__struct_fields__ if name != "disk"}
    none = {name: Fact(fact.source, outcome) for name, fact in answers.items() if isinstance(fact, Fact)}
    return replace(SERVING, **none)


@pytest.mark.parametrize(
    ("former", "now", "uptime_s", "verdict"),
    [
        ("7@1", "8@2", 5, Verdict.PASS),
        ("7@1", "7@1", 5, Verdict.FAIL),  # an election has reset the uptime
        ("", "", 5, Verdict.PASS),
        ("", "", 500, Verdict.FAIL),
        ("", "7@1", 500, Verdict.FAIL),
    ],
)
def test_a_restart_is_proved_by_the_process_or_else_by_the_uptime(former, now, uptime_s, verdict):
    facts = serving(now, uptime_s)
    assert verdict_of(why_not_restarted(facts, former, within_s=10)) is verdict
    assert can_prove_restart(facts, former)


def test_a_hidden_process_without_an_uptime_proves_nothing():
    assert not can_prove_restart(serving("", None), "")


def test_an_unread_host_proves_no_restart_and_no_file():
    facts = replace(serving("", 5), disk=UNREAD)
    assert verdict_of(why_not_restarted(facts, "7@1", within_s=10)) is Verdict.UNKNOWN
    assert verdict_of(why_not_written(facts, ["sslQuorum=true"])) is Verdict.UNKNOWN


def test_zoo_cfg_must_have_the_written_value():
    facts = with_disk(SERVING, settings={"sslQuorum": "false"})
    assert verdict_of(why_not_written(facts, ["sslQuorum=false"])) is Verdict.PASS
    assert verdict_of(why_not_written(facts, ["sslQuorum=true"])) is Verdict.FAIL


@pytest.mark.parametrize(
    ("facts", "verdict"),
    [
        (with_disk(SERVING, active=False, process=None), Verdict.FAIL),
        (with_disk(silent(FactOutcome.TIMEOUT), active=False, process=ProcessFacts("7@1")), Verdict.FAIL),
        (with_disk(silent(FactOutcome.TIMEOUT), active=False, process=None), Verdict.PASS),
        (replace(silent(FactOutcome.TIMEOUT), disk=UNREAD), Verdict.UNKNOWN),
        (replace(silent(FactOutcome.REFUSED), disk=UNREAD), Verdict.PASS),
    ],
    ids=["answers", "frozen", "its host says so", "silent", "port closed"],
)
def test_a_stop_is_proved_by_the_port_or_by_the_host(facts, verdict):
    assert verdict_of(why_not_stopped(facts)) is verdict


def test_a_host_without_a_route_proves_no_stop():
    refused = replace(silent(FactOutcome.REFUSED), disk=UNREAD)
    assert why_not_stopped(refused) is None
    unreachable = replace(refused, srvr=replace(refused.srvr, has_no_route=True))
    assert verdict_of(why_not_stopped(unreachable)) is Verdict.UNKNOWN
