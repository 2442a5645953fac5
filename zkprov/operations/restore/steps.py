"""Restores a backup: stops all members, moves their data aside, and starts one server with the backup's data.

It is a recovery with another source of data, and is recorded and fenced like one. Everything that can be checked or
copied is done before the first server stops. All servers are stopped before any data is moved, so that `abort` can
end the restore until then. Each attempt looks at the ensemble again, because it may have been rebuilt meanwhile.

The epoch continues above the highest one on any disk. If all disks are lost it may be lower than before, and clients
cannot connect until they restart. The ledger keeps the backup's UUID, but not its run, lock and pause.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator

import msgspec

from zkprov.checks.changes.effects import why_not_stopped
from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.cluster.server_reports import leads
from zkprov.checks.cluster.unread_hosts import suggest_reaching
from zkprov.checks.copies.copy import may_serve_unseen
from zkprov.checks.health import Health
from zkprov.engine.admission.write_access import check_not_paused, locked, open_write_access
from zkprov.engine.journal.result import Result
from zkprov.engine.resume.ledger_run import unfinished_run_error
from zkprov.engine.runner import Runner
from zkprov.engine.steps.effects import prove_on
from zkprov.hosts.backup_copies import BackupCopy, drop_received
from zkprov.hosts.data_copy import where_moved
from zkprov.hosts.host import Host
from zkprov.model.errors import BusyError, NotHealthyError, StaleError
from zkprov.model.repair.backup import name_of
from zkprov.model.repair.recovery import UNFINISHED, Recovery, Restore
from zkprov.model.suggestion import Suggestion, manual_step
from zkprov.model.survey.ledger_entries import Retired
from zkprov.model.text.shell import shell_command
from zkprov.operations.add_node.members_release import replace_host
from zkprov.operations.rebuild.data_settings import with_taken
from zkprov.operations.rebuild.first_server import resumable
from zkprov.operations.rebuild.record import recorded
from zkprov.operations.rebuild.release import keeping_release
from zkprov.operations.rebuild.unfinished import UnfinishedRecovery
from zkprov.operations.recover.plan import joins_of
from zkprov.operations.recover.steps import RecoverRun, add_others, check_may_rebuild, unfinished_recovery
from zkprov.operations.restore.arguments import OTHER_HISTORY
from zkprov.operations.restore.data_holders import REACH_CLIENT_PORT, serves
from zkprov.operations.restore.plan import highest_epoch, needs_sending
from zkprov.operations.restore.progress import health_without_unrelated, reachable_hosts, why_outdated
from zkprov.operations.restore.request import read_fences
from zkprov.plan.plan import Options
from zkprov.plan.run_state import OPEN_STATES, State

RESTART_CLIENTS = "restart all clients: they remember sessions and data from before the restore"


class RestoreRun(RecoverRun):
    """Starts the first server with the data of the backup.

    `unreachable`: the hosts that could not be reached at the end, and keep their fences
    """

    def __init__(self, runner: Runner, begun: UnfinishedRecovery, say: Callable[[str], None]) -> None:
        super().__init__(runner, begun, say)
        self.runner = runner
        self.again = continuation(begun.recovery)
        self.unreachable: tuple[str, ...] = ()

    @property
    def restore(self) -> Restore:
        return self.recovery.restored_from

    def recover(self) -> None:
        """Returns when the first server leads, and its ledger is that of today.

        Raises NotHealthyError, BusyError, StaleError, InterruptedRun.
        """
        first = self.recovery.host
        listed = keeping_release(self.ensemble.inventory_host(first), self.recovery.release)
        replace_host(self.ensemble, with_taken(with_taken(listed, self.recovery.for_data), self.restore.taken))
        health = self._current_health()
        hosts = self._reachable_hosts(health)
        files = {} if self.begun.restored else self._first_files(health.topology.survey)
        self._claim(hosts, health)

        if not self.begun.restored:
            copy = self._checked_copy(hosts[first])
            if not self.begun.moved:
                self._stop_all(hosts)
                self._move_aside(hosts)
            self._load(hosts[first], copy, files)

        hosts = self._reachable_hosts(self._current_health())
        self._start(hosts[first])
        self.await_first_leader(first)
        self._write_ledger(hosts[first])

        drop_received(hosts[first])
        self._advance(fenced=False)
        self._end(hosts)
        self.unreachable = tuple(name for name in self.recovery.hosts if name not in hosts)
        for name in self.unreachable:
            remove = shell_command("rm {}", self.ensemble.host(name).fence.path)
            self.say(f"{name} cannot be reached, and keeps its fence; before you add it, run there: {remove}")

    def _current_health(self) -> Health:
        """A fresh survey. Ends the restore and raises StaleError if the ensemble is no longer the one in the plan."""
        survey = self.ensemble.survey()
        health = health_without_unrelated(self.recovery, survey)
        fences = read_fences(self.ensemble, self.recovery, survey)
        if why := why_outdated(self.begun, health, fences):
            raise self._end_as_stale(why, has_first=fences.get(self.recovery.host) == self.recovery.run)
        for facts in health.topology.survey.servers:
            is_starting = self.begun.restored and facts.name == self.recovery.host
            if facts.name in self.recovery.hosts and may_serve_unseen(facts) and not is_starting:
                problem = f"its server runs, but does not say whether it serves: {facts.srvr}"
                raise NotHealthyError(problem, place=facts.name, remedy=REACH_CLIENT_PORT)
        return health

    def _end_as_stale(self, why: str, *, has_first: bool) -> StaleError:
        """End the restore, and return the error that says so. `has_first`: whether the first host still has our fence."""
        notes = []
        if self.begun.restored and has_first:
            first = self.ensemble.host(self.recovery.host)
            if first.service.is_active():
                notes.append(f"{first.name} runs alone with the data of the backup; stop it if other servers serve")
            else:
                # after a reboot, it would lead alone
                first.service.disable()
                notes.append(f"{first.name} has the data of the backup, and is disabled")
        if self.begun.moving:
            notes.append(f"the data that the restore has moved aside is in folders named *.{self.begun.label}")
        notes += self.give_up()

        remedy = (
            *map(manual_step, notes),
            Suggestion("zkprov status", "shows what to do now"),
            Suggestion(self.recovery.command, "plans again"),
        )
        return StaleError(f"the restore has ended: {why}", place=self.recovery.ensemble, remedy=remedy)

    def _reachable_hosts(self, health: Health) -> dict[str, Host]:
        """The hosts that can be reached. Once all data is moved, only the first one is needed; before that, all are."""
        reachable = reachable_hosts(self.recovery, health.topology.survey)
        if missing := [name for name in self.begun.needed_hosts if name not in reachable]:
            dead_options = "".join(shell_command(" --dead {}=WHY", name) for name in missing)
            remedy = (
                *suggest_reaching(missing),
                Suggestion(self.recovery.command, "when it can be reached"),
                Suggestion(self.recovery.command + dead_options, "if it is gone for good"),
            )
            raise NotHealthyError("its disk cannot be read", place=", ".join(missing), remedy=remedy)
        return {name: self.ensemble.host(name) for name in reachable}

    def _claim(self, hosts: dict[str, Host], health: Health) -> None:
        """Fence the hosts, under the lock if there is a quorum. The lock would end with the ensemble; the fences remain."""
        if self.begun.moving or not serves(health):
            self._fence(hosts)
            return
        survey = health.topology.survey
        with (
            open_write_access(self.runner, survey) as access,
            locked(self.runner, access, self.begun.id, begins=True),
        ):
            check_not_paused(access.ledger)
            run = access.ledger.read_run()
            if run is not None and run.state in OPEN_STATES:
                raise unfinished_run_error(run)
            self._fence(hosts)

    def _fence(self, hosts: dict[str, Host]) -> None:
        # the record comes first, so that `abort` finds every fence
        self._record()
        try:
            for host in hosts.values():
                host.fence.take(self.holder)
        except BusyError:
            if not self.begun.moving:
                self.give_up()
            raise
        self._advance(fenced=True)

    def _checked_copy(self, first: Host) -> BackupCopy:
        """The backup on the first server's host, with unchanged checksums."""
        backup = self.restore.backup
        if not needs_sending(self.restore, first.name):
            copy = BackupCopy.made_on(first, backup.name)
        else:
            copy = BackupCopy.received_by(first, backup.name)
            # once data is moved, the restore must not depend on the source again
            if not self.begun.moving:
                self._send(first)
        self.meters.start("comparing checksums", first.name)
        if damaged := copy.damaged_files():
            if self.begun.moving:
                remedy = manual_step("put an undamaged copy there, or restore another backup")
            else:
                remedy = Suggestion("zkprov abort", "ends the restore")
            raise NotHealthyError(f"{copy.folder} is damaged: {damaged[0]}", place=first.name, remedy=remedy)
        return copy

    def _send(self, first: Host) -> None:
        backup = self.restore.backup
        if self.restore.folder:
            source = BackupCopy(backup.name, self.restore.folder)
        else:
            source = BackupCopy.made_on(self.ensemble.host(backup.host), backup.name)
        self.say(f"{first.name}: copy the backup from {self.restore.folder or backup.host}")
        meter = self.meters.start("copying the backup", first.name)

        def copied(size: int) -> None:
            self.raise_if_interrupted()
            meter.report("copying the backup", min(size, backup.size), total=backup.size, unit="bytes")

        source.send(first, copied)

    def _stop_all(self, hosts: dict[str, Host]) -> None:
        """Stop the leader last, so that there is no election. Then record the highest epoch."""
        # copying the backup may have taken long
        before = self._current_health().topology.survey
        leaders = {facts.name for facts in before.servers if leads(facts)}
        for name in sorted(hosts, key=lambda name: name in leaders):
            self.raise_if_interrupted()
            hosts[name].fence.take(self.holder)
            self._stop_server(hosts[name])

        after = self.ensemble.survey(clients=False)
        for name in hosts:
            prove_on(self, name, why_not_stopped, after)
        epoch = max(self.restore.epoch, highest_epoch(before), highest_epoch(after))
        restore = msgspec.structs.replace(self.restore, epoch=epoch)
        self.raise_if_interrupted()
        self._advance(recovery=msgspec.structs.replace(self.recovery, restore=restore), moving=True)

    def _move_aside(self, hosts: dict[str, Host]) -> None:
        for name, host in hosts.items():
            self.raise_if_interrupted()
            # also without folders: a disk that is mounted later must not start a server
            host.service.disable()
            if host.data.has_folders():
                where = host.data.set_aside(self.begun.label)
                self.say(f"{name}: data moved to {where}")
        self._advance(moved=True)

    def _load(self, first: Host, copy: BackupCopy, files: dict[str, str]) -> None:
        self.raise_if_interrupted()
        if first.data.has_folders():
            where = first.data.set_aside(f"unfinished-{self.attempt}")
            self.say(f"{first.name}: files of an earlier attempt were moved to {where}")
        self.say(f"{first.name}: install, configure, restore the data of {copy.name}")
        self._install(first, files)
        self.meters.start("restoring its data", first.name)
        copy.restore(self.restore.epoch)
        self._advance(restored=True)

    def _write_ledger(self, first: Host) -> None:
        """Replace what the backup's ledger says about runs and servers. Its UUID remains."""
        recovery = self.recovery
        founder = recovery.founder
        self.meters.start("writing the ledger")
        without_vote = list(self._retired())
        with self.first_session(recovery.host, founder) as (topology, live, ledger):
            mark = first.data.mark_disk()
            ledger.forget_runs()
            ledger.ensure_created(self._first_entries(mark, live))
            ledger.end_founding()

            saved = ledger_in(topology)
            if saved:
                for server_id in saved.members:
                    ledger.remove_member(server_id)
            ledger.add_member(founder.id, self._first_member(mark, live))

            if saved and self.restore.retired is not None:
                for retired in saved.retired:
                    ledger.clear_retired(retired.id)
            for retired in without_vote:
                ledger.retire(retired)
            ledger.clear_retired(founder.id)
        self.say(f"{recovery.ensemble} has the data of {self.restore.backup.name} again")

    def _retired(self) -> Iterator[Retired]:
        """The ledger's entries for all servers without a vote now. Of two with one id, the later one counts."""
        yield from self.restore.retired or ()
        for lost in self.recovery.gone:
            yield self._retired_entry(lost.server, lost.host, f"restore: {lost.why}", fate=lost.fate)
        labels = self.begun.emptied
        for name, server in reversed(self.restore.cleared):
            if name not in labels:
                continue
            where = where_moved(self.ensemble.host(name), labels[name])
            reason = "restore: its data was moved aside, and must not be put back"
            yield self._retired_entry(server, name, reason, fate="wiped", where=where)


