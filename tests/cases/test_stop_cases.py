"""Which servers `ok-to-stop` allows, each on its own, and what `status` says meanwhile."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.cases.cases import check
from tests.cases.surveys import survey_of
from zkprov.checks.blocker import BlockerKind
from zkprov.checks.stop.rule import quorum_allows_stop

FILES = sorted((Path(__file__).parent / "stop").glob("*.txt"))


def answers(lines: tuple[str, ...]) -> str:
    made = survey_of(lines)
    health = made.health()
    printed = [f"{health.condition}: {health.headline}".removesuffix(": ")]
    for server in made.servers:
        if not server.serving:
            continue
        reasons = quorum_allows_stop(health, [server.name]).reasons
        printed.append(f"{server.name}: {reasons[0] if reasons else 'yes'}")
        printed += [
            f"  {reason.evidence[-1]}"
            for reason in reasons[:1]
            if reason.evidence and reason.kind is not BlockerKind.DANGER
        ]
    return "\n".join(printed)


@pytest.mark.parametrize("file", FILES, ids=lambda file: file.stem)
def test_the_answers_match_the_case(file: Path) -> None:
    check(file, answers)
