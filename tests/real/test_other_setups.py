"""Healthy ensembles that other tools set up in another way than zkprov: they are judged healthy, and can be changed."""

from __future__ import annotations

import contextlib
import socket
from pathlib import Path
from typing import Any

import pytest
from kazoo.security import make_digest_acl

from tests.real.driver import Zkprov, client, wait_for, word
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.outage import kill

pytestmark = [pytest.mark.real, pytest.mark.xdist_group("other setups")]


@pytest.mark.matrix(keep=1, of="leaders without clients", among="long changes")
def test_a_leader_that_accepts_no_clients_is_healthy_and_can_be_restarted(make_lab: Any, tmp_path: Path) -> None:
    lab = make_lab(3)
    for host in lab.founders:
        with (Path(host.config_dir) / "zoo.cfg").open("a") as file:
            file.write("leaderServes=no\n")
        kill(lab, host.id or 0)
        LocalHost(host).service.start()
    zkprov = Zkprov(lab, tmp_path / "runs")
    wait_for(lambda: zkprov("check").code == 0, 60, "a healthy ensemble")
    assert sum("not currently serving" in word(h) for h in lab.founders) == 1, "the leader accepts clients"
    found = zkprov("status", "--output", "json").expect(0).json
    assert found["ensemble"]["verdict"] == "safe" and found["ensemble"]["spare"] == 1
    assert [s["mode"] for s in found["servers"]].count("leader") == 1
    zkprov.add("zk4").expect(0, "has the members {1,2,3,4}")
    zkprov("restart", "--yes", "--settle", "0", timeout_s=300).expect(0)


def test_too_many_connections_from_here_are_no_lost_quorum(make_lab: Any, tmp_path: Path) -> None:
    """Nor does a znode that only its owner may read hide the others."""
    lab = make_lab(3, settings={"maxClientCnxns": "3"})
    zkprov = Zkprov(lab, tmp_path / "runs")
    with client(lab.founders[0]) as session:
        session.create("/a", acl=[make_digest_acl("owner", "password", all=True)])
        session.create("/b")
    assert "identity" not in zkprov("status", "--output", "json").expect(0).json["servers"][0]["unseen"]
    with contextlib.ExitStack() as held:
        for host in lab.founders * 3:
            held.enter_context(socket.create_connection((host.address, host.client_port)))
        wait_for(lambda: not any(word(h) for h in lab.founders), what="the limit")
        done = zkprov("status").expect(0, "SAFE", "one leader", "maxClientCnxns reached?")
        assert "quorum lost" not in done.said
