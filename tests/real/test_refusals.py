"""Each refusal of `add-node` names its rule, its evidence and the next command. If a joiner fails, the run is undone."""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import signal
import subprocess
import sys
import threading
from collections.abc import Iterator, Sequence
from pathlib import Path

import pytest

from tests.real.conftest import MakeLab
from tests.real.driver import (
    QUICK,
    Touched,
    Zkprov,
    client,
    edited_inventory,
    live_config,
    mode,
    wait_for,
    word,
)
from tests.support.pace import in_time, patient
from zkprov.ensemble.servers.protocol import SESSION_S
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.transport import FenceHolder
from zkprov.lab import founding
from zkprov.lab.lab import Lab
from zkprov.lab.outage import await_settled, freeze, kill, thaw
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.observe.znodes import EnsembleDocument, RetiredDocument

pytestmark = [pytest.mark.real, pytest.mark.xdist_group("refusals")]


@pytest.fixture(scope="module")
def calm(make_shared_lab: MakeLab, tmp_path_factory: pytest.TempPathFactory) -> Zkprov:
    """Three servers whose list no test here changes for good."""
    lab = make_shared_lab(3, name="calm", tick_ms=500)
    with client(*lab.founders) as session:
        session.create("/app", b"")
    return Zkprov(lab, tmp_path_factory.mktemp("runs"))


@contextlib.contextmanager
def own_ensemble(lab: Lab, *server_ids: int, copied_from: int = 0) -> Iterator[Sequence[InventoryHost]]:
    """Spares of the lab, up as an ensemble of their own; `copied_from`: with the data of that member."""
    hosts = [lab.host(i) for i in server_ids]
    try:
        for host in hosts:
            LocalHost(host).fence.take(FenceHolder("stranger"))
            LocalHost(host).new_server.configure(founding.founders_files(host, hosts), FenceHolder("stranger"))
            LocalHost(host).fence.release(FenceHolder("stranger"))
            for folder in ("data_dir", "data_log_dir") if copied_from else ():
                data = Path(getattr(lab.host(copied_from), folder)) / "version-2"
                shutil.copytree(data, Path(getattr(host, folder)) / "version-2", dirs_exist_ok=True)
            LocalHost(host).service.start()
        wait_for(lambda: sorted(mode(h) for h in hosts) == ["follower"] * (len(hosts) - 1) + ["leader"])
        yield hosts
    finally:
        for host in hosts:
            LocalHost(host).service.stop(0)
            LocalHost(host).data.set_aside(f"was-{'-'.join(map(str, server_ids))}")


def test_a_joiner_that_led_or_followed_in_another_ensemble_is_refused(calm: Zkprov) -> None:
    with own_ensemble(calm.lab, 4, 5) as hosts:
        touched = Touched(calm.lab, "zk4")
        leader = next(h for h in hosts if mode(h) == "leader")
        follower = next(h for h in hosts if h is not leader)
        calm.add(leader.name).expect(
            3, f"Refused (R6): {leader.name} already leads another ensemble", "{4,5}", "next", "aside"
        )
        calm.add(follower.name).expect(3, f"Refused (R6): {follower.name} follows another leader", "next")
        assert sorted(mode(h) for h in hosts) == ["follower", "leader"], "it is left as it is"
        touched.nothing()
        # They have nothing of ours, and are where clients look for ours; what is done to ours is only warned of it.
        status = calm("status", "--output", "json").expect(3).json
        assert [i["shape"] for i in status["incidents"]] == ["pair"] and status["incidents"][0]["foreign"]
        assert len(status["ensemble"]["rogues"]) == 2 and status["ensemble"]["strangers"] == []
        kill(calm.lab, int(follower.name[2:]))
        wait_for(lambda: "not currently serving" in word(leader), what="a leader that has noticed")
        # Without a quorum of its own it follows nobody, and is still no empty server.
        calm.add(leader.name).expect(3, "Refused (R", leader.name)


