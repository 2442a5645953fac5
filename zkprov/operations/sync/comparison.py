"""Compares the members with the inventory: which hosts must join, leave, move or change their role, and the release."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import NamedTuple

import msgspec

from zkprov.checks.changes.removed_servers import can_finish_removal
from zkprov.checks.cluster.client_ports import lines_take_client_port
from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.topology.releases import running_releases
from zkprov.checks.topology.topology import Topology
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server, is_ip_address
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.release.release import Release
from zkprov.operations.set_address.plan import member_on_disk, wanted_line
from zkprov.plan.plan import Moved


class HostedMember(NamedTuple):
    """A member, and its host in the inventory."""

    host: InventoryHost
    server: Server
    serves: bool


class Comparison(msgspec.Struct, frozen=True, kw_only=True):
    """How the members differ from the inventory. The files on their hosts are compared separately."""

    members: tuple[HostedMember, ...]
    missing: tuple[Server, ...]
    """The members without a host. A sync removes them with `--dead`, and is refused otherwise."""
    new_hosts: tuple[InventoryHost, ...]
    """The present hosts that have no member."""
    moved: tuple[Moved, ...]
    never_stopped: tuple[str, ...]
    """The absent hosts whose server was removed, but not stopped."""
    release: Release | None
    """The release that the members must change to; None if they keep theirs."""

    @property
    def staying(self) -> tuple[HostedMember, ...]:
        return tuple(member for member in self.members if not member.host.is_absent)

    @property
    def leaving(self) -> tuple[HostedMember, ...]:
        return tuple(member for member in self.members if member.host.is_absent)

    @property
    def restartable_hosts(self) -> list[InventoryHost]:
        """The hosts of the members, except those that are down and leave."""
        return [member.host for member in self.members if member.serves or not member.host.is_absent]

    def becoming(self, role: Role) -> tuple[HostedMember, ...]:
        """The members that stay, and must change to this role."""
        return tuple(member for member in self.staying if member.host.role is role and member.server.role is not role)

    @property
    def excused(self) -> frozenset[int]:
        """The members that need not answer, because the sync removes them, or starts them at a new address."""
        leaving = {member.server.id for member in self.leaving if not member.serves}
        leaving |= {server.id for server in self.missing}
        return frozenset(leaving | {moved.server.id for moved in self.moved if not moved.up})

    @property
    def does_more_than_remove(self) -> bool:
        changes_roles = any(self.becoming(role) for role in Role)
        return changes_roles or bool(self.new_hosts or self.moved) or self.release is not None

    @property
    def differs(self) -> bool:
        return self.does_more_than_remove or bool(self.leaving or self.missing or self.never_stopped)


def hosted_members(topology: Topology, live: Members, hosts: Sequence[InventoryHost]) -> dict[str, Server]:
    """Host → its member: by what its server answers, by its address, or else by its disk, if it has a new address."""
    members = {}
    for host in hosts:
        facts = topology.survey.by_name(host.name)
        server = topology.member_on(host)
        if server is None and facts is not None and facts.disk.value is not None:
            server = member_on_disk(facts.disk.value, host, live, is_up=facts.up)
        if server is not None:
            members[host.name] = server
    return members


def compare(
    topology: Topology, inventory: Inventory, members: Mapping[str, Server], release: Release | None
) -> Comparison:
    """`members`: host → its member. `release`: the one that the inventory names, if it names one."""
    hosted = tuple(_hosted(topology, host, members[host.name]) for host in inventory.hosts if host.name in members)
    staying = [member for member in hosted if not member.host.is_absent]
    takes_port = lines_take_client_port(topology)
    moves = (
        wanted_move(member, inventory, topology.survey.disk(member.host.name), takes_client_port=takes_port)
        for member in staying
    )
    hosted_ids = {server.id for server in members.values()}
    keeps_release = set(running_releases(topology).values()) <= {release}
    return Comparison(
        members=hosted,
        missing=tuple(server for server in topology.live_servers if server.id not in hosted_ids),
        new_hosts=tuple(host for host in inventory.present_hosts if host.name not in members),
        moved=tuple(moved for moved in moves if moved is not None),
        never_stopped=tuple(name for name in _never_stopped(topology, inventory) if name not in members),
        release=None if keeps_release else release,
    )


def _hosted(topology: Topology, host: InventoryHost, server: Server) -> HostedMember:
    facts = topology.member(server.id)
    return HostedMember(host, server, serves=facts is not None and facts.serving)


def _never_stopped(topology: Topology, inventory: Inventory) -> Iterator[str]:
    ledger = ledger_in(topology)
    for retired in ledger.retired if ledger else ():
        host = inventory.host(retired.host)
        if host is not None and host.is_absent and can_finish_removal(topology, retired):
            yield host.name


def wanted_move(
    member: HostedMember, inventory: Inventory, disk: Disk | None, *, takes_client_port: bool = False
) -> Moved | None:
    """The change of the member's line that the inventory asks for; None if there is none."""
    server = member.server
    host = member.host
    if _keeps_host_of_line(member, inventory):
        host = msgspec.structs.replace(host, address=server.address.host)
    # a new line would start a member that is down
    wanted = wanted_line(server, host, disk, takes_client_port=takes_client_port and member.serves)
    if keeps_plain_port(member):
        wanted = msgspec.structs.replace(wanted, client=server.client)
    if wanted.canonical == server.canonical:
        return None
    return Moved(host=host.name, server=server, to=wanted, up=member.serves)


def _keeps_host_of_line(member: HostedMember, inventory: Inventory) -> bool:
    """Whether the inventory only says how to reach the host, and the line may have another name for the same address.

    Without `zkprov_address`, only two different IP addresses are a difference.
    """
    in_line = [address.host for address in member.server.addresses]
    if inventory.sets(member.host, "address") or member.host.address in in_line:
        return False
    return not all(map(is_ip_address, (*in_line, member.host.address)))


def keeps_plain_port(member: HostedMember) -> bool:
    """Whether the member has its plain port on more addresses than its TLS mode allows.

    ZooKeeper cannot narrow the address of a port that it listens on, so that is no difference which a sync could correct.
    """
    present = member.server.client
    wanted = member.host.client_part
    if not member.host.posture.clients or present is None or wanted is None:
        return False
    return present.port == wanted.port and present.host != wanted.host
