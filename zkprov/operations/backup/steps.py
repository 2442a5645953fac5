"""Backs up configuration and epochs of all members, and the data of one that is in sync, each on its own host.

Everything is copied first, then sealed with a manifest. A backup without a manifest is unfinished, and a later one
removes it.

The data does not come from the AdminServer's `snapshot`, which needs 3.9 and the super user, is limited in rate, and
leaves files in the data folder.

A backup takes no fence, because it changes nothing that a run relies on. A lock in the backup folder keeps two
backups apart.

ZooKeeper 3.6 may log transactions twice under load. When they are applied again, the data already contains later ones, and the digests in
the log differ. So a copy with mismatches and such transactions is loaded again without them
(`checks/changes/backups.py`). It is sound if no
mismatch is counted then, and both loads have the same result.
"""

from __future__ import annotations

import threading
from collections.abc import Mapping, Set
from functools import partial

import msgspec

from zkprov import __version__
from zkprov.checks.changes.backups import data_source
from zkprov.checks.health import Health
from zkprov.engine.journal.event_kinds import Acting, BackupCompleted
from zkprov.engine.journal.progress import UNREAD, Meters
from zkprov.engine.run.active_run import ActiveRun
from zkprov.ensemble.ensemble import Ensemble
from zkprov.hosts import backups
from zkprov.hosts.host import Host
from zkprov.model.errors import InterruptedRun, UnreachableError, ZkprovError
from zkprov.model.repair.backup import BY_HAND, Backup, BackupInfo, ServerFigures, name_of
from zkprov.model.survey.facts import ServerFacts
from zkprov.operations.backup.copy_progress import copy_progress
from zkprov.operations.backup.on_all_hosts import on_all
from zkprov.operations.backup.result import MadeBackup
from zkprov.plan.step import Step

SEALED_S = 0.5
REMOVED_S = 3.2
"""After a signal, how long to wait for manifests, and for the removal of copies. Before that, a play takes 2 s to end."""
MOST_DIGESTS = 32
"""How many digests of a server a manifest keeps."""


def back_up(run: ActiveRun, step: Step) -> str:
    health = run.gates.wait_until_passed()
    run.checkpoint()
    run.fence(step.number)
    run.events.emit(Acting(what="back up configs, epochs and data on their hosts"))
    try:
        made = make_backup(
            run.ensemble,
            health,
            by=run.who,
            now=run.clock.now(),
            run=run.plan.id,
            leaving=run.plan.leaving,
            source=data_source(health, {h.name for h in run.ensemble.inventory.hosts}, run.plan.leaving, step.host),
            meters=run.meters,
        )
    except InterruptedRun:
        raise
    except ZkprovError as problem:
        problem.remedy = "; or ".join(filter(None, (problem.remedy, "skip the backup: --no-backup")))
        raise
    hosts = {b.host: b.what for b in made.backups}
    run.events.emit(
        BackupCompleted(name=made.name, hosts=hosts, size=made.size, zxid=f"{made.data.zxid:#x}" if made.data else "")
    )
    return str(made)


