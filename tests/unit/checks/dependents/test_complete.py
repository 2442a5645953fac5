"""Whether the systems that keep their state in the ensemble are complete."""

from __future__ import annotations

import msgspec
import pytest

from tests.support.surveys import FakeSurvey, healthy
from zkprov.checks.health import Condition, Health, check_health
from zkprov.checks.verdict import Purpose, Verdict
from zkprov.model.inventory.dependents import PRESETS, Dependent, DependentState, Watch
from zkprov.model.suggestion import remedy_text
from zkprov.model.survey.facts import FactOutcome, Survey
from zkprov.reports.status.document import status_document
from zkprov.reports.status.text import show_status
from zkprov.stored.advice import json_with_advice

KAFKA = Dependent("kafka", PRESETS["kafka"], "/kafka", expected=("k1:9092", "k2:9092"))
COMPLETE = DependentState(
    {"/brokers/ids/1": ("k1:9092",), "/brokers/ids/2": ("k2:9092",)},
    {"/controller": 0x1001},
    {"/controller_epoch": 5},
    {"/cluster/id": (0x20, 1_800_000_000_000)},
    {"/brokers/ids/1": (0x1001, 1, 1), "/brokers/ids/2": (0x1002, 2, 2)},
)
ONE_LEFT = msgspec.structs.replace(
    COMPLETE, members={"/brokers/ids/1": ("k1:9092",)}, registered={"/brokers/ids/1": (0x1001, 1, 1)}
)


def showing(made: FakeSurvey, *states: DependentState, dependent: Dependent = KAFKA) -> Survey:
    """Each server shows its own state."""
    for number, state in enumerate(states, 1):
        made = made.having(number, dependents=(state,))
    return msgspec.structs.replace(made.survey, dependents=(dependent,))


def judged(*states: DependentState, dependent: Dependent = KAFKA, purpose: Purpose = Purpose.LOOK) -> Health:
    return check_health(showing(healthy(3), *states, dependent=dependent), purpose)


def evidence(health: Health) -> str:
    return "\n".join(map(str, health.gate("dependents").evidence))


def test_expected_brokers_are_registered():
    health = judged(COMPLETE, COMPLETE, COMPLETE)
    assert health.condition is Condition.SAFE
    assert health.gate("dependents").summary == "kafka at /kafka complete (2 registered)"


def test_a_missing_broker_is_a_weakness():
    health = judged(ONE_LEFT, ONE_LEFT, ONE_LEFT)
    assert health.condition is Condition.DEGRADED
    assert evidence(health) == "kafka at /kafka: k2:9092 is not registered"


def test_a_server_that_shows_less_than_the_others_is_named():
    assert evidence(judged(COMPLETE, ONE_LEFT, COMPLETE)) == "zk2: does not show k2:9092 of kafka at /kafka"


def test_a_wrong_chroot_is_named():
    nothing = DependentState()
    assert "is its chroot right" in evidence(judged(nothing, nothing, nothing))


def test_another_cluster_id_is_a_danger():
    other = msgspec.structs.replace(COMPLETE, lasting={"/cluster/id": (0x99, 1_800_000_000_999)})
    health = judged(COMPLETE, COMPLETE, other)
    assert health.condition is Condition.UNSAFE
    assert "zk3: /kafka/cluster/id was created again, or is another one" in evidence(health)


def test_unreadable_znodes_are_unknown_and_never_pass():
    made = healthy(3).having(1, dependents=(COMPLETE,)).having(2, dependents=(COMPLETE,))
    made = made.having(3, dependents=FactOutcome.DENIED)
    survey = msgspec.structs.replace(made.survey, dependents=(KAFKA,))
    health = check_health(survey)
    assert health.gate("dependents").verdict is Verdict.UNKNOWN
    assert health.condition is Condition.UNKNOWN


def test_nothing_is_complete_if_no_member_serves():
    survey = msgspec.structs.replace(healthy(3).down(1, 2, 3).survey, dependents=(KAFKA,))
    assert check_health(survey).gate("dependents").verdict is Verdict.UNKNOWN


def test_a_change_is_not_stopped_by_a_broker_that_was_missing_before():
    gates = judged(ONE_LEFT, ONE_LEFT, ONE_LEFT, purpose=Purpose.CHANGE).gates
    assert "dependents" not in [gate.gate for gate in gates]


@pytest.mark.parametrize("preset", sorted(PRESETS))
def test_a_system_that_is_wholly_down_is_not_complete(preset):
    down = DependentState(lasting={"/id": (1, 1)})
    health = judged(down, down, down, dependent=Dependent(preset, PRESETS[preset]))
    assert health.condition is Condition.DEGRADED
    assert evidence(health) == f"{preset}: no member is registered"


def test_a_system_that_may_only_warn_does_not_change_the_verdict():
    health = judged(ONE_LEFT, ONE_LEFT, ONE_LEFT, dependent=msgspec.structs.replace(KAFKA, watch=Watch.WARN))
    assert health.condition is Condition.SAFE
    assert [str(w) for w in health.gate("dependents").warnings] == ["kafka at /kafka: k2:9092 is not registered"]


def test_brokers_that_have_moved_to_kraft_are_not_missing():
    moved = DependentState(lasting=COMPLETE.lasting, is_moving_out=True)
    assert judged(moved, moved, moved).condition is Condition.SAFE


def test_a_member_that_cannot_be_read_is_unknown_and_not_missing():
    state = msgspec.structs.replace(ONE_LEFT, unread={"/brokers/ids/2": "not allowed to read it"})
    gate = judged(state, state, state).gate("dependents")
    assert gate.verdict is Verdict.UNKNOWN and "watch: warn" in remedy_text(gate.next)


def test_a_member_outside_the_sample_of_a_large_system_is_only_a_warning():
    state = msgspec.structs.replace(ONE_LEFT, is_sample=True)
    gate = judged(state, state, state).gate("dependents")
    assert gate.verdict is Verdict.PASS and "in a sample" in gate.summary
    assert "k2:9092 is not in the sample" in str(gate.warnings[0])


def test_an_unreadable_znode_beside_complete_members_is_a_warning():
    state = msgspec.structs.replace(COMPLETE, unread={"/controller": "not allowed to read it"})
    gate = judged(state, state, state).gate("dependents")
    assert gate.verdict is Verdict.PASS and "complete" not in gate.summary
    assert [str(w) for w in gate.warnings] == ["kafka at /kafka: /kafka/controller: not allowed to read it"]


def test_replicas_are_named_by_their_folders():
    table = "/clickhouse/tables/01/db/events/replicas"
    state = DependentState(
        {f"{table}/a/is_active": ()},
        registered={f"{table}/a/is_active": (1, 1, 1)},
        folders=frozenset({f"{table}/a", f"{table}/b"}),
        vacant=frozenset({f"{table}/b/is_active"}),
    )
    house = Dependent("clickhouse", PRESETS["clickhouse"], expected=("a",))
    gate = judged(state, state, state, dependent=house).gate("dependents")
    assert gate.verdict is Verdict.PASS and "not active: b" in str(gate.warnings[0])


def test_status_lists_the_members_as_text_and_as_json(capsys):
    document = status_document(judged(ONE_LEFT, ONE_LEFT, ONE_LEFT))
    [row] = msgspec.json.decode(json_with_advice(document))["dependents"]
    assert (row["name"], row["verdict"], row["members"], row["missing"]) == ("kafka", "fail", ["k1:9092"], ["k2:9092"])
    show_status(document)
    assert "clients  kafka at /kafka: k1:9092; missing: k2:9092" in capsys.readouterr().out
