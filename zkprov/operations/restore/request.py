"""Finds the backup, surveys the hosts, and plans the restore."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping
from pathlib import Path

import msgspec

from zkprov.checks.backups import newest_first
from zkprov.checks.health import Health, check_health
from zkprov.checks.newcomers import ledger_in
from zkprov.engine.open_run import unfinished
from zkprov.engine.write_access import paused
from zkprov.ensemble import reconfig
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.host_files import read_capacities
from zkprov.ensemble.reconfig_rights import rights_remedy
from zkprov.ensemble.server_files import render_first_server
from zkprov.ensemble.write_session import acting_session
from zkprov.hosts import backups
from zkprov.hosts.backup_copies import BackupCopy, fetched_backups
from zkprov.model.backup import Backup, BackupContent
from zkprov.model.errors import BadInput, NotHealthyError, ZkprovError
from zkprov.model.facts import Identity, Outcome
from zkprov.model.recovery import Recovery
from zkprov.operations.add_node.from_members import take_from_members
from zkprov.operations.add_node.members_release import replace_host
from zkprov.operations.backup.manage import find
from zkprov.operations.recover.release import keeping_release, with_release
from zkprov.operations.recover.request import refuse_fenced, release_on
from zkprov.operations.restore.plan import RestoreRequest, plan_restore, serves
from zkprov.plan.plan import Refusal


def read_backup(ensemble: Ensemble, name: str | None, fetched: Path | None) -> BackupContent:
    """The backup `name`, by default the newest with data. `fetched`: a folder of `backup fetch`, instead of the hosts.

    Raises BadInput, NotHealthyError.
    """
    if fetched is not None:
        parts = fetched_backups(fetched)
        remedy = "name the DIR that you gave to zkprov backup fetch"
        chosen = _part_with_data(newest_first(parts.values()), name, f" in {fetched}", remedy)
        folder = next(path for path, about in parts.items() if about is chosen)
        return BackupCopy(chosen.name, str(folder)).content(chosen)
    found = find(ensemble)
    unread = "".join(f"; {host} could not be read: {why}" for host, why in found.unread)
    remedy = "zkprov backup list    shows the backups\nadd --from DIR for a backup that was fetched to this machine"
    chosen = _part_with_data(found.backups, name, unread, remedy)
    return BackupCopy.made_on(ensemble.host(chosen.host), chosen.name).content(chosen)


def _part_with_data(parts: tuple[Backup, ...], name: str | None, where: str, remedy: str) -> Backup:
    """`parts`: newest first. `where`: ends the message if there is no such part."""
    named = [part for part in parts if name in (None, part.name)]
    if name is not None and not named:
        raise BadInput(f"no backup {name!r}{where}", remedy=remedy)
    with_data = [part for part in named if part.state == "whole" and part.data]
    if not with_data:
        what = "no backup with data" if name is None else f"no complete part of {name} has data"
        raise NotHealthyError(what + where, remedy=remedy)
    # a backup that `heal` or `recover` has made has the data of several servers
    return max((part for part in with_data if part.name == with_data[0].name), key=lambda part: part.zxid)


def look(
    ensemble: Ensemble, content: BackupContent, dead: Mapping[str, str], *, other_history: bool
) -> tuple[Recovery | Refusal, RestoreRequest]:
    """The plan, and the request from which it was made. Changes nothing.

    Raises BadInput; BusyError if the ensemble is paused or has an unfinished run; NotHealthyError if zkprov could not
    add the members again.
    """
    health = check_health(ensemble.whole_survey())
    survey = health.topology.survey
    listed = (survey.by_name(host.name) for host in ensemble.inventory.hosts)
    reachable = [facts.name for facts in listed if facts and facts.disk.outcome in (Outcome.OK, Outcome.ABSENT)]
    capacities = read_capacities(ensemble, reachable)
    request = RestoreRequest(
        content,
        dead,
        other_history,
        histories=_histories(ensemble, health),
        releases={name: release_on(ensemble, name) for name in reachable},
        free={name: capacity.free for name, capacity in capacities.items() if capacity.free is not None},
    )
    made = plan_restore(health, ensemble.inventory, request)
    if isinstance(made, Refusal):
        return made, request
    if serves(health):
        _check_may_change(ensemble, health, made)
    for name in made.hosts:
        host = ensemble.host(name)
        if holder := host.fenced_by():
            refuse_fenced(holder, name, host.fence_file, request.command)
    made = with_release(made, request.releases, ensemble.inventory_host(made.host).release or "")
    notes = complete_first_host(ensemble, health, made)
    if not serves(health) and not ensemble.has_credentials:
        notes += ("the inventory has no super user; without one, zkprov may be unable to add the other members",)
    return msgspec.structs.replace(made, notes=(*made.notes, *notes)), request


def _histories(ensemble: Ensemble, health: Health) -> dict[str, Identity]:
    """The identity of each member's data: what it reports while the ensemble serves, otherwise what its disk has."""
    members = health.topology.members
    if serves(health):
        return {facts.name: facts.identity.value for facts in members if facts.identity.value}
    found = {}
    for facts in members:
        if facts.disk.value is None or not facts.disk.value.has_data:
            continue
        # damaged data is the reason for many restores; the plan says if nothing could be compared
        with contextlib.suppress(ZkprovError):
            history = backups.history(ensemble.host(facts.name))
            found[facts.name] = Identity(history.path, history.czxid, history.ctime_ms)
    return found


def _check_may_change(ensemble: Ensemble, health: Health, recovery: Recovery) -> None:
    """Raises what would stop any other change of members."""
    ledger = ledger_in(health.topology)
    if ledger is not None and ledger.paused:
        raise paused(ledger.paused)
    if ledger is not None and ledger.open_run is not None:
        raise unfinished(ledger.open_run)
    with acting_session(ensemble, health.topology.survey) as client:
        refused = reconfig.why_no_reconfig(client, recovery.founder)
    if refused:
        what = f"zkprov could not add the members again: {refused}"
        raise NotHealthyError(what, place=recovery.ensemble, remedy=rights_remedy(refused, ensemble))


def complete_first_host(ensemble: Ensemble, health: Health, recovery: Recovery) -> tuple[str, ...]:
    """Give the first server its release, and the members' settings that the inventory lacks. Returns notes for the plan.

    Raises BadInput if the templates make invalid files.
    """
    name = recovery.host
    replace_host(ensemble, keeping_release(ensemble.inventory_host(name), recovery.release))

    def render() -> dict[str, str]:
        return render_first_server(ensemble, name, recovery.founder, ensemble.inventory_host(name).release or "")

    return take_from_members(ensemble, name, health.topology, render)
