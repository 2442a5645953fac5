"""docs/refusals.md has every refusal and every gate that the code has, once, and no other."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from manual.refusals import ANY, PAGE, gates, refusals, remedies
from zkprov.cli import man_page
from zkprov.inventory.host_variables import VARIABLES
from zkprov.plan.options import OVERRIDABLE

TEXT = (Path(__file__).resolve().parents[3] / "docs" / PAGE).read_text()


def said() -> set[str]:
    """The texts of refusals in the code, without those that consist only of filled-in parts."""
    return {told.words for told in refusals() if re.search(r"\w", told.words.replace(ANY, ""))}


def test_refusals_and_gates_are_found_in_the_source() -> None:
    found = {(told.rule, told.words) for told in refusals()}
    assert len(said()) > 100
    assert ("R2", "the newest voters could elect a leader on their own") in found
    assert {("R8", "gate `…` failed"), ("R8", "gate `…` is unknown")} <= found, "both sides of an `if` in a text"
    either = f"{ANY} is down and cannot be started safely"
    assert {("R8", either), ("R5", either)} <= found, "both rules"
    assert {"one leader", "one quorum", "same config", "joiner"} <= gates()


def test_every_refusal_has_a_remedy_and_no_other() -> None:
    missing = sorted(said() - remedies().keys())
    assert not missing, f"manual/remedies.toml lacks: {missing}"
    assert not sorted(remedies().keys() - said()), "manual/remedies.toml has refusals that the code no longer makes"
    assert all(len(remedy) > 5 for remedy in remedies().values())


def test_the_page_has_every_refusal_once() -> None:
    page = TEXT.partition("## Messages")[2]
    rows = [line.split(" | ") for line in page.splitlines() if line.startswith("| ")]
    cells = [words for row in rows for words in row[1].split("<br>")]
    assert not [words for words in remedies() if cells.count(words) != 1], "run: make pages"
    row = next(line for line in page.splitlines() if "is down and cannot be started safely" in line)
    assert row.startswith("| R5, R8 |")


def test_remedies_name_commands_and_variables_that_exist() -> None:
    text = "\n".join(remedies().values())
    assert set(re.findall(r"\bzkprov_\w+", text)) <= VARIABLES
    known = {" ".join(command.path) for command in man_page.commands()}
    for command in re.findall(r"`zkprov ([a-z-]+(?: [a-z-]+\b)?)", text):
        assert {command, command.split()[0]} & known, command


def test_every_gate_is_in_the_page_and_no_other() -> None:
    of_gates = TEXT.partition("| gate | what it checks")[2].partition("\n\n")[0]
    told = [line.split("|")[1].strip() for line in of_gates.splitlines()[2:]]
    assert sorted(told) == sorted(gates())


@pytest.mark.parametrize("rule", ["R1", "R2", "R4", "R6"])
def test_the_page_says_which_rules_cannot_be_overridden(rule: str) -> None:
    row = re.search(rf"^\| \[{rule}\].*$", TEXT, re.MULTILINE)
    assert row, rule
    assert (f"--override {rule}" if rule in OVERRIDABLE else f"{rule} cannot be overridden") in row[0]
