"""A sample of each exploration, and the counterexamples of the rules."""

from __future__ import annotations

from pathlib import Path
from random import Random

import pytest

from tests.cases.cases import read
from tests.simulation.explore.agreement import check_agreement, states
from tests.simulation.explore.changes import CHANGES
from tests.simulation.explore.checked_play import VIOLATED
from tests.simulation.explore.every_point import scenarios_of
from tests.simulation.explore.findings import play_all
from tests.simulation.explore.rules import REPLACEMENTS
from tests.simulation.explore.sequences import play_sequences
from tests.simulation.explore.short_scenarios import counterexample, short_scenarios
from tests.simulation.explore.syncs import IN_SYNC, play_pairs

ROOT = Path(__file__).parents[2]
RULE_CASES = [case for case in read((Path(__file__).parent / "scenarios/rules.txt").read_text()) if case.command]


@pytest.fixture
def draw(pytestconfig):
    """Draws `few` of some scenarios, or a hundred times as many with `--whole`."""

    def some(scenarios, few):
        count = few * (100 if pytestconfig.option.whole else 1)
        return Random(pytestconfig.option.seed).sample(scenarios, min(count, len(scenarios)))

    return some


@pytest.mark.timeout(600)
@pytest.mark.parametrize("change", CHANGES, ids=lambda change: change.name)
@pytest.mark.parametrize("few", [1, pytest.param(8, marks=pytest.mark.slow)])
def test_a_fault_at_any_point_breaks_no_promise(change, few, draw):
    findings = play_all(draw(list(scenarios_of(change)), few))
    assert findings.scenarios
    assert not findings.counts, findings.as_scenarios()


def test_a_short_scenario_breaks_no_promise(draw):
    findings = play_all(draw(short_scenarios(), 5))
    assert findings.scenarios
    assert not findings.counts, findings.as_scenarios()


@pytest.mark.slow
@pytest.mark.timeout(1200)
def test_a_random_sequence_breaks_no_promise(pytestconfig):
    findings = play_sequences(500 if pytestconfig.option.whole else 20, pytestconfig.option.seed)
    assert findings.changes
    assert not findings.counts, findings.as_scenarios()


@pytest.mark.slow
@pytest.mark.timeout(3600)
def test_a_random_pair_of_inventories_ends_in_sync_or_in_a_refusal(draw):
    findings = play_pairs(draw(range(1 << 32), 12), kills=1)
    assert not findings.counts, findings.as_scenarios()
    assert any(ending.startswith("killed") and ending.endswith(IN_SYNC) for ending in findings.endings)


def test_all_commands_agree_on_each_stop(draw):
    for state in [("healthy 3", "close quorum port zk1"), ("healthy 3", "overwrite zk1"), *draw(list(states()), 2)]:
        check_agreement(state)


def counterexample_in_file(rule):
    (case,) = (case for case in RULE_CASES if case.command[0] == f"without rule {rule}")
    return case


@pytest.mark.parametrize("rule", REPLACEMENTS)
def test_the_manual_shows_each_counterexample_and_its_outcome_with_the_rule(rule):
    without = counterexample_in_file(rule)
    (with_rule,) = (case for case in RULE_CASES if case.command == without.command[1:])
    assert VIOLATED in without.printed
    assert VIOLATED not in with_rule.printed
    shown = "\n".join(("```", *without.command, "----", without.printed, "```"))
    assert shown in (ROOT / "docs/rules.md").read_text()


@pytest.mark.slow
@pytest.mark.matrix(keep=1)
@pytest.mark.timeout(600)
@pytest.mark.parametrize("rule", REPLACEMENTS)
def test_the_search_finds_the_counterexample_of_the_manual(rule):
    case = counterexample_in_file(rule)
    assert counterexample(rule) == "\n".join((*case.command, "----", case.printed))
