"""Labs on real servers: they come up, are found again, can be broken, and are gone after `down` whatever was killed."""

from __future__ import annotations

import json
import os
import signal
import socket
import stat
import subprocess
import sys
import time
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.support.pace import patient
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.local.processes import running_servers
from zkprov.inventory.read import read_auth, read_inventory
from zkprov.lab import ports
from zkprov.lab.fleet import default_lab
from zkprov.lab.lab import Lab
from zkprov.lab.open_or_create import open_or_create
from zkprov.lab.outage import freeze, kill, make_outage, thaw, wipe
from zkprov.lab.ready import mode
from zkprov.model.errors import BadInput, BusyError, NotHealthyError

pytestmark = pytest.mark.real

COMMAND = [sys.executable, "-c", "from zkprov.cli.lab.command import lab; lab()"]


def wait_for(fact: Callable[[], bool], timeout_s: float = 30.0) -> None:
    deadline = time.monotonic() + patient(timeout_s)
    while not fact():
        assert time.monotonic() < deadline, "it did not come about"
        time.sleep(0.02)


def modes(lab: Lab, *ids: int) -> list[str]:
    return [mode(lab.host(i).client_port) for i in ids]


def servers_under(folder: Path) -> list[int]:
    return [p.pid for p in running_servers() if p.zoo_cfg.startswith(f"{folder.resolve()}/")]


def test_three_servers_come_up_are_found_again_and_are_gone(make_lab, lab_home: Path) -> None:
    lab = make_lab(3)
    assert sorted(modes(lab, 1, 2, 3)) == ["follower", "follower", "leader"]
    assert lab.up() is False, "all was up already"

    status = Lab.open(lab.name).status()
    assert [s.up for s in status.servers] == [True] * 3 + [False] * 6
    assert status.connect == ",".join(f"127.0.0.1:{h.client_port}" for h in lab.founders)
    for server in status.servers[:3]:
        rss_kb = int(Path(f"/proc/{server.pid}/status").read_text().split("VmRSS:")[1].split()[0])
        assert rss_kb < 130_000, f"server {server.id} takes {rss_kb // 1000} MB"
    for server in status.servers[3:]:
        assert not (lab.folder / server.name).exists(), "a spare has no files"

    assert default_lab() == str(lab.inventory_path)
    lab.down()
    assert servers_under(lab_home) == [] and not lab.folder.exists() and default_lab() is None
    lab.down()


def test_the_inventory_describes_the_lab_and_only_the_owner_can_read_its_secrets(make_lab) -> None:
    lab = make_lab(2, start=False)
    inventory = read_inventory(str(lab.inventory_path))
    assert inventory.ensemble == lab.name
    assert inventory.hosts == lab.hosts
    scheme, credential = read_auth(inventory.auth_file or "")
    assert scheme == "digest" and credential.startswith("super:")
    for secret in (lab.inventory_path, lab.auth_file, lab.folder / "lab.json"):
        assert stat.S_IMODE(secret.stat().st_mode) == 0o600, secret
    assert stat.S_IMODE(lab.folder.stat().st_mode) == 0o700


def test_no_secret_is_on_a_command_line_and_the_super_user_may_reconfig(make_lab) -> None:
    from kazoo.client import KazooClient
    from kazoo.security import make_digest_acl  # noqa: F401 — the import fails where kazoo is not whole

    lab = make_lab(1)
    _, credential = read_auth(str(lab.auth_file))
    for process in lab.processes():
        assert b"superDigest" not in Path(f"/proc/{process.pid}/cmdline").read_bytes()
        environment = Path(f"/proc/{process.pid}/environ").read_bytes()
        assert credential.split(":")[1].encode() not in environment
    client = KazooClient(lab.connect, auth_data=[("digest", credential)])
    client.start(patient(10))
    try:
        data, _ = client.get("/zookeeper/config")
        assert b"server.1=127.0.0.1" in data and b"version=100000000" in data
        # Writable for the super user only: a reconfig of nothing but the same server is accepted.
        client.reconfig(joining=data.decode().splitlines()[0], leaving=None, new_members=None)
    finally:
        client.stop()
        client.close()


