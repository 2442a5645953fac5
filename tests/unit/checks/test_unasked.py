"""Members whose names do not resolve on this machine."""

import asyncio
from types import SimpleNamespace

from zkprov.checks.topology import ASK_ALL, how_to_ask_all
from zkprov.model.server import HostPort
from zkprov.observe import discovery
from zkprov.observe.target import Target


def test_the_remedy_has_the_names():
    clients = (HostPort("zk2", 2181), HostPort("10.0.0.3", 2181), None)
    unasked = [SimpleNamespace(client=client) for client in clients]
    assert how_to_ask_all(SimpleNamespace(unasked=unasked)) == f"this machine cannot resolve zk2; {ASK_ALL}"
    assert how_to_ask_all(SimpleNamespace(unasked=unasked[1:])) == ASK_ALL


def test_a_member_without_a_client_port_has_the_name_in_its_reason():
    async def unresolved(_):
        return None

    asked = []
    finder = SimpleNamespace(_dialer=SimpleNamespace(endpoint=unresolved), _ask=asked.append)
    target = Target("zk2:2888", None, unasked="no client port")
    asyncio.run(discovery.Discovery._at_port(finder, target, HostPort("zk2", 2181)))
    assert asked[0].unasked == "no client port; the name zk2 does not resolve on this machine"
