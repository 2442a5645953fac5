"""Asks an ensemble and its hosts what an inventory of them says."""

from __future__ import annotations

import socket
import tempfile
from collections.abc import Iterable, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from zkprov.checks.topology import ServerStanding, Topology, topology_of
from zkprov.ensemble.ensemble import Ensemble, over_ssh
from zkprov.hosts.templates import DEFAULTS, OF_VOTERS
from zkprov.inventory.ansible import OPENINGS
from zkprov.inventory.read import read_inventory
from zkprov.inventory.validators import READERS
from zkprov.model.errors import BadInput, NotHealthyError
from zkprov.model.facts import ServerFacts
from zkprov.model.inventory import InventoryHost
from zkprov.model.members import Members
from zkprov.model.server import WILDCARDS, HostPort, Server, loopback
from zkprov.model.server_setup import HostSetup
from zkprov.observe.host.reachability import read_reachability
from zkprov.observe.host.server_setup import Wanted, read_local_setup, read_remote_setup
from zkprov.observe.target import is_local_address
from zkprov.operations.discover.values import (
    Gap,
    Member,
    for_clients,
    line_by_others,
    line_of,
    members_on_disks,
    named,
    server_on,
)

USUAL = {**DEFAULTS, **OF_VOTERS}
"""The settings that zkprov's template writes into zoo.cfg."""
MOST_OTHERS = 5
Hosts = dict[str, HostSetup]
"""Address of a host, or empty for this machine → what it shows."""


Known = tuple[Server | None, ServerFacts | None]
"""What the ports of an ensemble say about one member."""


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
    topology = topology_of(ensemble.whole_survey())
    live = topology.live if topology.live and topology.live.servers else None
    asked = [f for f in topology.survey.servers if "connect" in f.known_as]
    lines = _lines(topology, live) if live else [(None, f) for f in asked]
    reader = _Reader(ensemble, access)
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
    if not at or ensemble.tls:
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


class _Reader:
    """Reads each host once."""

    def __init__(self, ensemble: Ensemble, access: Mapping[str, Any]) -> None:
        self._ensemble, self._access = ensemble, access
        self._read: Hosts = {}
        self._ports: dict[str, frozenset[int]] = {}
        self._hosts: dict[str, InventoryHost] = {}

    def members(self, lines: Sequence[Known]) -> tuple[Member, ...]:
        with ThreadPoolExecutor(min(32, len(lines) or 1)) as pool:
            reaches = list(pool.map(lambda one: self._reach(*one), lines))
            known = list(pool.map(lambda one: one[0] is None or bool(_addresses(one[0].address.host)), lines))
        ports = [_ports_of(*one) for one in lines]
        self._read_hosts(
            [one for one, ok in zip(zip(reaches, ports, strict=True), known, strict=True) if ok or _addresses(one[0])]
        )
        reaches = self._by_members(reaches)
        self._read_hosts(list(zip(reaches, ports, strict=True)))
        found = []
        for (line, facts), reach, resolves in zip(lines, reaches, known, strict=True):
            host = self._read[reach]
            setup = server_on(host, line, facts.client if facts else None)
            found.append(Member("", line, facts, reach, not resolves and bool(reach), host, setup))
        return tuple(found)

    def _reach(self, line: Server | None, facts: ServerFacts | None) -> str:
        """The address of a member's host: that of its server line, unless it answered at another one. Empty for this machine."""
        answered = facts.client.host if facts and facts.client and facts.up else ""
        written = line.address.host if line and line.address.host not in WILDCARDS else ""
        asked = facts.client.host if facts and facts.client else ""
        at = written if written and (not answered or _addresses(written) & _addresses(answered)) else answered or asked
        return "" if not self._access and any(map(is_local_address, _addresses(at))) else at

    def _by_members(self, reaches: Sequence[str]) -> list[str]:
        """The same, with the addresses that the other members have for names that do not resolve here."""
        names = [at for at in reaches if at not in self._read]
        witness = next(
            (self._hosts[at] for at, host in self._read.items() if at in self._hosts and not host.problem), None
        )
        if not names or witness is None:
            return list(reaches)
        (answer,) = read_reachability(self._ensemble.connections, [(witness, ())], names)
        known = {name: next((a for a in found if not loopback(a)), name) for name, found in answer.names.items()}
        return [known.get(at, at) if at in names else at for at in reaches]

    def _read_hosts(self, wanted: Sequence[tuple[str, frozenset[int]]]) -> None:
        """Read each host, with the servers that listen on these ports."""
        ports = dict(self._ports)
        for at, some in wanted:
            ports[at] = ports.get(at, frozenset()) | some
        missing = [at for at in ports if ports[at] != self._ports.get(at)]
        self._ports = ports
        remote = [at for at in missing if at]
        if "" in missing:
            self._read[""] = read_local_setup(Wanted(ports[""]))
        if not self._access:
            what = HostSetup(problem="--ssh-user is missing", remedy="repeat this with --ssh-user USER")
            self._read |= dict.fromkeys(remote, what)
        elif remote:
            hosts = _ssh_hosts(remote, self._access)
            self._hosts |= {host.name: host for host in hosts}
            self._read |= read_hosts(self._ensemble, [(host, Wanted(ports[host.name])) for host in hosts])


