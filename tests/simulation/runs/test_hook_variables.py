"""Each hook of a run gets the string that `zkprov connect-string` prints after that run."""

from __future__ import annotations

from typing import Any

import pytest

from tests.simulation.edges.host_connection import HostConnection
from tests.simulation.edges.machines import SimulatedMachines
from tests.simulation.explore.changes import Change
from tests.simulation.plan.test_listed_hooks import ALL_HOOKS, PLANNED
from tests.simulation.support.scene import Scene
from zkprov.ensemble.machines.protocol import PlaySettings

MOVE = ("adopted 3", "spare zk4, zk5, zk6", "absent zk1, zk2, zk3")
WITHOUT_HOOKS = ("leave", "repair")
CHANGES = [*(change for change in PLANNED if change.name not in WITHOUT_HOOKS), Change("move", MOVE, "sync", ())]


@pytest.fixture
def given(monkeypatch: pytest.MonkeyPatch) -> list[str]:
    """The string of each hook that has run. As with real hosts, a host keeps the settings with which it was made."""
    strings: list[str] = []
    latest = [""]

    def before(owner: type, name: str, note: Any) -> None:
        method = getattr(owner, name)
        monkeypatch.setattr(owner, name, lambda *arguments: (note(*arguments), method(*arguments))[1])

    def note_settings(*arguments: object) -> None:
        latest[0] = next(each for each in arguments if isinstance(each, PlaySettings)).connect_string

    before(SimulatedMachines, "host", note_settings)
    before(SimulatedMachines, "run_hooks", note_settings)
    before(HostConnection, "__init__", lambda connection, *_: setattr(connection, "string", latest[0]))
    before(HostConnection, "run_hook", lambda connection, _: strings.append(connection.string))
    return strings


def printed(scene: Scene) -> str:
    return scene.play("zkprov connect-string").text.splitlines()[-1]


@pytest.mark.parametrize("change", CHANGES, ids=lambda change: change.name)
def test_each_hook_gets_the_members_after_the_plan(change: Change, given: list[str]) -> None:
    scene = Scene(*change.before, checked=False)
    scene.world.hooks = set(ALL_HOOKS)
    given.clear()
    assert scene.play(change.command).exit_code == 0
    assert set(given) == {printed(scene)}


def test_a_resumed_run_gives_the_same_string(given: list[str]) -> None:
    scene = Scene(*MOVE, "sync", "after step 2: kill", "wait 1m")
    scene.world.hooks = set(ALL_HOOKS)
    given.clear()
    assert scene.play("elsewhere resume RUN").exit_code == 0
    assert set(given) == {printed(scene)} == {",".join(str(scene[f"zk{number}"].host.client) for number in (4, 5, 6))}


@pytest.mark.parametrize(
    "lines",
    [
        ("empty 3", "zkprov bootstrap"),
        ("healthy 3", "wipe zk2, zk3", "wait 5s", "zkprov recover --wiped zk2=disk --wiped zk3=disk"),
    ],
    ids=["bootstrap", "recover"],
)
def test_a_first_server_and_each_addition_to_it_are_runs_of_their_own(lines: tuple[str, ...], given: list[str]) -> None:
    scene = Scene(*lines[:-1], checked=False)
    scene.world.hooks = set(ALL_HOOKS)
    given.clear()
    scene.play(lines[-1])
    assert (given[0], given[-1]) == (str(scene["zk1"].host.client), printed(scene))
    assert all(given)
