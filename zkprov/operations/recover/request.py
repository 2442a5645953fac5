"""Surveys the hosts and their disks, and finds out how to rebuild the ensemble."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from zkprov.checks.copies.copy import has_empty_disk
from zkprov.checks.health import check_health
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.preflight import check_configurable
from zkprov.hosts import backups
from zkprov.hosts.host import Host
from zkprov.model.errors import BusyError, NotHealthyError, NotSwitchable, UnreachableError, ZkprovError
from zkprov.model.host.start_facts import UNTRIED
from zkprov.model.repair.backup import DataExtent
from zkprov.model.repair.recovery import FENCE, RESTORE_FENCE, Recovery
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion, manual_step, only_if, step_then
from zkprov.model.survey.facts import Survey
from zkprov.model.text.shell import shell_command
from zkprov.operations.add_node.members_release import replace_host
from zkprov.operations.rebuild.data_settings import read_present_properties, with_data_settings
from zkprov.operations.rebuild.dead_hosts import without_dead_hosts
from zkprov.operations.rebuild.release import keeping_release, with_release
from zkprov.operations.rebuild.unfinished import UnfinishedRecovery
from zkprov.operations.recover.confirmations import REPLACE_WHY, Attested, confirming_options
from zkprov.operations.recover.plan import plan_recovery
from zkprov.plan.plan import Refusal

SURVEY_INTERVAL_S = 0.4
"""Seconds between two surveys."""


def request_recovery(ensemble: Ensemble, attested: Attested, target: str = "") -> Recovery | Refusal | None:
    """What a recovery has to do (`plan_recovery`). Raises BadInput, and BusyError if a run has fenced a host.

    `target`: the typed options that select the ensemble, for a command in the notes
    """
    survey = ensemble.survey()
    earlier = None
    if any(facts.serving for facts in survey.servers):
        # the second survey shows whether there was only an election
        ensemble.clock.wait(ensemble.stop, SURVEY_INTERVAL_S)
        earlier = survey
        survey = ensemble.survey()
    health = check_health(survey, earlier=earlier)

    planned = plan_recovery(health, _read_extents(ensemble, survey), ensemble.inventory, attested)
    if not isinstance(planned, Recovery):
        return planned
    check_configurable(ensemble, (planned.host, *planned.others))
    _check_fences_without_data(ensemble, planned)
    planned = msgspec.structs.replace(planned, notes=(*planned.notes, *_newer_backup_notes(ensemble, planned, target)))
    releases = {survivor.host: release_on(ensemble, survivor.host) for survivor in planned.survivors}
    listed = ensemble.inventory_host(planned.host)
    planned = with_release(planned, releases, listed.release or "")
    replace_host(ensemble, keeping_release(listed, planned.release))

    present, why_unread = read_present_properties(ensemble, survey, planned.host)
    former = backups.read_ttl_properties(ensemble.host(planned.host)).over(present)
    if why_unread:
        note = f"the Java flags of {planned.host} are unknown ({why_unread}); zkprov_jvm_flags must have those for its data"
        planned = msgspec.structs.replace(planned, notes=(*planned.notes, note))
    return with_data_settings(ensemble, survey, planned, former, listed)


def _check_fences_without_data(ensemble: Ensemble, planned: Recovery) -> None:
    """A fence outlasts the loss of the data disk. That of an aborted recovery is taken over."""
    with_data = {survivor.host for survivor in planned.survivors}
    for host in (ensemble.host(name) for name in planned.hosts if name not in with_data):
        holder = host.fence.held_by()
        if holder is not None and holder != planned.run:
            raise fenced_error(host, holder, "zkprov recover")


def _newer_backup_notes(ensemble: Ensemble, planned: Recovery, target: str) -> Iterator[str]:
    """A disk may be empty because an earlier recovery has moved its data aside, and has then ended."""
    best = planned.survivors[0]
    for name in (gone.host for gone in planned.gone if gone.fate == "wiped"):
        try:
            on_host = backups.list_backups(ensemble.host(name))
        except NotHealthyError as error:
            yield f"cannot determine whether {name} has a backup with newer data: {error.problem}"
            continue
        for backup in on_host:
            if backup.run.startswith(FENCE) and backup.state == "whole" and backup.zxid > best.reached.zxid:
                restore = shell_command("zkprov backup restore {} --data-of {}", backup.name, name)
                yield f"{name} has a backup with NEWER data, up to {backup.zxid:#x}; to use it instead:"
                yield restore + confirming_options(planned.gone, ()) + target


def _read_extents(ensemble: Ensemble, survey: Survey) -> dict[str, DataExtent | str]:
    """Host → how far its data reaches, or why that is unknown, for the hosts that have data and do not serve."""
    extents: dict[str, DataExtent | str] = {}
    for listed in ensemble.inventory.hosts:
        name = listed.name
        facts = survey.by_name(name)
        if facts is None or facts.serving or facts.disk.value is None or not facts.disk.value.has_data:
            continue
        try:
            host = ensemble.host(name)
            holder = host.fence.held_by()
            if holder is not None:
                raise fenced_error(host, holder, "zkprov recover")
            extents[name] = backups.read_data_extent(host)
        except BusyError:
            raise
        except ZkprovError as error:
            extents[name] = str(error)
    return extents


def reconsider_recovery(
    ensemble: Ensemble, begun: UnfinishedRecovery, attested: Attested
) -> UnfinishedRecovery | Refusal:
    """The unfinished recovery as it continues, without the hosts that have died. Raises BadInput if such a host answers.

    It restores the backup again if the first server has lost its copy. The operator must confirm that loss, because a
    disk that is only not mounted may have newer writes.
    """
    survey = ensemble.survey(clients=False)
    begun = without_dead_hosts(begun, ensemble.inventory, survey, attested)
    name = begun.recovery.host
    if not begun.restored or not has_empty_disk(survey.by_name(name)):
        return begun
    if name in attested.wiped:
        return begun.without_copy()
    return Refusal(
        Rule.EMPTY_JOINER,
        f"{name} has lost the data that the recovery has restored.",
        evidence=(f"its backup {begun.backup} can be restored again; later writes are then lost",),
        next=(
            *only_if(f"the disk of {name} is only not mounted, mount it, then", "zkprov recover"),
            Suggestion(shell_command("zkprov recover --wiped {}=WHY", name), f"otherwise; {REPLACE_WHY}"),
        ),
    )


def release_on(ensemble: Ensemble, name: str) -> str:
    """The release that the host would start now, otherwise the one that zkprov switched it to last; empty if unknown."""
    start = ensemble.hosts.read_next_start(name, UNTRIED).value
    if start is not None and len(start.jars) == 1 and start.jars[0].release:
        return start.jars[0].release
    if not ensemble.inventory_host(name).can_switch_release:
        return _defined_release(ensemble.host(name))
    try:
        return ensemble.host(name).releases.current()
    except NotSwitchable:
        return ""  # the host has no unit yet, or one that zkprov has never switched


def _defined_release(host: Host) -> str:
    """The release that the operator's own file chooses; empty if it chooses none, or cannot be read."""
    try:
        defined = host.releases.defined()
    except UnreachableError:
        raise
    except NotHealthyError:
        return ""  # if that file is needed, `check_configurable` names the cause
    return defined.release if defined else ""


def fenced_error(host: Host, holder: str, command: str) -> BusyError:
    """The error for a host that the run `holder` has fenced. `command`: what to type when the host is free."""
    remove = shell_command("rm {}", host.fence.path)
    # the id of a recovery or a restore begins with a fixed prefix
    is_recovery = holder.startswith(FENCE)
    is_restore = holder.startswith(RESTORE_FENCE)
    if is_recovery or is_restore:
        begun_by = "zkprov recover" if is_recovery else "zkprov backup restore"
        suggestions = (
            Suggestion(begun_by, "on the machine where it began"),
            manual_step(f"if it is certainly over: on {host.name}, {remove}"),
        )
        return BusyError("another recovery is changing this host", place=host.name, remedy=suggestions)
    # such a run can never continue, but the operator must say so
    remedy = step_then(f"that run cannot continue without a quorum; end it: on {host.name}, {remove}", command)
    return BusyError(f"run {holder} is unfinished", place=host.name, remedy=remedy)
