"""What zkprov suggests for a change of address. No function here allows or forbids one."""

from __future__ import annotations

from zkprov.checks.blocker import Blocker
from zkprov.checks.topology.server_reports import client_of
from zkprov.model.cluster.server import HostPort, Server, printed
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Suggestion, Suggestions, Verb, manual_step, step_then, suggest_override
from zkprov.operations.draft import Draft
from zkprov.plan.plan import Moved
from zkprov.plan.rules.refusals import (
    AFTER_THAT,
    bring_back,
    remove_and_add,
)
from zkprov.plan.rules.ways_out import replace_members


def explain_not_now(blocker: Blocker, draft: Draft, moved: Moved) -> Blocker:
    """A blocker of `why_not_now`, with what would let the member move."""
    command = draft.command
    if blocker.rule is not Rule.SPARE_VOTER:
        return blocker._replace(next=_how_to_hand_over(moved, command))
    missing = draft.members.voters - draft.in_sync
    override = suggest_override(command, "if it cannot be reached there, writes stop")
    return blocker._replace(next=(*bring_back(missing, draft.names, command), *replace_members(draft.health), override))


def _how_to_hand_over(moved: Moved, command: Command) -> Suggestions:
    hand_over = Verb.RESTART.suggest(only=moved.host, purpose="hands over leadership first")
    if _new_client_endpoint(moved) is None:
        return (hand_over, Suggestion(command, AFTER_THAT))

    # `restart` looks for the server only where the inventory has it
    former = former_variables(moved.server, moved.to)
    return (
        manual_step(f"for now, write its former address into the inventory again: {former}"),
        hand_over,
        *step_then("write its new address into the inventory", command),
    )


def _new_client_endpoint(moved: Moved) -> HostPort | None:
    """Where clients reach the member afterwards; None if they can reach it there already."""
    if moved.to.only_adds_client_port(moved.server):
        return None
    endpoint = client_of(moved.to)
    return None if endpoint in moved.server.client_endpoints else endpoint


def former_variables(former: Server, to: Server) -> str:
    """The inventory variables that `to` has changed, with their former values."""
    before = _variables(former, to.address.host)
    after = _variables(to, to.address.host)
    return ", ".join(f"{name}: {value}" for name, value in before.items() if after.get(name) != value)


def _variables(server: Server, host: str) -> dict[str, str | int | None]:
    """The inventory variables for a line. `host`: of several addresses, the one for `zkprov_address`, if the server has it."""
    line = server.canonical
    main = line.address_at(printed(host))
    further = [str(address) for address in line.addresses if address != main]
    variables: dict[str, str | int | None] = {
        "zkprov_address": main.host,
        "zkprov_quorum_port": main.quorum_port,
        "zkprov_election_port": main.election_port,
        "zkprov_further_addresses": str(further),
    }
    if line.client:
        variables["zkprov_client_port"] = line.client.port
        variables["zkprov_client_host"] = line.client.host
    return variables


def suggest_without_data(moved: Moved, host: InventoryHost | None) -> Suggestions:
    if moved.server.canonical == moved.to.canonical:
        return (Verb.REPLACE_NODE.suggest(moved.host, same_host=True, purpose="starts it on its new, empty disk"),)
    # `--same-host` would keep the address in the configuration
    has_other_role = host is not None and host.role is not moved.to.role
    return remove_and_add(moved.host, moved.to.role if has_other_role else None, "then adds it at its new address")


def move_notes(moved: Moved) -> tuple[str, ...]:
    notes = []
    if (endpoint := _new_client_endpoint(moved)) is not None:
        notes.append(f"add {endpoint} to the connection strings of clients: {moved.host} moves there")
    if len(moved.to.addresses) < len(moved.server.addresses):
        notes.append(f"{moved.host} keeps {len(moved.to.addresses)} of its {len(moved.server.addresses)} addresses")
    if not moved.up:
        notes.append(f"{moved.host} is down: it gets its new address in its files, and is started")
    return tuple(notes)
