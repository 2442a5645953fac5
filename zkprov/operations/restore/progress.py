"""Decides whether a restore that has begun may continue, and with which hosts."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from zkprov.checks.copies.copy import has_empty_disk, was_read
from zkprov.checks.health import Health, check_health
from zkprov.model.errors import BadInput
from zkprov.model.repair.recovery import Recovery
from zkprov.model.survey.facts import Survey
from zkprov.operations.rebuild.dead_hosts import new_confirmations, with_newly_dead
from zkprov.operations.rebuild.unfinished import UnfinishedRecovery
from zkprov.operations.recover.confirmations import Attested
from zkprov.operations.restore.data_holders import serves, surveyed_config


def health_without_unrelated(recovery: Recovery, survey: Survey) -> Health:
    """While the members are stopped, an unrelated server would be taken for the ensemble."""
    ours = tuple(facts for facts in survey.servers if facts.name not in recovery.restored_from.unrelated)
    return check_health(msgspec.structs.replace(survey, servers=ours))


def why_outdated(begun: UnfinishedRecovery, health: Health, fences: Mapping[str, str | None]) -> str:
    """Why the restore no longer fits the ensemble, in words; empty if it does.

    `fences`: host → the run that has its fence, for the hosts that can be reached
    """
    recovery = begun.recovery
    survey = health.topology.survey
    unfenced = [name for name, run in fences.items() if run != recovery.run]
    if begun.fenced and unfenced:
        return f"it no longer has the fence of {', '.join(unfenced)}"
    dead = [gone.host for gone in recovery.gone if gone.fate == "destroyed"]
    for name in dead:
        facts = survey.by_name(name)
        if facts is not None and (facts.up or was_read(facts)):
            return f"{name} was confirmed as dead, but answers now"
    if begun.moved:
        return _why_not_alone(begun, survey)
    return _why_other_members(begun, health) or _why_other_disks(begun, survey)


def _why_not_alone(begun: UnfinishedRecovery, survey: Survey) -> str:
    recovery = begun.recovery
    for facts in survey.servers:
        is_first = facts.name == recovery.host
        if facts.serving and not (is_first and begun.restored):
            return f"{facts.name} serves again"
        if facts.name in recovery.hosts and not is_first and was_read(facts) and not has_empty_disk(facts):
            return f"{facts.name} has data again"
    return ""


def _why_other_members(begun: UnfinishedRecovery, health: Health) -> str:
    base = begun.recovery.base
    restore = begun.recovery.restored_from
    if serves(health) and (begun.moving or not restore.served):
        return "the ensemble serves again"
    present = surveyed_config(health)
    # once the newer disks are moved, an older one is the newest
    expected = (base,) if serves(health) else (base, *restore.on_disks)
    if present is not None and not any(map(present.same_list, expected)):
        return f"the members are now {present}, not {base}"
    return ""


def _why_other_disks(begun: UnfinishedRecovery, survey: Survey) -> str:
    """A disk may have been mounted or unmounted since the plan."""
    recovery = begun.recovery
    wiped = {gone.host for gone in recovery.gone if gone.fate == "wiped"}
    for facts in survey.servers:
        if facts.name not in recovery.hosts or not was_read(facts):
            continue
        if facts.name in wiped and not has_empty_disk(facts):
            return f"{facts.name} was confirmed as wiped, but has data now"
        may_be_empty = begun.moving or facts.serving or facts.name in {*wiped, *begun.emptied}
        if has_empty_disk(facts) and not may_be_empty:
            return f"the disk of {facts.name} is empty now"
    return ""


def reachable_hosts(recovery: Recovery, survey: Survey) -> list[str]:
    return [name for name in recovery.hosts if was_read(survey.by_name(name))]


def is_first_dead(recovery: Recovery, attested: Attested) -> bool:
    return recovery.host in attested.dead or str(recovery.founder.id) in attested.dead


def without_dead(begun: UnfinishedRecovery, survey: Survey, attested: Attested) -> UnfinishedRecovery:
    """The restore without the hosts that have died since it began. Earlier confirmations may be repeated.

    Raises BadInput for a confirmation that would have no effect.
    """
    recovery = begun.recovery
    if newly_wiped := new_confirmations(recovery, attested.wiped, "wiped"):
        problem = f"the restore has begun without this confirmation for {', '.join(newly_wiped)}"
        raise BadInput(problem, place="--wiped", remedy="leave this option out")

    restore = recovery.restored_from
    recovery = with_newly_dead(recovery, restore.cleared, survey, attested)
    cleared = tuple((name, server) for name, server in restore.cleared if name in recovery.hosts)
    recovery = msgspec.structs.replace(recovery, restore=msgspec.structs.replace(restore, cleared=cleared))
    return msgspec.structs.replace(begun, recovery=recovery)
