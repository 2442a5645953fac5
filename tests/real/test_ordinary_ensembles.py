"""Ensembles with settings from ZooKeeper's administrator's guide are judged correctly, and can be changed."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.real.driver import Load, Zkprov, edited_inventory, live_config, wait_for, word
from zkprov.connect.kazoo_client import close, connect
from zkprov.lab.outage import kill
from zkprov.model.errors import NotHealthyError

pytestmark = pytest.mark.real

SAMPLES = ("--yes", "--samples", "1", "--sample-interval", "0.1")
QUICK = (*SAMPLES, "--settle", "0")


def founded(lab: Any, folder: Path, hosts: dict[str, dict[str, Any]], **common: Any) -> Zkprov:
    """An ensemble of zk1 to zk3, made by `bootstrap`. `hosts`, `common`: variables of single hosts, and of all."""
    document = yaml.safe_load(lab.inventory_path.read_text())
    group = document["all"]["children"][lab.name]
    group["vars"] |= common
    for name, variables in hosts.items():
        group["hosts"][name] |= variables
    lab.inventory_path.write_text(yaml.safe_dump(document, sort_keys=False))

    group["hosts"] = {name: group["hosts"][name] for name in ("zk1", "zk2", "zk3")}
    first = folder / "first.yml"
    first.write_text(yaml.safe_dump(document, sort_keys=False))
    first.chmod(0o600)
    zkprov = Zkprov(lab, folder / "runs")
    zkprov.with_inventory(first)("bootstrap", *QUICK).expect(0)
    return zkprov


def rows(zkprov: Zkprov, command: str = "status") -> dict[str, dict[str, Any]]:
    """The servers of a safe ensemble, by name. The command `check` also tries their links and their next starts."""
    status = zkprov(command, "--output", "json").expect(0).json
    return {row["name"]: row for row in status["servers"]}


def leader_of(servers: dict[str, dict[str, Any]]) -> str:
    return next(name for name, row in servers.items() if row["mode"] == "leader")


def test_observers_that_sync_from_followers_are_supported(make_lab: Any, tmp_path: Path) -> None:
    lab = make_lab(3, start=False, spares=2, tick_ms=500)
    port = lab.host(1).secure_client_port
    # all servers use the same port for observers, so each needs its own address
    hosts: dict[str, dict[str, Any]] = {f"zk{n}": {"zkprov_address": f"127.0.55.{n}"} for n in range(1, 6)}
    for name in ("zk1", "zk2", "zk3"):
        hosts[name]["zkprov_settings"] = {**lab.host(1).settings, "observerMasterPort": str(port)}
    zkprov = founded(lab, tmp_path, hosts)

    with Load([lab.host(n) for n in (1, 2, 3)], per_s=20) as load:
        zkprov.add("zk4", "--role", "observer").expect(0, f"observerMasterPort={port}")
        zkprov("restart", "--only", "zk4", *QUICK).expect(0)
        servers = rows(zkprov, "check")
        master = f"zk{servers['zk4']['observer_master']}"
        assert servers[master]["mode"] == "follower"
        assert servers["zk4"]["leader"] == servers[leader_of(servers)]["id"]
        zkprov("restart", "--only", master, *QUICK).expect(0)
        zkprov("restart", "--only", leader_of(rows(zkprov)), *QUICK).expect(0, "hand over")
        zkprov.add("zk5").expect(0)
        zkprov("remove-node", f"zk{rows(zkprov)['zk4']['observer_master']}", *QUICK).expect(0)
    assert not load.missing(lab.host(4))
    assert rows(zkprov, "check")["zk4"]["observer_master"] is not None


def test_ids_0_and_above_255_are_supported(make_lab: Any, tmp_path: Path) -> None:
    """Only sessions tell the ids here: there is no `conf` and no AdminServer."""
    lab = make_lab(3, start=False, spares=1, tick_ms=500, whitelist="srvr", admin=False)
    ids = {"zk1": 0, "zk2": 300, "zk3": 1001, "zk4": 2**40 + 5}
    zkprov = founded(lab, tmp_path, {name: {"zkprov_id": server_id} for name, server_id in ids.items()})
    zkprov.add("zk4").expect(0, "above 255")
    assert {name: row["id"] for name, row in rows(zkprov, "check").items()} == ids
    alone = zkprov("status", "--connect", str(lab.host(2).client), "--output", "json", inventory=False).expect(0)
    assert [row["id"] for row in alone.json["servers"]] == sorted(ids.values())

    zkprov("restart", "--only", leader_of(rows(zkprov)), *QUICK).expect(0)
    zkprov("remove-node", "0", *QUICK).expect(4, "cannot list all clients of zk1")
    zkprov("remove-node", "0", *QUICK, "--accept", "stranded-clients").expect(0)
    retired = zkprov("status", "--output", "json").expect(0).json["retired"]
    assert [(one["id"], one["host"]) for one in retired] == [(0, "zk1")]


@pytest.mark.timeout(300)
def test_several_addresses_and_read_only_mode_are_supported(make_lab: Any, tmp_path: Path) -> None:
    lab = make_lab(3, start=False, spares=2, tick_ms=500)
    # ZooKeeper sorts the addresses, so the further one becomes the first
    hosts = {
        f"zk{n}": {"zkprov_address": "127.0.57.1", "zkprov_further_addresses": ["127.0.56.1"], "zkprov_client_host": ""}
        for n in (1, 2, 3)
    }
    flags = [*lab.host(1).jvm_flags, "-Dreadonlymode.enabled=true"]
    zkprov = founded(lab, tmp_path, hosts, zkprov_jvm_flags=flags)
    zkprov("plan", "add-node", "zk4").expect(0, "zk4 gets only one address")

    both = edited_inventory(lab, tmp_path / "both.yml", "zk4", zkprov_further_addresses=["127.0.56.1"])
    zkprov = zkprov.with_inventory(both)
    assert "only one address" not in zkprov.add("zk4").expect(0).said
    zkprov("restart", "--only", leader_of(rows(zkprov)), *QUICK).expect(0, "hand over")
    zkprov("set-role", "zk4", "observer", *QUICK).expect(0)

    moved = edited_inventory(lab, tmp_path / "moved.yml", "zk4", zkprov_further_addresses=["127.0.58.1"])
    zkprov = zkprov.with_inventory(moved)
    zkprov("set-address", "zk4", *QUICK).expect(0)
    lines = [line for line in live_config(lab.host(1)).splitlines() if line.startswith("server.")]
    assert [line.count("|") for line in lines] == [1, 1, 1, 1]
    assert "|127.0.58.1:" in lines[3]
    assert sorted(rows(zkprov, "check")) == ["zk1", "zk2", "zk3", "zk4"]

    read_only_mode_hides_no_lost_quorum(zkprov, tmp_path)


def read_only_mode_hides_no_lost_quorum(zkprov: Zkprov, tmp_path: Path) -> None:
    """Needs the voters zk1 to zk3, and the empty host zk5."""
    lab = zkprov.lab
    kill(lab, 2)
    kill(lab, 3)
    wait_for(lambda: word(lab.host(1), "isro") == "ro", what="read-only mode")

    zkprov("status").expect(4, "DOWN quorum lost", "read-only mode")
    metrics = tmp_path / "zk.prom"
    zkprov("check", "--output", "nagios", "--metrics-file", str(metrics)).expect(2, "CRITICAL", "quorum lost")
    assert f'zkprov_quorum{{ensemble="{lab.name}"}} 0.0' in metrics.read_text()
    zkprov("check", "--output", "nagios", "--connect", str(lab.host(1).client), inventory=False).expect(2)
    assert zkprov.add("zk5").code in (3, 4)
    assert "sid=" not in word(lab.host(1), "cons"), "zkprov has a session on the read-only server"
    with pytest.raises(NotHealthyError):
        close(connect([lab.host(1).client], patience_s=2.0))