def continuation(recovery: Recovery) -> Suggestion:
    return Suggestion(recovery.command, "continues from here")


def restore(
    runner: Runner, recovery: Recovery | UnfinishedRecovery, options: Options, say: Callable[[str], None]
) -> Result | None:
    """Restore the backup, then add the other members. Returns None if there are none to add.

    Raises BusyError, BadInput, StaleError, and InterruptedRun for all else that stops it.
    """
    rebuilt = recovery if isinstance(recovery, Recovery) else recovery.recovery
    check_may_rebuild(runner, recovery, options, continuation(rebuilt))
    begun = _begin(runner, recovery, options) if isinstance(recovery, Recovery) else recovery
    with recorded(runner, begun, options, say) as announce, resumable(continuation(begun.recovery)):
        run = RestoreRun(runner, begun, announce)
        run.recover()
        announce(RESTART_CLIENTS)
    return _add_members(runner, begun.recovery, run.unreachable, options)


def _begin(runner: Runner, recovery: Recovery, options: Options) -> UnfinishedRecovery:
    """Its fence ends with its id, which tells it from another operator's restore with the same first server."""
    run = runner.ensemble.ids.token(3)
    inherited = recovery.restored_from.fence
    with_fence = msgspec.structs.replace(recovery.restored_from, fence=inherited or f"{recovery.run}-{run}")
    begun = UnfinishedRecovery(
        recovery=msgspec.structs.replace(recovery, restore=with_fence),
        backup=name_of(runner.clock.now(), f"restore-{run}"),
        by=runner.who,
        season_s=options.season_s,
    )
    if inherited:
        _replace_record(runner, begun)
    return begun


