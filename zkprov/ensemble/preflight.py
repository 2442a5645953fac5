"""Checks the hosts of a change before it begins: for the plan, and again before a server gets its files."""

from __future__ import annotations

import contextlib
import secrets
from collections.abc import Iterable, Set
from functools import partial
from typing import TYPE_CHECKING

from zkprov.checks.gates.preflight import preflight
from zkprov.checks.security.certificates import joiner_certificates
from zkprov.checks.security.sasl import joiner_sasl
from zkprov.checks.security.sasl_passwords import sasl_passwords
from zkprov.checks.topology.topology import Topology
from zkprov.checks.verdict import GateResult
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.machines.protocol import over_ssh
from zkprov.ensemble.surveys.host_answers import ask_hosts, required
from zkprov.ensemble.surveys.host_files import read_installed, read_stores
from zkprov.ensemble.surveys.reachability import check_reachability, members_on_hosts
from zkprov.inventory.sasl_users import jaas_of
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.config.jaas import NAME
from zkprov.model.config.secrets import Seal
from zkprov.model.errors import UnreachableError
from zkprov.model.host.disk_facts import Recreation
from zkprov.model.survey.facts import Survey

if TYPE_CHECKING:
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.plan.plan import Plan


def run_preflight(  # noqa: PLR0913, PLR0917 - a move and a join get these values from different places
    ensemble: Ensemble, topology: Topology, name: str, live: Members, server: Server, excused: Set[int] = frozenset()
) -> tuple[GateResult, ...]:
    """Names, connections and clocks are checked only if the hosts are separate machines.

    `excused`: members that may have no files at present, or whose hosts need not answer.
    """
    live = answering_members(topology, live, excused)
    gates = [
        *security_gates(ensemble, topology, name, server, excused),
        *password_gates(ensemble, topology, name, live),
    ]
    if reachability := check_reachability(ensemble, topology.survey, live, {name: server}):
        gates.append(preflight(reachability))
    return tuple(gates)


def answering_members(topology: Topology, live: Members, excused: Set[int]) -> Members:
    """`live` without those of the `excused` members whose hosts have not answered."""
    for facts in topology.members:
        has_vanished = not facts.up and "inventory" not in facts.known_as
        if topology.member_id(facts) in excused & live.ids and (facts.disk.is_unanswered or has_vanished):
            live = live.without(topology.member_id(facts))
    return live


def security_gates(
    ensemble: Ensemble, topology: Topology, name: str, server: Server, excused: Set[int] = frozenset()
) -> list[GateResult]:
    """The gates of `run_preflight` that ask no member's host."""
    host = ensemble.inventory_host(name)
    certificates = joiner_certificates(topology, host, server, read_stores(ensemble, topology.survey, name), excused)
    return [joiner_sasl(topology, host, server, excused), certificates]


def password_gates(ensemble: Ensemble, topology: Topology, name: str, live: Members) -> list[GateResult]:
    """Compare SASL passwords. They are sealed when they are read, so no password is compared as plain text."""
    if not ensemble.inventory_host(name).quorum_sasl:
        return []
    seal = Seal(secrets.token_bytes(32))
    members = [host for host, _ in members_on_hosts(ensemble, live, except_host=name)]
    joiner_jaas = jaas_of(ensemble.inventory, ensemble.inventory_host(name))
    installed = ask_hosts(topology.survey, members, lambda hosts: read_installed(ensemble, hosts, seal))
    return [sasl_passwords(name, seal.text(NAME, joiner_jaas), installed)]


def hosts_of(plan: Plan) -> tuple[str, ...]:
    """The hosts on which a plan starts or stops a server."""
    hosts = [joiner.host for joiner in plan.joiners]
    hosts += [leaver.host for leaver in plan.leavers]
    hosts += [member.host for member in plan.restarted]
    hosts += [member.host for member in plan.moved]
    return tuple(dict.fromkeys(hosts))


def check_pythons(ensemble: Ensemble, survey: Survey, names: Iterable[str]) -> None:
    """Raises `NotHealthyError` for a host without a Python for Ansible. A host that is down is left to the gates."""
    named = [ensemble.inventory.host(name) for name in names]
    hosts = [host for host in named if host is not None and over_ssh(host)]
    if hosts:
        check = partial(ensemble.machines.check_pythons, settings=ensemble.play_settings())
        required(survey, "whether it has a Python for Ansible", ask_hosts(survey, hosts, check))


def check_configurable(ensemble: Ensemble, names: Iterable[str]) -> None:
    """Raises `NotHealthyError` for a host whose server would not start with zkprov's files. A host that is down is skipped."""
    for name in dict.fromkeys(names):
        host = ensemble.inventory.host(name)
        # without an image, zkprov itself sets up what starts the server
        if host is not None and host.has_image:
            with contextlib.suppress(UnreachableError):
                ensemble.host(name).new_server.check_configurable()


def next_container(ensemble: Ensemble, name: str) -> Recreation | None:
    """None if no image brings the host's server. A survey has no facts about the container of an empty host."""
    if not ensemble.inventory_host(name).has_image:
        return None
    start = ensemble.hosts.read_next_start(name)
    if start.value is None:
        return Recreation(source="its definition", why_unknown=start.detail or str(start))
    return start.value.recreation
