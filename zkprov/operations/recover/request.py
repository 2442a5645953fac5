"""Surveys the hosts and their disks, and finds out how to rebuild the ensemble."""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from zkprov.checks.health import check_health
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.preflight import check_configurable
from zkprov.hosts import backups
from zkprov.hosts.host import Host
from zkprov.model.errors import NotHealthyError, NotSwitchable, UnreachableError, ZkprovError
from zkprov.model.host.start_facts import UNTRIED
from zkprov.model.repair.backup import DataExtent
from zkprov.model.repair.recovery import FENCE, Recovery
from zkprov.model.survey.facts import Survey
from zkprov.model.text.shell import shell_command
from zkprov.operations.add_node.members_release import replace_host
from zkprov.operations.rebuild.data_settings import read_present_properties, with_data_settings
from zkprov.operations.rebuild.release import keeping_release, with_release
from zkprov.operations.recover.confirmations import Attested, confirming_options
from zkprov.operations.recover.plan import plan_recovery
from zkprov.plan.plan import Refusal

SURVEY_INTERVAL_S = 0.4
"""Seconds between two surveys."""


def request_recovery(ensemble: Ensemble, attested: Attested, target: str = "") -> Recovery | Refusal | None:
    """What a recovery has to do (`plan_recovery`). Raises BadInput.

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
            extents[name] = backups.read_data_extent(ensemble.host(name))
        except ZkprovError as error:
            extents[name] = str(error)
    return extents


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
