"""What `show` prints: values of the simulated world, never texts of zkprov."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable

from tests.simulation.explore import truth
from tests.simulation.explore.differences import differences
from tests.simulation.language.simulated_stage import SimulatedStage
from tests.simulation.world.clients import Client
from tests.simulation.world.compose import Compose
from tests.simulation.world.machine import Machine
from zkprov.model.survey.ledger_entries import LedgerMember

RECORDS = ("journal", "write ", "delete ", "transaction", "test of", "set the ACL", "mark-disk", "fence", "unfence")
"""The points that change neither a server, nor its files, nor the configuration."""


def acts(stage: SimulatedStage) -> list[str]:
    done = (point.removeprefix("after ") for point in stage.points if point.startswith("after "))
    return [act for act in done if not act.startswith((*RECORDS, "backup"))]


def _clients(stage: SimulatedStage) -> list[str]:
    applications: dict[str, list[Client]] = {}
    for client in stage.world.clients.all:
        applications.setdefault(client.name, []).append(client)
    return [f"{name} {_state_of_application(clients)}" for name, clients in applications.items()]


def _disconnects(stage: SimulatedStage) -> list[str]:
    """For each application, the most connections that one of its clients has lost."""
    most: dict[str, int] = {}
    for client in stage.world.clients.all:
        most[client.name] = max(most.get(client.name, 0), client.disconnects)
    return [f"{name} {count}" for name, count in most.items()]


def _state_of_application(clients: list[Client]) -> str:
    """For example `zk1`, `nowhere (1 expired)` or `zk1*3 zk2*5`."""
    places = Counter(client.server.name if client.server else "nowhere" for client in clients)
    where = " ".join(f"{place}*{places[place]}" if len(clients) > 1 else place for place in sorted(places))
    expired = sum(client.expired for client in clients)
    return f"{where} ({expired} expired)" if expired else where


def _containers(stage: SimulatedStage) -> list[str]:
    machines = stage.world.machines.values()
    return [f"{machine.name} {_state_of_container(machine.compose)}" for machine in machines if machine.compose]


def _state_of_container(compose: Compose) -> str:
    if compose.present is None:
        return "none"
    return compose.present.tag + (" outdated" if compose.is_outdated else "")


def _differences(stage: SimulatedStage) -> list[str]:
    return differences(stage.world)


def _starts(stage: SimulatedStage) -> list[str]:
    return [f"{machine.name} {machine.starts}" for machine in stage.world.machines.values()]


def _fences(stage: SimulatedStage) -> list[str]:
    return [machine.name for machine in stage.world.machines.values() if machine.fence]


def _ledger(stage: SimulatedStage) -> list[str]:
    entries = truth.ledger(stage.world)
    members = entries.members if entries else {}
    return [f"zk{number} {_state_of_entry(members[number])}" for number in sorted(members)]


def _state_of_entry(entry: LedgerMember) -> str:
    return ("known" if entry.seasoned else "new") + ("" if entry.confirmed else " unconfirmed")


def _servers(stage: SimulatedStage) -> list[str]:
    return [f"{machine.name} {_state_of_server(machine)}" for machine in stage.world.machines.values()]


def _state_of_server(machine: Machine) -> str:
    if machine.server is None:
        return "down"
    return machine.server.release if machine.server.serves else "not serving"


VIEWS: dict[str, Callable[[SimulatedStage], list[str]]] = {
    "acts": acts,
    "clients": _clients,
    "containers": _containers,
    "differences": _differences,
    "disconnects": _disconnects,
    "fences": _fences,
    "ledger": _ledger,
    "servers": _servers,
    "starts": _starts,
}


def view(stage: SimulatedStage, name: str) -> str:
    """For example `acts: stop zk1, start zk1`."""
    return f"{name}: {', '.join(VIEWS[name](stage)) or 'none'}"
