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
from zkprov.checks.changes.effects import why_not_stopped
from zkprov.checks.cluster.server_reports import client_of
from zkprov.checks.cluster.unread_hosts import suggest_reaching, unread_hosts
from zkprov.engine.journal.result import Result
from zkprov.engine.journal.store import Journal
from zkprov.engine.run.step_admission import OutOfTime, check_before_first_server
from zkprov.engine.run.time_limit import TimeLimit
from zkprov.engine.runner import Runner
from zkprov.engine.steps.effects import prove_on
from zkprov.ensemble.ledger.store import FirstEntries
from zkprov.hosts import backups
from zkprov.hosts.backup_copies import drop_received
from zkprov.hosts.data_copy import find_moved, where_moved
from zkprov.hosts.host import Host
from zkprov.hosts.parts.service import STOP_S
from zkprov.hosts.paths import possible_places_aside
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.errors import BadInput, InterruptedRun, NotHealthyError, StaleError, ZkprovError
from zkprov.model.repair.backup import BackupInfo, name_of
from zkprov.model.repair.recovery import UNFINISHED, Recovery, Survivor
from zkprov.model.suggestion import STATUS, Suggestion, manual_step, suggestion_lines
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.ledger_entries import LedgerMember, Retired
from zkprov.operations.add_node.members_release import replace_host
from zkprov.operations.add_node.request import non_member_hosts, request_add
from zkprov.operations.backup.copy_progress import copy_progress
from zkprov.operations.capacity import check_capacity
from zkprov.operations.connect_string.after_change import clients_after
from zkprov.operations.rebuild.data_settings import with_taken
from zkprov.operations.rebuild.dead_hosts import (
    are_hosts_cleared,
    former_quorum_serves,
    returned_hosts,
    suggest_giving_up,
)
from zkprov.operations.rebuild.first_server import FirstServerRun, refusal_text, resumable
from zkprov.operations.rebuild.progress import has_unfinished_copy, hosts_moved_aside, why_disk_changed, why_outdated
from zkprov.operations.rebuild.record import recorded
from zkprov.operations.rebuild.release import keeping_release
from zkprov.operations.rebuild.unfinished import UnfinishedRecovery
from zkprov.operations.recover.plan import BACKUPS, Joins, joins_of
from zkprov.plan.plan import Options, Plan, Refusal
from zkprov.plan.run_state import OPEN_STATES, State

CONTINUE = Suggestion("zkprov recover", "continues from here")


def unfinished_recovery(journal: Journal, ensemble: str) -> UnfinishedRecovery | None:
    """The interrupted recovery in the journal; None if there is none. Raises BadInput if a newer zkprov wrote it."""
    documents = journal.documents(UNFINISHED, ensemble)
    if not documents:
        return None
    try:
        return msgspec.json.decode(documents[0], type=UnfinishedRecovery)
    except msgspec.MsgspecError as error:
        problem = f"the unfinished recovery cannot be read: {error}"
        raise BadInput(problem, place="journal", remedy="use the zkprov that began it") from None


