"""With `--output json` a command that fails prints one document on stdout, whatever stopped it."""

from __future__ import annotations

import json
import subprocess
import sys
from pathlib import Path

import jsonschema
import pytest

from tests.support.plans import plan
from zkprov import cli
from zkprov.cli.common.json_error import wants_json
from zkprov.cli.common.surroundings import Surroundings
from zkprov.engine.journal.store import Journal
from zkprov.model import errors
from zkprov.reports.terminal import guarded

pytestmark = pytest.mark.programs

SCHEMAS = Path(__file__).parents[4] / "docs" / "schema"


def zkprov(folder, *words):
    command = [sys.executable, "-m", "zkprov", "--journal", str(folder / "journal.db"), *words]
    return subprocess.run(command, cwd=folder, capture_output=True, text=True, check=False)


def refusal_in(stdout):
    document = json.loads(stdout)
    jsonschema.validate(document, json.loads((SCHEMAS / "change.json").read_text()))
    return document["refusal"]


@pytest.mark.parametrize(
    "problem", ["BadInput", "Unsafe", "NotHealthyError", "BusyError", "StaleError", "InterruptedRun"]
)
def test_each_error_is_a_json_refusal_with_its_exit_code(problem, capsys, monkeypatch):
    kind = getattr(errors, problem)

    def stopped(**_):
        raise kind("it is so", place="here", remedy="one\ntwo")

    monkeypatch.setattr(cli.zkprov, "main", stopped)
    with guarded():
        assert cli.run_command_line(["apply", "plan.json", "--output", "json"], Surroundings()) == kind.exit_code
    out, err = capsys.readouterr()
    found = refusal_in(out)
    assert (found["headline"], found["exit_code"]) == ("here: it is so", kind.exit_code)
    assert found["next"] == [["", "one"], ["", "two"]]
    assert err == "error: here: it is so\nnext   one\n       two\n"


def test_a_document_that_was_printed_is_not_followed_by_another(capsys, monkeypatch):
    def stopped(**_):
        print("{}")
        raise errors.BusyError("too late")

    monkeypatch.setattr(cli.zkprov, "main", stopped)
    with guarded():
        assert cli.run_command_line(["apply", "plan.json", "--output", "json"], Surroundings()) == 5
    assert capsys.readouterr().out == "{}\n"


def test_json_is_recognized_in_arguments_that_cannot_be_parsed(tmp_path):
    done = zkprov(tmp_path, "status", "--output=json", "--no-such-option")
    assert done.returncode == refusal_in(done.stdout)["exit_code"] == 2 and "No such option" in done.stderr


def test_an_error_without_json_output_prints_no_document(tmp_path):
    assert zkprov(tmp_path, "apply", "none.plan.json", "--yes").stdout == ""
    assert not wants_json(["status", "--output", "text", "--", "--output", "json"])
    assert wants_json(["--output", "text", "--output=json"])


def test_history_matches_its_schema(tmp_path):
    journal = Journal(tmp_path / "journal.db")
    journal.begin(plan("4f1c00"), "hosts", "me", 1.0)
    journal.close()
    found = json.loads(zkprov(tmp_path, "history", "--output", "json").stdout)
    jsonschema.validate(found, json.loads((SCHEMAS / "history.json").read_text()))
    assert found[0]["id"] == "4f1c00"
