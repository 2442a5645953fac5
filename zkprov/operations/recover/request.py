"""Surveys the hosts and their disks, and finds out how to rebuild the ensemble."""

from __future__ import annotations

import msgspec

from zkprov.checks.health import check_health
from zkprov.ensemble.ensemble import Ensemble
from zkprov.hosts import backups, data_copy
from zkprov.hosts.host import Host
from zkprov.hosts.paths import folders_of, place_aside
from zkprov.model.errors import BusyError, NotHealthyError, NotSwitchable, UnreachableError, ZkprovError
from zkprov.model.repair.backup import DataExtent
from zkprov.model.repair.recovery import FENCE, RESTORE_FENCE, Recovery
from zkprov.model.rules import Rule
from zkprov.model.text.shell import shell_command
from zkprov.operations.recover.confirmations import REPLACE_WHY, Attested, has_empty_disk
from zkprov.operations.recover.plan import plan_recovery
from zkprov.operations.recover.release import with_release
from zkprov.operations.recover.unfinished import UnfinishedRecovery
from zkprov.plan.plan import Refusal

APART_S = 0.4


def look(ensemble: Ensemble, attested: Attested) -> Recovery | Refusal | None:
    """What a recovery has to do (`plan_recovery`). Raises BadInput, and BusyError if a run has fenced a host."""
    survey = ensemble.survey()
    before = None
    if any(f.serving for f in survey.servers):
        # the second survey shows whether there was only an election
        ensemble.clock.wait(ensemble.stop, APART_S)
        before = survey
        survey = ensemble.survey()
    health = check_health(survey, earlier=before)
    reached: dict[str, DataExtent | str] = {}
    for host in ensemble.inventory.hosts:
        facts = survey.by_name(host.name)
        if facts is None or facts.serving or facts.disk.value is None or not facts.disk.value.has_data:
            continue
        try:
            holder = ensemble.host(host.name).fence.held_by()
            if holder is not None:
                refuse_fenced(holder, host.name, ensemble.host(host.name).fence.path, "zkprov recover")
            reached[host.name] = backups.read_data_extent(ensemble.host(host.name))
        except BusyError:
            raise
        except ZkprovError as problem:
            reached[host.name] = str(problem)
    made = plan_recovery(health, reached, ensemble.inventory, attested)
    if not isinstance(made, Recovery):
        return made
    releases = {survivor.host: release_on(ensemble, survivor.host) for survivor in made.survivors}
    return with_release(made, releases, ensemble.inventory_host(made.host).release or "")


def look_again(ensemble: Ensemble, begun: UnfinishedRecovery, attested: Attested) -> UnfinishedRecovery | Refusal:
    """The unfinished recovery as it continues. It restores the backup again if the first server has lost its copy.

    The operator must confirm that loss, because a disk that is only not mounted may have newer writes.
    """
    name = begun.recovery.host
    if not begun.restored or not has_empty_disk(ensemble.survey(clients=False).by_name(name)):
        return begun
    if name in attested.wiped:
        return msgspec.structs.replace(begun, restored=False)
    ways = (
        ("", f"if the disk of {name} is only not mounted, mount it, then: zkprov recover"),
        (shell_command("zkprov recover --wiped {}=WHY", name), f"otherwise; {REPLACE_WHY}"),
    )
    evidence = (f"its backup {begun.backup} can be restored again; later writes are then lost",)
    return Refusal(Rule.EMPTY_JOINER, f"{name} has lost the data that the recovery has restored.", evidence, ways)


def has_data_aside(host: Host, label: str) -> bool:
    """Whether data was moved aside with this label, next to its folder or within it. Raises UnreachableError."""
    for place in (place_aside(host.host, label), place_aside(host.host, label, folders_of(host.host))):
        try:
            data_copy.files_on(host, place)
        except UnreachableError:
            raise
        except NotHealthyError:
            continue
        return True
    return False


def release_on(ensemble: Ensemble, name: str) -> str:
    """The release that the host would start now, otherwise the one that zkprov switched it to last; empty if unknown."""
    start = ensemble.hosts.read_next_start(name).value
    if start is not None and len(start.jars) == 1 and start.jars[0].release:
        return start.jars[0].release
    if ensemble.inventory_host(name).why_no_switch:
        return ""
    try:
        return ensemble.host(name).releases.current()
    except NotSwitchable:
        return ""  # the host has no unit yet, or one that zkprov has never switched


def refuse_fenced(holder: str, name: str, file: str, command: str) -> None:
    """Raises BusyError for a host that the run `holder` has fenced. `command`: what to type when the host is free."""
    remove = shell_command("rm {}", file)
    if holder.startswith((FENCE, RESTORE_FENCE)):
        begun_by = "zkprov recover" if holder.startswith(FENCE) else "zkprov backup restore"
        over = f"if it is certainly over: on {name}, {remove}"
        remedy = f"{begun_by}    on the machine where it began\n{over}"
        raise BusyError("another recovery is changing this host", place=name, remedy=remedy)
    # such a run can never continue, but the operator must say so
    remedy = f"that run cannot continue without a quorum; end it: on {name}, {remove}, then: {command}"
    raise BusyError(f"run {holder} is unfinished", place=name, remedy=remedy)
