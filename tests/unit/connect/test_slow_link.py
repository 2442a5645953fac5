"""Hosts behind a link of 300 ms: the first survey reads their files and ports, though SSH needs ten round trips to be opened."""

from __future__ import annotations

from pathlib import Path

import msgspec
import pytest

from tests.support.acted_on_host import put
from tests.support.peers import SRVR, Stubs, deaf, says, stubs
from tests.support.slow_link import far_away
from tests.support.ssh_peer import Keys, Make, keys, sshds
from zkprov.ensemble.ensemble import Ensemble
from zkprov.model.cluster.server import HostPort
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.survey.facts import FactOutcome, ServerFacts

pytestmark = pytest.mark.programs

__all__ = ["keys", "sshds", "stubs"]

HERE = "127.0.0.1"


def seen(host: InventoryHost) -> ServerFacts:
    with Ensemble(Inventory("kafka", "inventory.yml", (host,), "")) as ensemble:
        (server,) = ensemble.survey(["zk1"]).servers
    return server


@pytest.mark.parametrize("tunnel", [False, True], ids=["open ports", "ports behind SSH"])
def test_the_first_survey_is_complete(tunnel: bool, keys: Keys, sshds: Make, stubs: Stubs, tmp_path: Path) -> None:
    sshd = sshds()
    way = far_away(stubs, HostPort(HERE, sshd.port))
    server = stubs.listen(says(SRVR))
    with keys.known_hosts.open("a") as known:
        known.write(keys.known_hosts.read_text().replace(f":{sshd.port} ", f":{way.port} "))
    at = server if tunnel else far_away(stubs, server)
    folders = {f"{kind}_dir": str(tmp_path / kind) for kind in ("config", "data", "data_log", "log")}
    put(folders["config_dir"], {"zoo.cfg": f"dataDir={folders['data_dir']}\nserver.1=zk1:2888:3888\n"})
    put(folders["data_dir"], {"myid": "1"})
    found = keys.host(sshd, port=way.port)
    host = msgspec.structs.replace(found, client_port=at.port, admin_port=None, tunnel=tunnel, **folders)
    facts = seen(host)
    assert facts.srvr.outcome is FactOutcome.OK, facts.srvr
    assert facts.disk.value and facts.disk.value.my_id == 1, facts.disk


def test_a_port_that_never_answers_is_not_waited_for_any_longer(stubs: Stubs) -> None:
    host = InventoryHost("zk1", HERE, client_port=stubs.listen(deaf).port, admin_port=None)
    with Ensemble(Inventory("kafka", "inventory.yml", (host,), ""), timeout_s=0.5) as ensemble:
        (server,) = ensemble.survey(["zk1"]).servers
    assert server.srvr.outcome is FactOutcome.TIMEOUT
