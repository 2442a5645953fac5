"""Surveys the ensemble, tests the new hosts, and plans to add them."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from difflib import get_close_matches
from functools import partial

import msgspec

from zkprov.checks.changes.inventory_mismatch import inventory_mismatches
from zkprov.checks.cluster.topology import release_of, topology_of
from zkprov.checks.health import Health
from zkprov.checks.verdict import first_stop
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.hosts.preflight import run_preflight
from zkprov.ensemble.hosts.reachability import members_on_hosts
from zkprov.ensemble.hosts.server_files import render_joiner
from zkprov.ensemble.operator import new_provenance
from zkprov.ensemble.surveys.steady_health import steady_health
from zkprov.model.cluster.server import Role, Server
from zkprov.model.errors import BadInput, NotHealthyError
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.operations.add_node.from_members import take_from_members
from zkprov.operations.add_node.members_release import refuse_without_archive, take_members_release
from zkprov.operations.add_node.plan import AddRequest, plan_add
from zkprov.plan.plan import Options, Plan, Refusal
from zkprov.plan.refusals import AGAIN, as_command
from zkprov.plan.server_lines import line_notes


def request_add(
    ensemble: Ensemble, names: Sequence[str], options: Options, made_by: str | None = None
) -> Plan | Refusal:
    """Plan to add the named hosts. Raises BadInput if a host is unknown or named twice."""
    hosts = tuple(host_to_add(ensemble, name) for name in names)
    if len(set(names)) != len(names):
        raise BadInput("a host is named twice", place=" ".join(names), remedy="name each host once")
    for host in hosts:
        check_resolves(ensemble, host)
    request = AddRequest(new_provenance(ensemble, made_by), options, hosts)
    health = steady_health(ensemble)
    plan = plan_add(health, ensemble.inventory, request)
    return plan if isinstance(plan, Refusal) else with_preflight(ensemble, plan, health, request.command)


def hosts_to_add(ensemble: Ensemble) -> tuple[str, ...]:
    """The inventory hosts that are not members. Raises NotHealthyError if no server reports the configuration."""
    live = topology_of(ensemble.survey()).live
    if live is None:
        remedy = "zkprov status  for a new ensemble: zkprov bootstrap"
        raise NotHealthyError("no server reports the configuration", place=ensemble.inventory.ensemble, remedy=remedy)
    members = {host.name for host, _ in members_on_hosts(ensemble, "", live)}
    return tuple(h.name for h in ensemble.inventory.hosts if h.name not in members)


def role_of(ensemble: Ensemble, names: Sequence[str]) -> Role:
    """The `zkprov_role` of the named hosts. Raises BadInput if they differ, because a plan has one role."""
    roles = {name: host_to_add(ensemble, name).role for name in names}
    if len(set(roles.values())) > 1:
        what = ", ".join(f"{name} will be {role}" for name, role in list(roles.items())[:20])
        remedy = "add them separately, or set --role"
        raise BadInput(f"the hosts have different roles: {what}", place=ensemble.inventory.path, remedy=remedy)
    return next(iter(roles.values()), Role.PARTICIPANT)


def with_preflight(ensemble: Ensemble, plan: Plan, health: Health, command: str) -> Plan | Refusal:
    """Check every joiner as the first step would. The plan notes what could not be checked.

    `command`: what to type again after a refusal
    """
    release = release_of(health.topology)
    joiners = [
        (j.host, j.server, partial(render_joiner, ensemble, j.host, j.server, plan.base, release)) for j in plan.joiners
    ]
    return check_ready(ensemble, plan, health, joiners, command)


def check_ready(
    ensemble: Ensemble,
    plan: Plan,
    health: Health,
    joiners: Iterable[tuple[str, Server, Callable[[], Mapping[str, str]]]],
    command: str,
) -> Plan | Refusal:
    """`joiners`: the host and the server line of each, and a function that renders its files."""
    notes: list[str] = []
    for host, server, render in joiners:
        notes += take_members_release(ensemble, host, health.topology)
        if refusal := refuse_without_archive(ensemble, host, command):
            return refusal
        gates = run_preflight(ensemble, health.topology, host, plan.base, server, frozenset(plan.stay_down))
        if gate := first_stop(gates):
            evidence = tuple(str(e) for e in gate.evidence)
            headline = f"{host} and the members are not ready for each other."
            return Refusal("R8", headline, evidence, (as_command(gate.remedy), (command, AGAIN)), exit_code=4)
        notes += [f"{gate.gate}: {e}" for gate in gates for e in (*gate.evidence, *gate.warnings)]
        notes += line_notes(host, server, health.topology)
        notes += take_from_members(ensemble, host, health.topology, render)
    notes += inventory_mismatches(health.topology, ensemble.inventory.hosts)
    return msgspec.structs.replace(plan, notes=(*plan.notes, *filter(None, dict.fromkeys(notes))))


def host_to_add(ensemble: Ensemble, name: str) -> InventoryHost:
    """The inventory host with this name. Raises `BadInput` if there is none, and never proposes a member instead."""
    inventory = ensemble.inventory
    found = inventory.host(name)
    if found is not None:
        return found
    try:
        near = get_close_matches(name, hosts_to_add(ensemble), 1)
    except NotHealthyError:
        near = []  # the members are unknown
    add = f"add {name} to {inventory.path}: {_example_line(inventory, name)}"
    remedy = f"did you mean {near[0]}? If not, {add}" if near else add
    raise BadInput(f"no host {name!r}", place=inventory.path, remedy=remedy)


def _example_line(inventory: Inventory, name: str) -> str:
    """A line for a new host, with the addresses that the other hosts have."""
    reached_at = [(host, host.access.host if host.access else host.address) for host in inventory.hosts]
    values = {}
    if any(address != host.name for host, address in reached_at):
        values["ansible_host"] = "ADDRESS"
    if any(address != host.address for host, address in reached_at):
        by_name = all(host.address == host.name for host in inventory.hosts)
        values["zkprov_address"] = name if by_name else "ADDRESS"
    if inventory.path.endswith((".yml", ".yaml")):
        return f"{name}: {{{', '.join(f'{key}: {value}' for key, value in values.items())}}}"
    return " ".join((name, *(f"{key}={value}" for key, value in values.items())))


def named_host(inventory: Inventory, name: str) -> InventoryHost:
    """The inventory host with this name. Raises `BadInput` if there is none, and never proposes another one."""
    found = inventory.host(name)
    if found is None:
        remedy = f"add {name} to {inventory.path}: {_example_line(inventory, name)}\nzkprov status  shows all servers"
        raise BadInput(f"no host {name!r}", place=inventory.path, remedy=remedy)
    return found


def check_resolves(ensemble: Ensemble, host: InventoryHost) -> None:
    if host.tunnel:
        return  # only the far end of the tunnel must resolve its name
    try:
        ensemble.machines.resolve(host.address)
    except (OSError, UnicodeError) as error:
        what = f"{host.address} does not resolve: {getattr(error, 'strerror', None) or error}"
        remedy = "set its ansible_host or zkprov_address in the inventory, or correct your DNS"
        raise NotHealthyError(what, place=host.name, remedy=remedy) from None
