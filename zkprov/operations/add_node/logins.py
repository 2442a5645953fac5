"""Reads what the gate `logins` needs: before a new server is installed, and when it runs."""

from __future__ import annotations

from collections.abc import Mapping

from zkprov.checks.security.joiner_logins import (
    NOT_NEEDED,
    MemberLogins,
    Served,
    lacking_logins,
    planned_logins,
    served_logins,
)
from zkprov.checks.topology.releases import has_logins
from zkprov.checks.topology.topology import Topology
from zkprov.checks.verdict import GateResult
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.host_files import read_jvms
from zkprov.model.cluster.server import WILDCARDS, HostPort, loopback
from zkprov.model.host.certificates import client_tls
from zkprov.model.host.jvm import Jvm
from zkprov.model.host.logins import AcceptedLogins, LoginFiles, Mechanism
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.login_names import jaas_path
from zkprov.model.security.sasl import is_true
from zkprov.model.survey.facts import Fact, FactOutcome, ServerFacts
from zkprov.operations.add_node.member_defaults import member_logins
from zkprov.operations.likeness.unit_flags import starts_by_own_command

MEMBERS_TO_ASK = 3
"""With how many members a running joiner is compared."""
_NO_LOGINS = Fact("zoo.cfg", FactOutcome.OK, AcceptedLogins(Mechanism.NONE))


def check_planned_logins(
    ensemble: Ensemble, topology: Topology, name: str, *, gets_new_disk: bool, compares_members: bool = True
) -> GateResult:
    """The gate `logins` for a host that has taken the members' settings.

    `compares_members`: False if the members get other settings for logins before the new server joins
    """
    host = ensemble.inventory_host(name)
    members = [facts for facts in topology.members if facts.name != name]
    jvms = read_jvms(ensemble, topology.survey, [name, *(facts.name for facts in members)])
    own_jvm = jvms.pop(name, Jvm())
    settings = [facts.disk.value.settings for facts in members if facts.disk.value and facts.disk.value.settings]

    of_members = member_logins(settings, tuple(jvms.values())) if compares_members else MemberLogins()
    return planned_logins(
        host,
        lacking_logins(host, of_members),
        _login_files(ensemble, host),
        has_own_start=starts_by_own_command(host, own_jvm),
        gets_new_disk=gets_new_disk,
        live=topology.live,
    )


def _login_files(ensemble: Ensemble, host: InventoryHost) -> LoginFiles | None:
    """Reads the files for the server's logins. None if the server has no JAAS file, or one that zkprov writes."""
    if not jaas_path(host.jvm_flags):
        return None
    if host.has_image:
        return LoginFiles(unknown=("its logins are not tried, because zkprov starts no trial in containers",))
    files = ensemble.machines.login_files(host)
    return ensemble.machines.login_files(host) if files.unanswered else files


def check_served_logins(ensemble: Ensemble, topology: Topology, name: str) -> GateResult:
    """The gate `logins` for a joiner that follows the leader. Without SASL and TLS, the survey has tried its only port."""
    serving = [facts for facts in topology.members if facts.serving and not facts.accepts_no_clients]
    members = [facts for facts in serving if facts.name != name and facts.disk.value is not None][:MEMBERS_TO_ASK]
    disks = [facts.disk.value for facts in members if facts.disk.value is not None]
    uses_logins = bool(jaas_path(ensemble.inventory_host(name).flags)) or any(map(has_logins, disks))
    joiner = topology.survey.by_name(name)
    if joiner is None or not (uses_logins or any(client_tls(disk.effective) for disk in disks)):
        return NOT_NEEDED

    def served_by(facts: ServerFacts) -> Served:
        settings = facts.disk.value.effective if facts.disk.value else {}
        ports = _client_ports(ensemble.inventory_host(facts.name), settings)
        listening = ensemble.machines.listening_here(set(ports.values()))
        return Served(
            logins=ensemble.probes.accepted_logins(facts.client) if uses_logins and facts.client else _NO_LOGINS,
            ports={kind: at in listening for kind, at in ports.items()},
            allows_failed_logins=is_true(settings, "allowSaslFailedClients"),
        )

    return served_logins(name, served_by(joiner), {facts.name: served_by(facts) for facts in members})


def _client_ports(host: InventoryHost, settings: Mapping[str, str]) -> dict[str, HostPort]:
    """Kind of port → where clients on other hosts connect. A port on the host's loopback is left out."""
    ports: dict[str, HostPort] = {}
    if host.tunnel:
        return ports  # its name may mean another host here
    if plain := host.client_part:
        ports["plain"] = HostPort(plain.host or host.address, plain.port)
    if settings.get("secureClientPort", "").isdecimal():
        address = settings.get("secureClientPortAddress") or host.address
        ports["TLS"] = HostPort(
            address, host.secure_client_port if host.has_image else int(settings["secureClientPort"])
        )
    ports = {kind: HostPort(host.address, at.port) if at.host in WILDCARDS else at for kind, at in ports.items()}
    return {kind: at for kind, at in ports.items() if host.is_local or not loopback(at.host)}