def test_a_dry_run_says_that_the_right_to_run_it_is_missing(calm: Zkprov, tmp_path: Path) -> None:
    path = edited_inventory(calm.lab, tmp_path / "i.yml", everywhere={"zkprov_auth_file": None})
    touched = Touched(calm.lab, "zk4")
    missing = "this plan cannot be run from here: no right to reconfig"
    nobody = calm.with_inventory(path)
    nobody("add-node", "zk4", "--dry-run").expect(0, missing, "next", "ZKPROV_SUPER_PASSWORD")
    nobody("plan", "add-node", "zk4").expect(0, missing)
    assert "cannot be run" not in calm("add-node", "zk4", "--dry-run").expect(0).said
    touched.nothing()


def test_a_host_that_does_not_resolve_is_refused(calm: Zkprov, tmp_path: Path) -> None:
    inventory = edited_inventory(calm.lab, tmp_path / "x.yml", "zk4", zkprov_address="no-such-host.invalid")
    touched = Touched(calm.lab, "zk4")
    calm.with_inventory(inventory).add("zk4").expect(4, "no-such-host.invalid does not resolve", "zkprov_address")
    touched.nothing()


@contextlib.contextmanager
def znode(lab: Lab, path: str, data: bytes) -> Iterator[None]:
    with client(*lab.founders, lab=lab) as session:
        session.create(path, data, makepath=True)
        try:
            yield
        finally:
            if session.exists(path):
                session.delete(path)


def test_forged_entry_is_reported_and_can_be_cleared(calm: Zkprov) -> None:
    forged = RetiredDocument(id=9, host="zk1", where=calm.lab.host(1).data_dir).encode()
    with (
        znode(calm.lab, "/zkprov/ensemble", EnsembleDocument(uuid="6a7f").encode()),
        znode(calm.lab, "/zkprov/retired/9", forged),
    ):
        calm("retired", "list").expect(0, "/zkprov/retired/9 is invalid", "zkprov retired clear 9")
        attested = calm("retired", "attest", "9", "--wiped", "--reason", "mkfs").expect(2, "zkprov retired clear 9")
        assert "rm -r" not in attested.said
        with znode(calm.lab, "/zkprov/retired/9/child", b""):
            calm("retired", "clear", "9").expect(4, "deleteall /zkprov/retired/9")
        calm("retired", "clear", "9").expect(0, "the invalid entry about server 9 is deleted")
        assert "invalid" not in calm("retired", "list").expect(0, "no removed servers").said


def test_a_held_lock_is_refused_with_its_holder(calm: Zkprov) -> None:
    touched = Touched(calm.lab, "zk4")
    with client(*calm.lab.founders, lab=calm.lab) as session:
        lock = session.Lock("/zkprov/lock", "bob@other run 77")
        with lock:
            late = calm.add("zk4").expect(5, "/zkprov/lock: held by bob@other run 77", "next", "zkprov history")
    assert "waiting for the lock, held by bob@other run 77" in late.err and late.took_s > 2 * SESSION_S
    touched.nothing()


def test_the_lock_of_a_killed_process_is_waited_for(calm: Zkprov) -> None:
    program = (
        "import sys, time; from kazoo.client import KazooClient;"
        f"session = KazooClient('{calm.lab.host(1).client}', timeout={SESSION_S}, auth_data=[('digest', sys.stdin.readline())]);"
        "session.start(); session.Lock('/zkprov/lock', 'bob@here run 77').acquire(); print('held', flush=True); time.sleep(600)"
    )
    with subprocess.Popen(
        [sys.executable, "-c", program], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True
    ) as bob:
        assert bob.stdin and bob.stdout
        bob.stdin.write(calm.lab.auth_file.read_text().strip().split(":", 1)[1])
        bob.stdin.close()
        try:
            assert bob.stdout.readline() == "held\n"
            running = calm.start("restart", "--only", "zk1", *QUICK)
            wait_for(lambda: "waiting for the lock, held by bob@here run 77" in running.err, 60, "it waits")
        finally:
            bob.kill()
    running.wait().expect(0)


