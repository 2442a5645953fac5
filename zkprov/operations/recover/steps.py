"""Rebuilds an ensemble from the most recent disk: backs up all data, moves it aside, and starts one server with a copy.

No server serves, so the recovery is recorded in the journal of this machine, and every host is fenced. Each action
can be repeated. All backups are sealed before any disk is moved. All other disks are moved before the first server
starts, so that no higher configuration can take it over.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Sequence

import msgspec

from zkprov import __version__
from zkprov.checks.cluster.server_reports import client_of
from zkprov.checks.cluster.unread_hosts import how_to_reach, unread_hosts
from zkprov.engine.journal.result import Result
from zkprov.engine.journal.store import Journal
from zkprov.engine.run.active_run import BaseRun
from zkprov.engine.runner import Runner
from zkprov.ensemble.hosts.server_files import render_first_server
from zkprov.hosts import backups
from zkprov.hosts.backup_copies import drop_received
from zkprov.hosts.host import Host
from zkprov.hosts.parts.service import STOP_S
from zkprov.hosts.paths import place_aside
from zkprov.hosts.transport import FenceHolder
from zkprov.model.cluster.server import Role
from zkprov.model.errors import BadInput, InterruptedRun, NotHealthyError, StaleError, ZkprovError
from zkprov.model.repair.backup import BackupInfo, name_of
from zkprov.model.repair.recovery import UNFINISHED, Recovery
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.ledger_entries import LedgerMember, Retired
from zkprov.operations.add_node.members_release import replace_host
from zkprov.operations.add_node.request import hosts_to_add, request_add
from zkprov.operations.backup.copy_progress import copy_progress
from zkprov.operations.bootstrap.steps import await_first_leader, first_ledger, resumable
from zkprov.operations.capacity import check_capacity
from zkprov.operations.connect_string.after_change import clients_after
from zkprov.operations.recover.plan import Joins, joins_of
from zkprov.operations.recover.progress import has_unfinished_copy, hosts_moved_aside, why_disk_changed, why_outdated
from zkprov.operations.recover.record import recorded
from zkprov.operations.recover.release import keeping_release
from zkprov.operations.recover.request import has_data_aside
from zkprov.operations.recover.unfinished import UnfinishedRecovery
from zkprov.plan.plan import Options, Plan, Refusal
from zkprov.plan.run_state import OPEN_STATES, State

AGAIN = "zkprov recover  continues from here"


def unfinished_recovery(journal: Journal, ensemble: str) -> UnfinishedRecovery | None:
    """The interrupted recovery in the journal; None if there is none. Raises BadInput if a newer zkprov wrote it."""
    found = journal.documents(UNFINISHED, ensemble)
    if not found:
        return None
    try:
        return msgspec.json.decode(found[0], type=UnfinishedRecovery)
    except msgspec.MsgspecError as error:
        what = f"the unfinished recovery cannot be read: {error}"
        raise BadInput(what, place="journal", remedy="use the zkprov that began it") from None


class RecoverRun(BaseRun):
    """Restores and starts the first server. `say` gets a line for each action."""

    again = AGAIN

    def __init__(self, runner: Runner, begun: UnfinishedRecovery, say: Callable[[str], None]) -> None:
        super().__init__(runner, attempt=int(runner.clock.now()))
        self.journal = runner.journal
        self.begun = begun
        self.say = say

    @property
    def recovery(self) -> Recovery:
        return self.begun.recovery

    def recover(self) -> None:
        """Returns when the first server leads, and the ledger has the lost servers.

        Raises NotHealthyError, BusyError, StaleError, InterruptedRun.
        """
        first = self.ensemble.inventory_host(self.recovery.host)
        replace_host(self.ensemble, keeping_release(first, self.recovery.release))
        hosts = {name: self.ensemble.host(name) for name in self.recovery.hosts}
        if not self.begun.restored:
            self._current_survey()
        for host in hosts.values():
            host.fence.take(FenceHolder(self.recovery.run, self.attempt))
        self._record()
        if not self.begun.restored:
            self._back_up(hosts)
            files = self._checked_files(hosts[self.recovery.host])
            self._set_aside(hosts)
            self._restore(hosts[self.recovery.host], files)
        self._start(hosts[self.recovery.host])
        await_first_leader(self, self.recovery.host)
        self._write_ledger(hosts)
        self._end(hosts)

    def _current_survey(self) -> Survey:
        """A fresh survey. Ends the recovery and raises StaleError if it would replace newer data."""
        recovery = self.recovery
        survey = self.ensemble.survey()
        moved = hosts_moved_aside(recovery, survey)
        why = why_outdated(recovery, survey, {})
        if not why:
            in_place = (s.host for s in recovery.survivors if s.host not in moved)
            reached = {name: backups.read_data_extent(self.ensemble.host(name)) for name in in_place}
            why = why_outdated(recovery, survey, reached)
        if why:
            raise self._end_as_outdated(why, moved)
        return survey

    def _end_as_outdated(self, why: str, moved: Sequence[str] = ()) -> StaleError:
        """End the recovery, and return the error that says so. `moved`: the hosts whose data was moved aside."""
        remedy = self.give_up()
        for name in moved:
            where = place_aside(self.ensemble.inventory_host(name), self.begun.label)
            remedy.append(f"the recovery has disabled the server on {name}, and moved its data to {where}")
        remedy += ["zkprov status    shows what to do now", "zkprov recover    if there is still no quorum"]
        return StaleError(f"the recovery has ended: {why}", place=self.recovery.ensemble, remedy="\n".join(remedy))

    def give_up(self) -> list[str]:
        """Release the hosts and forget the recovery. Returns a line for each host that may still have its fence."""
        left = []
        for name in reversed(self.recovery.hosts):
            try:
                host = self.ensemble.host(name)
                if host.fence.held_by() == self.recovery.run:
                    host.fence.release(FenceHolder(self.recovery.run, self.attempt))
                    # once data is moved, the copy may be all that is left of the backup
                    if self.recovery.restore and not self.begun.moving:
                        drop_received(host)
            except ZkprovError:
                left.append(f'{name} could not be reached and may still have the fence: docs, "Interrupted runs"')
        self.journal.drop(UNFINISHED, self.recovery.ensemble)
        return left

    def _record(self) -> None:
        self.journal.keep(UNFINISHED, self.recovery.ensemble, msgspec.json.encode(self.begun))

    def _end(self, hosts: dict[str, Host]) -> None:
        for host in reversed(hosts.values()):
            host.fence.release(FenceHolder(self.recovery.run, self.attempt))
        for gone in self.recovery.gone:
            if gone.fate == "wiped" and gone.host not in hosts:
                self._remove_earlier_fence(gone.host)
        self.journal.drop(UNFINISHED, self.recovery.ensemble)

    def _remove_earlier_fence(self, name: str) -> None:
        """An aborted recovery may have left its fence on an emptied host, which could then not be added again."""
        with contextlib.suppress(ZkprovError):
            host = self.ensemble.host(name)
            if host.fence.held_by() == self.recovery.run:
                host.fence.release(FenceHolder(self.recovery.run, self.attempt))

    def _back_up(self, hosts: dict[str, Host]) -> None:
        recovery = self.recovery
        backup = self.begun.backup
        by = self.begun.by
        for survivor in recovery.survivors:
            self.checkpoint()
            host = hosts[survivor.host]
            name = survivor.host
            if any(b.name == backup and b.state == "whole" and b.data for b in backups.list_backups(host)):
                continue
            if not host.data.has_content():
                if not has_data_aside(host, self.begun.label):
                    raise self._end_as_outdated(f"{name} has lost its data before it was backed up")
                what = f"its backup {backup} is missing, and its data was moved aside"
                where = place_aside(host.host, self.begun.label)
                raise NotHealthyError(what, place=name, remedy=f"move {where} back to its former place")
            self._stop_server(host, name)
            if why := why_disk_changed(survivor, backups.read_data_extent(host)):
                raise self._end_as_outdated(why)
            with copy_progress([host], backup, self.meters, self.ensemble.tasks):
                saved = backups.copy(host, backup, recovery.run, data=True)
            release = self.ensemble.inventory_host(name).release or ""
            now_s = self.clock.now()
            info = BackupInfo(recovery.ensemble, name, survivor.id, release, now_s, by, recovery.run, __version__)
            backups.seal(host, backup, info)
            self.say(f"{name}: backed up as {backup}, up to {saved.zxid:#x}")

    def _stop_server(self, host: Host, name: str) -> None:
        if host.service.is_active():
            self.say(f"{name}: stop")
            self.meters.start("stopping", name)
            host.service.stop(STOP_S)

    def _checked_files(self, host: Host) -> dict[str, str]:
        """The configuration files of the first server. Its backup is checked too, before any disk is moved."""
        name = self.recovery.host
        saved = f"{host.host.backups}/{self.begun.backup}"
        self.meters.start("comparing checksums", name)
        if wrong := backups.damaged_files(host, self.begun.backup):
            again = f"move {saved} away on {name}: then it is backed up again"
            aside = f"its data is at {place_aside(host.host, self.begun.label)}"
            remedy = again if host.data.has_content() else aside
            raise NotHealthyError(f"its backup {self.begun.backup} is damaged: {wrong[0]}", place=name, remedy=remedy)
        return self._first_files()

    def _first_files(self) -> dict[str, str]:
        """Its configuration has only itself, at version 0. ZooKeeper raises that above all earlier versions."""
        name = self.recovery.host
        files = render_first_server(
            self.ensemble, name, self.recovery.founder, self.ensemble.inventory_host(name).release or ""
        )
        # `initialize` would let it vote without data, but it has data
        files.pop("initialize", None)
        return files

    def _set_aside(self, hosts: dict[str, Host]) -> None:
        """Move the data of all hosts aside, that of the first server last."""
        survey = self._current_survey()
        for name in (*(n for n in self.recovery.hosts if n != self.recovery.host), self.recovery.host):
            self.checkpoint()
            host = hosts[name]
            host.fence.take(FenceHolder(self.recovery.run, self.attempt))
            host.service.disable()
            self._stop_server(host, name)
            if not host.data.has_folders():
                continue
            # an earlier attempt may have left an unfinished copy, which is not the original data
            is_copy = name == self.recovery.host and has_unfinished_copy(self.recovery, survey)
            where = host.data.set_aside(f"unfinished-{self.attempt}" if is_copy else self.begun.label)
            self.say(f"{name}: data moved to {where}")

    def _restore(self, host: Host, files: dict[str, str]) -> None:
        name = self.recovery.host
        self.checkpoint()
        self.say(f"{name}: install, configure ({', '.join(sorted(files))}), restore its data from {self.begun.backup}")
        self.meters.start("installing", name)
        host.new_server.install()
        host.new_server.configure(files, FenceHolder(self.recovery.run, self.attempt))
        host.fence.take(FenceHolder(self.recovery.run, self.attempt))
        self.meters.start("restoring its data", name)
        backups.restore(host, self.begun.backup)
        self.begun = msgspec.structs.replace(self.begun, restored=True)
        self._record()

    def _start(self, host: Host) -> None:
        self.checkpoint()
        host.fence.take(FenceHolder(self.recovery.run, self.attempt))
        host.service.enable()
        if not host.service.is_active():
            self.say(f"{self.recovery.host}: start the first server")
            self.meters.start("starting", self.recovery.host)
            host.service.start()

    def _write_ledger(self, hosts: dict[str, Host]) -> None:
        """Record the first server and the lost ones, and abort the run that the lost quorum interrupted."""
        recovery = self.recovery
        season_s = self.begun.season_s
        self.meters.start("writing the ledger")
        with first_ledger(self, recovery.host, recovery.founder) as (_, live, ledger):
            mark = hosts[recovery.host].data.mark_disk()
            run = ledger.read_run()
            if run is not None and run.state in OPEN_STATES:
                ledger.claim(msgspec.structs.replace(run, state=State.ABORTED))
                self.say(f"run {run.run}, unfinished since the quorum was lost, is aborted")
            ledger.ensure(live, live.voters, {recovery.founder.id: mark}, season_s, confirmed=live.voters)
            member = LedgerMember(0, mark, live.version, seasoned=True, season_s=season_s)
            ledger.update_member(recovery.founder.id, member)
            for retired in self._retired():
                ledger.retire(retired)
                ledger.remove_member(retired.id)
        self.say(f"{recovery.ensemble} is rebuilt: members {live}, config {live.version_hex}")

    def _retired(self) -> Iterator[Retired]:
        """The ledger's entries for all former voters except the first server."""
        base = self.recovery.base
        by = self.begun.by
        for gone in self.recovery.gone:
            line = gone.server
            why = f"recover: {gone.why} ({by})"
            yield Retired(line.id, gone.host, client_of(line), 0, "", gone.fate, base, why)
        for survivor in self.recovery.survivors:
            former = base.get(survivor.id)
            if survivor.id == self.recovery.founder.id or former is None:
                continue
            where = place_aside(self.ensemble.inventory_host(survivor.host), self.begun.label)
            why = f"recover: its data was moved to {where}, and must not be put back ({by})"
            yield Retired(survivor.id, survivor.host, client_of(former), 0, where, "wiped", base, why)


