"""Checks the hosts of the joiner and the members for a plan, and again before any file is written."""

from __future__ import annotations

import secrets
from collections.abc import Set

from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gates.preflight import preflight
from zkprov.checks.security.certificates import joiner_certificates
from zkprov.checks.security.sasl import joiner_sasl
from zkprov.checks.security.sasl_passwords import sasl_passwords
from zkprov.checks.verdict import GateResult
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.hosts.host_files import read_installed, read_stores
from zkprov.ensemble.hosts.reachability import check_reachability, members_on_hosts
from zkprov.inventory.sasl_users import jaas_of
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.config.jaas import NAME
from zkprov.model.config.secrets import Seal


def run_preflight(  # noqa: PLR0913, PLR0917 - a move and a join get these values from different places
    ensemble: Ensemble, topology: Topology, name: str, live: Members, server: Server, excused: Set[int] = frozenset()
) -> tuple[GateResult, ...]:
    """Names, connections and clocks are checked only if the hosts are separate machines.

    `excused`: members that may have no files at present.
    """
    host = ensemble.inventory_host(name)
    certificates = joiner_certificates(topology, host, server, read_stores(ensemble, name), excused)
    gates = [joiner_sasl(topology, host, server, excused), certificates]
    if host.quorum_sasl:
        gates.append(_compare_passwords(ensemble, name, live))
    if reachability := check_reachability(ensemble, name, live, server):
        gates.append(preflight(reachability, name))
    return tuple(gates)


def _compare_passwords(ensemble: Ensemble, name: str, live: Members) -> GateResult:
    """Compare SASL passwords. They are sealed when they are read, so no password is compared as plain text."""
    seal = Seal(secrets.token_bytes(32))
    members = [host for host, _ in members_on_hosts(ensemble, live, except_host=name)]
    joiner_jaas = jaas_of(ensemble.inventory, ensemble.inventory_host(name))
    return sasl_passwords(name, seal.text(NAME, joiner_jaas), read_installed(ensemble, members, seal))
