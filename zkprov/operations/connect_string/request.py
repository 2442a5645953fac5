"""Surveys the ensemble for a connect string, and reads the last run and the chroot."""

from __future__ import annotations

import msgspec

from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.health import Health
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.ledger.store import RUN, RunDocument
from zkprov.ensemble.surveys.watch import Watcher
from zkprov.model.cluster.server import HostPort
from zkprov.model.survey.facts import Fact, Outcome
from zkprov.operations.connect_string.plan import LastRun, Servers, Wanted, choose_servers, why_no_string
from zkprov.plan.plan import FORMAT
from zkprov.system.clock import sleep

ELECTION_S = 10.0
"""How long to wait for a leader. Changes and restarts cause elections."""
AGAIN_S = 0.5


class Found(msgspec.Struct, frozen=True):
    """The servers, and whether the chroot exists (None if unknown, or if there is none)."""

    ensemble: str
    servers: Servers
    chroot_exists: bool | None = None


def find_servers(ensemble: Ensemble, *, chroot: str = "", tls: bool = False, voters_only: bool = False) -> Found:
    """The servers for a connect string.

    Raises `Unsafe` or `NotHealthyError` if no string is certain to lead to this ensemble.
    """
    with Watcher(ensemble, clients=False) as look:
        health = _one_ensemble(look)
        run, unreadable = _last_run(ensemble, health)
        if run is not None and run.is_open:
            # The run may have changed the members since the survey. Read in this order, a server
            # is never taken for confirmed too early.
            health = _one_ensemble(look)
        servers = choose_servers(health, run, wanted_by(ensemble, health, tls=tls, voters_only=voters_only))
        if unreadable:
            servers = msgspec.structs.replace(servers, warnings=(*servers.warnings, unreadable))
        there = _read(ensemble, health, chroot).outcome if chroot else Outcome.NOT_ASKED
    exists = {Outcome.OK: True, Outcome.DENIED: True, Outcome.ABSENT: False}.get(there)
    return Found(health.topology.survey.ensemble, servers, exists)


def wanted_by(ensemble: Ensemble, health: Health, *, tls: bool = False, voters_only: bool = False) -> Wanted:
    """What the user asked for, with what the inventory and the connection say about TLS."""
    hosts = ensemble.inventory.hosts
    secure = {h.name: HostPort(h.address, h.secure_client_port) for h in hosts if h.posture.has_secure_port}
    by_tls = ensemble.credentials.uses_tls or any(h.posture.clients for h in hosts)
    if ensemble.credentials.uses_tls:
        named = (f for f in health.topology.survey.servers if "connect" in f.known_as and f.client)
        secure |= {f.name: f.client for f in named if f.client is not None}
    return Wanted(tls or by_tls, voters_only, secure)


def _one_ensemble(look: Watcher) -> Health:
    """A survey with one leader and a quorum. Waits for an election to end."""
    deadline = look.clock.monotonic() + ELECTION_S
    while (wrong := why_no_string(health := look.watch_until_clear())) is not None:
        if wrong.exit_code == 3 or look.clock.monotonic() > deadline:
            raise wrong
        sleep(look.clock, AGAIN_S)
    return health


def _last_run(ensemble: Ensemble, health: Health) -> tuple[LastRun | None, str]:
    """The run in the ledger, and a warning if it cannot be read."""
    if ledger_in(health.topology) is None:
        return None, ""
    fact = _read(ensemble, health, RUN)
    if fact.outcome is Outcome.ABSENT or fact.value == b"":
        return None, ""
    problem = str(fact)
    if fact.value is not None:
        try:
            run = msgspec.json.decode(fact.value, type=RunDocument)
            if run.format <= FORMAT:
                return LastRun(run.plan, run.state, run.head), ""
            problem = f"written by zkprov {run.zkprov[:20]!r}"
        except (msgspec.MsgspecError, ValueError, RecursionError) as error:
            problem = str(error)
    return None, f"the last run cannot be read, so servers that it adds or removes may be in the string: {problem}"


def _read(ensemble: Ensemble, health: Health, path: str) -> Fact[bytes]:
    """A znode as the leader has it, or else the first member that answers."""
    leaders = {x.name for x in health.leaders}
    members = sorted(health.topology.members, key=lambda f: f.name not in leaders)
    fact = Fact[bytes](path)
    for at in (f.client for f in members if f.serving and f.client is not None):
        fact = ensemble.servers.read_znode(at, path, ensemble.timeout_s)
        if fact.outcome in (Outcome.OK, Outcome.ABSENT, Outcome.DENIED):
            break
    return fact
