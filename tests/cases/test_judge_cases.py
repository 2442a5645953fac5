"""The complete verdict on a survey: each gate that does not pass, its evidence, and what to do next."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from tests.cases.cases import check
from tests.cases.surveys import survey_of
from tests.support.surveys import healthy
from zkprov.checks.health import Health
from zkprov.checks.incidents.lost_history import LastHealthy
from zkprov.checks.topology.topology import ServerStanding
from zkprov.checks.verdict import Purpose, Verdict
from zkprov.model.suggestion import remedy_text

FILES = sorted((Path(__file__).parent / "judge").glob("*.txt"))


def health_of(lines: tuple[str, ...]) -> Health:
    """The last line says for what it is judged: `look`, `look 12` (two leaders for 12 s now), `look again`, or `change`.

    `look again`: it is as it was at the look before, and for 6 s by now.
    `look after 0x700000500 by 3`: a watch saw our history at that zxid, led by 3.
    """
    *survey, last = lines
    purpose, *more = last.split()
    made = survey_of(tuple(survey))
    given: dict[str, Any] = {}
    if more[:1] == ["again"]:
        given |= {"earlier": made.survey, "shut_s": 6.0}
    elif more[:1] == ["after"]:
        given["confirmed"] = LastHealthy(healthy(3, leader=int(more[3])).survey, int(more[1], 0))
    elif more:
        given["doubted_s"] = float(more[0])
    return made.health(Purpose(purpose), **given)


def judged(lines: tuple[str, ...]) -> str:
    """Only a case that names a release shows the warnings about it, so that a new vulnerability changes no other."""
    text = printed(health_of(lines))
    if any(line.startswith("release ") for line in lines):
        return text
    return "\n".join(line for line in text.splitlines() if not line.startswith("warning release:"))


def printed(health: Health) -> str:
    head = f"{health.condition}: {health.headline}" if health.headline else str(health.condition)
    lines = [head]
    for incident in health.incidents:
        lines += [f"incident {incident.shape}", *(f"  {s}" for s in incident.sides)]
        lines += [f"  {e}" for e in incident.evidence]
        lines += [f"  next: {step}" for step in incident.steps]
    for standing in (ServerStanding.JOINER, ServerStanding.ROGUE, ServerStanding.STRANGER):
        lines += [
            f"{standing} {f.name}: {health.topology.why[f.name]}" for f in health.topology.with_standing(standing)
        ]
    if health.newcomers:
        lines.append("newcomers " + ", ".join(f"{n.id} ({n.left_s:.0f} s left)" for n in health.newcomers))
    for gate in health.gates:
        if gate.verdict is not Verdict.PASS and not (health.incidents and gate.gate == "no incident"):
            marks = [m for m, on in (("unsafe", gate.unsafe), ("not required", not gate.required)) if on]
            lines.append(f"{gate.verdict}{' (' + ', '.join(marks) + ')' if marks else ''} {gate.gate}: {gate.summary}")
            lines += [f"  {e}" for e in gate.evidence if str(e) != gate.summary]
            lines += [f"  next: {line}" for line in remedy_text(gate.next).splitlines()]
        lines += [f"warning {gate.gate}: {w}" for w in gate.warnings]
    return "\n".join(lines)


@pytest.mark.parametrize("file", FILES, ids=lambda f: f.stem)
def test_the_verdict_on_a_survey_matches_the_case(file: Path) -> None:
    check(file, judged)


def test_there_are_cases() -> None:
    assert len(FILES) >= 4
