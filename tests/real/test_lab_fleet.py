"""Two real labs form a fleet without an inventory."""

from __future__ import annotations

import shlex
import signal
from functools import partial
from pathlib import Path

import pytest

from tests.real.conftest import MakeLab
from tests.real.driver import QUICK, Zkprov, edited_inventory, mode, wait_for
from tests.real.test_slow_servers import held_java

pytestmark = pytest.mark.real
# one server is the cheapest ensemble, but its restart needs an override
RESTART = ("restart", "--yes", "--override", "R4", "--reason", "a test", "--samples", "1", "--sample-interval", "0.1")


def test_a_change_of_all_labs_is_resumed_by_its_suggested_command(make_lab: MakeLab, tmp_path: Path) -> None:
    a = make_lab(1, name="a", spares=0)
    b = make_lab(1, name="b", spares=0)
    java, released = held_java(b, tmp_path)
    edited_inventory(b, b.inventory_path, "zk1", zkprov_java=java)
    zkprov = Zkprov(a, tmp_path)  # its state folder is that of the labs
    before_a = a.processes()
    before_b = b.processes()

    seen = zkprov("check", "--all", "--output", "json", inventory=False).expect(0).json
    assert [(row["ensemble"], row["verdict"]) for row in seen["ensembles"]] == [("a", "safe"), ("b", "safe")]

    running = zkprov.start(*RESTART, "--all", "--canary", "b", "--output", "json", inventory=False)
    wait_for(lambda: b.processes() not in ((), before_b), 90, "the start of the canary's server")
    running.signal(signal.SIGTERM)
    canary, other = running.wait().expect(7).json["ensembles"]
    assert (canary["ensemble"], other["outcome"]) == ("b", "not begun")
    assert a.processes() == before_a

    released.touch()
    wait_for(lambda: mode(b.host(1)) == "leader", 60, "a leader in b")
    suggested = shlex.split(canary["next"][0].partition("  ")[0])
    assert suggested == ["zkprov", "resume", "-E", "b"]
    zkprov(*suggested[1:], inventory=False).expect(0)
    (run,) = zkprov("history", "-E", "b", "--output", "json", inventory=False).expect(0).json
    assert (run["id"], run["state"], run["inventory"]) == (canary["run"], "done", str(b.inventory_path))


def test_sync_of_all_labs_creates_the_empty_one_and_leaves_the_other_alone(make_lab: MakeLab, tmp_path: Path) -> None:
    a = make_lab(1, name="a", spares=0)
    b = make_lab(1, name="b", spares=0, start=False)
    zkprov = partial(Zkprov(a, tmp_path), "sync", "--all", "--timeout", "10", inventory=False)
    before = a.processes()

    zkprov("--detailed-exitcode").expect(10, "a canary ensemble in sync", "b canary ensemble new ensemble")
    assert not b.processes()
    zkprov(*QUICK).expect(0, "1 in sync, 1 done")
    assert mode(b.host(1)) == "leader" and a.processes() == before
    zkprov("--detailed-exitcode").expect(0, "b in sync")
