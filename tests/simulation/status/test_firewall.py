"""A firewall that keeps zkprov from the client ports is not taken for an outage."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from tests.simulation.edges import machines
from tests.simulation.edges.servers import SimulatedServers
from tests.simulation.support.scene import Scene
from zkprov.model.cluster.server import ServerAddress
from zkprov.model.errors import SshObstacle
from zkprov.model.host.server_state import ProcessState, ServerState
from zkprov.model.suggestion import manual_step
from zkprov.model.survey.facts import Fact, FactOutcome, NoAccess

AT_CLIENT_PORT = ("srvr", "mntr", "conf", "cons", "config", "identity", "ledger", "session", "dependents")
AT_ADMIN_SERVER = ("zabstate", "leader", "hash")
PROHIBITED = Fact("port", FactOutcome.REFUSED, detail="no route to host", has_no_route=True)
REJECTED = Fact("port", FactOutcome.REFUSED, detail="connection refused")
DROPPED = Fact("port", FactOutcome.TIMEOUT, detail="no answer")


def status_behind(monkeypatch, answer, questions, names, age_s=900.0):
    """The document of `status` if the servers `names` serve, but give this answer to these questions."""
    survey = SimulatedServers.survey

    def filtered(servers, *arguments):
        taken = survey(servers, *arguments)
        answers = dict.fromkeys(questions, answer)
        return replace(
            taken,
            servers=tuple(
                replace(f, **answers, address=ServerAddress(f.client.host, 2888, 3888)) if f.name in names else f
                for f in taken.servers
            ),
        )

    scene = Scene("healthy 3", checked=False)
    monkeypatch.setattr(SimulatedServers, "survey", filtered)
    monkeypatch.setattr(machines, "_state_of", lambda _: ServerState(ProcessState(7, age_s, serves_at="port 2181")))
    return scene.play("status").status


@pytest.mark.parametrize("questions", [AT_CLIENT_PORT, AT_CLIENT_PORT + AT_ADMIN_SERVER], ids=["tunnel", "no tunnel"])
@pytest.mark.parametrize(("answer", "age_s"), [(PROHIBITED, 1.0), (REJECTED, 900.0), (DROPPED, 900.0)])
def test_the_cause_is_the_network_even_if_the_admin_server_answers(monkeypatch, questions, answer, age_s):
    status = status_behind(monkeypatch, answer, questions, {"zk2"}, age_s)
    assert [server.cause.kind for server in status.servers if server.cause] == ["network"]
    assert "firewall" in str(status.next) and "zkprov_tunnel" in str(status.next)


@pytest.mark.parametrize("questions", [AT_CLIENT_PORT, AT_CLIENT_PORT + AT_ADMIN_SERVER], ids=["tunnel", "no tunnel"])
def test_closed_client_ports_are_no_lost_quorum(monkeypatch, questions):
    status = status_behind(monkeypatch, PROHIBITED, questions, {"zk1", "zk2", "zk3"})
    assert status.ensemble.quorum == "unreachable"
    for wrong in ("without a quorum", "initLimit", "start ZooKeeper", "recover"):
        assert wrong not in str(status)


def test_hosts_with_the_same_cause_get_one_step(monkeypatch):
    status = status_behind(monkeypatch, DROPPED, AT_CLIENT_PORT + AT_ADMIN_SERVER, {"zk1", "zk2", "zk3"})
    assert str(status.next).count("firewall") == 1


def test_an_sshd_that_refuses_the_tunnel_is_not_taken_for_a_refused_certificate(monkeypatch):
    no_access = NoAccess(SshObstacle.LOGIN, "no forwarding", (manual_step("set AllowTcpForwarding"),))
    denied = Fact("port", FactOutcome.DENIED, detail="no forwarding", no_access=no_access)
    status = status_behind(monkeypatch, denied, AT_CLIENT_PORT + AT_ADMIN_SERVER, {"zk1", "zk2", "zk3"})
    assert str(status.next).count("AllowTcpForwarding") == 1
    assert "zkprov_cert_file" not in str(status) and "zkprov_tunnel" not in str(status)


def test_the_advice_for_an_unfinished_run_begins_with_the_firewall():
    scene = Scene("healthy 3", "restart", "after step 1: kill", "reject client port zk1, zk2, zk3", "wait 20s")
    assert "zkprov_tunnel" in str(scene.play("status").suggestions[0])
    assert scene.play("open client port zk1, zk2, zk3", "resume").exit_code == 0


def test_a_refusal_suggests_no_start_of_servers_behind_a_firewall():
    refused = Scene("healthy 3", "spare zk4", "reject client port zk1, zk2, zk3").play("add zk4")
    assert "zkprov_tunnel" in str(refused.suggestions[0]) and refused.commands == ("add-node zk4",)