def test_two_labs_run_at_once_and_neither_is_the_default(make_lab) -> None:
    one = make_lab(1)
    two = make_lab(1)
    taken = [
        p
        for lab in (one, two)
        for h in lab.hosts
        for p in (h.client_port, h.quorum_port, h.election_port, h.admin_port)
    ]
    assert len(set(taken)) == len(taken)
    assert modes(one, 1) == modes(two, 1) == ["leader"]
    with pytest.raises(BadInput, match="there are several labs: lab1, lab2"):
        default_lab()
    two.down()
    assert modes(one, 1) == ["leader"]


def test_a_server_can_be_killed_started_by_up_frozen_thawed_and_wiped(make_lab) -> None:
    lab = make_lab(3)
    kill(lab, 2)
    assert mode(lab.host(2).client_port) == ""
    assert not LocalHost(lab.host(2)).service.is_active()
    assert lab.up() is True
    assert "" not in modes(lab, 1, 2, 3)

    freeze(lab, 1)
    assert LocalHost(lab.host(1)).service.is_active(), "a frozen server is a running one"
    assert mode(lab.host(1).client_port) == ""
    thaw(lab, 1)
    wait_for(lambda: bool(mode(lab.host(1).client_port)))
    wipe(lab, 1)
    assert not LocalHost(lab.host(1)).data.has_content()
    assert (Path(lab.host(1).data_dir) / "myid").exists()
    with pytest.raises(NotHealthyError, match="not running"):
        freeze(lab, 1)


def test_an_outage_needs_spare_hosts(make_lab) -> None:
    lab = make_lab(1, spares=1)
    with pytest.raises(BadInput, match="at least two spare ones; the lab has 1 and 1"):
        make_outage(lab)


def test_a_lab_can_run_without_adminserver_and_with_few_four_letter_words(make_lab) -> None:
    lab = make_lab(1, whitelist="srvr", admin=False)
    assert modes(lab, 1) == ["leader"]
    host = lab.host(1)
    with socket.create_connection(("127.0.0.1", host.client_port), timeout=patient(5)) as connection:
        connection.sendall(b"mntr")
        assert b"not in the whitelist" in connection.recv(4096)
    assert host.admin is None and "admin.enableServer=false" in (Path(host.config_dir) / "zoo.cfg").read_text()


def test_up_killed_at_any_moment_is_finished_by_up_or_removed_by_down(make_lab, lab_home: Path) -> None:
    for i, pause_s in enumerate((0.25, 0.45, 0.6, 0.8, 1.2)):
        name = f"cut{i}"
        command = subprocess.Popen([*COMMAND, "up", "--servers", "2", "--name", name], stdout=subprocess.DEVNULL)
        # Not a wait for a fact: the moment of the kill is what varies here.
        time.sleep(pause_s)
        command.send_signal(signal.SIGKILL)
        command.wait()
        if i % 2:
            lab = open_or_create(name, servers=2, release=None, tick_ms=None)
            lab.up()
            assert sorted(modes(lab, 1, 2)) == ["follower", "leader"]
        for lab in Lab.list():
            lab.down()
        assert servers_under(lab_home) == [] and Lab.list() == []
    assert not list(lab_home.iterdir())


def test_down_finds_servers_whose_files_and_records_are_gone(make_lab, lab_home: Path) -> None:
    lab = make_lab(2)
    (Path(f"{lab.host(1).config_dir}.zkprov") / "server").unlink()
    (lab.folder / "lab.json").write_text("{")
    (lab.folder / "inventory.yml").unlink()
    assert len(servers_under(lab_home)) == 2
    Lab(lab.folder).down()
    assert servers_under(lab_home) == []


def test_servers_that_need_longer_are_left_running_and_up_waits_again(make_lab) -> None:
    lab = make_lab(2, start=False)
    with pytest.raises(NotHealthyError, match="not ready after 0 s; they still run: zk1") as late:
        lab.up(timeout_s=0)
    assert (
        late.value.remedy == f"zkprov status -i {lab.inventory_path} -E lab1\nzkprov lab up --name lab1    waits again"
    )
    running = servers_under(lab.folder)
    assert len(running) == 2 and lab.up() is True and servers_under(lab.folder) == running


