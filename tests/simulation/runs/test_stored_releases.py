"""What each release has stored opens, and its unfinished runs end. `tests/stored/README.md` says how the files were made.

Today's zkprov plays the same scenario to get the servers into the same state. Then the stored files replace its own.
"""

from __future__ import annotations

import gzip
import json
from contextlib import closing
from pathlib import Path

import pytest

from tests.simulation.language.script import Operator
from tests.simulation.support.journal import JournalFile
from tests.simulation.support.scene import Scene
from tests.simulation.world.build import ENSEMBLE, inventory_of
from tests.unit.project.test_stored_state import said
from zkprov.engine.journal.event_kinds import RunEnded, StepsReordered
from zkprov.engine.journal.plan_file import load_plan
from zkprov.engine.journal.store import Journal
from zkprov.ensemble.ledger.store import RUN, decode_run
from zkprov.model.exit_codes import ExitCode
from zkprov.model.repair.recovery import UNFINISHED
from zkprov.observe.znodes import EnsembleDocument, MemberDocument, decode
from zkprov.plan.plan import Plan
from zkprov.stored.migrations import is_before

STORED = Path(__file__).parents[2] / "stored/simulated"
RELEASES = sorted(folder.name for folder in STORED.iterdir())
WITH_RECOVERY = sorted(file.parent.name for file in STORED.glob("*/recovery-journal.db.gz"))
SHIPPED_FILES_IN_DIGEST = "0.1.0.dev649"
ADDING = ("healthy 3", "spare zk4")
RECOVER = "zkprov recover --dead zk2=fire --dead zk3=fire"
EVEN = "4 voters tolerate no more failures than 3; prefer an odd number"


def stored(release: str, name: str) -> bytes:
    return gzip.decompress((STORED / release / f"{name}.gz").read_bytes())


def unpacked(release: str, name: str, folder: Path) -> str:
    (folder / name).write_bytes(stored(release, name))
    return str(folder / name)


def use_journal(scene: Scene, release: str, name: str, folder: Path) -> None:
    with closing(Journal(Path(unpacked(release, name, folder)))) as journal:
        journal._db.execute("PRAGMA journal_mode=DELETE")  # a database in memory has no write-ahead log
    scene.stage.journals[Operator.HERE] = JournalFile((folder / name).read_bytes())


def killed_addition(release: str, folder: Path) -> Scene:
    """The digest of a simulated inventory depends on the simulation's version, so the plan gets today's."""
    scene = Scene(*ADDING, "add zk4", "after step 2: kill", "wait 15s", checked=False)
    run = json.loads(json.loads(stored(release, "ledger.json"))[RUN])
    run["plan"]["inventory_digest"] = inventory_of(scene.world).stored_digest
    if is_before(release, "1.0"):
        # this plan was made from a survey of a unit test
        own = scene.recorded_runs[0].plan
        run["plan"]["history"] = own.history
    use_journal(scene, release, "journal.db", folder)
    scene.stage.journals[Operator.HERE].database.execute("UPDATE run SET plan=?", [json.dumps(run["plan"]).encode()])
    (leader,) = scene.world.leaders
    scene.world.submit(leader, lambda tree, stamp: (tree.set(RUN, json.dumps(run).encode(), stamp), None))
    return scene


@pytest.mark.parametrize("release", RELEASES)
def test_the_plan_the_journal_and_the_ledger_open(release: str, tmp_path: Path) -> None:
    file = unpacked(release, "plan.json", tmp_path)
    shown = " ".join(said("show", file).split())
    assert f"with zkprov {release}" in shown and "make zk4 a voter" in shown
    assert json.loads(stored(release, "plan.json"))["plan"].keys() <= set(Plan.__struct_fields__)

    journal = ("--journal", unpacked(release, "journal.db", tmp_path))
    (run,) = json.loads(said(*journal, "history", "--output", "json"))
    assert (run["kind"], run["state"], run["head"]) == ("add", "running", 2)
    assert "Unfinished before step 2" in said(*journal, "report", run["id"])
    report = json.loads(said(*journal, "report", run["id"], "--output", "json"))
    assert [step["ending"] for step in report["steps"]] == ["done", "done", "not reached", "not reached"]

    for path, text in json.loads(stored(release, "ledger.json")).items():
        if path == RUN:
            assert decode_run(text.encode()).plan.steps == load_plan(Path(file)).steps
        elif path == "/zkprov/ensemble":
            assert decode(text.encode(), EnsembleDocument, path).uuid
        else:
            assert decode(text.encode(), MemberDocument, path).seasoned