class RecoverRun(FirstServerRun):
    """Restores and starts the first server."""

    again: Suggestion = CONTINUE

    def __init__(self, runner: Runner, begun: UnfinishedRecovery, say: Callable[[str], None]) -> None:
        super().__init__(runner, begun.recovery.run, say)
        self.journal = runner.journal
        self.begun = begun

    @property
    def recovery(self) -> Recovery:
        return self.begun.recovery

    def recover(self) -> None:
        """Returns when the first server leads, and the ledger has the lost servers.

        Raises NotHealthyError, BusyError, StaleError, InterruptedRun.
        """
        if not self.recovery.survivors:
            raise self._end_as_outdated("all hosts with data have died")
        listed = self.ensemble.inventory_host(self.recovery.host)
        replace_host(self.ensemble, with_taken(keeping_release(listed, self.recovery.release), self.recovery.for_data))
        hosts = {name: self.ensemble.host(name) for name in self.recovery.hosts}
        first = hosts[self.recovery.host]

        # only data that is still to be restored can be outdated
        survey = None if self.begun.restored else self._current_survey()
        for host in hosts.values():
            host.fence.take(self.holder)
        self._record()

        if survey is not None:
            best = self.recovery.survivors[0]
            if self.recovery.fence:
                self.say(f"{best.host} starts first now; writes after zxid {best.reached.zxid:#x} are lost")
            for survivor in (best,) if self.begun.moving else self.recovery.survivors:
                self._back_up(survivor, hosts[survivor.host])
            self._check_backup(first)
            files = self._first_files(survey)
            self._set_aside(hosts)
            self._restore(first, files)

        # a first server that runs already needs the end of the recovery, before `heal` can repair a split
        if not first.service.is_active():
            self._check_none_returned(first)
        self._start(first)
        self.await_first_leader(first.name)
        self._write_ledger(first)
        self._end(hosts)

    def _current_survey(self) -> Survey:
        """A fresh survey. Ends the recovery and raises StaleError if it would replace newer data."""
        recovery = self.recovery
        survey = self.ensemble.survey()
        if self.begun.moving and are_hosts_cleared(recovery, survey):
            return survey
        moved = hosts_moved_aside(recovery, survey)
        why = why_outdated(recovery, survey, reached={})
        if not why:
            in_place = [survivor.host for survivor in recovery.survivors if survivor.host not in moved]
            reached = {name: backups.read_data_extent(self.ensemble.host(name)) for name in in_place}
            why = why_outdated(recovery, survey, reached)
        if why:
            for name in returned_hosts(recovery, survey):
                self._remove_earlier_fence(name)
            raise self._end_as_outdated(why, moved)
        return survey

    def _check_none_returned(self, first: Host) -> None:
        """Raises NotHealthyError if a lost server is back, which could lead too, or take the first server over.

        Ends the recovery and raises StaleError if the former quorum serves.
        """
        survey = self.ensemble.survey(clients=False)
        returned = returned_hosts(self.recovery, survey)
        if not returned:
            return
        # after a reboot, it would start without this check
        first.service.disable()
        if former_quorum_serves(self.recovery, survey):
            if has_unfinished_copy(self.recovery, survey):
                self._stop_server(first)
                where = first.data.set_aside(f"unfinished-{self.attempt}.u")
                self.say(f"{first.name}: the restored copy was moved to {where}")
            raise self._end_as_outdated("the ensemble serves again", hosts_moved_aside(self.recovery, survey))
        names = ", ".join(returned)
        remedy = f"switch {names} off, or stop ZooKeeper there and move its data aside"
        raise NotHealthyError("was confirmed as lost, but is back", place=names, remedy=remedy)

    def _end_as_outdated(self, why: str, moved: Sequence[str] = ()) -> StaleError:
        """End the recovery, and return the error that says so. `moved`: the hosts whose data was moved aside."""
        notes = self.give_up()
        for name in moved:
            where = where_moved(self.ensemble.host(name), self.begun.label)
            notes.append(f"the recovery has disabled the server on {name}, and moved its data to {where}")
        if moved:
            notes.append(f"look for the backup {self.begun.backup}: it may be newer than the remaining disks")
        remedy = (
            *map(manual_step, notes),
            Suggestion("zkprov status", "shows what to do now"),
            Suggestion("zkprov recover", "if there is still no quorum") if self.recovery.survivors else BACKUPS,
        )
        return StaleError(f"the recovery has ended: {why}", place=self.recovery.ensemble, remedy=remedy)

    def give_up(self) -> list[str]:
        """Release the hosts and forget the recovery. Returns a line for each host that may still have its fence."""
        notes = []
        for name in reversed(self.recovery.hosts):
            try:
                host = self.ensemble.host(name)
                if host.fence.held_by() == self.recovery.run:
                    host.fence.release(self.holder)
                    # once data is moved, the copy may be all that is left of the backup
                    if self.recovery.restore and not self.begun.moving:
                        drop_received(host)
            except ZkprovError:
                notes.append(
                    f'{name} could not be reached and may still have the fence: docs/repair/runs.md, "A host is fenced"'
                )
        self.journal.drop(UNFINISHED, self.recovery.ensemble)
        return notes

    def _advance(self, **progress: object) -> None:
        """Record new values for fields of `UnfinishedRecovery`."""
        self.begun = msgspec.structs.replace(self.begun, **progress)
        self._record()

    def _record(self) -> None:
        self.journal.keep(UNFINISHED, self.recovery.ensemble, msgspec.json.encode(self.begun))

    def _end(self, hosts: dict[str, Host]) -> None:
        for host in reversed(hosts.values()):
            host.fence.release(self.holder)
        for gone in self.recovery.gone:
            if gone.fate == "wiped" and gone.host not in hosts:
                self._remove_earlier_fence(gone.host)
        self.journal.drop(UNFINISHED, self.recovery.ensemble)

    def _remove_earlier_fence(self, name: str) -> None:
        """An aborted recovery may have left its fence on an emptied host, which could then not be added again."""
        with contextlib.suppress(ZkprovError):
            host = self.ensemble.host(name)
            if host.fence.held_by() == self.recovery.run:
                host.fence.release(self.holder)

    def _back_up(self, survivor: Survivor, host: Host) -> None:
        """Stop the survivor's server and back up its disk, unless an earlier attempt has done that."""
        backup = self.begun.backup
        name = survivor.host
        self.raise_if_interrupted()
        if any(one.name == backup and one.state == "whole" and one.data for one in backups.list_backups(host)):
            return
        self._check_has_data(host)
        self._stop_server(host)
        prove_on(self, name, why_not_stopped)
        if why := why_disk_changed(survivor, backups.read_data_extent(host)):
            raise self._end_as_outdated(why)

        with copy_progress([host], backup, self.meters, self.ensemble.tasks):
            saved = backups.copy(host, backup, self.recovery.run, data=True)
        info = BackupInfo(
            ensemble=self.recovery.ensemble,
            host=name,
            server=survivor.id,
            release=self.ensemble.inventory_host(name).release or "",
            made_at=self.clock.now(),
            by=self.begun.by,
            run=self.recovery.run,
            zkprov=__version__,
        )
        backups.seal(host, backup, info)
        self.say(f"{name}: backed up as {backup}, up to {saved.zxid:#x}")

    def _check_has_data(self, host: Host) -> None:
        """Raises NotHealthyError if the data was moved aside. Ends the recovery and raises StaleError if it is lost."""
        if host.data.has_content():
            return
        where = find_moved(host, possible_places_aside(host.host, self.begun.label))
        if not where:
            raise self._end_as_outdated(f"{host.name} has lost its data before it was backed up")
        problem = f"its backup {self.begun.backup} is missing, and its data is no longer in place"
        raise NotHealthyError(
            problem, place=host.name, remedy=f"if {where} has that data, move it back to its former place"
        )

    def _stop_server(self, host: Host) -> None:
        if host.service.is_active():
            self.say(f"{host.name}: stop")
            self.meters.start("stopping", host.name)
        # also without a process, because systemd may be about to start one
        host.service.stop(STOP_S)

    def _check_backup(self, first: Host) -> None:
        """Raises NotHealthyError if the backup of the first server is damaged. No disk is moved before this check."""
        backup = self.begun.backup
        self.meters.start("comparing checksums", first.name)
        damaged = backups.damaged_files(first, backup)
        if not damaged:
            return
        if first.data.has_content():
            folder = first.transport.backup_folder(backup)
            remedy = f"move {folder}/{backup} away on {first.name}: then it is backed up again"
        else:
            remedy = f"its data is at {where_moved(first, self.begun.label)}"
        raise NotHealthyError(f"its backup {backup} is damaged: {damaged[0]}", place=first.name, remedy=remedy)

    def _first_files(self, survey: Survey) -> dict[str, str]:
        files = self.render_first_files(self.recovery.host, self.recovery.founder, survey)
        # `initialize` would let it vote without data, but it has data
        files.pop("initialize", None)
        return files

    def _set_aside(self, hosts: dict[str, Host]) -> None:
        """Move the data of all hosts aside, that of the first server last."""
        survey = self._current_survey()
        others = [name for name in self.recovery.hosts if name != self.recovery.host]
        for name in (*others, self.recovery.host):
            self.raise_if_interrupted()
            host = hosts[name]
            host.fence.take(self.holder)
            host.service.disable()
            self._stop_server(host)
            if not host.data.has_folders():
                continue
            # an earlier attempt may have left an unfinished copy, which is not the original data
            is_copy = name == self.recovery.host and has_unfinished_copy(self.recovery, survey)
            is_original = not is_copy and not self.begun.moving
            where = host.data.set_aside(self.begun.label if is_original else f"unfinished-{self.attempt}")
            self.say(f"{name}: data moved to {where}")

    def _restore(self, first: Host, files: dict[str, str]) -> None:
        self.raise_if_interrupted()
        file_names = ", ".join(sorted(files))
        self.say(f"{first.name}: install, configure ({file_names}), restore its data from {self.begun.backup}")
        self._install(first, files)
        self.meters.start("restoring its data", first.name)
        backups.restore(first, self.begun.backup)
        self._advance(restored=True)

    def _install(self, first: Host, files: dict[str, str]) -> None:
        self.meters.start("installing", first.name)
        first.new_server.install()
        first.new_server.configure(files, self.holder)
        first.fence.take(self.holder)

    def _start(self, host: Host) -> None:
        self.raise_if_interrupted()
        host.fence.take(self.holder)
        host.service.enable()
        if not host.service.is_active():
            self.say(f"{self.recovery.host}: start the first server")
            self.meters.start("starting", self.recovery.host)
            host.service.start()

    def _write_ledger(self, first: Host) -> None:
        """Record the first server and the lost ones, and abort the run that the lost quorum interrupted."""
        recovery = self.recovery
        self.meters.start("writing the ledger")
        without_vote = list(self._retired())
        with self.first_session(recovery.host, recovery.founder) as (_, live, ledger):
            mark = first.data.mark_disk()
            run = ledger.read_run()
            if run is not None and run.state in OPEN_STATES:
                ledger.claim(msgspec.structs.replace(run, state=State.ABORTED))
                self.say(f"run {run.run}, unfinished since the quorum was lost, is aborted")
            ledger.ensure_created(self._first_entries(mark, live))
            ledger.update_member(recovery.founder.id, self._first_member(mark, live))
            for retired in without_vote:
                ledger.retire(retired)
                ledger.remove_member(retired.id)
        self.say(f"{recovery.ensemble} is rebuilt: members {live}, config {live.version_hex}")

    def _first_entries(self, disk_mark: str, live: Members) -> FirstEntries:
        """What the ledger begins with if the restored data has none."""
        return FirstEntries(
            live=live,
            voting=live.voters,
            disks={self.recovery.founder.id: disk_mark},
            season_s=self.begun.season_s,
            confirmed=live.voters,
        )

    def _first_member(self, disk_mark: str, live: Members) -> LedgerMember:
        """The ledger's entry for the first server. It has all data, so it is no newcomer."""
        season_s = self.begun.season_s
        return LedgerMember(since_ms=0, disk=disk_mark, confirmed=live.version, seasoned=True, season_s=season_s)

    def _retired(self) -> Iterator[Retired]:
        """The ledger's entries for all former voters except the first server."""
        for lost in self.recovery.gone:
            yield self._retired_entry(lost.server, lost.host, f"recover: {lost.why}", fate=lost.fate)
        for survivor in self.recovery.survivors:
            server = self.recovery.base.get(survivor.id)
            if survivor.id == self.recovery.founder.id or server is None:
                continue
            where = where_moved(self.ensemble.host(survivor.host), self.begun.label)
            reason = f"recover: its data was moved to {where}, and must not be put back"
            yield self._retired_entry(server, survivor.host, reason, fate="wiped", where=where)

    def _retired_entry(self, server: Server, host: str, reason: str, *, fate: str, where: str = "") -> Retired:
        return Retired(
            id=server.id,
            host=host,
            client=client_of(server),
            since_ms=0,
            where=where,
            fate=fate,
            last_list=self.recovery.base,
            reason=f"{reason} ({self.begun.by})",
        )


