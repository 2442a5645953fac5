"""Asks an ensemble and its hosts what an inventory of them says."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from typing import Any, NamedTuple

import msgspec

from zkprov.checks.cluster.topology import ServerStanding, Topology, topology_of
from zkprov.ensemble.ensemble import Ensemble
from zkprov.hosts.templates import DEFAULTS, OF_VOTERS
from zkprov.inventory.ansible import OPENINGS
from zkprov.inventory.validators import READERS
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort, Server
from zkprov.model.errors import NotHealthyError
from zkprov.model.host.server_setup import HostSetup
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import ServerFacts
from zkprov.model.text.shell import shell_command
from zkprov.observe.host.server_setup import Wanted
from zkprov.operations.discover.host_reader import HostReader, Hosts, Known, only_server, read_hosts, wanted_for
from zkprov.operations.discover.matching import server_on
from zkprov.operations.discover.values import (
    Gap,
    Member,
    for_clients,
    line_by_others,
    line_of,
    members_on_disks,
    named,
)

USUAL = {**DEFAULTS, **OF_VOTERS}
"""The settings that zkprov's template writes into zoo.cfg."""
MOST_OTHERS = 5


class Found(NamedTuple):
    """`live`: the configuration; None if none could be read. `gaps`: servers that were named, but are no members."""

    members: tuple[Member, ...]
    live: Members | None
    gaps: tuple[Gap, ...] = ()


def find_members(ensemble: Ensemble, access: Mapping[str, Any]) -> Found:
    """The members of an ensemble that is known by `--connect`, each with what its host shows.

    `access`: Ansible's variables for SSH; if it is empty, only servers on this machine are read. Raises `NotHealthyError` if no server
    was found, or if every host refuses the login.
    """
    topology = topology_of(ensemble.surveys.take_patiently())
    live = topology.live if topology.live and topology.live.servers else None
    asked = [f for f in topology.survey.servers if "connect" in f.known_as]
    lines = _lines(topology, live) if live else [(None, f) for f in asked]
    reader = HostReader(ensemble, access)
    members = reader.members(lines)
    if live is None and (live := members_on_disks(m.setup for m in members)):
        # without a quorum, no server reports the others
        members = reader.members([(line, None) for line in live.servers])
    known_lines = [line_by_others(member, members) for member in members]
    if known_lines != [member.line for member in members]:
        members = reader.members([(line, m.facts) for line, m in zip(known_lines, members, strict=True)])
    _check_found(members, asked, access)
    return Found(
        _asked_again(ensemble, named(members)), live, tuple(_no_members(topology, asked)) if lines[0][0] else ()
    )


def _lines(topology: Topology, live: Members) -> list[Known]:
    return [(line, topology.member(line.id)) for line in live.servers]


def _no_members(topology: Topology, asked: Sequence[ServerFacts]) -> Iterator[Gap]:
    for facts in asked:
        if topology.standing[facts.name] is ServerStanding.MEMBER:
            continue
        if facts.up:
            yield Gap((), f"{facts.name} belongs to another ensemble", "write an inventory of its own for that one")
        else:
            yield Gap((), f"no member serves clients at {facts.name}", "check its name and port")


def _asked_again(ensemble: Ensemble, members: tuple[Member, ...]) -> tuple[Member, ...]:
    """The members, with answers of those whose client ports only their hosts have shown.

    One that is silent here, although it listens, is reached over SSH from then on.
    """
    known = [port for m in members if (port := for_clients(m).get("client_port"))]
    at = {
        m.name: HostPort(m.reach, for_clients(m).get("client_port", known[0]))
        for m in members
        if known and m.reach and not (m.facts and m.facts.up)
    }
    if not at or ensemble.credentials.uses_tls:
        return members
    with Ensemble.connected(tuple(at.values()), timeout_s=ensemble.timeout_s) as again:
        found = {f.client: f for f in again.survey().servers}
    asked = []
    for member in members:
        facts = found.get(at[member.name]) if member.name in at else member.facts
        listens = member.setup is not None and bool(member.setup.ports)
        closed = member.name in at and listens and not (facts and facts.up)
        asked.append(msgspec.structs.replace(member, facts=facts, tunnel=member.tunnel or closed))
    return tuple(asked)


