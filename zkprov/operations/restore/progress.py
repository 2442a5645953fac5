"""Decides whether a restore that has begun may continue, and with which hosts."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import msgspec

from zkprov.checks.health import Health, check_health
from zkprov.model.errors import BadInput
from zkprov.model.repair.recovery import LostVoter, Recovery
from zkprov.model.survey.facts import ServerFacts, Survey
from zkprov.operations.recover.confirmations import Attested, WithoutData, has_empty_disk, match_confirmations
from zkprov.operations.recover.unfinished import UnfinishedRecovery
from zkprov.operations.restore.data_holders import may_be_running, serves, surveyed_config, was_read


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
    if newly_wiped := _new_confirmations(recovery, attested.wiped, "wiped"):
        problem = f"the restore has begun without this confirmation for {', '.join(newly_wiped)}"
        raise BadInput(problem, place="--wiped", remedy="leave this option out")

    servers = [WithoutData(server, name, survey.by_name(name)) for name, server in recovery.restored_from.cleared]
    silent = [one for one in servers if _is_silent(one.facts)]
    newly_dead = Attested(dead=_new_confirmations(recovery, attested.dead, "destroyed"))
    dead = match_confirmations(silent, newly_dead, "answers, or is no member").confirmed
    return msgspec.structs.replace(begun, recovery=_with_lost(recovery, dead))


def _new_confirmations(recovery: Recovery, reasons: Mapping[str, str], fate: str) -> dict[str, str]:
    """Those of the `reasons`, by host or id, that the recovery does not have yet."""
    known = set()
    for gone in recovery.gone:
        if gone.fate == fate:
            known |= {gone.host, str(gone.server.id)}
    return {key: why for key, why in reasons.items() if key not in known}


def _is_silent(facts: ServerFacts | None) -> bool:
    """Whether neither the host nor its server answers."""
    return facts is None or not (was_read(facts) or may_be_running(facts))


def _with_lost(recovery: Recovery, dead: Sequence[LostVoter]) -> Recovery:
    names = {gone.host for gone in dead}
    earlier = [gone for gone in recovery.gone if gone.host not in names]
    cleared = tuple((name, server) for name, server in recovery.restored_from.cleared if name not in names)
    return msgspec.structs.replace(
        recovery,
        gone=(*earlier, *dead),
        hosts=tuple(name for name in recovery.hosts if name not in names),
        others=tuple(name for name in recovery.others if name not in names),
        restore=msgspec.structs.replace(recovery.restored_from, cleared=cleared),
    )