def recover(
    runner: Runner, recovery: Recovery | UnfinishedRecovery, options: Options, say: Callable[[str], None]
) -> Result | None:
    """Rebuild the ensemble, then add the other servers. Returns None if there are none to add.

    Raises BusyError, BadInput, StaleError, and InterruptedRun for all else that stops it after the hosts are fenced.
    """
    check_may_rebuild(runner, recovery, options, CONTINUE)
    begun = _begin(runner, recovery, options) if isinstance(recovery, Recovery) else recovery
    try:
        with recorded(runner, begun, options, say) as announce, resumable(CONTINUE):
            RecoverRun(runner, begun, announce).recover()
    except InterruptedRun as error:
        if error.place in begun.recovery.hosts:
            error.next += suggest_giving_up(begun.recovery, error.place)
        raise
    joins = joins_of(begun.recovery, runner.ensemble.inventory, wait=options.wait)
    return add_others(runner, joins, options)


def check_may_rebuild(
    runner: Runner, recovery: Recovery | UnfinishedRecovery, options: Options, again: Suggestion
) -> None:
    """Raises `OutOfTime`, or `InterruptedRun` for a ticket that ends too soon. What has begun continues whatever the time."""
    hosts = len(recovery.hosts) if isinstance(recovery, Recovery) else 0
    limit = TimeLimit(runner.clock, options.step_timeout_s, runner.ensemble.surveys.data_size())
    check_before_first_server(runner, limit.seconds, hosts, again)


