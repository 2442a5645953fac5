"""A run that is to follow another one is planned when that has ended."""

from __future__ import annotations

from types import SimpleNamespace

import pytest

from tests.unit.facts_made import healthy
from zkprov.ensemble import other_runs
from zkprov.ensemble.clock import SYSTEM_CLOCK
from zkprov.ensemble.other_runs import LOOKS, plan_between_runs, wait_for_others


@pytest.mark.parametrize(
    ("holders", "paused", "looks", "told"),
    [
        (["", ""], "", 1, []),
        (["ann run 1", "ann run 1", "bob run 2", ""], "", 4, ["ann run 1", "bob run 2"]),
        (["ann run 1", ""], "holidays", 1, []),
    ],
)
def test_until_no_run_has_the_lock(holders, paused, looks, told, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(other_runs, "EVERY_S", 0.0)
    surveys = [healthy(3).ledger((1, 2, 3), lock_holder=h, paused=paused).survey for h in holders]
    left, heard = list(surveys), list[str]()
    world = SimpleNamespace(clock=SYSTEM_CLOCK, survey=lambda clients: left.pop(0))
    assert 0 < wait_for_others(world, 60.0, heard.append) <= 60.0
    assert (len(surveys) - len(left), heard) == (looks, told)


def test_not_longer_than_was_said(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(other_runs, "EVERY_S", 0.0)
    busy = healthy(3).ledger((1, 2, 3), lock_holder="ann run 1").survey
    assert (
        wait_for_others(SimpleNamespace(clock=SYSTEM_CLOCK, survey=lambda clients: busy), 0.05, lambda _: None) == 0.0
    )


@pytest.mark.parametrize(
    ("made", "others", "plans"),
    [
        (["planned"], [False], 1),
        (["refused", "planned"], [False, True], 2),
        # another one begins during each plan: that never ends the wait
        (["refused"] * 9 + ["planned"], [True] * 10, 10),
        # nobody is there, and the ensemble stays unhealthy
        (["refused"] * 20, [False] * 20, 1 + LOOKS),
    ],
)
def test_a_plan_that_another_run_spoils_is_made_again(made, others, plans, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(other_runs, "EVERY_S", 0.0)
    left, seen = list(made), list(others)
    found = plan_between_runs(lambda: left.pop(0), lambda what: what == "refused", lambda: seen.pop(0))
    assert (found, len(made) - len(left)) == (made[plans - 1], plans)