def recover(
    runner: Runner, recovery: Recovery | UnfinishedRecovery, options: Options, say: Callable[[str], None]
) -> Result | None:
    """Rebuild the ensemble, then add the other servers. Returns None if there are none to add.

    Raises BusyError, BadInput, StaleError, and InterruptedRun for all else that stops it after the hosts are fenced.
    """
    begun = recovery
    if isinstance(begun, Recovery):
        name = name_of(runner.clock.now(), f"recover-{runner.ensemble.ids.token(3)}")
        begun = UnfinishedRecovery(begun, name, runner.who, options.season_s)
    with recorded(runner, begun.id, begun.recovery, options) as record, resumable(AGAIN):

        def act(line: str) -> None:
            record(line)
            say(line)

        RecoverRun(runner, begun, act).recover()
    return add_others(runner, joins_of(begun.recovery, runner.ensemble.inventory, wait=options.wait), options)


def add_others(runner: Runner, joins: Joins, options: Options) -> Result | None:
    """Add the voters, then the observers. Returns the last result, or the first failed one."""
    last = None
    for role, names in ((Role.PARTICIPANT, joins.voters), (Role.OBSERVER, joins.observers)):
        missing = hosts_to_add(runner.ensemble) if names else ()
        if wanted := [name for name in names if name in missing]:
            plan = _plan_to_add(runner, wanted, msgspec.structs.replace(options, role=role))
            result = runner.apply(plan)
            if result.exit_code:
                return result
            last = plan, result
    if last is None:
        return None
    plan, result = last
    if not joins.later:
        return result
    # a connect string would lack the voters that are still to come; their `add-node` prints it
    clients = msgspec.structs.replace(clients_after(runner.ensemble, plan), members_changed=False, connect_string=None)
    later = f"zkprov add-node {' '.join(joins.later)} --wait  waits for the newcomer period (R2)"
    first = how_to_reach(unread_hosts(runner.ensemble.survey(clients=False), joins.later))
    return msgspec.structs.replace(result, clients=clients, next=(*first, later, *result.next))


def _plan_to_add(runner: Runner, names: Sequence[str], options: Options) -> Plan:
    """Raises InterruptedRun if it is refused, because the recovery has changed the hosts."""
    ensemble = runner.ensemble
    plan = request_add(ensemble, names, options, runner.who)
    if isinstance(plan, Plan):
        plan = check_capacity(ensemble, plan)
    if isinstance(plan, Refusal):
        what = f"rebuilt, but {', '.join(names)} could not be added: {plan} ({'; '.join(plan.evidence)})"
        remedy = "\n".join(f"{command}  {what}".strip() for command, what in plan.next) or "zkprov status"
        raise InterruptedRun(what, place=ensemble.inventory.ensemble, remedy=remedy)
    return plan