def make_backup(
    ensemble: Ensemble,
    health: Health,
    *,
    by: str,
    now: float,
    run: str = "",
    leaving: Set[int] = frozenset(),
    source: ServerFacts | None = None,
    meters: Meters = UNREAD,
) -> MadeBackup:
    """Back up all members that are in the inventory.

    `source`: the server whose data is saved; by default a follower in sync that stays
    `run`: the run that it belongs to, with the operator's hooks; plays call these hooks themselves

    A member that is down and cannot be reached is listed as missing. Raises the ZkprovError of any other host. Then
    all copies are removed, and the error says where any remain.
    """
    topology = health.topology
    members = {f.name: f for f in topology.members if ensemble.inventory.host(f.name) is not None}
    source = source or data_source(health, members.keys(), leaving)
    if source is not None:
        members.setdefault(source.name, source)
    name = name_of(now, run or f"{BY_HAND}-{ensemble.ids.token(3)}")
    # a disk that could not be read a moment ago is not tried again, because that waits for a timeout
    missing = {n: str(f.disk) for n, f in members.items() if not f.up and f.disk.value is None and f is not source}
    hosts = {n: ensemble.host(n) for n in members if n not in missing}
    hooked = [n for n in hosts if run and hosts[n].host.connection == "local"]
    for host in hooked:
        ensemble.hosts.run_hooks("before", "backup", host, run)
    data_of = source.name if source is not None else ""
    copies = {n: _HostCopy(host, name) for n, host in hosts.items()}
    try:
        calls = {n: partial(one.copy, run, data=n == data_of) for n, one in copies.items()}
        with copy_progress([host for n, host in hosts.items() if n == data_of], name, meters, ensemble.tasks):
            copied = on_all(calls, ensemble.stop, tasks=ensemble.tasks)
        _check_stop(ensemble.stop, run)
        failed = {n: result for n, result in copied.items() if isinstance(result, ZkprovError)}
        for host in sorted(failed, key=lambda n: n != data_of):
            if host == data_of or members[host].up:
                raise failed[host]
            del hosts[host]
            missing[host] = failed[host].problem
        infos = {}
        for host in hosts:
            facts = members[host]
            about = ensemble.inventory.ensemble
            release = facts.srvr.value.release if facts.srvr.value else ""
            infos[host] = BackupInfo(about, host, topology.member_id(facts), release, now, by, run, __version__)
        if source is not None and source.name in hosts:
            infos[source.name] = _with_figures(ensemble, infos[source.name], source)
        _check_stop(ensemble.stop, run)
        seals = {n: partial(backups.seal, host, name, infos[n]) for n, host in hosts.items()}
        meters.start("writing the manifests")
        sealed = on_all(seals, ensemble.stop, SEALED_S, tasks=ensemble.tasks)
        for manifest in sealed.values():
            if isinstance(manifest, ZkprovError):
                raise manifest
        if len(sealed) < len(hosts):
            _check_stop(ensemble.stop, run)
        for host in hooked:
            ensemble.hosts.run_hooks("after", "backup", host, run)
    except ZkprovError as problem:
        left = _remove_unsealed(ensemble, copies, name)
        if left or isinstance(problem, InterruptedRun):
            problem.also(left or f"the unfinished backup {name} was removed")
        raise
    known = {topology.member_id(facts) for facts in members.values()}
    unknown = sorted((topology.live.ids if topology.live else set()) - known)
    others = [(f"server {i}", "not a host of the inventory") for i in unknown]
    return MadeBackup(name, tuple(b for b in sealed.values() if isinstance(b, Backup)), (*missing.items(), *others))


def _check_stop(stop: threading.Event, run: str) -> None:
    if stop.is_set():
        raise InterruptedRun("stopped by a signal", remedy="zkprov resume" if run else "zkprov backup create")


class _HostCopy:
    """The part of the backup `name` on one host, until it is sealed."""

    def __init__(self, host: Host, name: str) -> None:
        self._host = host
        self._name = name
        self._ended = threading.Event()

    def copy(self, run: str, *, data: bool) -> backups.Saved:
        try:
            return backups.copy(self._host, self._name, run, data=data)
        finally:
            self._ended.set()

    def remove(self) -> str:
        """Remove the copy unless it is sealed. Returns the state of what remains; empty if nothing does."""
        if self._host.host.connection == "local":
            self._ended.wait()
        # a play takes seconds to end; `drop` removes its copy now, and makes the host refuse the rest
        try:
            backups.drop(self._host, self._name)
        except UnreachableError:
            return "unknown"
        except ZkprovError:
            pass  # the list shows what remains
        try:
            return next((b.state for b in backups.list_backups(self._host) if b.name == self._name), "")
        except ZkprovError:
            return "unknown"


def _remove_unsealed(ensemble: Ensemble, copies: Mapping[str, _HostCopy], name: str) -> str:
    """Remove all copies that are not sealed. Returns where parts of the backup remain, in words."""
    found = on_all({n: one.remove for n, one in copies.items()}, ensemble.stop, REMOVED_S, tasks=ensemble.tasks)
    states = {n: found.get(n, "unknown") for n in copies}
    where = {state: ", ".join(n for n in copies if states[n] == state) for state in ("whole", "partial", "unknown")}
    texts = {
        "whole": f"{name} is complete on {where['whole']}, and remains there",
        "partial": f"an unfinished part of {name} remains on {where['partial']}; the next backup removes it",
        "unknown": f"unknown whether a part of {name} remains on {where['unknown']}",
    }
    return "; ".join(said for state, said in texts.items() if where[state])


def _with_figures(ensemble: Ensemble, info: BackupInfo, before: ServerFacts) -> BackupInfo:
    """Add the state and the digests that the server reported before and after its data was copied."""
    surveys = before, ensemble.survey([before.name], clients=False).servers[0]
    looks = tuple(ServerFigures(s.zxid, s.znodes) for f in surveys if (s := f.srvr.value))
    digests = {zxid: digest for f in surveys if f.hash.value for zxid, digest in f.hash.value.by_zxid.items()}
    newest = {str(zxid): digests[zxid] for zxid in sorted(digests)[-MOST_DIGESTS:]}
    return msgspec.structs.replace(info, looks=looks if len(looks) == 2 else (), digests=newest)