def _ports_of(line: Server | None, facts: ServerFacts | None) -> frozenset[int]:
    """The ports by which a member is found among the servers of its host."""
    if line is not None:
        return frozenset(address.election_port for address in line.addresses)
    return frozenset({facts.client.port} if facts and facts.client else ())


def _addresses(host: str) -> set[str]:
    """The addresses that a name has here; none if it does not resolve."""
    try:
        return {str(found[4][0]) for found in socket.getaddrinfo(host, None, type=socket.SOCK_STREAM)}
    except (OSError, UnicodeError):
        return set()


def _ssh_hosts(addresses: Iterable[str], access: Mapping[str, Any]) -> tuple[InventoryHost, ...]:
    """The hosts as an inventory with these variables has them, so that ansible.cfg and the environment count too."""
    import yaml

    with tempfile.TemporaryDirectory(prefix="zkprov-") as folder:
        file = Path(folder) / "hosts.yml"
        file.write_text(yaml.safe_dump({"ungrouped": {"hosts": {at: dict(access) for at in addresses}}}))
        try:
            return read_inventory(str(file)).hosts
        except BadInput as bad:
            raise BadInput(bad.problem, remedy=bad.remedy.replace(str(file), "the inventory")) from None


def read_hosts(ensemble: Ensemble, wanted: Sequence[tuple[InventoryHost, Wanted]]) -> Hosts:
    """Name → what the host shows. All hosts are read at once."""
    with ThreadPoolExecutor(min(32, len(wanted) or 1)) as pool:
        found = pool.map(lambda one: _read_host(ensemble, *one), wanted)
        return dict(zip((host.name for host, _ in wanted), found, strict=True))


def _read_host(ensemble: Ensemble, host: InventoryHost, wanted: Wanted) -> HostSetup:
    if host.connection == "local":
        return read_local_setup(wanted)
    if not over_ssh(host):
        what = f"zkprov cannot read files over ansible_connection {host.connection}"
        return HostSetup(problem=what, remedy="use ssh or local")
    return read_remote_setup(ensemble.connections, host, wanted)


def _check_found(members: Sequence[Member], asked: Sequence[ServerFacts], access: Mapping[str, Any]) -> None:
    """Raises `NotHealthyError` if there is nothing to write down, with the most probable mistake."""
    if access and members and all(m.host.problem for m in members):
        first, user = members[0], access["ansible_user"]
        remedy = f"ssh {user}@{first.reach} true  must work; name another user with --ssh-user, a key with --ssh-key"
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
        topology = topology_of(ensemble.whole_survey())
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
    unseen = [
        (h, line) for h, line in lines if not there[h.name].problem and not server_on(there[h.name], line, h.client)
    ]
    there |= read_hosts(ensemble, [(host, Wanted(_ports_of(line, None))) for host, line in unseen])
    members = []
    for host, line in lines:
        facts, shown = topology.survey.by_name(host.name), there[host.name]
        reach = "" if host.connection == "local" else host.access.host if host.access else host.address
        members.append(Member(host.name, line, facts, reach, False, shown, server_on(shown, line, host.client)))
    return Found(tuple(members), live), {host.name: host for host in hosts}


def _as_listed(host: InventoryHost) -> Wanted:
    """The server that an inventory means. If its files are elsewhere, it is the only server of a host of its own."""
    ports = frozenset({host.client_port, host.quorum_port, host.election_port})
    files = tuple(dict.fromkeys((host.zoo_cfg, f"{host.config_dir}/zoo.cfg")))
    return Wanted(ports, files, alone=host.connection != "local" and not host.other_servers)


def unfit(field: str, value: Any) -> str:
    """Why a value from a host cannot be in an inventory; empty if it can.

    Ansible and zkprov would run a template in it on this machine.
    """
    texts = msgspec.json.encode(value).decode()
    if any(opening in texts for opening in OPENINGS):
        return "it contains a template"
    try:
        READERS[field](value)
    except ValueError as wrong:
        return str(wrong)
    return ""
