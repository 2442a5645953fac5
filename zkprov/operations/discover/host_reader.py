"""Reaches the host of each member, by its name if possible, and finds the member's process there."""

from __future__ import annotations

import tempfile
from collections.abc import Iterable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any

from zkprov.connect.names import addresses_of
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.machines import over_ssh
from zkprov.inventory.read import read_inventory
from zkprov.model.cluster.server import WILDCARDS, HostPort, Server, loopback
from zkprov.model.errors import BadInput, NotHealthyError
from zkprov.model.host.server_setup import HostSetup, ServerSetup
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import ServerFacts
from zkprov.observe.host.server_setup import Wanted, read_local_setup, read_remote_setup
from zkprov.observe.target import is_local_address
from zkprov.operations.discover.matching import matching_servers
from zkprov.operations.discover.values import Member, is_ip, runs_member

Hosts = dict[str, HostSetup]
"""Name or address of a host, or empty for this machine → what it shows."""
Known = tuple[Server | None, ServerFacts | None]
"""What the ports of an ensemble say about one member."""
NO_SSH = HostSetup(problem="--ssh-user is missing", remedy="repeat this with --ssh-user USER")


class HostReader:
    """Reads a host again only if more is wanted from it.

    `access`: Ansible's variables for SSH; if it is empty, only this machine is read.
    """

    def __init__(self, ensemble: Ensemble, access: Mapping[str, Any]) -> None:
        self._ensemble = ensemble
        self._access = access
        self._read: Hosts = {}
        self._wanted: dict[str, Wanted] = {}
        self._hosts: dict[str, InventoryHost] = {}

    def members(self, known: Sequence[Known]) -> tuple[Member, ...]:
        """Raises `NotHealthyError` if several processes of a host look like one member."""
        with ThreadPoolExecutor(min(32, len(known) or 1)) as pool:
            ways = list(pool.map(lambda one: self._ways_to(*one), known))
            resolves = list(pool.map(lambda one: one[0] is None or bool(addresses_of(one[0].address.host)), known))
        wanted = [wanted_for(*one) for one in known]
        reaches = self._read_by_first_way(ways, wanted)
        by_members = self._addresses_by_members([at for at in reaches if self._failed(at) and not addresses_of(at)])
        reaches = [by_members.get(at, at) for at in reaches]
        self._read_hosts(zip(reaches, wanted, strict=True))
        found = []
        for (line, facts), reach, here in zip(known, reaches, resolves, strict=True):
            host = self._read[reach]
            setup = only_server(reach or "this machine", host, line, facts.client if facts else None)
            tunnel = bool(reach) and not (here and addresses_of(reach))
            found.append(Member("", line, facts, reach, tunnel, host, setup))
        return tuple(found)

    def _ways_to(self, line: Server | None, facts: ServerFacts | None) -> list[str]:
        """The names and addresses by which SSH may reach a member's host, the best first. Empty text for this machine.

        A name is tried even if it does not resolve here: `~/.ssh/config` may have a `ProxyJump` or a `HostName` for it.
        """
        written = line.address.host if line and line.address.host not in WILDCARDS else ""
        asked = facts.client.host if facts and facts.client else ""
        if not (facts and facts.up):
            ways = [self._read_with(line), written or asked]
        elif addresses_of(written) & addresses_of(asked):
            ways = sorted([written, asked], key=is_ip)
        else:
            ways = [asked, "" if addresses_of(written) else written]
        ways = list(dict.fromkeys(filter(None, ways))) or [""]
        if not self._access:
            return ["" if any(map(is_local_address, addresses_of(ways[0]))) else ways[0]]
        return ways

    def _read_with(self, line: Server | None) -> str:
        """The name by which the host of this member was read before its line was known; empty if it was not."""
        for name, host in self._read.items():
            if line and any(runs_member(one, line) for one in host.servers):
                return name
        return ""

    def _read_by_first_way(self, ways: Sequence[Sequence[str]], wanted: Sequence[Wanted]) -> list[str]:
        """For each member, the first way that works; otherwise the first one."""
        for number in range(max(map(len, ways), default=0)):
            untried = [
                (own[number], what)
                for own, what in zip(ways, wanted, strict=True)
                if number < len(own) and all(map(self._failed, own[:number]))
            ]
            self._read_hosts(untried)
        return [next((at for at in own if not self._failed(at)), own[0]) for own in ways]

    def _failed(self, at: str) -> bool:
        return bool(self._read[at].problem)

    def _addresses_by_members(self, names: Sequence[str]) -> dict[str, str]:
        """Name → the address that it has on the host of another member."""
        witness = next((host for at, host in self._hosts.items() if not self._failed(at)), None)
        if not names or witness is None:
            return {}
        (answer,) = self._ensemble.machines.reachability([(witness, ())], list(names))
        return {name: next((a for a in found if not loopback(a)), name) for name, found in answer.names.items()}

    def _read_hosts(self, wanted: Iterable[tuple[str, Wanted]]) -> None:
        before = dict(self._wanted)
        for at, more in wanted:
            known = self._wanted.get(at, more)
            self._wanted[at] = Wanted(known.ports | more.ports, names=known.names | more.names)
        missing = [at for at in self._wanted if self._wanted[at] != before.get(at)]
        remote = [at for at in missing if at]
        if "" in missing:
            self._read[""] = read_local_setup(self._wanted[""])
        if not self._access:
            self._read |= dict.fromkeys(remote, NO_SSH)
        elif remote:
            hosts = _ssh_hosts(remote, self._access)
            self._hosts |= {host.name: host for host in hosts}
            self._read |= read_hosts(self._ensemble, [(host, self._wanted[host.name]) for host in hosts])


def wanted_for(line: Server | None, facts: ServerFacts | None) -> Wanted:
    """The ports and names by which a member is found among the servers of its host."""
    clients = [facts.client] if facts and facts.client else []
    places = [HostPort(at.host, at.election_port) for at in line.addresses] if line else clients
    return Wanted(frozenset(at.port for at in places), names=frozenset(at.host for at in (*places, *clients)))


def only_server(name: str, host: HostSetup, line: Server | None, client: HostPort | None) -> ServerSetup | None:
    """The process that is this member, if one runs. Raises `NotHealthyError` if it is unknown which one that is."""
    found = matching_servers(host, line, client)
    if len(found) > 1:
        member = f"server {line.id}" if line else f"the server at {client}"
        processes = "; ".join(f"pid {one.pid} of {one.user}, on {one.zoo_cfg}" for one in found)
        remedy = "stop the process that is not the member, then repeat this command"
        raise NotHealthyError(f"{len(found)} processes look like {member}: {processes}", place=name, remedy=remedy)
    return found[0] if found else None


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
    return read_remote_setup(ensemble.machines.connections, host, wanted)
