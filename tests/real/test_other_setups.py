"""Healthy ensembles that other tools set up in another way than zkprov: they are judged healthy, and can be changed."""

from __future__ import annotations

import contextlib
import socket
from pathlib import Path
from typing import Any

import pytest
from kazoo.security import make_digest_acl

from tests.real.driver import Zkprov, client, wait_for, word

pytestmark = pytest.mark.real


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
