"""Clients without credentials cannot write the ledger of a real ensemble, and a run that they could have written needs
confirmation.
"""

from __future__ import annotations

import json
import os
import pty
import subprocess
from pathlib import Path
from typing import Any

import pytest
from kazoo.client import KazooClient
from kazoo.exceptions import NoAuthError, NoNodeError, NotEmptyError

from tests.real.driver import COMMAND, QUICK, Touched, Zkprov, client, edited_inventory, tree
from tests.real.test_restart import pids
from tests.support.pace import patient
from zkprov.lab.lab import Lab

pytestmark = pytest.mark.real
ONE = ("restart", "--only", "zk1", *QUICK, "--timeout", "10")


def open_znodes(session: KazooClient) -> set[str]:
    """Those below `/zkprov` that any client can change."""
    return {
        p
        for p in tree(session, "/zkprov")
        if any(a.id.scheme == "world" and a.perms != 1 for a in session.get_acls(p)[0])
    }


def overwrite(session: KazooClient) -> int:
    """Changes and deletes what it can below `/zkprov`; how many znodes that were."""
    changed = 0
    for path in sorted(tree(session, "/zkprov"), reverse=True):
        for change in (lambda p: session.set(p, b"{}"), session.delete, lambda p: session.create(f"{p}/new", b"")):
            try:
                change(path)
                changed += 1
            except (NoAuthError, NoNodeError, NotEmptyError):
                continue  # any client may delete `/zkprov`, as long as it has no children
    return changed


def plant(session: KazooClient, run: str) -> None:
    """The last run again, as one that was interrupted at its beginning. It would restart a server."""
    document: dict[str, Any] = json.loads(session.get("/zkprov/run")[0])
    document |= {"run": run, "state": "stopped", "head": 1, "attempt": 0, "who": "ann@desk"}
    document["plan"]["id"] = run
    session.set("/zkprov/run", json.dumps(document).encode())


def on_terminal(zkprov: Zkprov, answer: str, *arguments: str) -> tuple[int, str]:
    """Exit code and output of a command that is asked by a person."""
    ours, theirs = pty.openpty()
    command = (*COMMAND, "--journal", str(zkprov.journal), "-i", str(zkprov.inventory), *arguments)
    os.write(ours, f"{answer}\n".encode())
    done = subprocess.run(
        command, stdin=theirs, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=patient(60), check=False
    )
    os.close(ours)
    os.close(theirs)
    return done.returncode, done.stdout.decode()


def test_no_client_without_credentials_can_write_the_ledger(make_lab: Any, tmp_path: Path) -> None:
    lab: Lab = make_lab(3)
    zkprov = Zkprov(lab, tmp_path / "runs")
    zkprov(*ONE).expect(0, "Done")
    with client(*lab.founders) as nobody:
        assert nobody.exists("/zkprov/lock") and nobody.exists("/zkprov/run")
        assert not open_znodes(nobody) and not overwrite(nobody)
    zkprov("check", "--timeout", "10").expect(0, "ledger rights", "only identities with rights can write /zkprov")
    # from another machine it goes on without a question: the ledger can be trusted
    with client(*lab.founders, lab=lab) as operator:
        plant(operator, "a1b2c3")
    Zkprov(lab, tmp_path / "elsewhere")("resume", "--timeout", "10").expect(0, "Done")


def test_a_run_that_any_client_can_have_written_is_confirmed_first(make_lab: Any, tmp_path: Path) -> None:
    lab: Lab = make_lab(3)
    zkprov = Zkprov(lab, tmp_path / "runs")
    without = zkprov.with_inventory(edited_inventory(lab, tmp_path / "i.yml", everywhere={"zkprov_auth_file": None}))
    without(*ONE).expect(0, "Done")
    without("check", "--timeout", "10").expect(0, "any client can write /zkprov", "zkprov has no credentials here")
    before = pids(lab)
    touched = Touched(lab, "zk1")
    with client(*lab.founders) as nobody:
        plant(nobody, "bad000")
        without("resume", "--timeout", "10").expect(
            2, "run bad000 by ann@desk is not in this machine's journal", "resume bad000"
        )
        code, said = on_terminal(without, "n", "resume", "--timeout", "10")
        assert code == 0 and "restart zk1" in said and "nothing was changed" in said, said
        assert pids(lab) == before
        # the operator with credentials is told, closes the ledger, and does not trust what it holds
        zkprov("check", "--timeout", "10").expect(0, "any client can write", "the next change by zkprov corrects that")
        zkprov("unpause", "--timeout", "10").expect(0)
        assert not open_znodes(nobody) and not overwrite(nobody)
    zkprov("resume", "--timeout", "10").expect(2, "bad000")
    touched.nothing()
    assert pids(lab) == before
    zkprov("abort", "--ledger-only", "bad000", "--timeout", "10").expect(0)
    assert pids(lab) == before
    zkprov(*ONE).expect(0, "Done")
