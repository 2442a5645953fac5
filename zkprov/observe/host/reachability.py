"""Checks from each host whether it resolves the other hosts' names and reaches their ports.

All hosts are asked at the same time, each over its own connection.
"""

from __future__ import annotations

import time
from collections.abc import Sequence

import msgspec

from zkprov.connect.ssh.connections import Connections
from zkprov.model.errors import UnreachableError
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import Reach
from zkprov.observe.host.links import CONNECT_S, MARGIN_S
from zkprov.resources import program
from zkprov.system.tasks import THREADS, at_once


class _Name(msgspec.Struct):
    addresses: tuple[str, ...] = ()
    error: str = ""


class _Answer(msgspec.Struct):
    names: dict[str, _Name]
    ports: dict[str, str]
    now: float


def read_reachability(
    connections: Connections,
    asked: Sequence[tuple[InventoryHost, Sequence[tuple[str, int]]]],
    names: Sequence[str],
) -> tuple[Reach, ...]:
    """`asked`: each host with the (host, port) pairs that it must reach. `names` are resolved on all of them.

    Never raises for what a host does.
    """

    def ask(question: tuple[InventoryHost, Sequence[tuple[str, int]]]) -> Reach:
        host, ports = question
        return _ask_host(connections, host, ports, names)

    return tuple(at_once(THREADS, ask, asked))


def _ask_host(
    connections: Connections, host: InventoryHost, ports: Sequence[tuple[str, int]], names: Sequence[str]
) -> Reach:
    arguments = {"names": list(names), "connect": [list(p) for p in ports], "timeout_s": CONNECT_S}
    try:
        began = time.time()
        document = connections.run(host, program("reachability"), arguments, timeout_s=CONNECT_S + MARGIN_S)
        answer = msgspec.convert(document, _Answer)
    except UnreachableError as problem:
        return Reach(host.name, problem=str(problem))
    except msgspec.ValidationError as error:
        return Reach(host.name, problem=f"invalid answer: {error}")

    states = {(address, port): answer.ports.get(f"{address} {port}", "unknown") for address, port in ports}
    # the clock difference, wrong by half the round trip at most
    ahead = answer.now - (began + time.time()) / 2
    resolved = {name: lookup.addresses for name, lookup in answer.names.items() if lookup.addresses}
    unresolved = {name: lookup.error or "no address" for name, lookup in answer.names.items() if not lookup.addresses}
    return Reach(host=host.name, names=resolved, unresolved=unresolved, ports=states, ahead_s=ahead)
