"""`resume` takes a hook that is new or corrected. Templates, and playbooks that replace zkprov's, stay bound to the plan."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

import pytest

from tests.simulation.edges.machines import SimulatedMachines
from tests.simulation.support.scene import Scene
from zkprov.hosts.own_files import own_files_digest
from zkprov.model.exit_codes import ExitCode

FOLDERS = "--playbooks p --templates t"
HOOK = "p/before-restart.yml"
TAKEN = "the run continues with other hooks"


@pytest.fixture(autouse=True)
def real_folders(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(SimulatedMachines, "own_files_digest", staticmethod(own_files_digest))
    Path("p").mkdir()
    Path("t").mkdir()


def write(files: Mapping[str, str | None]) -> None:
    for name, text in files.items():
        path = Path(name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.unlink() if text is None else path.write_text(text)


def stopped(files: Mapping[str, str]) -> Scene:
    write(files)
    return Scene("healthy 3", f"restart {FOLDERS if files else ''}", "before step 2: interrupt")


@pytest.mark.parametrize(
    ("before", "edits", "said"),
    [
        ({}, {HOOK: "a"}, "before-restart.yml (new"),
        ({HOOK: "a"}, {HOOK: "b"}, "before-restart.yml (changed"),
        ({HOOK: "a"}, {HOOK: None, "p/before_restart.yaml": "a"}, "before_restart.yaml (new"),
        ({HOOK: "a"}, {"p/tasks.yml": "b", "p/roles/mine/tasks/main.yml": "c"}, "only further files"),
        ({"t/unused.j2": "a", "p/stop.yml": "b", "p/tasks.yml": "c"}, {HOOK: "a"}, "before-restart.yml (new"),
        ({"p/before-restrat.yml": "a"}, {"p/before-restrat.yml": None, HOOK: "a"}, "before-restart.yml (new"),
        ({}, {"p/before-restrat.yml": "a"}, "will not run"),
    ],
)
def test_resume_takes_the_hooks_and_reports_that(before, edits, said):
    scene = stopped(before)
    write(edits)
    resumed = scene.play(f"resume {FOLDERS}")
    assert resumed.exit_code == 0, resumed
    for outcome in (resumed, scene.play("zkprov report last")):
        text = " ".join(outcome.text.split())
        assert TAKEN in text and said in text, outcome


@pytest.mark.parametrize("ending", ["interrupt", "kill"])
def test_the_resume_that_status_prints_finds_the_folders_of_the_run(ending, monkeypatch):
    write({HOOK: "a", "t/unused.j2": "a"})
    scene = Scene("healthy 3", f"restart {FOLDERS}", f"before step 2: {ending}", "wait 20s")
    monkeypatch.chdir("t")
    assert "--playbooks" not in scene.play("status").text
    assert scene.play("follow").exit_code == 0


@pytest.mark.parametrize(
    "lines",
    [
        ("standalone", "zkprov adopt --playbooks p", "at after stop zk1: kill"),
        ("healthy 3", "restart --playbooks p", "at after stop zk1: kill", "crash zk2"),
    ],
    ids=["conversion", "no quorum"],
)
def test_each_start_by_resume_has_the_playbooks_of_the_run(lines, monkeypatch):
    folders = []
    make_host = SimulatedMachines.host

    def host(machines, listed, settings):
        made = make_host(machines, listed, settings)
        start = made.service.start
        made.service.start = lambda: (folders.append(settings.playbooks), start())
        return made

    write({"p/before-start.yml": "a"})
    scene = Scene(lines[0], checked=False)
    scene.world.hooks = {"before-start"}
    scene.play(*lines[1:], "wait 20s")
    monkeypatch.setattr(SimulatedMachines, "host", host)
    scene.play("resume")
    assert set(folders) == {Path("p").absolute()}


def test_another_machine_takes_no_folder_from_the_ledger():
    scene = stopped({HOOK: "a"})
    assert "--playbooks" in scene.play("elsewhere status").text
    assert scene.play("elsewhere resume RUN").exit_code == ExitCode.STALE_PLAN


@pytest.mark.guard
@pytest.mark.parametrize(
    ("before", "edits"),
    [
        ({}, {"t/unused.j2": "a"}),
        ({"t/unused.j2": "a"}, {"t/unused.j2": "b"}),
        ({}, {"p/stop.yml": "a"}),
        ({}, {"p/library/zkprov_service.py": "a"}),
        ({}, {"p/roles/zkprov/vars/more.yml": "a"}),
        ({"p/stop.yml": "a"}, {"p/stop.yml": None}),
        ({"p/stop.yml": "a", "p/tasks.yml": "a"}, {"p/tasks.yml": "b"}),
        ({"p/after-restart.yml": "a"}, {"p/after-restart.yml": None}),
    ],
)
def test_other_edits_are_refused_beside_a_new_hook(before, edits):
    scene = stopped(before)
    write({**edits, HOOK: "a"})
    assert scene.play(f"resume {FOLDERS}").exit_code == ExitCode.STALE_PLAN


def test_a_hook_that_cannot_be_run_is_refused():
    scene = stopped({})
    write({"p/before-restart": "a"})
    assert "chmod +x" in scene.play(f"resume {FOLDERS}").error.remedy


@pytest.mark.guard
def test_another_machine_takes_the_hook_and_the_run_keeps_it():
    scene = stopped({})
    write({HOOK: "a"})
    (run,) = scene.recorded_runs
    assert TAKEN in scene.play(f"elsewhere resume {run.id} {FOLDERS}", "before step 3: interrupt").text
    assert scene.play(f"resume {run.id}").exit_code == ExitCode.STALE_PLAN
    resumed = scene.play(f"resume {run.id} {FOLDERS}")
    assert resumed.exit_code == 0 and TAKEN not in resumed.text, resumed


def test_a_run_without_a_quorum_takes_a_hook():
    scene = Scene("healthy 3", "crash zk1, zk2", "wait 5s", "restart zk1 zk2", "at after fence zk1: kill", "wait 1m")
    write({"p/before-start.yml": "a"})
    resumed = scene.play(f"resume {FOLDERS}")
    assert resumed.exit_code == 0 and TAKEN in resumed.text, resumed


@pytest.mark.guard
def test_a_runbook_and_a_saved_plan_take_no_other_hook(monkeypatch):
    scene = Scene("healthy 3", "zkprov plan restart --out plan.json")
    write({HOOK: "a"})
    assert scene.play(f"zkprov apply plan.json --yes {FOLDERS}").exit_code == ExitCode.STALE_PLAN

    scene.play("zkprov apply plan.json --yes", "before step 2: interrupt")
    monkeypatch.setattr("zkprov.cli.change.resume.has_parent", lambda: True)
    assert scene.play(f"resume {FOLDERS}").exit_code == ExitCode.STALE_PLAN
