"""Restores a backup: stops all members, moves their data aside, and starts one server with the backup's data.

It is a recovery with another source of data, and is recorded and fenced like one. Everything that can be checked or
copied is done before the first server stops. All servers are stopped before any data is moved, so that `abort` can
end the restore until then.
"""

from __future__ import annotations

import secrets
from collections.abc import Callable, Iterator

import msgspec

from zkprov.checks.health import Health, check_health
from zkprov.checks.newcomers import ledger_in
from zkprov.checks.server_reports import client_of, leads
from zkprov.engine.result import Result
from zkprov.engine.resume.ledger_run import already_unfinished
from zkprov.engine.runner import Runner
from zkprov.engine.write_access import acting_on, locked, not_paused
from zkprov.hosts.backup_copies import BackupCopy, drop_received
from zkprov.hosts.host import Host, place_aside
from zkprov.model.backup import name_of
from zkprov.model.errors import BusyError, NotHealthyError, StaleError
from zkprov.model.ledger_entries import LedgerMember, Retired
from zkprov.model.recovery import Recovery, Restore
from zkprov.operations.add_node.members_release import replace_host
from zkprov.operations.bootstrap.steps import await_first_leader, first_ledger, resumable
from zkprov.operations.recover.plan import joins_of
from zkprov.operations.recover.record import recorded
from zkprov.operations.recover.steps import RecoverRun, UnfinishedRecovery, add_others
from zkprov.operations.restore.plan import OTHER_HISTORY, highest_epoch, needs_sending, serves, why_outdated
from zkprov.operations.restore.request import complete_first_host
from zkprov.plan.plan import Options
from zkprov.plan.run_state import OPEN_STATES

RESTART_CLIENTS = "restart all clients: they remember sessions and data from before the restore"


class RestoreRun(RecoverRun):
    """Starts the first server with the data of the backup. `say` gets a line for each action."""

    def __init__(self, runner: Runner, begun: UnfinishedRecovery, say: Callable[[str], None]) -> None:
        super().__init__(runner, begun, say)
        self.runner, self.again = runner, continuation(begun.recovery)

    @property
    def restore(self) -> Restore:
        return restore_of(self.recovery)

    def recover(self) -> None:
        """Returns when the first server leads, and its ledger is that of today.

        Raises NotHealthyError, BusyError, StaleError, InterruptedRun.
        """
        hosts = {name: self.ensemble.host(name) for name in self.recovery.hosts}
        if not self.begun.restored:
            health = self._current_health()
            complete_first_host(self.ensemble, health, self.recovery)
            files = self._first_files()
            # its release may have changed
            hosts[self.recovery.host] = self.ensemble.host(self.recovery.host)
            self._claim(hosts, health)
            copy = self._checked_copy(hosts[self.recovery.host])
            if not self.begun.moved:
                self._stop_all(hosts)
                self._move_aside(hosts)
            self._load(hosts[self.recovery.host], copy, files)
        self._fence(hosts)
        drop_received(hosts[self.recovery.host])
        self._start(hosts[self.recovery.host])
        await_first_leader(self, self.recovery.host)
        self._write_ledger(hosts)
        self._end(hosts)

    def _current_health(self) -> Health:
        """A fresh look. Ends the restore and raises StaleError if the ensemble is no longer the one in the plan."""
        health = check_health(self.ensemble.survey())
        why = "" if self.begun.moving else why_outdated(self.recovery, health)
        if why:
            remedy = [
                *self.give_up(),
                "zkprov status    shows what to do now",
                f"{self.recovery.command}    plans again",
            ]
            raise StaleError(f"the restore has ended: {why}", place=self.recovery.ensemble, remedy="\n".join(remedy))
        return health

    def _claim(self, hosts: dict[str, Host], health: Health) -> None:
        """Fence the hosts, under the lock if there is a quorum. The lock would end with the ensemble; the fences remain."""
        if not serves(health):
            self._fence(hosts)
            return
        survey = health.topology.survey
        with acting_on(self.runner, survey) as (_, ledger, _), locked(self.runner, ledger, self.begun.id, begins=True):
            not_paused(ledger)
            run = ledger.read_run()
            if run is not None and run.state in OPEN_STATES:
                raise already_unfinished(run)
            self._fence(hosts)

    def _fence(self, hosts: dict[str, Host]) -> None:
        # the record comes first, so that `abort` finds every fence
        self._record()
        try:
            for host in hosts.values():
                host.fence(self.recovery.run, self.attempt)
        except BusyError:
            if not self.begun.moving:
                self.give_up()
            raise

    def _advance(self, **reached: object) -> None:
        self.begun = msgspec.structs.replace(self.begun, **reached)
        self._record()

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
        if wrong := copy.damaged_files():
            remedy = "put an undamaged copy there" if self.begun.moving else "zkprov abort    ends the restore"
            raise NotHealthyError(f"{copy.folder} is damaged: {wrong[0]}", place=first.name, remedy=remedy)
        return copy

    def _send(self, first: Host) -> None:
        backup, folder = self.restore.backup, self.restore.folder
        source = (
            BackupCopy(backup.name, folder)
            if folder
            else BackupCopy.made_on(self.ensemble.host(backup.host), backup.name)
        )
        self.say(f"{first.name}: copy the backup from {folder or backup.host}")
        meter = self.meters.start("copying the backup", first.name)

        def copied(size: int) -> None:
            self.checkpoint()
            meter.report("copying the backup", min(size, backup.size), total=backup.size, unit="bytes")

        source.send(first, copied)

    def _stop_all(self, hosts: dict[str, Host]) -> None:
        """Stop the leader last, so that there is no election. Then record the highest epoch."""
        # copying the backup may have taken long
        before = self._current_health().topology.survey
        leaders = {facts.name for facts in before.servers if leads(facts)}
        for name in sorted(hosts, key=lambda name: name in leaders):
            self.checkpoint()
            hosts[name].fence(self.recovery.run, self.attempt)
            self._stop_server(hosts[name], name)
        after = self.ensemble.survey(clients=False)
        if running := [facts.name for facts in after.servers if facts.name in hosts and facts.up]:
            raise NotHealthyError("its server still answers", place=running[0], remedy="stop it there")
        epoch = max(self.restore.epoch, highest_epoch(before), highest_epoch(after))
        restore = msgspec.structs.replace(self.restore, epoch=epoch)
        self.checkpoint()
        self._advance(recovery=msgspec.structs.replace(self.recovery, restore=restore), moving=True)

    def _move_aside(self, hosts: dict[str, Host]) -> None:
        for name, host in hosts.items():
            self.checkpoint()
            if host.exists():
                host.disable()
                self.say(f"{name}: data moved to {host.set_aside(self.begun.label)}")
        self._advance(moved=True)

    def _load(self, first: Host, copy: BackupCopy, files: dict[str, str]) -> None:
        self.checkpoint()
        if first.exists():
            where = first.set_aside(f"unfinished-{self.attempt}")
            self.say(f"{first.name}: files of an earlier attempt were moved to {where}")
        self.say(f"{first.name}: install, configure, restore the data of {copy.name}")
        self.meters.start("installing", first.name)
        first.install()
        first.configure(files, self.recovery.run, self.attempt)
        first.fence(self.recovery.run, self.attempt)
        self.meters.start("restoring its data", first.name)
        copy.restore(self.restore.epoch)
        self._advance(restored=True)

    def _write_ledger(self, hosts: dict[str, Host]) -> None:
        """Replace what the backup's ledger says about runs and servers. Its UUID remains."""
        recovery, founder, season_s = self.recovery, self.recovery.founder, self.begun.season_s
        self.meters.start("writing the ledger")
        with first_ledger(self, recovery.host, founder) as (topology, live, ledger):
            mark = hosts[recovery.host].mark_disk()
            ledger.forget_runs()
            ledger.ensure(live, live.voters, {founder.id: mark}, season_s, confirmed=live.voters)
            ledger.end_founding()
            saved = ledger_in(topology)
            for server_id in saved.members if saved else ():
                ledger.remove_member(server_id)
            ledger.add_member(founder.id, LedgerMember(0, mark, live.version, seasoned=True, season_s=season_s))
            for retired in saved.retired if saved and self.restore.retired is not None else ():
                ledger.clear_retired(retired.id)
            for retired in self._retired():
                ledger.retire(retired)
            ledger.clear_retired(founder.id)
        self.say(f"{recovery.ensemble} has the data of {self.restore.backup.name} again")

    def _retired(self) -> Iterator[Retired]:
        """The ledger's entries for all servers without a vote now. Of two with one id, the later one counts."""
        base, by = self.recovery.base, self.begun.by
        yield from self.restore.retired or ()
        for gone in self.recovery.gone:
            line, why = gone.server, f"restore: {gone.why} ({by})"
            yield Retired(line.id, gone.host, client_of(line), 0, "", gone.fate, base, why)
        for name, line in reversed(self.restore.cleared):
            where = place_aside(self.ensemble.inventory_host(name), self.begun.label)
            why = f"restore: its data was moved aside, and must not be put back ({by})"
            yield Retired(line.id, name, client_of(line), 0, where, "wiped", base, why)


