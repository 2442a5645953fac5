"""Decides which addresses a survey asks, and how it reads their hosts."""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from msgspec.structs import replace

from zkprov.checks.topology.identities import with_identities
from zkprov.checks.topology.topology import Topology
from zkprov.connect.tunnels import Tunnels
from zkprov.ensemble.machines.ensemble_hosts import EnsembleHosts
from zkprov.ensemble.machines.protocol import DiskReader, Machines
from zkprov.model.cluster.server import HostPort, Role
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.admin_access import AdminAccess
from zkprov.model.survey.facts import BEYOND_REPLICAS, MARKED_ABSENT, MARKED_OBSERVER, Survey
from zkprov.model.survey.ledger_entries import Retired
from zkprov.model.survey.traits import asked_by, public_text_of
from zkprov.observe.target import Target

REACH_PODS = (
    "check the nodes of the pods: zkprov needs exec and port-forward, which go from the API server to each kubelet"
)


class SurveyTargets:
    def __init__(self, hosts: EnsembleHosts, machines: Machines, tunnels: Tunnels) -> None:
        self._hosts = hosts
        self._machines = machines
        self._tunnels = tunnels
        self._followed: tuple[HostPort, ...] = ()
        """With `--connect`, the addresses of the members that a watch has seen."""

    @property
    def ensemble_name(self) -> str:
        return self._hosts.inventory.ensemble

    def of_hosts(self, names: Sequence[str] | None) -> list[Target]:
        """The hosts in `names` (None: all of the inventory), and the addresses of `--connect`."""
        if names is None:
            self._hosts.renew()
        read_disk = self._machines.disk_reader()
        hosts = [host for host in self._hosts.inventory.hosts if names is None or host.name in names]
        targets = [self._of_host(self._hosts.located(host), read_disk) for host in hosts]
        endpoints = dict.fromkeys((*self._hosts.endpoints, *self._followed))
        return targets + [Target(str(at), at, known_as=("connect",)) for at in endpoints]

    def follow(self, topology: Topology) -> None:
        """With `--connect`, later surveys ask these members too, so that a watch outlasts a move to other hosts.

        If none of them was a member before, they are another ensemble at the former addresses, which is not followed.
        """
        seen = [facts.client for facts in topology.members if facts.serving or facts.client in self._followed]
        is_same_ensemble = not self._followed or not set(seen).isdisjoint(self._followed)
        if self._hosts.endpoints and is_same_ensemble:
            self._followed = tuple(filter(None, seen))

    def note_members(self, topology: Topology) -> bool:
        """Returns whether the next survey reaches a host in another way, now that it is known as a member or as none."""
        return self._tunnels.note_members(facts.client for facts in topology.members if facts.client)

    def of_retired(self, retired: Sequence[Retired]) -> list[Target]:
        """The former addresses of retired servers, except those that a host of the inventory has now."""
        in_use = {host.client for host in self._hosts.inventory.hosts}
        return [
            Target(f"{server.host} (retired {server.id})", server.client, known_as=("retired",))
            for server in retired
            if server.client is not None and server.fate != "destroyed" and server.client not in in_use
        ]

    def identify(self, survey: Survey) -> Survey:
        """The survey of these targets, in which hosts are matched with the members that do not answer."""
        hosts = [self._hosts.located(host) for host in self._hosts.inventory.hosts]
        return with_identities(replace(survey, zones={host.name: host.zone for host in hosts if host.zone}), hosts)

    def _of_host(self, host: InventoryHost, read_disk: DiskReader) -> Target:
        if host.found_beside:
            self._tunnels.add(host)
        is_tunneled = host.client in self._tunnels
        # With TLS, a tunnel or published ports, the configuration may not name the address that zkprov connects to.
        is_hidden = host.posture.clients or is_tunneled or host.has_image
        return Target(
            host.name,
            host.client,
            host.admin,
            known_as=_known_as(host),
            disk=partial(read_disk, host),
            address=host.server_address if is_hidden else None,
            tunnel_host=(host.access.host if host.access else host.address) if is_tunneled else "",
            is_recreated=host.is_pod and not host.is_absent,
            has_container=host.has_image,
            asked=frozenset((name, public_text_of(name, text)) for name, text in asked_by(host).items()),
            how_to_reach=REACH_PODS if host.is_pod else "",
            is_isolated=host.is_pod,
            admin_access=AdminAccess.of(host.effective),
            disk_here=host.is_local,
        )


def _known_as(host: InventoryHost) -> tuple[str, ...]:
    if not host.is_absent:
        return ("inventory", MARKED_OBSERVER) if host.role is Role.OBSERVER else ("inventory",)
    return ("inventory", MARKED_ABSENT, BEYOND_REPLICAS) if host.is_pod else ("inventory", MARKED_ABSENT)
