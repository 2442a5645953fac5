"""The canary on real ensembles: no write is lost by a correct change or an outage, and it fails when it should."""

from __future__ import annotations

import contextlib
import shutil
import signal
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from kazoo.exceptions import NoNodeError

from tests.real.driver import COMMAND, QUICK, Done, Running, Zkprov, client, mode, wait_for
from tests.real.test_remove_node import leader_of
from tests.support.pace import patient
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.lab import Lab
from zkprov.lab.outage import await_settled, freeze, kill, thaw
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.xdist_group("canary")]
CANARY = "/zkprov/canary"


@pytest.fixture(scope="module")
def three(software: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Zkprov]:
    home = tmp_path_factory.mktemp("canary")
    lab = Lab.create("three", 3, home=home)
    try:
        lab.up()
        yield Zkprov(lab, home / "runs")
    finally:
        lab.down()


def numbers(*hosts: InventoryHost) -> list[str]:
    """The znodes of the numbers that are not verified yet."""
    with client(*hosts) as session:
        try:
            folders = [f"{CANARY}/{name}" for name in session.get_children(CANARY)]
            return [f"{f}/{n}" for f in folders for n in session.get_children(f) if n[0].isdecimal()]
        except NoNodeError:
            return []


def start_canary(zkprov: Zkprov, *hosts: InventoryHost, timeout: str = "5") -> Running:
    """A canary that has written through three members. At the end it waits four times as long for a member."""
    running = zkprov.start("canary", "--for", "10m", "--output", "json", "--timeout", timeout)
    wait_for(lambda: len(numbers(*hosts)) > 3, what="the canary's first writes")
    return running


def ended(running: Running, code: int) -> dict[str, Any]:
    running.signal(signal.SIGINT)
    found: dict[str, Any] = running.wait(120).expect(code).json["writes"]
    return found


def left(zkprov: Zkprov) -> list[str]:
    """What canaries left on this machine."""
    return [path.name for path in (zkprov.folder / "canary").iterdir()]


def test_fifteen_seconds_without_a_quorum_lose_nothing(three: Zkprov) -> None:
    lab = three.lab
    running = start_canary(three, *lab.founders)
    leader = leader_of(list(lab.founders))
    dead = [leader, next(h for h in lab.founders if h != leader)]
    for host in dead:
        kill(lab, host.id or 0)
    wait_for(lambda: not any(mode(h) for h in lab.founders), what="the loss of the quorum")
    lost = subprocess.Popen(["sleep", "15"])
    lost.wait()
    for host in dead:
        LocalHost(host).service.start()
    wait_for(lambda: all(mode(h) for h in lab.founders), 60, what="the quorum")
    writes = ended(running, 0)
    assert (writes["verdict"], writes["lost"], writes["duplicated"]) == ("pass", 0, 0), writes
    assert writes["acknowledged"] > 3 and left(three) == [] and numbers(*lab.founders) == []


def test_its_writes_do_not_fill_the_leader_s_log_with_errors(three: Zkprov) -> None:
    def errors():
        logs = [log for host in three.lab.founders for log in Path(host.log_dir).glob("*.log")]
        assert logs
        return sum(log.read_text().count("Missing AuthenticationProvider") for log in logs)

    running = start_canary(three, *three.lab.founders)
    before = errors()
    written = set(numbers(*three.lab.founders))
    wait_for(lambda: len(set(numbers(*three.lab.founders)) - written) > 3, what="more writes")
    after = errors()
    ended(running, 0)
    assert after == before


def test_a_write_that_was_deleted_by_hand_is_lost(three: Zkprov) -> None:
    lab = three.lab
    running = start_canary(three, *lab.founders)
    with client(*lab.founders, lab=lab) as session:

        def deleted() -> bool:
            """The canary may have verified and deleted it first."""
            try:
                session.delete(numbers(*lab.founders)[-1])
            except (NoNodeError, IndexError):
                return False
            return True

        wait_for(deleted)
    writes = ended(running, 3)
    assert (writes["verdict"], writes["lost"], writes["duplicated"]) == ("fail", 1, 0)
    assert writes["reasons"][0].startswith("zk1, zk2, zk3 lost write ")


def test_a_frozen_member_makes_the_verdict_unknown(three: Zkprov) -> None:
    lab = three.lab
    frozen = next(h for h in lab.founders if mode(h) == "follower")
    running = start_canary(three, *lab.founders, timeout="3")
    freeze(lab, frozen.id or 0)
    try:
        writes = ended(running, 4)
    finally:
        thaw(lab, frozen.id or 0)
    assert writes["verdict"] == "unknown" and any(r.startswith(f"{frozen.name}: ") for r in writes["reasons"])
    await_settled(lab.founders, patient(60))


def test_it_begins_beside_a_frozen_member(three: Zkprov) -> None:
    frozen, *others = sorted(three.lab.founders, key=mode)
    before = set(numbers(*others))
    freeze(three.lab, frozen.id or 0)
    try:
        running = three.start("canary", "--for", "10m", "--output", "json", "--timeout", "5")
        wait_for(lambda: len(set(numbers(*others)) - before) > 3, 90, "writes through the others")
    finally:
        thaw(three.lab, frozen.id or 0)
    await_settled(three.lab.founders, patient(60))
    ended(running, 0)