def restore_of(recovery: Recovery) -> Restore:
    if recovery.restore is None:
        raise AssertionError(recovery)
    return recovery.restore


def continuation(recovery: Recovery) -> str:
    return f"{recovery.command}  continues from here"


def restore(
    runner: Runner, recovery: Recovery | UnfinishedRecovery, options: Options, say: Callable[[str], None]
) -> Result | None:
    """Restore the backup, then add the other members. Returns None if there are none to add.

    Raises BusyError, BadInput, StaleError, and InterruptedRun for all else that stops it.
    """
    begun = recovery
    if isinstance(begun, Recovery):
        name = name_of(runner.clock.now(), f"restore-{secrets.token_hex(3)}")
        begun = UnfinishedRecovery(begun, name, runner.who, options.season_s)
    with recorded(runner, begun.id, begun.recovery, options) as record, resumable(continuation(begun.recovery)):

        def act(line: str) -> None:
            record(line)
            say(line)

        RestoreRun(runner, begun, act).recover()
        act(RESTART_CLIENTS)
    return _add_members(runner, begun.recovery, options)


def _add_members(runner: Runner, recovery: Recovery, options: Options) -> Result | None:
    """Add the other members, with the ids and roles that they had."""
    ensemble = runner.ensemble
    for name, server in restore_of(recovery).cleared:
        if name in recovery.others:
            replace_host(ensemble, msgspec.structs.replace(ensemble.inventory_host(name), id=server.id))
    accepted = tuple(risk for risk in options.accepted if risk != OTHER_HISTORY)
    joins = joins_of(recovery, ensemble.inventory, wait=options.wait)
    result = add_others(runner, joins, msgspec.structs.replace(options, accepted=accepted))
    if result is None:
        return None
    check = "zkprov status  the data is restored; add each member that is still missing with add-node"
    return msgspec.structs.replace(result, next=(*result.next, check if result.exit_code else RESTART_CLIENTS))
