"""A machine without the journal of a run sees that run in `history` and `report`, however it has ended."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import jsonschema
import pytest
from kazoo.exceptions import NoAuthError

from tests.simulation.edges.client import SimulatedClient
from tests.simulation.hosts.test_unread_hosts import scene_of
from tests.simulation.support.process import Process
from tests.simulation.support.scene import Scene
from tools.docs_generator.schemas import schema
from zkprov.ensemble.ledger.history import HISTORY, LedgerHistory

KILLED = "add zk4|after step 1: kill"
BACKUP = "zkprov backup create --data-of zk1"
WIPED = "crash zk2, zk3|wipe zk2, zk3|wait 1m"
CONFIRMED = "--wiped zk2=x --wiped zk3=x --wait"


def listed(scene: Scene, options: str = "", machine: str = "elsewhere ") -> list[dict[str, Any]]:
    done = scene.play(f"{machine}zkprov history --output json {options}")
    assert done.exit_code == 0
    return json.loads(done.text)


def outcomes(runs: list[dict[str, Any]]) -> list[str]:
    """Oldest first."""
    return [f"{run['kind']} {run['state']}" for run in reversed(runs)]


def client_of(scene: Scene) -> SimulatedClient:
    return SimulatedClient(Process(scene.world), [scene["zk1"].host.client])


@pytest.mark.parametrize(
    ("lines", "expected", "members"),
    [
        ("add zk4", ["add done"], "{1,2,3,4}"),
        ("add zk4|before step 2: crash zk4; power off zk4", ["add stopped"], "{1,2,3}"),
        ("restart|before step 2: interrupt", ["restart stopped"], "{1,2,3}"),
        (KILLED, ["add running"], ""),
        (f"{KILLED}|wait 1m", ["add stopped"], ""),
        (f"{KILLED}|resume", ["add done"], "{1,2,3,4}"),
        (f"{KILLED}|abort", ["add aborted"], "{1,2,3}"),
        (f"{KILLED}|zkprov abort --ledger-only", ["add aborted"], ""),
        (f"{KILLED}|zkprov abort --ledger-only|restart zk1", ["add aborted", "restart done"], "{1,2,3}"),
        ("restart zk1|crash zk1, zk2|wait 1m|restart --only zk1,zk2", ["restart done", "start done"], "{1,2,3}"),
        (f"{WIPED}|zkprov recover {CONFIRMED}", ["recover done", "add done"], "{1,2,3}"),
        (f"{BACKUP}|zkprov backup restore BACKUP --wait", ["restore done", "add done"], "{1,2,3}"),
    ],
)
def test_each_outcome_reaches_another_machine(lines: str, expected: list[str], members: str) -> None:
    runs = listed(scene_of(f"healthy 3|spare zk4|{lines}"))
    assert outcomes(runs) == expected
    assert runs[0]["record"]["members_after"] == members
    assert all(run["is_elsewhere"] for run in runs)


@pytest.mark.parametrize(("ending", "state"), [("resume RUN", "done"), ("abort RUN", "aborted")])
def test_a_run_that_two_machines_know_is_one_row_with_its_last_state(ending: str, state: str) -> None:
    scene = scene_of(f"healthy 3|spare zk4|add zk4 --as ann|after step 1: kill|wait 5m|elsewhere {ending}")
    (here,) = listed(scene, machine="")
    (there,) = listed(scene)
    assert (here["state"], here["began"]) == (there["state"], there["began"])
    assert here["state"] == state and here["plan"]["steps"] and there["plan"]["steps"]
    first, second = here["record"]["operators"]
    assert first["who"] == "ann" != second["who"]
    assert not listed(scene, "--outcome stopped", machine="")

    report = json.loads(scene.play("zkprov report last --output json").text)
    assert report["state"] == state and "resume" not in report["verdict"]


def reported(scene: Scene, run: str, machine: str) -> dict[str, Any]:
    document = json.loads(scene.play(f"{machine}zkprov report {run} --output json").text)
    jsonschema.validate(document, json.loads(schema("report")))
    return document


@pytest.mark.parametrize(
    "lines", ["restart zk1 --settle 2s --samples 2", "replace zk3 zk4", KILLED, f"{KILLED}|resume"]
)
def test_a_colleagues_report_has_the_true_value_or_null(lines: str) -> None:
    scene = scene_of(f"healthy 3|spare zk4|{lines}|wait 1m")
    (run,) = listed(scene)
    jsonschema.validate([run], json.loads(schema("history")))
    assert run["plan"] is None

    true, told = reported(scene, run["id"], ""), reported(scene, run["id"], "elsewhere ")
    about_the_report = {"verdict", "title", "artifacts", "events", "record", "unknown"}
    times = {"began", "ended"}  # the ledger and the events take them a moment apart
    known = {key for key, value in told.items() if value is not None} - about_the_report - times
    assert {key: told[key] for key in known} == {key: true[key] for key in known}
    assert {"state", "reason", "overrides", "list_before"} <= known
    assert (told["ended"] is None) == (lines == KILLED)


@pytest.mark.parametrize("machine", ["", "elsewhere "])
def test_a_journal_with_a_part_of_a_run_gives_no_figures_for_the_whole(machine: str, tmp_path: Path) -> None:
    scene = scene_of(f"healthy 3|spare zk4|{KILLED}|wait 5m|elsewhere resume RUN")
    told = reported(scene, "last", machine)
    assert (told["took_s"], told["pause_s"]) == (None, None) and told["options"]
    assert {step["ending"] for step in told["steps"]} == {"done"}

    for form in ("", "--md"):
        text = scene.play(f"{machine}zkprov report last {form}").text
        assert "active for" not in text and "not reached" not in text and "not measured" not in text
    scene.play(f"{machine}zkprov report last --html {tmp_path / 'run.html'}")
    assert "<dt>Active for</dt><dd>unknown" in (tmp_path / "run.html").read_text()


def test_the_filters_apply_to_the_runs_of_both_machines() -> None:
    scene = scene_of("healthy 3|spare zk4|restart zk1|wait 2h|elsewhere restart zk2|add zk4|elsewhere remove zk4")
    for machine in ("", "elsewhere "):
        for options, kinds in {
            "": "restart restart add remove",
            "--last 2": "add remove",
            "--kind restart": "restart restart",
            "--kind restart --last 1 --since 1h": "restart",
            "--until 1h": "restart",
            "--outcome done --since 1h": "restart add remove",
            "--outcome refused": "",
            "--outcome running": "",
        }.items():
            assert [run["kind"] for run in reversed(listed(scene, options, machine))] == kinds.split(), options


def test_a_restore_keeps_the_runs_since_its_backup() -> None:
    scene = scene_of(f"healthy 3|restart zk1|{BACKUP}|elsewhere restart zk2|zkprov backup restore BACKUP --wait")
    assert outcomes(listed(scene, machine="")) == ["restart done", "restart done", "restore done", "add done"]


def test_restored_data_does_not_claim_to_know_the_end_of_the_run_that_made_the_backup() -> None:
    upgraded = "healthy 3|release 3.8.6|zkprov upgrade --to 3.9.5 --soak 1s|edit all release=3.9.5"
    scene = scene_of(f"{upgraded}|{WIPED}|elsewhere zkprov backup restore BACKUP {CONFIRMED}")
    assert [run["is_end_unknown"] for run in listed(scene, "--kind upgrade")] == [True]
    assert reported(scene, listed(scene, "--kind upgrade")[0]["id"], "elsewhere ")["state"] is None
    assert outcomes(listed(scene, "--kind upgrade", machine="")) == ["upgrade done"]


def test_a_statefulset_has_the_list_too() -> None:
    assert outcomes(listed(scene_of("static 3|in pods|restart"))) == ["restart done"]


def test_leave_leaves_no_list() -> None:
    scene = scene_of("healthy 3|restart zk1|zkprov leave")
    assert client_of(scene).exists("/zkprov") is None
    assert listed(scene) == []


@pytest.mark.guard
def test_without_a_quorum_the_journal_is_shown_with_a_note() -> None:
    scene = scene_of("healthy 3|restart zk1|power off zk1, zk2")
    began = scene.world.now
    done = scene.play("zkprov history")
    assert done.exit_code == 0 and " restart " in done.text and "were not read" in done.text
    assert scene.world.now - began < 5


@pytest.mark.parametrize("damage", [b"\xff", b"[]", b'{"format":1,"runs":[{"id":1}]}', b"[" * 5000])
def test_a_damaged_list_fails_nothing_and_is_replaced(damage: bytes) -> None:
    scene = scene_of("healthy 3|restart zk1")
    client_of(scene).set(HISTORY, damage)
    done = scene.play("zkprov history")
    assert done.exit_code == 0 and " restart " in done.text and HISTORY in done.text
    assert scene.play("status").exit_code == scene.play("restart zk2").exit_code == 0
    assert outcomes(listed(scene)) == ["restart done"]


@pytest.mark.guard
def test_the_list_of_a_newer_zkprov_is_kept() -> None:
    scene = scene_of("healthy 3|restart zk1")
    newer = b'{"format":2,"zkprov":"9.0.0"}'
    client_of(scene).set(HISTORY, newer)
    assert scene.play("restart zk2").exit_code == 0
    assert client_of(scene).get(HISTORY)[0] == newer
    assert "9.0.0" in scene.play("zkprov history").text


def test_a_refused_write_fails_no_run(monkeypatch: pytest.MonkeyPatch) -> None:
    def refuse(*_: object) -> None:
        raise NoAuthError

    monkeypatch.setattr(LedgerHistory, "_add_once", refuse)
    assert scene_of("healthy 3|restart zk1").last.exit_code == 0


def test_a_write_between_reading_and_writing_is_not_lost(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = scene_of("healthy 3|restart zk1")
    with_first = client_of(scene).get(HISTORY)[0]
    client_of(scene).set(HISTORY, b"")
    set_async = SimulatedClient.set_async
    waiting = [with_first]

    def after_another_writer(client: SimulatedClient, path: str, value: bytes, version: int = -1) -> object:
        if path == HISTORY and waiting:
            client.set(HISTORY, waiting.pop())
        return set_async(client, path, value, version)

    monkeypatch.setattr(SimulatedClient, "set_async", after_another_writer)
    scene.play("restart zk2")
    assert outcomes(listed(scene)) == ["restart done", "restart done"]


def test_the_report_has_the_record_as_text_and_without_secrets(tmp_path: Path) -> None:
    reason = "<script>x</script>[red]::error::a::password=hunter22," + "y" * 100_000
    scene = scene_of(f"healthy 3|spare zk4|add zk4 --as <b>ann --reason {reason}")
    (run,) = listed(scene)
    page = tmp_path / "run.html"
    stored = client_of(scene).get(HISTORY)[0].decode()
    shown = [scene.play(f"elsewhere zkprov report {run['id'][:4]} {form}").text for form in ("", "--md")]
    scene.play(f"elsewhere zkprov report {run['id']} --html {page}")
    html = page.read_text()

    assert len(stored) < 2000
    for text in (stored, html, *shown):
        assert "hunter22" not in text and "ann" in text and "journal.db" in text and "{1,2,3,4}" in text
    assert "<script>x</script>[red]" in shown[0] and "zkprov add-node zk4" in shown[0]
    assert "<script>" not in html and "<b>" not in html and "&lt;script&gt;" in html
    assert "members stay the same" not in html

    events = scene.play(f"elsewhere zkprov history {run['id']}")
    assert events.exit_code == 2 and events.commands == (f"report {run['id']}",)
    assert scene.play("elsewhere zkprov report last").exit_code == 2