def _begin(runner: Runner, recovery: Recovery, options: Options) -> UnfinishedRecovery:
    backup = name_of(runner.clock.now(), f"recover-{runner.ensemble.ids.token(3)}")
    return UnfinishedRecovery(recovery, backup, by=runner.who, season_s=options.season_s)


def add_others(runner: Runner, joins: Joins, options: Options) -> Result | None:
    """Add the voters, then the observers. Returns the last result, or the first failed one."""
    plan = None
    result = None
    for role, names in ((Role.PARTICIPANT, joins.voters), (Role.OBSERVER, joins.observers)):
        if not names:
            continue
        survey = runner.ensemble.survey()
        missing = non_member_hosts(runner.ensemble, survey)
        if wanted := [name for name in names if name in missing]:
            plan = _plan_to_add(runner, survey, wanted, msgspec.structs.replace(options, role=role))
            try:
                result = runner.apply(plan)
            except OutOfTime as late:
                raise late.as_interruption(*_suggest_adding(runner, joins)) from None
            if result.exit_code:
                return result
    if plan is not None and result is not None and joins.later:
        return _with_later_voters(runner, plan, result, joins.later)
    return result


def _suggest_adding(runner: Runner, joins: Joins) -> Iterator[Suggestion]:
    """The commands for the servers that a rebuilt ensemble still lacks."""
    missing = non_member_hosts(runner.ensemble, runner.ensemble.survey(clients=False))
    for names, option in (((*joins.voters, *joins.later), "--wait"), (joins.observers, "--role observer")):
        if wanted := [name for name in names if name in missing]:
            yield Suggestion(f"zkprov add-node {' '.join(wanted)} {option}")


