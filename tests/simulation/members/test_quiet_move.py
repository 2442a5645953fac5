"""What a removal costs many clients, and which evidence spares them a try. `scenarios/clients.txt` has the single cases."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene
from zkprov.model.cluster.server import HostPort
from zkprov.plan.summary.watching import NEXT_START_UNSEEN

REMOVALS = {
    "follower": (4, "zk1"),
    "leader": (4, "zk4"),
    "two": (5, "zk1 zk2"),
    "three with the leader": (6, "zk4 zk5 zk6"),
}


def with_1000_sessions(size: int, seed: int, kind: str) -> Scene:
    names = [f"zk{number}" for number in range(1, size + 1)]
    lists = (", ".join(names[first:] + names[:first]) for first in range(size))
    count = -(-1000 // size)
    clients = (f"client app{number} knows {knows} kind={kind} count={count}" for number, knows in enumerate(lists))
    return Scene(f"healthy {size}", f"seed {seed}", *clients)


@pytest.mark.parametrize("seed", range(5))
@pytest.mark.parametrize("removal", REMOVALS)
def test_sessions_that_know_all_servers_stop_no_removal(removal: str, seed: int) -> None:
    """Each has its own host, so that no other session can give it more tries."""
    size, leavers = REMOVALS[removal]
    scene = with_1000_sessions(size, seed, "java")
    for number, client in enumerate(scene.world.clients.all):
        client.address = HostPort(f"10.0.{number // 250}.{number % 250}", 40000)
    assert scene.play(f"remove {leavers} --no-backup").exit_code == 0
    assert max(client.disconnects for client in scene.world.clients.all) <= len(leavers.split()) + 1


@pytest.mark.parametrize("removal", REMOVALS)
def test_sessions_behind_a_random_balancer_stop_no_removal(removal: str) -> None:
    size, leavers = REMOVALS[removal]
    assert with_1000_sessions(size, 0, "random").play(f"remove {leavers} --no-backup").exit_code == 0


def test_an_older_session_of_a_staying_server_is_tried() -> None:
    """Its client has got another list since, or that server's id has another host now."""
    scene = Scene("healthy 4", "client app knows zk2, zk1", "bounce zk2", "wait 1m")
    (client,) = scene.world.clients.all
    client.knows = [client.connected_at]
    assert (client.session >> 56, client.server.name) == (2, "zk1")
    assert scene.play("remove zk1").exit_code == 7


def test_an_older_session_that_is_reconnecting_at_the_first_reading_is_tried() -> None:
    scene = Scene("healthy 4", "client app knows zk2, zk1 count=20", "bounce zk2", "wait 1m")
    for client in scene.world.clients.all:
        client.knows, client.position = [client.connected_at], 0
    scene.play("bounce leader", "wait 1.2s")
    stopped = scene.play("remove zk1 --no-backup --samples 1")
    assert stopped.result.evidence[0].startswith("20 sessions from")


def test_a_session_that_a_staying_server_has_created_during_the_run_needs_no_try() -> None:
    scene = Scene("healthy 4", "client app knows zk1", "remove zk1")
    scene.play("client app knows zk2, zk1", "bounce zk2", "wait 1m")
    assert scene.world.clients.all[0].server.name == "zk1"
    assert scene.play("resume").exit_code == 0
    assert scene.stage.points.count("after reconfig") == 1


@pytest.mark.parametrize(("layout", "is_said"), [("healthy", True), ("adopted", False)])
def test_plan_and_result_name_curator_if_the_lines_have_client_ports(layout: str, is_said: bool) -> None:
    done = Scene(f"{layout} 4", "client app knows zk1, zk2 kind=curator", "remove zk1").last
    assert any("Curator" in note for note in done.plan.notes) is is_said
    assert (NEXT_START_UNSEEN in done.result.unchecked) is is_said
