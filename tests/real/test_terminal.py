"""What a person sees in a terminal while real servers are changed, and what is said about clients afterwards."""

from __future__ import annotations

import re
from contextlib import ExitStack
from pathlib import Path

import pytest
from kazoo.client import KazooClient

from tests.real.conftest import MakeLab
from tests.real.driver import COMMAND, QUICK, Zkprov, at_pace
from tests.support.pace import patient
from tests.support.terminal import Terminal

pytestmark = pytest.mark.real


def test_live_screens_and_the_summary_of_clients(make_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_lab(3)
    zkprov = Zkprov(lab, tmp_path)

    def terminal(*words: str) -> Terminal:
        return Terminal([*COMMAND, "--journal", str(zkprov.journal), "-i", str(zkprov.inventory), *at_pace(words)])

    with ExitStack() as sessions:
        for _ in range(2):
            client = KazooClient(str(lab.host(1).client), timeout=30)
            client.start(patient(30))
            sessions.callback(client.close)
            sessions.callback(client.stop)

        with terminal("add-node", "zk4", *QUICK, "--settle", "10s") as seen:
            seen.until(r"^4 wait: until stable  \[[#-]+\]  \d+ s of 10 s")
            seen.interrupt()
            assert seen.ends() == 7
            assert "1 start zk4: " in seen.raw and "until stable  [" not in seen.text
            assert re.search(r"^now +members \{1,2,3,4\}; step 4 changes no server$", seen.text, re.MULTILINE)

        with terminal("resume", "--timeout", "30", "--details") as seen:
            assert seen.ends() == 0
            assert re.search(r"^clients +sessions: zk1 2, zk2 0, zk3 0, zk4 0$", seen.text, re.MULTILINE)
            assert zkprov("connect-string").expect(0).out.strip() in seen.text

        demoted = zkprov("set-role", "zk4", "observer", *QUICK, "--timeout", "30", "--output", "json")
        clients = demoted.expect(0).json["result"]["clients"]
        assert [server["sessions"] for server in clients["servers"]] == [2, 0, 0, 0]
        assert not clients["members_changed"] and len(clients["connect_string"].split(",")) == 4

    with terminal("canary") as seen:
        seen.until(r"^[1-9]\d* writes?, paused .* \d+ s$")
        seen.interrupt()
        assert seen.ends() == 0
        assert "writes paused" in seen.rows[0] and len(seen.rows) == 2

    zkprov("backup", "create").expect(0)
    with terminal("backup", "verify") as seen:
        assert seen.ends() == 0
        assert re.search(r"loading the backup  \d+ s, limit 2 min", seen.raw) and "limit 2 min" not in seen.text

    book = tmp_path / "book.yml"
    book.write_text("runbook: r\nsteps:\n  - {name: shrink, remove: {servers: [zk4], settle: 3s}}\n")
    with terminal("runbook", "run", str(book)) as seen:
        assert seen.ends() == 0
        assert re.search(r"shrink, \d wait: until stable", seen.raw) and "until stable  [" not in seen.text
        assert "new connect string" in seen.text


def test_the_everyday_screens_fit_a_small_terminal(make_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_lab(3)
    target = ("--journal", str(tmp_path / "journal.db"), "-i", str(lab.inventory_path))

    def rows_of(*words: str) -> list[str]:
        with Terminal([*COMMAND, *target, *at_pace((*words, "--timeout", "20"))]) as seen:
            assert seen.ends() == 0, seen.text
            return seen.rows

    status = rows_of("status")
    assert len(status) <= 10 and " SAFE  3 of 3 voters up, leader zk" in status[0]
    check = rows_of("check")
    assert len(check) <= 20 and check[-1] == status[0]
    plan = rows_of("add-node", "zk4", "--dry-run")
    assert len(plan) <= 15 and "3 → 4 voters, no restart, about " in plan[-1]