def _replace_record(runner: Runner, begun: UnfinishedRecovery) -> None:
    """Take the place of the unfinished restore, with its fences. Raises BusyError if it is running."""
    journal = runner.journal
    name = begun.recovery.ensemble
    earlier = unfinished_recovery(journal, name)
    record = journal.get_run(earlier.id) if earlier else None
    if record is not None:
        runner.take_process_lock(record.id, record.attempt)
        journal.finish(record.id, State.ABORTED, runner.clock.now())
    journal.keep(UNFINISHED, name, msgspec.json.encode(begun))


def _add_members(runner: Runner, recovery: Recovery, unreachable: tuple[str, ...], options: Options) -> Result | None:
    """Add the other members that can be reached, with the ids and roles that they had."""
    ensemble = runner.ensemble
    for name, server in recovery.restored_from.cleared:
        if name in recovery.others:
            replace_host(ensemble, msgspec.structs.replace(ensemble.inventory_host(name), id=server.id))

    reachable = tuple(name for name in recovery.others if name not in unreachable)
    joins = joins_of(msgspec.structs.replace(recovery, others=reachable), ensemble.inventory, wait=options.wait)
    voters = joins_of(recovery, ensemble.inventory, wait=True).voters
    joins = joins._replace(later=tuple(name for name in voters if name not in joins.voters))

    accepted = tuple(risk for risk in options.accepted if risk != OTHER_HISTORY)
    result = add_others(runner, joins, msgspec.structs.replace(options, accepted=accepted))
    if result is None:
        return None
    if result.exit_code:
        advice = Suggestion(
            "zkprov status", "the data is restored; add each member that is still missing with add-node"
        )
        return msgspec.structs.replace(result, next=(*result.next, advice.line()))
    return msgspec.structs.replace(result, next=(*result.next, RESTART_CLIENTS))