def _with_later_voters(runner: Runner, plan: Plan, result: Result, later: Sequence[str]) -> Result:
    """The result of the last addition, with the command that adds the voters that had to wait."""
    # a connect string would lack the voters that are still to come; their `add-node` prints it
    clients = clients_after(runner.ensemble, plan, runner.survey_after_run)
    clients = msgspec.structs.replace(clients, members_changed=False, connect_string=None)
    unread = unread_hosts(runner.ensemble.survey(clients=False), later)
    add = Suggestion(f"zkprov add-node {' '.join(later)} --wait", "waits for the newcomer period (R2)")
    lines = suggestion_lines((*suggest_reaching(unread), add))
    return msgspec.structs.replace(result, clients=clients, next=(*lines, *result.next))


def _plan_to_add(runner: Runner, survey: Survey, names: Sequence[str], options: Options) -> Plan:
    """Raises InterruptedRun if it is refused, because the recovery has changed the hosts."""
    ensemble = runner.ensemble
    planned, observation = request_add(ensemble, names, options, runner.who, survey)
    if isinstance(planned, Plan):
        planned = check_capacity(ensemble, observation, planned)
    if isinstance(planned, Refusal):
        problem = f"rebuilt, but {', '.join(names)} could not be added: {refusal_text(planned)}"
        remedy = planned.next
        raise InterruptedRun(problem, place=ensemble.inventory.ensemble, remedy=remedy or STATUS)
    return planned
