"""Finds the inventories that no sync can reach. Each gets one error, before anything is planned."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

from zkprov.checks.blocker import Blocker
from zkprov.checks.silence.leader_count import is_certainly_out
from zkprov.checks.topology.topology import Topology
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.errors import BadInput
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.host_line import host_line
from zkprov.model.inventory.hosts import ABSENT, STATE, Inventory, InventoryHost
from zkprov.model.release.release import Release
from zkprov.model.rules import Rule
from zkprov.model.security.tls_mode import TlsMode
from zkprov.model.suggestion import Suggestion, manual_step, only_if
from zkprov.model.text.shell import is_plain_name
from zkprov.operations.sync.traits import COMMAND, sync_command
from zkprov.plan.rules.refusals import AFTER_THAT, AGAIN


def check_one_tls_mode(inventory: Inventory) -> None:
    """Raises `BadInput` if only some of the present hosts should use TLS with each other."""
    hosts = inventory.present_hosts
    if len({host.posture.quorum for host in hosts}) > 1:
        modes = _grouped({host.name: str(host.posture) for host in hosts})
        remedy = "set zkprov_posture once, for the whole group"
        raise BadInput(f"the hosts have different TLS modes: {modes}", place=inventory.path, remedy=remedy)


def one_release(inventory: Inventory, releases: Mapping[str, str]) -> Release | None:
    """The release of all present hosts; None if the inventory names none. Raises `BadInput` if it names several.

    `releases`: host → its release in the inventory, or an empty text
    """
    named = {name: release for name, release in releases.items() if release}
    distinct = {Release.parse(release, place=f"{inventory.path}: zkprov_release") for release in named.values()}
    if len(distinct) > 1:
        remedy = "set zkprov_release once, for the whole group; a sync tries it on one member first"
        raise BadInput(f"the hosts have different releases: {_grouped(named)}", place=inventory.path, remedy=remedy)
    return next(iter(distinct), None)


def _grouped(values: Mapping[str, str]) -> str:
    """Host → value in words, such as `3.8.6 on zk1; 3.9.5 on zk2, zk3`."""
    hosts = defaultdict[str, list[str]](list)
    for name, value in values.items():
        hosts[value].append(name)
    return "; ".join(f"{value} on {', '.join(names)}" for value, names in hosts.items())


def check_members_fit(inventory: Inventory, live: Members, members: Mapping[str, Server]) -> None:
    """Raises `BadInput` if the inventory asks for what cannot change on a member. `members`: host → its member."""
    hosts_by_id: dict[int, str] = {}
    for host in inventory.hosts:
        server = members.get(host.name)
        if server is None:
            continue
        place = f"{inventory.path}: {host.name}"
        if other := hosts_by_id.get(server.id):
            remedy = "use one host for each server, and check their addresses and folders"
            raise BadInput(f"{other} and {host.name} both have server {server.id}", place=place, remedy=remedy)
        hosts_by_id[server.id] = host.name

        if host.id not in (None, server.id):
            problem = f"zkprov_id is {host.id}, but its server has the id {server.id}, which cannot change"
            raise BadInput(problem, place=place, remedy=f"set zkprov_id: {server.id}")
        _check_seat(host, server, live, place)


def _check_seat(host: InventoryHost, server: Server, live: Members, place: str) -> None:
    remains_voter = server.votes and host.role is Role.PARTICIPANT and not host.is_absent
    if not remains_voter:
        return
    seat = live.seat(server.id)
    group = seat.group if seat else None
    weight = seat.weight if seat else 1
    if host.quorum_group in (None, group) and host.quorum_weight in (None, weight):
        return
    present = "in no group" if seat is None else f"in group {group} with weight {weight}"
    raise BadInput(
        f"its server votes {present}, and a sync cannot change the group or weight of a voter",
        place=place,
        remedy="correct zkprov_quorum_group and zkprov_quorum_weight; to change them, make it an observer in between",
    )


def refuse_missing_members(
    topology: Topology, inventory: Inventory, without_host: Sequence[Server], dead: Mapping[int, str]
) -> Blocker | None:
    """Refuse a sync if a member has no host, and is not among the `dead`. Its line may have been deleted by mistake."""
    missing = [server for server in without_host if server.id not in dead]
    if not missing:
        return None

    ids = ", ".join(str(server.id) for server in missing)
    subject = f"server {ids} is a member" if len(missing) == 1 else f"servers {ids} are members"
    lines = [manual_step(f"add to {inventory.path}: {_line_for(server, inventory)}") for server in missing]
    down = {server.id: "WHY" for server in missing if is_certainly_out(topology, server.id)}
    destroyed = "its host is destroyed" if len(down) == 1 else "their hosts are destroyed"
    return Blocker(
        rule=Rule.NONE,
        what=f"{subject}, but missing from the inventory",
        evidence=(*(server.line for server in missing), "a sync never removes a member that is only missing"),
        next=(
            *lines,
            manual_step(f"to remove a member, also give its host {STATE}: {ABSENT}"),
            Suggestion(sync_command(dead), AFTER_THAT),
            *(only_if(f"{destroyed} (WHY: how you know)", sync_command({**dead, **down})) if down else ()),
        ),
        code=ExitCode.WRONG_USAGE,
    )


def _line_for(server: Server, inventory: Inventory) -> str:
    """The host of this member, with the variables in which it differs from the first host of the inventory."""
    model = inventory.hosts[0]
    address = server.address
    is_usable_name = address.host[:1].isalpha() and is_plain_name(address.host) and not inventory.host(address.host)
    name = address.host if is_usable_name else f"zk{server.id}"

    variables = {}
    if name != address.host:
        variables["zkprov_address" if model.is_local else "ansible_host"] = address.host
    variables["zkprov_id"] = str(server.id)
    variables |= {key: str(port) for key, port in _other_ports(server, model)}
    if not server.votes:
        variables["zkprov_role"] = str(Role.OBSERVER)
    return host_line(inventory, name, variables)


def _other_ports(server: Server, model: InventoryHost) -> Iterator[tuple[str, int]]:
    if server.client is not None and server.client.port != model.listening_port:
        yield "zkprov_client_port", server.client.port
    if server.address.quorum_port != model.quorum_port:
        yield "zkprov_quorum_port", server.address.quorum_port
    if server.address.election_port != model.election_port:
        yield "zkprov_election_port", server.address.election_port


def refuse_tls_too_early(topology: Topology, inventory: Inventory) -> Blocker | None:
    """Refuse a TLS mode in which zkprov must use TLS itself, while running servers have no port for that."""
    without_port = []
    for host in inventory.hosts:
        disk = topology.survey.disk(host.name)
        runs_without_port = disk is not None and disk.active and "secureClientPort" not in disk.settings
        facts = topology.survey.by_name(host.name)
        if host.posture.clients and runs_without_port and facts is not None and facts.srvr.value is None:
            without_port.append(host.name)
    if not without_port:
        return None
    return Blocker(
        rule=Rule.NONE,
        what="clients cannot change to TLS before the members offer it",
        evidence=(f"{', '.join(without_port)}: zoo.cfg has no secureClientPort, so zkprov cannot connect with TLS",),
        next=(
            manual_step(f"set zkprov_posture: {TlsMode.OPTIONAL} first"),
            Suggestion(COMMAND, AGAIN),
            manual_step("move your clients to TLS, and then set the TLS mode that you want"),
        ),
        code=ExitCode.WRONG_USAGE,
    )
