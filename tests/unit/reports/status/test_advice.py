"""The advice of `status` fits the cause."""

from __future__ import annotations

from tests.cases.test_judge_cases import health_of
from zkprov.reports.status.document import status_document


def test_danger_without_a_second_side_warns_of_a_restart() -> None:
    status = status_document(health_of(("healthy 3", "down 1", "disk 1 alone", "look")))
    assert (status.ensemble.verdict, status.ensemble.leaders, status.incidents) == ("unsafe", [3], [])
    assert status.next[0].line().startswith("restart no server until this is fixed")
