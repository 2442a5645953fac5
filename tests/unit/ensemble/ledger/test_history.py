"""The list of runs in the ledger stays within its limits."""

from __future__ import annotations

from typing import Any

import pytest

from zkprov.ensemble.ledger.history import (
    LONGEST_TEXT,
    MAX_BYTES,
    MOST_OPERATORS,
    MOST_RUNS,
    HistoryDocument,
    Operator,
    RunRecord,
    decode_history,
    merged,
)
from zkprov.model.disclosure import without_secrets
from zkprov.plan.run_state import State


def record(number: int, text: str = "x", **changed: Any) -> RunRecord:
    texts = dict.fromkeys(("kind", "command", "reason", "planned_by", "zkprov", "hosts", "members_before"), text)
    fields: dict[str, Any] = {"operators": (Operator(text, text),), "state": State.DONE, "attempt": 0, "began": number}
    return RunRecord(id=f"r{number}", planned_at=0, head=1, steps=1, **(texts | fields | changed))


@pytest.mark.parametrize("text", ["x", "\N{GRINNING FACE}" * LONGEST_TEXT, '"' * LONGEST_TEXT])
def test_the_oldest_runs_give_way(text: str) -> None:
    kept = merged(record(number, text) for number in range(150))
    data = HistoryDocument(runs=tuple(kept)).encode()
    assert len(data) <= MAX_BYTES
    assert len(kept) == MOST_RUNS or (text != "x" and len(kept) > 3)
    assert [run.began for run in decode_history(data, b"")] == list(range(149, 149 - len(kept), -1))


def test_many_attempts_keep_the_first_operator_and_the_last_ones() -> None:
    attempts = [record(1, operators=(Operator(f"op{n}", "j"),), attempt=n, began=100 - n) for n in range(50)]
    (run,) = merged(reversed(attempts))
    assert run.attempt == 49 and len(run.operators) == MOST_OPERATORS
    assert (run.operators[0].who, run.operators[-1].who) == ("op0", "op49")


@pytest.mark.parametrize(
    "words",
    [
        "export ZKPROV_SUPER_PASSWORD=hunter22",
        "see https://ann:hunter22@wiki/x",
        "curl -u ann:hunter22",
        "--token hunter22",
    ],
)
def test_a_reason_loses_its_secret(words: str) -> None:
    assert "hunter22" not in without_secrets(words)


@pytest.mark.parametrize(
    "words", ["https://jira.example.com/browse/OPS-12", "ticket=OPS-12", "rotate the password today"]
)
def test_a_plain_reason_stays(words: str) -> None:
    assert without_secrets(words) == words
