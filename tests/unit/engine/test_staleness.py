"""Whether a plan still fits, and what is said of one that was carried out already: the exit code is the point."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import msgspec
import pytest

from tests.unit.facts_made import OTHERS, FakeSurvey, healthy, inventory
from tests.unit.plan.test_already_done import added, adding, known, removed, removing
from zkprov.engine.result import Result
from zkprov.engine.staleness import REST_S, already_applied, check_same_sources, check_unchanged
from zkprov.ensemble.clock import SYSTEM_CLOCK
from zkprov.ensemble.ledger import RunDocument
from zkprov.model.errors import NotHealthyError, StaleError, Unsafe
from zkprov.plan.plan import ADOPTION, DOWNGRADE, RENEWAL, ROLLING, UPGRADE, Options, Plan, Restarted
from zkprov.plan.run_state import State


def world(made: FakeSurvey) -> Any:
    return SimpleNamespace(
        clock=SYSTEM_CLOCK,
        inventory=inventory(lab=True),
        templates_digest=lambda: "",
        survey=lambda clients=True: made.survey,
    )


def result(plan: Plan, made: FakeSurvey, standing: RunDocument | None = None) -> Result | None:
    return already_applied(world(made), plan, made.survey, standing)


@pytest.fixture(autouse=True)
def at_once(monkeypatch: pytest.MonkeyPatch) -> None:
    assert REST_S > 0
    monkeypatch.setattr("zkprov.engine.staleness.REST_S", 0.0)


def test_a_plan_that_was_carried_out_is_done() -> None:
    found = result(adding(), added())
    assert found is not None
    assert (found.exit_code, found.state) == (0, State.DONE)
    assert "nothing to do" in found.headline and found.stands == "members {1,2,3,4}"
    assert result(adding(), known(healthy(3), 1, 2, 3)) is None


def test_by_the_run_that_did_it_or_by_another() -> None:
    plan = msgspec.structs.replace(adding(), history="/app@5/6")
    with pytest.raises(StaleError, match="cannot determine"):
        result(plan, added())
    assert result(plan, added(), RunDocument(plan.id, State.DONE, 1, 0, "you", plan))
    for state in (State.UNDONE, State.ABORTED):
        with pytest.raises(StaleError):
            result(plan, added(), RunDocument(plan.id, state, 1, 0, "you", plan))


def test_what_is_not_complete_is_stale_what_does_not_serve_is_not_healthy_and_danger_is_danger() -> None:
    with pytest.raises(StaleError, match=r"no record of the removal of zk2 \(R7\)"):
        result(removing(), removed(retired=()))
    with pytest.raises(NotHealthyError, match="does not serve"):
        result(adding(), added().down(4, disk=True))
    with pytest.raises(Unsafe, match="unsafe: ") as danger:
        result(adding(), added().having(1, identity=OTHERS))
    assert danger.value.exit_code == 3 and danger.value.remedy


def test_what_is_a_moment_behind_is_looked_at_again(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("zkprov.engine.staleness.REST_S", 5.0)
    monkeypatch.setattr("zkprov.engine.staleness.LOOK_S", 0.0)
    behind = added().down(4, disk=True)
    assert already_applied(world(added()), adding(), behind.survey, None) is not None


def test_another_release_makes_a_plan_stale() -> None:
    plan, now = msgspec.structs.replace(adding(), inventory_digest="digest"), known(healthy(3), 1, 2, 3)
    check_unchanged(world(now), plan, now.survey)
    other = now.reading(2, release="3.8.4")
    with pytest.raises(StaleError, match=r"zk2 runs 3\.8\.4, but the plan was made for 3\.9\.5") as stale:
        check_unchanged(world(other), plan, other.survey)
    assert stale.value.remedy == "make a new plan: zkprov plan add …"


@pytest.mark.parametrize(
    ("kind", "options", "command"),
    [
        (ROLLING, Options(configure=True), "restart --only zk2 --config"),
        (UPGRADE, Options(), "upgrade --to 3.9.5"),
        (DOWNGRADE, Options(), "downgrade --to 3.9.5 --reason …"),
        (RENEWAL, Options(), "replace zk2 --same-host"),
        (ADOPTION, Options(), "adopt"),
    ],
)
def test_a_stale_plan_names_the_command_for_a_new_one(kind: str, options: Options, command: str) -> None:
    now = known(healthy(3), 1, 2, 3)
    restarted = (Restarted("zk2", now.live.servers[1], up=True),)
    step = msgspec.structs.replace(adding().steps[0], release="3.9.5")
    plan = msgspec.structs.replace(
        adding(), kind=kind, options=options, restarted=restarted, steps=(step,), inventory_digest="digest"
    )
    with pytest.raises(StaleError) as stale:
        check_unchanged(world(now), msgspec.structs.replace(plan, base=now.live.without(3)), now.survey)
    assert stale.value.remedy == f"make a new plan: zkprov plan {command}"


def test_a_restart_may_have_waited_for_a_run_that_handed_leadership_over() -> None:
    """Each handover gives the same list another version."""
    now = known(healthy(3), 1, 2, 3)
    plan = msgspec.structs.replace(adding(), inventory_digest="digest", base=now.live.at_version(now.live.version - 1))
    restart = msgspec.structs.replace(plan, kind=ROLLING)
    check_unchanged(world(now), restart, now.survey, waited=True)
    other = msgspec.structs.replace(restart, base=now.live.without(3))
    for stale, waited in ((restart, False), (plan, True), (other, True)):
        with pytest.raises(StaleError, match="the plan was made for"):
            check_unchanged(world(now), stale, now.survey, waited=waited)


@pytest.mark.parametrize(
    ("folder", "now", "what", "remedy"),
    [(None, "own:none", "names none", "add --playbooks DIR"), ("hooks", "own:2", "have changed", "use the former")],
)
def test_a_missing_option_is_not_called_a_changed_file(folder: str | None, now: str, what: str, remedy: str) -> None:
    unchanged = SimpleNamespace(has_digest=lambda _: True)
    ensemble: Any = SimpleNamespace(inventory=unchanged, templates=None, playbooks=folder, templates_digest=lambda: now)
    with pytest.raises(StaleError, match=what) as caught:
        check_same_sources(ensemble, msgspec.structs.replace(adding(), templates_digest="own:1"), "or abort")
    assert caught.value.remedy.startswith(remedy)
    assert ("abort" in caught.value.remedy) == (folder is not None)