def test_the_name_may_come_before_or_after_the_subcommand_and_is_optional_for_one_lab(make_lab) -> None:
    def run(*arguments: str) -> str:
        return subprocess.run([*COMMAND, *arguments], check=True, capture_output=True, text=True).stdout

    make_lab(1)
    other = make_lab(1, start=False)
    assert "thaw zk1 --name lab1" in run("break", "--name", "lab1", "freeze", "1")
    assert "continues" in run("break", "thaw", "zk1", "--name", "lab1")
    assert "there is no lab 'lab'\nnext   zkprov lab down --name lab1  # labs: lab1, lab2" in run("down")
    other.down()
    assert "zkprov lab up --name lab1" in run("break", "kill", "1")
    assert run("down") == "lab lab1: stopped and removed\n"


def test_the_command_says_where_everything_is(make_lab, lab_home: Path) -> None:
    def run(*arguments: str) -> str:
        return subprocess.run([*COMMAND, *arguments], check=True, capture_output=True, text=True).stdout

    try:
        assert "zk1 is up" in run("up", "--servers", "1")
        assert "was up already" in run("up", "--servers", "1")
        document = json.loads(run("status", "--output", "json"))
        assert Path(document["inventory"]).is_file() and document["connect"].startswith("127.0.0.1:")
        server = document["servers"][0]
        assert server["up"] and Path(f"/proc/{server['pid']}").exists() and Path(server["data_dir"]).is_dir()
        assert document["servers"][1]["pid"] is None
        text = run("status")
        assert str(server["pid"]) in text and "spare" in text and max(map(len, text.splitlines()[4:])) < 200
        assert "stopped and removed" in run("down", "--all")
        assert "no lab" in run("down")
    finally:
        for lab in Lab.list():
            lab.down()


def test_a_lab_that_differs_from_what_is_asked_is_refused(make_lab) -> None:
    lab = make_lab(1, start=False)
    with pytest.raises(BadInput, match=r"--servers: the lab 'lab1' exists with 1, not 5"):
        open_or_create(lab.name, servers=5, release=None, tick_ms=None)
    with pytest.raises(BadInput, match="--release"):
        open_or_create(lab.name, servers=1, release="3.8.6", tick_ms=None)
    with pytest.raises(BadInput, match="exists with a dynamic start, not a static start"):
        open_or_create(lab.name, servers=None, release=None, tick_ms=None, static=True)
    assert open_or_create(lab.name, servers=1, release=None, tick_ms=None).folder == lab.folder
    with pytest.raises(BadInput, match="already"):
        Lab.create(lab.name, 1)


@pytest.mark.parametrize("name", ["", "../x", "a b", "A", "all", "x" * 40, "a;b"])
def test_invalid_names_are_refused(lab_home: Path, name: str) -> None:
    with pytest.raises(BadInput, match="not a name for a lab"):
        Lab.open(name)


@pytest.mark.parametrize("servers", [0, -1, 10])
def test_invalid_numbers_are_refused(lab_home: Path, servers: int) -> None:
    with pytest.raises(BadInput, match="1 to 9 servers"):
        Lab.create("numbers", servers)
    assert Lab.list() == []


def test_two_commands_on_one_lab_take_turns(make_lab) -> None:
    import fcntl

    lab = make_lab(1, start=False)
    descriptor = os.open(lab.folder, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX)
        lab.lock_timeout_s = 0.2
        with pytest.raises(BusyError, match="another command uses the lab"):
            lab.down()
    finally:
        os.close(descriptor)


def test_ports_are_given_back_and_not_given_twice(tmp_path: Path) -> None:
    folders = [tmp_path / str(i) for i in range(20)]
    for folder in folders:
        folder.mkdir()
    bases = [ports.claim(folder) for folder in folders]
    try:
        assert len(set(bases)) == 20 and all(b + 36 < 32_768 for b in bases)
    finally:
        for folder in folders:
            ports.release(folder)
