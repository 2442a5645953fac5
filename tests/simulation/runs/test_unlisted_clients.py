"""A server loses a port for good only if zkprov can account for all its clients, or the operator gives them up."""

from __future__ import annotations

import msgspec
import pytest

from tests.simulation.edges.servers import SimulatedServers
from tests.simulation.support.scene import Scene
from zkprov.engine.run import client_watch
from zkprov.ensemble.servers.client_look import ALLOW_CONS

ACCEPT = "--accept stranded-clients"
NO_TLS_PORT = {"one_port": {"zk1": True}}
NO_PLAIN_PORT = {"one_port": {"zk1": False}}
FORBIDDEN = {"unlisted": {"zk1": ALLOW_CONS}}
CHANGES = {
    "remove": ("healthy 4", "remove zk1"),
    "replace": ("healthy 3", "spare zk4", "replace zk1 zk4"),
    "sync": ("healthy 4", "absent zk1", "sync"),
    "plain port": ("healthy 3", "edit zk1 client_port=2182", "zkprov set-address zk1"),
}


def hide(monkeypatch: pytest.MonkeyPatch, gap: dict[str, object]) -> None:
    look = SimulatedServers.look_at_clients
    monkeypatch.setattr(SimulatedServers, "look_at_clients", lambda *args: msgspec.structs.replace(look(*args), **gap))


@pytest.mark.guard
@pytest.mark.parametrize("change", CHANGES)
@pytest.mark.parametrize("gap", [NO_PLAIN_PORT, FORBIDDEN], ids=["one port", "forbidden"])
def test_an_incomplete_list_refuses_the_plan(monkeypatch: pytest.MonkeyPatch, change: str, gap: dict) -> None:
    *setup, command = CHANGES[change]
    scene = Scene(*setup, checked=False)
    hide(monkeypatch, gap)
    refused = scene.play(command)
    assert refused.exit_code == 4 and not refused.events and refused.commands[-1].endswith(ACCEPT)
    assert scene.play(f"{command} {ACCEPT}").exit_code == 0


@pytest.mark.parametrize(
    ("lines", "gap", "exit_code"),
    [
        (CHANGES["remove"], NO_TLS_PORT, 4),
        (CHANGES["plain port"], NO_TLS_PORT, 0),
        (("healthy 4", "remove zk2"), FORBIDDEN, 0),
        (("healthy 3", "restart --only zk1"), FORBIDDEN, 0),
    ],
)
def test_only_the_ports_that_go_need_a_list(monkeypatch: pytest.MonkeyPatch, lines, gap: dict, exit_code: int) -> None:
    hide(monkeypatch, gap)
    assert Scene(*lines, checked=False).last.exit_code == exit_code


@pytest.mark.parametrize("gap", [NO_TLS_PORT, FORBIDDEN], ids=["one port", "forbidden"])
def test_a_list_that_has_become_incomplete_stops_the_run(monkeypatch: pytest.MonkeyPatch, gap: dict) -> None:
    scene = Scene("healthy 4", "zkprov plan remove-node zk1 --out plan.json", checked=False)
    hide(monkeypatch, gap)
    assert scene.play("zkprov apply plan.json").exit_code == 7 and scene.stage.members() == "{1,2,3,4}"
    assert scene.play(f"resume {ACCEPT}").exit_code == 0


def test_clients_that_were_too_many_to_record_count_as_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(client_watch, "MOST_RECORDED", 2)
    scene = Scene("healthy 5", "client app knows zk1 count=3", "remove zk1", "crash zk1", "wait 1m", "resume")
    assert scene.last.exit_code == 7 and "cannot list the clients of zk1" in scene.last.result.headline


def test_a_session_that_expires_in_a_try_has_not_moved(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene("healthy 4", "client app knows zk1", checked=False)
    monkeypatch.setattr(scene.world.clients, "_reconnect", lambda _: None)
    assert scene.play("remove zk1").exit_code == 7 and scene.stage.members() == "{2,3,4} +1o"


def test_a_session_that_its_client_closes_in_a_try_stops_no_run() -> None:
    scene = Scene("healthy 4", "client app knows zk1", "remove zk1", "at after reconfig: client app ends")
    assert scene.last.exit_code == 0


@pytest.mark.guard
def test_a_server_whose_clients_stay_unseen_after_a_restart_keeps_its_port(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene("healthy 3", "client app knows zk1", "edit zk1 client_port=2182", checked=False)
    scene.play("zkprov plan set-address zk1 --out plan.json")
    hide(monkeypatch, {"unanswered": frozenset({"zk1"}), "sessions": {}})
    stopped = scene.play("zkprov apply plan.json")
    assert stopped.exit_code == 7 and "cannot list the clients of zk1" in stopped.result.headline
    assert "restart zk1" in scene.acts and scene["zk1"].server.client_port == 2181
