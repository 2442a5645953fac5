"""What the first released version has stored still opens. That version wrote `tests/stored/0.1.0.dev831` in a lab."""

from __future__ import annotations

import gzip
import json
from pathlib import Path

import msgspec
import pytest
from click.testing import CliRunner

from zkprov.cli import zkprov
from zkprov.ensemble.ledger.store import RunDocument
from zkprov.observe.znodes import EnsembleDocument, MemberDocument, decode
from zkprov.remote.backup.folder import manifest

STORED = Path(__file__).parents[2] / "stored/0.1.0.dev831"


def said(*arguments: str) -> str:
    done = CliRunner().invoke(zkprov, arguments)
    assert done.exit_code == 0, done.output
    return done.stdout


@pytest.fixture
def journal(tmp_path: Path) -> str:
    return unpacked("journal.db", tmp_path)


def unpacked(name: str, folder: Path) -> str:
    file = folder / name
    file.write_bytes(gzip.decompress((STORED / f"{name}.gz").read_bytes()))
    return str(file)


def test_an_old_journal_with_a_killed_run_opens(journal: str) -> None:
    (run,) = json.loads(said("--journal", journal, "history", "--output", "json"))
    assert (run["kind"], run["state"], run["who"]) == ("restart", "running", "ann@desk")
    report = said("--journal", journal, "report", run["id"])
    assert "restart zk1" in report and "running" in report


def test_an_old_record_of_a_runbook_opens(journal: str) -> None:
    (run,) = json.loads(said("--journal", journal, "runbook", "status", "--output", "json"))
    assert (run["runbook"], run["state"], len(run["steps"])) == ("weekly-restart", "stopped", 3)


def test_an_old_file_of_stranded_writes_opens(tmp_path: Path) -> None:
    shown = said("salvage", "show", unpacked("dead-letters", tmp_path))
    assert "/orders/7" in shown and "created only there" in shown


def test_an_old_plan_file_and_ledger_run_open() -> None:
    run = json.loads((STORED / "znode-run.json").read_bytes())
    kept = msgspec.json.decode((STORED / "znode-run.json").read_bytes(), type=RunDocument)
    assert (kept.run, kept.head, kept.plan.kind) == (run["run"], run["head"], "restart")


def test_old_members_in_the_ledger_are_read() -> None:
    member = decode((STORED / "znode-member.json").read_bytes(), MemberDocument, "/zkprov/members/1")
    assert member.seasoned and member.disk
    assert decode((STORED / "znode-ensemble.json").read_bytes(), EnsembleDocument, "/zkprov/ensemble").uuid


def test_an_old_manifest_of_a_backup_opens() -> None:
    found = manifest(str(STORED), "backup-manifest.json")
    assert found and found["files"]
