"""What a survey shows about a recovery that has not ended."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from zkprov.checks.cluster.newcomers import ledger_of
from zkprov.checks.cluster.topology import topology_of
from zkprov.checks.gates.own_disk import is_blank
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.repair.backup import DataExtent
from zkprov.model.repair.recovery import Recovery, Survivor
from zkprov.model.survey.facts import FactOutcome, Survey


def has_unfinished_copy(recovery: Recovery, survey: Survey) -> bool:
    """Whether the first server already has its new configuration, so that its data is not the original."""
    disk = survey.disk(recovery.host)
    if disk is None or disk.start_config is None:
        return False
    return disk.start_config.members.same_list(Members.of(recovery.founder))


def hosts_moved_aside(recovery: Recovery, survey: Survey) -> tuple[str, ...]:
    """The hosts whose files are seen to be no longer in place."""
    with_data = {survivor.host for survivor in recovery.survivors}

    def was_moved(name: str) -> bool:
        facts = survey.by_name(name)
        if facts is None:
            return False
        disk = facts.disk.value
        if disk is None:
            return facts.disk.outcome is FactOutcome.ABSENT
        is_copy = name == recovery.host and has_unfinished_copy(recovery, survey)
        # the folders are moved one after the other, so a kill can leave some of them
        is_whole = disk.has_data and disk.my_id is not None and disk.start_config is not None
        return is_copy or (name in with_data and not is_whole)

    return tuple(filter(was_moved, recovery.hosts))


def emptied_voters(survey: Survey, inventory: Inventory) -> list[str]:
    """The inventory's voters that are no members, and whose disks the ledger lists as wiped."""
    ledger = ledger_of(survey)
    live = topology_of(survey).live
    if ledger is None or live is None:
        return []
    wiped = {retired.host for retired in ledger.retired if retired.fate == "wiped"}
    voters = (host for host in inventory.present_hosts if host.role is Role.PARTICIPANT and host.name in wiped)
    return [host.name for host in voters if not any(map(host.is_server, live.servers))]


def why_outdated(recovery: Recovery, survey: Survey, reached: Mapping[str, DataExtent]) -> str:
    """Why the recovery no longer fits the ensemble, in words; empty if it does.

    `reached`: host → how far its data reaches now, for the survivors whose disks are in place
    """
    if serving := [facts.name for facts in survey.servers if facts.serving]:
        return f"the ensemble serves again ({', '.join(serving)})"
    for gone in recovery.gone:
        disk = survey.disk(gone.host)
        if disk is not None and not is_blank(disk):
            return f"{gone.host} was confirmed as {gone.fate}, but has data now"
    for survivor in recovery.survivors:
        if survivor.host in reached and (why := why_disk_changed(survivor, reached[survivor.host])):
            return why
    return ""


def why_disk_changed(survivor: Survivor, now: DataExtent) -> str:
    """How the disk differs from the one that the recovery was planned with; empty if it does not."""
    # the record of an older zkprov has no jumps
    if msgspec.structs.replace(now, jumps=survivor.reached.jumps) == survivor.reached:
        return ""
    before = f"it was {survivor.reached.zxid:#x} when the recovery was planned"
    return f"the disk of {survivor.host} has changed; its last zxid is now {now.zxid:#x}; {before}"