def test_after_a_crash_and_a_truncated_file_the_next_canary_replays(three: Zkprov) -> None:
    lab = three.lab
    running = start_canary(three, *lab.founders)
    freeze(lab, leader_of(list(lab.founders)).id or 0)
    (file,) = (three.folder / "canary").glob("*.letters")
    try:
        stored = wait_for(lambda: [x for x in file.read_bytes().splitlines(keepends=True) if b'"failed"' in x])
        running.signal(signal.SIGKILL)
        running.wait()
    finally:
        for host in lab.founders:
            thaw(lab, host.id or 0)
    await_settled(lab.founders, patient(60))
    origin = file.read_bytes().splitlines(keepends=True)[0]
    file.write_bytes(origin + stored[0] + stored[0][:30])
    done = three("canary", "--for", "2s", "--timeout", "5").expect(4, "1 write of an earlier canary replayed")
    assert done.said.count("1 damaged record of an earlier canary") == 1 and "0 lost" not in done.said
    assert left(three) == [f"{file.name}.damaged"] and numbers(*lab.founders) == []
    (three.folder / "canary" / f"{file.name}.damaged").unlink()


def test_a_full_disk_stops_the_canary_with_one_message(three: Zkprov) -> None:
    options = ("--journal", str(three.journal), "-i", str(three.inventory), "canary", "--for", "60s")
    # a process that may write no file behaves as on a full disk
    command = ["sh", "-c", 'ulimit -f 0; exec "$@"', "sh", *COMMAND, *options]
    found = subprocess.run(command, capture_output=True, text=True, check=False, stdin=subprocess.DEVNULL)
    done = Done(options, found.returncode, found.stdout, found.stderr, 0).expect(4, "unknown whether any is lost")
    assert done.said.count("failed writes cannot be stored") == 1 and "0 lost" not in done.said
    assert left(three) == []


def test_a_missing_right_to_write_is_reported(three: Zkprov) -> None:
    three("pause", "--reason", "the ledger is closed to others now").expect(0)
    at = str(three.lab.founders[0].client)
    done = three("canary", "--connect", at, "--for", "60s", inventory=False).expect(4, "zkprov may not write there")
    assert "0 lost" not in done.said
    three("unpause").expect(0)


def with_one_address(three: Zkprov, monkeypatch: pytest.MonkeyPatch, *arguments: str) -> Running:
    """A canary that has the super user's password, and is given only the first member."""
    assert three.lab.super_user is not None
    monkeypatch.setenv("ZKPROV_SUPER_PASSWORD", three.lab.super_user[1].partition(":")[2])
    return three.start("canary", "--connect", str(three.lab.founders[0].client), *arguments, inventory=False)


def test_unlisted_members_are_verified_without_the_password(three: Zkprov, monkeypatch: pytest.MonkeyPatch) -> None:
    done = with_one_address(three, monkeypatch, "--for", "2s", "--timeout", "10").wait().expect(0, "0 lost")
    assert done.said.count("was only read: it is not listed") == 2


def test_a_loss_is_found_on_unlisted_members_too(three: Zkprov, monkeypatch: pytest.MonkeyPatch) -> None:
    hosts = three.lab.founders
    earlier = set(numbers(*hosts))
    running = with_one_address(three, monkeypatch, "--for", "10m", "--timeout", "10", "--output", "json")

    def delete_a_new_number() -> bool:
        for path in set(numbers(*hosts)) - earlier:
            with client(*hosts, lab=three.lab) as session, contextlib.suppress(NoNodeError):
                return bool(session.delete(path))
        return False

    wait_for(delete_a_new_number, what="a write of the canary")
    writes = ended(running, 3)
    assert writes["only_read"] == [str(host.client) for host in hosts[1:]]
    assert all(name in writes["reasons"][0] for name in writes["only_read"])


def test_reads_that_go_backwards_fail(make_lab: Any, tmp_path: Path) -> None:
    """All members get older data back, as after a wrong restore."""
    lab = make_lab(3)
    zkprov = Zkprov(lab, tmp_path / "runs")
    running = start_canary(zkprov, *lab.founders)
    folders = [Path(folder) for h in lab.founders for folder in {h.data_dir, h.data_log_dir}]
    for host in lab.founders:
        kill(lab, host.id or 0)
    for folder in folders:
        shutil.copytree(folder, folder.with_name(f"{folder.name}.older"))
    for host in lab.founders:
        LocalHost(host).service.start()
    before = set(wait_for(lambda: all(mode(h) for h in lab.founders) and numbers(*lab.founders)))
    wait_for(lambda: len(set(numbers(*lab.founders)) - before) > 6, what="more writes")
    for host in lab.founders:
        kill(lab, host.id or 0)
    for folder in folders:
        shutil.rmtree(folder)
        folder.with_name(f"{folder.name}.older").rename(folder)
    for host in lab.founders:
        LocalHost(host).service.start()
    wait_for(lambda: all(mode(h) for h in lab.founders))
    restored = set(numbers(*lab.founders))
    # the canary reads after each write, so more writes than members prove a read
    wait_for(lambda: len(set(numbers(*lab.founders)) - restored) > 3, what="writes after the restore")
    writes = ended(running, 3)
    assert writes["verdict"] == "fail" and writes["lost"] and writes["backwards"], writes


def test_changes_report_that_no_write_was_lost(make_lab: Any, tmp_path: Path) -> None:
    """A canary of its own sees the same as that of the run."""
    lab = make_lab(3)
    zkprov = Zkprov(lab, tmp_path / "runs")
    leader = leader_of(list(lab.founders))
    running = start_canary(zkprov, *lab.founders)

    def change(*command: str) -> None:
        done = zkprov(*command, *QUICK, "--step-timeout", "40", "--output", "json", timeout_s=240).expect(0)
        writes = done.json["result"]["writes"]
        assert (writes["verdict"], writes["lost"], writes["duplicated"]) == ("pass", 0, 0), (command, writes)

    change("add-node", "zk4")
    change("remove-node", leader.name)
    change("restart", "--only", leader_of([host for host in lab.hosts[:4] if host != leader]).name)
    writes = ended(running, 0)
    assert (writes["verdict"], writes["lost"], writes["duplicated"]) == ("pass", 0, 0), writes
