"""Collects the traits of a server: from its answers, its process, its sockets, and the files with which it has started."""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from zkprov.checks.topology.server_reports import reported_release
from zkprov.checks.topology.topology import Topology, release_of
from zkprov.model.cluster.server import Server
from zkprov.model.config.jvm_flags import Flags
from zkprov.model.config.system_properties import common_properties
from zkprov.model.host.disk_facts import Disk
from zkprov.model.host.jvm import Jvm
from zkprov.model.release.release import Release
from zkprov.model.survey.facts import ServerFacts
from zkprov.model.survey.listening import ADMIN, CLIENT, METRICS, PORTS, SECURE, Listener, listener_at, listener_of
from zkprov.model.survey.traits import (
    FURTHER_PORTS,
    RELEASE,
    Reach,
    flag_traits,
    heap_trait,
    setting_traits,
    with_default_settings,
)

_PORT_SETTINGS = {
    CLIENT: ("clientPort", ""),
    SECURE: ("secureClientPort", ""),
    ADMIN: ("admin.serverPort", "8080"),
    METRICS: ("metricsProvider.httpPort", "7000"),
}
"""Key of `PORTS` → the setting with its number, and the default."""


class Profile(NamedTuple):
    """`traits`: see `model.survey.traits`. `unseen`: why the server may have more flags; empty if it has none."""

    traits: Mapping[str, str]
    release: Release | None = None
    unseen: str = ""


def running_profile(facts: ServerFacts, jvm: Jvm | None = None, line: Server | None = None) -> Profile:
    """`jvm`: adds its sockets, its other flags, and the values that a survey hides. `line`: for a server that is no member yet."""
    release = reported_release(facts)
    in_force = setting_traits(facts.conf.value.settings if facts.conf.value else {})
    disk = facts.disk.value
    if disk is None or not disk.settings:
        return Profile(in_force, release, "its host was not read")

    jvm = jvm or Jvm()
    flags = disk.flags or Flags(unseen="its process is not visible")
    traits = with_default_settings(setting_traits(disk.real_settings) | in_force)
    traits |= common_properties(flags.properties | jvm.properties, disk.real_settings)
    traits |= flag_traits((*flags.java, *(jvm.flags or ())))
    if not flags.unseen:
        traits |= heap_trait(flags.java, jvm.memory_kb)
    if release:
        traits[RELEASE] = str(release)
    if line := line or _line_on(disk):
        by_sockets = _ports_by_sockets(jvm, line, disk.effective) if jvm.listeners else {}
        traits |= by_sockets or ports_by_settings(line, disk.effective, release)
    return Profile(traits, release, flags.unseen)


def of_running_voters(topology: Topology, jvms: Mapping[str, Jvm], without: str = "") -> dict[str, Profile]:
    """Name of the server → its profile."""
    return {
        facts.name: running_profile(facts, jvms.get(facts.name))
        for facts in running_members(topology)
        if facts.name != without and topology.member_id(facts) in topology.live_voters
    }


def running_members(topology: Topology) -> list[ServerFacts]:
    return [facts for facts in topology.members if facts.serving or (facts.disk.value and facts.disk.value.flags)]


def listeners_of(topology: Topology) -> dict[str, Listener]:
    """Name → where it listens, for each member whose zoo.cfg was read."""
    return {
        facts.name: listener_of(disk, reported_release(facts) or Release.read(release_of(topology)))
        for facts in topology.members
        if (disk := facts.disk.value) and disk.start_config
    }


def _line_on(disk: Disk) -> Server | None:
    return disk.start_config.members.get(disk.my_id) if disk.start_config and disk.my_id is not None else None


def ports_by_settings(line: Server, settings: Mapping[str, str], release: Release | None) -> dict[str, str]:
    addresses = listener_at(line, settings, release).addresses
    return {key: Reach.of(addresses.get(key)) for key in PORTS}


def _ports_by_sockets(jvm: Jvm, line: Server, settings: Mapping[str, str]) -> dict[str, str]:
    """A port with a random number does not count, because Java opens one for local monitoring."""
    reaches: dict[str, Reach] = {}
    for address, port in sorted(jvm.listeners, key=lambda listener: Reach.of(listener[0]).width):
        reaches[str(port)] = Reach.of(address)

    numbers = {key: settings.get(*setting) for key, setting in _PORT_SETTINGS.items()}
    numbers |= {key: str(part.port) for key, part in ((CLIENT, line.client), (SECURE, line.secure)) if part}
    traits: dict[str, str] = {key: reaches.pop(number, Reach.CLOSED) for key, number in numbers.items()}

    between_servers = {str(port) for address in line.addresses for port in (address.quorum_port, address.election_port)}
    between_servers.add(settings.get("observerMasterPort", ""))
    further = [port for port, reach in reaches.items() if port not in between_servers and reach is not Reach.LOOPBACK]
    traits[FURTHER_PORTS] = ", ".join(port for port in sorted(further, key=int) if int(port) < jvm.first_random_port)
    return traits
