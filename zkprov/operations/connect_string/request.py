"""Surveys the ensemble for a connect string, and reads the last run and the chroot."""

from __future__ import annotations

from typing import NamedTuple

import msgspec

from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.health import Health
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.ledger.store import RUN, decode_run
from zkprov.ensemble.surveys.watch import Watcher
from zkprov.model.cluster.server import HostPort
from zkprov.model.errors import Unsafe, ZkprovError
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.operations.connect_string.plan import ChosenServers, LastRun, WantedServers, choose_servers, why_no_string
from zkprov.system.clock import sleep
from zkprov.system.waiting import Deadline

ELECTION_S = 10.0
"""How long to wait for a leader. Changes and restarts cause elections."""
AGAIN_S = 0.5


class ConnectTarget(msgspec.Struct, frozen=True):
    """The servers, and whether the chroot exists (None if unknown, or if there is none)."""

    ensemble: str
    servers: ChosenServers
    chroot_exists: bool | None = None


def find_servers(
    ensemble: Ensemble, *, chroot: str = "", tls: bool = False, voters_only: bool = False
) -> ConnectTarget:
    """The servers for a connect string.

    Raises `Unsafe` or `NotHealthyError` if no string is certain to lead to this ensemble.
    """
    with Watcher(ensemble, clients=False) as watcher:
        health = _wait_for_one_leader(watcher)
        run, warning = _last_run(ensemble, health)
        if run is not None and run.is_open:
            # The run may have changed the members since the survey. Read in this order, a server
            # is never taken for confirmed too early.
            health = _wait_for_one_leader(watcher)
        servers = choose_servers(health, run, wanted_by(ensemble, health, tls=tls, voters_only=voters_only))
        if warning:
            servers = msgspec.structs.replace(servers, warnings=(*servers.warnings, warning))
        chroot_outcome = _read_znode(ensemble, health, chroot).outcome if chroot else FactOutcome.NOT_ASKED
    exists = {FactOutcome.OK: True, FactOutcome.DENIED: True, FactOutcome.ABSENT: False}.get(chroot_outcome)
    return ConnectTarget(health.topology.survey.ensemble, servers, exists)


def wanted_by(ensemble: Ensemble, health: Health, *, tls: bool = False, voters_only: bool = False) -> WantedServers:
    """What the user asked for, with what the inventory and the connection say about TLS."""
    hosts = ensemble.inventory.hosts
    secure_at = {
        host.name: HostPort(host.address, host.secure_client_port) for host in hosts if host.posture.has_secure_port
    }
    if ensemble.credentials.uses_tls:
        named = (facts for facts in health.topology.survey.servers if "connect" in facts.known_as)
        secure_at |= {facts.name: facts.client for facts in named if facts.client is not None}
    needs_tls = tls or ensemble.credentials.uses_tls or any(host.posture.clients for host in hosts)
    return WantedServers(tls=needs_tls, voters_only=voters_only, secure_at=secure_at)


def _wait_for_one_leader(watcher: Watcher) -> Health:
    """A survey with one leader and a quorum. Waits for an election to end, but raises `Unsafe` at once."""
    deadline = Deadline(ELECTION_S, watcher.clock)
    while True:
        health = watcher.watch_until_clear()
        error = why_no_string(health)
        if error is None:
            return health
        if isinstance(error, Unsafe) or deadline.is_over:
            raise error
        sleep(watcher.clock, AGAIN_S)


class _RunReading(NamedTuple):
    """The run in the ledger, if there is one; or a warning that it cannot be read."""

    run: LastRun | None = None
    warning: str = ""


def _last_run(ensemble: Ensemble, health: Health) -> _RunReading:
    if ledger_in(health.topology) is None:
        return _RunReading()
    fact = _read_znode(ensemble, health, RUN)
    if fact.outcome is FactOutcome.ABSENT or fact.value == b"":
        return _RunReading()
    if fact.value is None:
        return _unreadable_run(str(fact))

    try:
        run = decode_run(fact.value)
    except (msgspec.MsgspecError, ValueError, RecursionError) as error:
        return _unreadable_run(str(error))
    except ZkprovError as error:
        return _unreadable_run(error.problem)
    return _RunReading(LastRun(run.plan, run.state, run.head))


def _unreadable_run(problem: str) -> _RunReading:
    warning = f"the last run cannot be read, so servers that it adds or removes may be in the string: {problem}"
    return _RunReading(warning=warning)


def _read_znode(ensemble: Ensemble, health: Health, path: str) -> Fact[bytes]:
    """A znode as the leader has it, or else the first member that answers."""
    leaders = {leader.name for leader in health.leaders}
    leader_first = sorted(health.topology.members, key=lambda member: member.name not in leaders)
    fact = Fact[bytes](path)
    for member in leader_first:
        if not member.serving or member.client is None:
            continue
        fact = ensemble.servers.read_znode(member.client, path, ensemble.timeout_s)
        if fact.outcome in (FactOutcome.OK, FactOutcome.ABSENT, FactOutcome.DENIED):
            break
    return fact
