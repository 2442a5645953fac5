"""The advice of a run that has stopped keeps the whole command: its verb, and each option that changes what a retry does."""

from __future__ import annotations

import shlex
from pathlib import Path

import click
import pytest

from tests.simulation.edges.machines import SimulatedMachines
from tests.simulation.support.outcome import CommandOutcome
from tests.simulation.support.scene import Scene
from zkprov.cli import zkprov
from zkprov.hosts.own_files import own_files_digest

PACE = "--settle 2s --samples 2 --sample-interval 0.25s --step-timeout 20s --playbooks p --templates t"
RISKS = "--accept zone-loss --reason ticket"
ROLLING = "--soak 3s --no-handover"
REMOVING = "--drain 4s --no-backup"
NEW_VOTER = "--season 1000s"
SYNC = f"sync {ROLLING} {REMOVING} {NEW_VOTER}"
SYNC_OF_PARTS = ("healthy 3", "spare zk4", "new setting", "absent zk1")
OLD = ("healthy 3", "release 3.8.6")
UPGRADE = f"zkprov upgrade --to 3.9.5 {ROLLING} --no-backup"

CASES = {
    "add": (("healthy 3", "spare zk4", "break start zk4"), f"add zk4 --wait {NEW_VOTER}", ()),
    "remove": (("healthy 5",), f"remove zk1 {REMOVING} --accept stranded-clients", ("before step 1: crash zk2",)),
    "replace": (("healthy 3", "spare zk4", "break start zk4"), f"replace zk1 zk4 {REMOVING} {NEW_VOTER}", ()),
    "restart": (
        ("healthy 3",),
        f"restart --reboot --reboot-timeout 90s {ROLLING} {NEW_VOTER} --override R4",
        ("before step 1: lose java zk1",),
    ),
    "upgrade": (OLD, UPGRADE, ("before step 3: crash zk1",)),
    "aborted upgrade": (OLD, UPGRADE, ("before step 6: kill", "wait 20s", "abort --no-rollback")),
    "aborted adoption": (
        ("static 3",),
        f"zkprov adopt --keep-unit {ROLLING} --no-backup",
        ("before step 3: kill", "wait 20s", "abort"),
    ),
    "sync, member lost": (SYNC_OF_PARTS, SYNC, ("before step 2: crash zk3",)),
    "sync, failed start": (SYNC_OF_PARTS, SYNC, ("at after stop zk2: break start zk2",)),
    "sync, resumed": (SYNC_OF_PARTS, SYNC, ("before step 2: kill", "wait 20s", "crash zk3", "resume")),
    "sync, aborted in its upgrade": (
        (*OLD, "edit all release=3.9.5"),
        SYNC,
        ("before step 6: kill", "wait 20s", "abort --no-rollback"),
    ),
    "bootstrap": (("empty 3", "break start zk2"), "zkprov bootstrap", ()),
    "recover": (("healthy 3", "crash zk1, zk2, zk3", "wipe zk2, zk3", "break start zk1"), "zkprov recover --wait", ()),
}
"""The set-up, the command, and what follows it."""
OWN_RISKS = {"bootstrap": "--accept unknown-release", "recover": "--wiped zk2=new --wiped zk3=new --accept next-start"}


