"""A real 3.4 ensemble has no reconfig. zkprov surveys it, refuses to adopt it, and upgrades it to 3.5 under load."""

from __future__ import annotations

import os
import shutil
import signal
import time
from collections.abc import Iterator
from pathlib import Path
from typing import cast

import pytest
import yaml

from tests.real.driver import Load, Zkprov, client, mode, wait_for, word
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.local.processes import end
from zkprov.inventory.read import read_inventory
from zkprov.lab import ports
from zkprov.lab.lab import Lab
from zkprov.lab.provision import provision
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = pytest.mark.real
OLD = "3.4.14"
NEW = "3.5.10"
ADD = ("--yes", "--settle", "0", "--samples", "1", "--step-timeout", "30")
# the others are said for 3.5, and 3.4 makes nothing of them
ZOO_CFG = """tickTime=500
initLimit=20
syncLimit=10
dataDir={0}/data
clientPort={1}
clientPortAddress=127.0.0.1
4lw.commands.whitelist=*
admin.serverAddress=127.0.0.1
admin.serverPort={2}
snapCount={3}
"""


@pytest.fixture
def snap_count() -> int:
    """So few transactions that the sessions of some surveys cause a snapshot."""
    return 20


@pytest.fixture
def old(software: None, tmp_path: Path, snap_count: int) -> Iterator[tuple[Zkprov, tuple[InventoryHost, ...]]]:
    """Three servers that somebody else set up, each on files of his own."""
    before = provision(OLD, static=True)
    after = provision(NEW)
    base = ports.claim(tmp_path)
    ours = {f"zk{i}": base + i * ports.PORTS_EACH for i in (1, 2, 3)}
    lines = "".join(f"server.{name[2:]}=127.0.0.1:{port + 1}:{port + 2}\n" for name, port in ours.items())
    known = {}
    for name, port in ours.items():
        home = tmp_path / name
        for folder in ("conf", "data", "log"):
            (home / folder).mkdir(parents=True)
        (home / "data" / "myid").write_text(name[2:])
        (home / "conf" / "zoo.cfg").write_text(ZOO_CFG.format(home, port, port + 3, snap_count) + lines)
        at = {"client": port, "quorum": port + 1, "election": port + 2, "admin": port + 3}
        dirs = {"config": "conf", "data": "data", "data_log": "data", "log": "log"}
        known[name] = {
            "ansible_host": "127.0.0.1",
            "zkprov_id": int(name[2:]),
            **{f"zkprov_{what}_port": number for what, number in at.items()},
            **{f"zkprov_{what}_dir": str(home / folder) for what, folder in dirs.items()},
        }
    everywhere = {
        "ansible_connection": "local",
        "zkprov_java": before.java,
        "zkprov_jvm_flags": ["-Xmx96m", "-Dzookeeper.jmx.log4j.disable=true"],
        "zkprov_release": OLD,
        "zkprov_releases": {s.release: {"classpath": s.classpath} for s in (before, after)},
        "zkprov_foreign_config_manager": "stopped",
    }
    path = tmp_path / "inventory.yml"
    path.write_text(yaml.safe_dump({"all": {"children": {"old": {"vars": everywhere, "hosts": known}}}}))
    path.chmod(0o600)
    hosts = read_inventory(str(path)).hosts
    try:
        for host in hosts:
            LocalHost(host).service.start()
        wait_for(lambda: all(mode(h) for h in hosts), what="an ensemble")
        yield Zkprov(cast(Lab, None), tmp_path / "runs", path, ()), hosts
    finally:
        for host in hosts:
            end(LocalHost(host).processes(), 0)
        ports.release(tmp_path)


def has_snapshot(host: InventoryHost) -> bool:
    return any((Path(host.data_dir) / "version-2").glob("snapshot.*"))


def releases(hosts: tuple[InventoryHost, ...]) -> list[str]:
    return [word(h).partition("version: ")[2].partition("-")[0] for h in hosts]