@pytest.mark.parametrize("release", RELEASES)
def test_only_a_plan_since_1_15_is_applied(release: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    file = unpacked(release, "plan.json", tmp_path)
    scene = Scene(*ADDING)
    monkeypatch.setattr("zkprov.model.inventory.hosts.Inventory.stored_digest", load_plan(Path(file)).inventory_digest)
    outcome = scene.play(f"zkprov apply {file}")
    if is_before(release, "1.15"):
        assert outcome.exit_code == ExitCode.STALE_PLAN and "before 1.15" in str(outcome.error)
        assert "zkprov plan add-node zk4" in outcome.error.remedy and not outcome.events
    else:
        assert scene.summary == "done; members {1,2,3,4}"


@pytest.mark.parametrize("release", RELEASES)
def test_the_killed_run_is_resumed(release: str, tmp_path: Path) -> None:
    scene = killed_addition(release, tmp_path)
    outcome = scene.play("resume")
    assert scene.summary == "done; members {1,2,3,4}" and not scene.fenced, outcome
    assert ("an old zkprov began this run" in outcome.text) is (release == SHIPPED_FILES_IN_DIGEST)


@pytest.mark.parametrize("release", RELEASES)
def test_the_killed_run_is_aborted(release: str, tmp_path: Path) -> None:
    scene = killed_addition(release, tmp_path)
    outcome = scene.play("abort")
    assert outcome.exit_code == 0 and scene.summary.endswith("members {1,2,3}"), outcome
    assert not scene.fenced and not scene.has_unfinished_run


@pytest.mark.parametrize("release", WITH_RECOVERY)
def test_the_killed_recovery_continues(release: str, tmp_path: Path) -> None:
    lost = ("healthy 3", "power off zk2, zk3", "wait 20s")
    scene = Scene(*lost, RECOVER, "at after set-aside zk1: kill", "wait 15s", checked=False)
    own = json.loads(scene.journal.documents(UNFINISHED, ENSEMBLE)[0])
    use_journal(scene, release, "recovery-journal.db", tmp_path)

    # the time in the backup's name, and the last zxid, are those of this scene
    record = json.loads(scene.journal.documents(UNFINISHED, ENSEMBLE)[0]) | {"backup": own["backup"]}
    for survivor, ours in zip(record["recovery"]["survivors"], own["recovery"]["survivors"], strict=True):
        survivor["reached"] = {key: ours["reached"][key] for key in survivor["reached"]}
    scene.journal.keep(UNFINISHED, ENSEMBLE, json.dumps(record).encode())

    assert scene.play("abort").exit_code != 0, "the data is moved aside"
    assert scene.play(RECOVER).exit_code == 0, scene.last
    assert scene["zk1"].server.leads and not scene.has_unfinished_run


@pytest.mark.parametrize("release", ["1.8.5", "1.15.0"], ids=["only as a note", "as both"])
def test_a_warning_is_no_note(release: str, tmp_path: Path) -> None:
    assert f"warning: {EVEN}" in json.loads(stored(release, "plan.json"))["plan"]["notes"]
    plan = load_plan(Path(unpacked(release, "plan.json", tmp_path)))
    even, vulnerable = plan.warnings
    assert (even, plan.notes) == (EVEN, ()) and vulnerable.startswith("3.9.5 has known vulnerabilities")


def test_advice_gets_four_blanks_before_its_purpose(tmp_path: Path) -> None:
    assert b"--only zk3  starts it" in stored("1.8.5", "ended-journal.db")
    with closing(Journal(Path(unpacked("1.8.5", "ended-journal.db", tmp_path)))) as journal:
        ended = journal.events(journal.find_run("last").id, (RunEnded,))[-1].body
    assert "zkprov restart --only zk3    starts it, if its host runs" in ended.next


def test_the_report_of_the_first_build_has_moved_data_and_rewritten_files(tmp_path: Path) -> None:
    def report(name: str) -> dict:
        journal = unpacked("0.1.0.dev649", name, tmp_path)
        return json.loads(said("--journal", journal, "report", "last", "--output", "json"))

    (moved,) = [artifact for artifact in report("journal.db")["artifacts"] if artifact["what"] == "moved, not deleted"]
    assert moved["where"].endswith(" moved to /var/lib/zookeeper.unfinished-0810a2")

    restart = report("ended-journal.db")
    assert restart["differences"] == ["~ zoo.cfg: unknown → as the inventory says (on zk1, zk2)"]
    assert [moment["leader"] for moment in restart["moments"]] == [3]
    with closing(Journal(tmp_path / "ended-journal.db")) as journal:
        (turned,) = journal.events(restart["run"], (StepsReordered,))
    assert turned.body.leader is None