@pytest.fixture(autouse=True)
def own_folders(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(SimulatedMachines, "own_files_digest", staticmethod(own_files_digest))
    Path("p").mkdir()
    Path("t").mkdir()


def values_of(words: list[str] | tuple[str, ...]) -> dict[str, object]:
    """What the command gets for these words. Raises `UsageError` for an option that it lacks."""
    root = click.Context(zkprov)
    command = zkprov.get_command(root, words[0])
    values = command.make_context(words[0], list(words[1:]), parent=root).params
    folders = {name: values[name] and values[name].absolute() for name in ("playbooks", "templates")}
    # the journal has what the operator has said about the disks
    return values | folders | {"yes": True, "wiped": (), "dead": (), "accepted": sorted(values["accepted"])}


def retries(outcome: CommandOutcome, verb: str) -> list[list[str]]:
    """The suggestions with this verb, except those that start one member."""
    commands = map(shlex.split, outcome.commands)
    return [words for words in commands if words[0] == verb and "--only" not in words]


@pytest.mark.parametrize("case", CASES)
def test_the_retry_is_the_whole_command(case):
    setup, command, after = CASES[case]
    scene = Scene(*setup, checked=False)
    line = f"{command} {PACE} {OWN_RISKS.get(case, RISKS)}"
    triggers = [line for line in after if ": " in line]
    typed = scene.play(line, *triggers).words
    stopped = scene.play(*after[len(triggers) :])

    advised = retries(stopped, typed[0])
    assert advised, stopped
    assert [values_of(words) for words in advised] == [values_of(typed)] * len(advised), stopped


def test_the_advice_of_a_stopped_sync_completes_the_sync():
    scene = Scene(*SYNC_OF_PARTS)
    stopped = scene.play("sync --soak 3s", "before step 3: crash zk3")
    assert stopped.commands[0] == "abort" and "sync --soak 3s" in stopped.commands, stopped
    for command in stopped.commands:
        if command != "resume":
            assert scene.play(f"zkprov {command}").exit_code == 0, scene.last
    assert scene.play("zkprov plan sync --detailed-exitcode").exit_code == 0, scene.last


def test_the_rest_of_a_replacement_gets_only_the_options_that_its_command_has():
    scene = Scene("healthy 3", "spare zk4", "crash zk1", "break start zk4", checked=False)
    stopped = scene.play(f"replace zk1 zk4 {REMOVING} {NEW_VOTER} --accept stranded-clients {RISKS}")
    assert f"add-node zk4 {NEW_VOTER} {RISKS}" in stopped.commands, stopped


def test_the_start_of_another_member_gets_the_hooks_but_no_risk():
    scene = Scene("healthy 3", checked=False)
    stopped = scene.play(f"restart {RISKS} --playbooks p", "before step 2: crash zk3")
    assert "restart --only zk3 --playbooks p" in stopped.commands, stopped
    assert f"restart --only zk2 {RISKS} --playbooks p" in stopped.commands, stopped


def test_the_plan_after_an_aborted_sync_is_not_refused():
    scene = Scene("healthy 3", "release 3.9.5", "edit all release=3.8.6", checked=False)
    scene.play("sync --allow-downgrade --reason bug --playbooks p", "before step 1: kill", "wait 20s")
    (plan,) = scene.play("abort").commands
    assert plan == f"plan sync --allow-downgrade --reason bug --playbooks {Path('p').absolute()}"
    assert scene.play("follow").exit_code == 0, scene.last


def test_an_outdated_plan_is_made_again_with_its_options():
    scene = Scene(*OLD, "spare zk4", f"{UPGRADE.replace('zkprov', 'zkprov plan')} --out plan.json", "add zk4")
    assert scene.play("zkprov apply plan.json").commands == (f"plan upgrade --to 3.9.5 --no-backup {ROLLING}",)


@pytest.mark.parametrize(
    "lines",
    [
        ("healthy 3", "restart --playbooks p", "at after stop zk1: kill"),
        ("healthy 3", "restart --playbooks p", "at after stop zk1: kill", "crash zk2"),
        ("standalone", "zkprov adopt --playbooks p", "at after stop zk1: kill"),
    ],
    ids=["quorum", "no quorum", "conversion"],
)
def test_abort_starts_a_server_with_the_playbooks_of_the_run(lines, monkeypatch):
    folders = []
    make_host = SimulatedMachines.host

    def host(machines, listed, settings):
        made = make_host(machines, listed, settings)
        start = made.service.start
        made.service.start = lambda: (folders.append(settings.playbooks), start())
        return made

    scene = Scene(lines[0], checked=False)
    scene.world.hooks = {"before-start"}
    scene.play(*lines[1:], "wait 20s")
    monkeypatch.setattr(SimulatedMachines, "host", host)
    scene.play("abort")
    assert set(folders) == {Path("p").absolute()}


def test_abort_on_another_machine_asks_for_the_folder_of_the_hooks():
    Path("p/before-restart.yml").write_text("a")
    scene = Scene(*OLD, f"{UPGRADE} --playbooks p", "before step 6: kill", "wait 20s", checked=False)
    aborted = scene.play("elsewhere abort RUN --no-rollback")
    assert aborted.commands and all(command.endswith("--playbooks …") for command in aborted.commands), aborted