def test_a_3_4_ensemble_is_surveyed_and_upgraded_to_3_5(old: tuple[Zkprov, tuple[InventoryHost, ...]]) -> None:
    zkprov, hosts = old
    pids = [p.pid for h in hosts for p in LocalHost(h).processes()]
    zkprov("check").expect(0, "SAFE one leader", f"all run {OLD}")
    zkprov("adopt", *ADD).expect(3, "Refused (R12)", "first, one step at a time: 3.4.14 -> 3.5.10")
    zkprov("remove-node", "zk1", *ADD).expect(3, "Refused (R12)")
    zkprov("upgrade", "--to", "3.9.7", *ADD).expect(2, "3.6.4 is not in zkprov_releases")
    # what it goes by is told by its file alone, and here that may be another by now
    zoo_cfg = Path(hosts[0].config_dir) / "zoo.cfg"
    started = zoo_cfg.stat().st_mtime
    os.utime(zoo_cfg, (time.time(), time.time() + 1))
    zkprov("upgrade", "--to", NEW, *ADD).expect(4, "zk1", "zoo.cfg was written after the server started")
    os.utime(zoo_cfg, (started, started))
    assert releases(hosts) == [OLD] * 3 and pids == [p.pid for h in hosts for p in LocalHost(h).processes()]
    with Load(hosts, per_s=50) as load:
        # as on any that has served for a while: without a snapshot 3.5 does not start (snapshot.trust.empty)
        wait_for(lambda: all(map(has_snapshot, hosts)), what="snapshots")
        zkprov("upgrade", "--to", NEW, *ADD, "--soak", "1s").expect(0, "all run 3.5.10", "the configuration is static")
        wait_for(lambda: all(mode(h) for h in hosts))
    assert releases(hosts) == [NEW] * 3
    assert not any(load.missing(h) for h in hosts)
    zkprov("check").expect(0)
    zkprov("backup", "verify").expect(0, f"release {NEW} loaded it")
    zkprov("downgrade", "--to", OLD, "--reason", "no", *ADD).expect(3, "unknown whether")


@pytest.mark.parametrize("snap_count", [100_000])
def test_members_without_a_snapshot_are_upgraded(old: tuple[Zkprov, tuple[InventoryHost, ...]]) -> None:
    """Also if zkprov is killed while a member has the line for one start."""
    zkprov, hosts = old
    with client(*hosts) as session:
        session.create("/app", b"kept")
    lacking = [h.name for h in hosts if not has_snapshot(h)]
    assert lacking, "3.4 has written no snapshot yet"
    before = [(Path(h.config_dir) / "zoo.cfg").read_text() for h in hosts]
    upgrade = ("upgrade", "--to", NEW, *ADD, "--soak", "1s")
    # a follower has a snapshot only if the first election has brought it one
    if len(lacking) == len(hosts):
        zkprov(*upgrade).expect(4, "a backup needs a snapshot", "--no-backup")
        upgrade += ("--no-backup",)
    running = zkprov.start(*upgrade)
    while not any("snapshot.trust.empty" in (Path(h.config_dir) / "zoo.cfg").read_text() for h in hosts):
        assert running.process.poll() is None, running.wait()
        time.sleep(0.02)
    running.signal(signal.SIGKILL)
    assert f"no snapshot yet on {', '.join(lacking)}" in running.wait().said
    zkprov("resume").expect(0, "all run 3.5.10")
    assert all(map(has_snapshot, hosts))
    assert before == [(Path(h.config_dir) / "zoo.cfg").read_text() for h in hosts]
    zkprov("restart", "--only", lacking[0], *ADD).expect(0)
    for host in hosts:
        with client(host) as session:
            session.sync("/app")
            assert session.get("/app")[0] == b"kept"


@pytest.mark.parametrize("snap_count", [100_000])
def test_members_without_a_snapshot_do_not_look_wiped(old: tuple[Zkprov, tuple[InventoryHost, ...]]) -> None:
    """Their only file is the log in use, which is always younger than the files of a stopped member."""
    zkprov, hosts = old
    with client(*hosts) as session:
        session.create("/before")
    stopped = max((host for host in hosts if mode(host) == "follower"), key=has_snapshot)
    others = [host for host in hosts if host is not stopped]
    end(LocalHost(stopped).processes(), 0)
    with client(*others) as session:
        session.create("/after")
    assert "wiped" not in zkprov("check").expect(4, stopped.name).said
    zkprov("restart", "--only", stopped.name, *ADD).expect(0)


@pytest.mark.parametrize("snap_count", [100_000])
def test_a_wiped_majority_without_a_snapshot_is_reported(old: tuple[Zkprov, tuple[InventoryHost, ...]]) -> None:
    zkprov, hosts = old
    kept, *wiped = hosts
    with client(kept) as session:
        session.create("/before")
    for host in hosts:
        end(LocalHost(host).processes(), 0)
    for host in wiped:
        shutil.rmtree(Path(host.data_dir) / "version-2")
        LocalHost(host).service.start()
    wait_for(lambda: all(map(mode, wiped)), what="an empty ensemble")
    with client(*wiped) as session:
        session.create("/after")
    zkprov("check").expect(3, "wiped: data was lost")
