"""The promise that zkprov calls nothing good while a firewall keeps the clients out."""

from __future__ import annotations

from tests.simulation.support.outcome import CommandOutcome
from tests.simulation.world.oracle import live_config
from tests.simulation.world.world import World
from zkprov.checks.overall import Condition


def closed_members(world: World) -> frozenset[str]:
    """The members to which no client can connect."""
    closed = [machine for machine in world.machines.values() if machine.is_closed_to_clients]
    config = live_config(world) if closed else None
    return frozenset(machine.name for machine in closed if config and machine.host.id in config.ids)


def wrong_success(world: World, outcome: CommandOutcome, closed_before: frozenset[str]) -> str:
    """Empty if the promise holds. `closed_before`: `closed_members` when the command began.

    `SAFE` needs an open port on every member, and any other yes on one that remains. An abort only says that it has
    ended a run. A host that the command makes a member gets a tunnel, and the result warns of it.
    """
    closed = closed_before & closed_members(world) if closed_before else closed_before
    if not closed:
        return ""
    is_yes = outcome.exit_code == 0
    if outcome.verdict == Condition.SAFE or (outcome.name == "check" and is_yes):
        return f"{outcome.name} finds no fault with {min(closed)}"

    is_question = outcome.name in ("ok-to-stop", "ok-to-remove")
    has_changed = outcome.result is not None and outcome.name != "abort"
    remaining = {server.name for server in world.servers if server.serves} - set(outcome.words if is_question else ())
    return f"{outcome.name} exits with 0" if is_yes and (is_question or has_changed) and remaining <= closed else ""