def _check_found(members: Sequence[Member], asked: Sequence[ServerFacts], access: Mapping[str, Any]) -> None:
    """Raises `NotHealthyError` if there is nothing to write down, with the most probable mistake."""
    if access and members and all(m.host.problem for m in members):
        first = members[0]
        user = access["ansible_user"]
        log_in = shell_command("ssh {}@{} true", user, first.reach)
        remedy = f"{log_in}  must work; name another user with --ssh-user, a key with --ssh-key"
        remedy += "\nfor another known_hosts file: export ANSIBLE_SSH_COMMON_ARGS='-o UserKnownHostsFile=FILE'"
        raise NotHealthyError(f"no host could be read over SSH: {first.host.problem}", remedy=remedy)
    if any(m.line or m.setup or (m.facts and m.facts.up) for m in members):
        return
    reasons = "; ".join(dict.fromkeys(str(f.srvr) for f in asked))
    others = _others({m.reach or "this machine": m.host for m in members})
    remedy = "check names and ports. The client port is clientPort in zoo.cfg, usually 2181"
    if any(m.host.hostname and m.reach for m in members):
        remedy = "no server runs there: start it, or name the host of another member"
    if others:
        remedy = f"name the client port of the server that you mean. These run there: {others}"
    raise NotHealthyError(f"no ZooKeeper server answers: {reasons}", remedy=remedy)


def _others(hosts: Hosts) -> str:
    """The servers that run on these hosts and were not asked for."""
    found = [f"{name}: {other}" for name, host in hosts.items() for other in host.others]
    return "; ".join(found[:MOST_OTHERS]) + ("; …" if len(found) > MOST_OTHERS else "")


def find_hosts(ensemble: Ensemble) -> tuple[Found, dict[str, InventoryHost]]:
    """The same for an existing inventory: its hosts that are members, even where its values are wrong. Hosts without a server are left out.

    The dictionary has the host for each name.
    """
    hosts = ensemble.inventory.hosts
    with ThreadPoolExecutor(1) as pool:
        reading = pool.submit(read_hosts, ensemble, [(host, _as_listed(host)) for host in hosts])
        topology = topology_of(ensemble.surveys.take_patiently())
        there = reading.result()
    live = topology.live if topology.live and topology.live.servers else None
    live = live or members_on_disks(one for host in there.values() for one in host.servers)
    if live is None:
        problems = "; ".join(f"{name}: {host.problem}" for name, host in there.items() if host.problem)
        what = "no configuration could be read from any server" + (f"; {problems}" if problems else "")
        others = _others(there)
        remedy = (
            f"correct zkprov_config_dir. These servers run there: {others}" if others else "zkprov status  shows why"
        )
        raise NotHealthyError(what, remedy=remedy)
    lines = []
    for host in hosts:
        facts = topology.survey.by_name(host.name)
        known = next((i for i in live.ids if (f := topology.member(i)) is not None and f is facts), None)
        if (line := line_of(host, live, there[host.name], known)) is not None:
            lines.append((host, line))
    unseen = [(host, wanted_for(line, None)) for host, line in lines if _must_read_again(there[host.name], line)]
    there |= read_hosts(ensemble, unseen)
    members = []
    for host, line in lines:
        facts = topology.survey.by_name(host.name)
        shown = there[host.name]
        reach = "" if host.connection == "local" else host.access.host if host.access else host.address
        setup = only_server(host.name, shown, line, host.client)
        members.append(Member(host.name, line, facts, reach, False, shown, setup))
    return Found(tuple(members), live), {host.name: host for host in hosts}


def _must_read_again(there: HostSetup, line: Server) -> bool:
    """Whether the member has other ports or another address than the inventory says."""
    resolved = all(at.host in there.addresses for at in line.addresses)
    return not there.problem and not (resolved and server_on(there, line, None))


def _as_listed(host: InventoryHost) -> Wanted:
    """The server that an inventory means. If its files are elsewhere, it is the only server of a host of its own."""
    ports = frozenset({host.client_port, host.quorum_port, host.election_port})
    files = tuple(dict.fromkeys((host.zoo_cfg, f"{host.config_dir}/zoo.cfg")))
    alone = host.connection != "local" and not host.other_servers
    return Wanted(ports, files, alone, frozenset({host.address}))


def unfit(field: str, value: Any) -> str:
    """Why a value from a host cannot be in an inventory; empty if it can.

    Ansible and zkprov would run a template in it on this machine.
    """
    texts = msgspec.json.encode(value).decode()
    if any(opening in texts for opening in OPENINGS):
        return "it contains a template"
    try:
        READERS[field](value)
    except ValueError as error:
        return str(error)
    return ""