def test_a_frozen_member_prevents_the_change(calm: Zkprov) -> None:
    follower = next(i for i in (1, 2, 3) if mode(calm.lab.host(i)) == "follower")
    touched = Touched(calm.lab, "zk4", *(h for h in calm.lab.founders if h.id != follower))
    freeze(calm.lab, follower)
    try:
        refused = calm("add-node", "zk4", *QUICK, "--timeout", "1").expect(
            3, f"Refused (R4): zk{follower} is missing, so adding zk4", "there are 4 voters, and 3 are a quorum"
        )
        assert f"bring zk{follower} back zkprov add-node zk4" in refused.said
        calm("check", "--timeout", "1").expect(4, "DEGRADED")
        calm("status", "--timeout", "1").expect(0, "DEGRADED", "tolerates no failure")
    finally:
        thaw(calm.lab, follower)
    touched.nothing()
    await_settled(calm.lab.founders, patient(60))
    wait_for(lambda: calm("check").code == 0)


def undone(zkprov: Zkprov, name: str, *members: InventoryHost) -> None:
    """The host has nothing of a server any more, and the ensemble is the former one."""
    host = next(h for h in zkprov.lab.hosts if h.name == name)
    local = LocalHost(host)
    assert not local.data.has_folders() and not local.service.is_active() and local.fence.held_by() is None
    config = live_config(*zkprov.lab.founders)
    assert f"server.{host.id}=" not in config and config.count("server.") == 3
    wait_for(lambda: zkprov("check").code == 0)
    zkprov("resume").expect(0, "nothing to resume")


def test_a_joiner_that_dies_at_its_start_is_undone_and_its_log_is_quoted(calm: Zkprov, tmp_path: Path) -> None:
    """It is told as `does not start` or `ended by itself`, by whether it was still there at the first look."""
    inventory = edited_inventory(calm.lab, tmp_path / "x.yml", "zk4", zkprov_java="/bin/false")
    calm.with_inventory(inventory).add("zk4").expect(4, "zk4: the server ", "undone", "next")
    undone(calm, "zk4")

    # This one starts, and ends for want of a class.
    jar = next(p for p in calm.lab.host(4).classpath.split(":") if "zookeeper-3" in p)
    inventory = edited_inventory(
        calm.lab, tmp_path / "y.yml", "zk4", zkprov_classpath=jar, zkprov_jvm_flags=["-Xmx80m"]
    )
    done = calm.with_inventory(inventory).add("zk4")
    done.expect(4, "zk4: the server exited after its start", "undone")
    assert "its data was moved to" in done.said and "see its log in" in done.said
    assert re.search(r"zk4: its log says: \w*(Error|Exception): ", done.said)
    undone(calm, "zk4")


def test_a_frozen_joiner_is_killed_in_time(calm: Zkprov) -> None:
    host = calm.lab.host(4)
    ended = threading.Event()
    frozen: list[int] = []

    def freeze_it() -> None:
        while not ended.is_set() and not frozen:
            for process in LocalHost(host).processes():
                os.kill(process.pid, signal.SIGSTOP)
                frozen.append(process.pid)

    thread = threading.Thread(target=freeze_it)
    thread.start()
    try:
        done = calm("add-node", "zk4", *QUICK, "--step-timeout", "4s", "--timeout", "1")
    finally:
        ended.set()
        thread.join()
    done.expect(4, "Stopped at step 1 of", "undone", "zkprov add-node zk4")
    assert frozen and in_time(done.took_s, 25)
    assert not Path(f"/proc/{frozen[0]}").exists(), "a frozen server is ended too"
    undone(calm, "zk4")
