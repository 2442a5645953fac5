"""Records in the ledger what a step has done to members: which are newcomers, and which disks have the configuration."""

from __future__ import annotations

import contextlib
from collections.abc import Set
from typing import TYPE_CHECKING

import msgspec

from zkprov.checks.cluster.newcomers import is_another_disk, ledger_of
from zkprov.checks.health import Health
from zkprov.checks.topology.server_reports import has_config_on_disk
from zkprov.model.cluster.members import Members
from zkprov.model.errors import ZkprovError
from zkprov.model.survey.ledger_entries import LedgerMember

if TYPE_CHECKING:
    from zkprov.engine.run.active_run import ActiveRun


def promoted_recently(run: ActiveRun) -> set[int]:
    """The voters that this run has made and that are still newcomers, even if the leader's clock has jumped."""
    now = run.clock.monotonic()
    season_s = run.plan.options.season_s
    return {server_id for server_id, promoted_at in run.promoted_at.items() if now - promoted_at < season_s}


def record_newcomer(  # noqa: PLR0913 - the survey, its configuration, and the server with its host are all needed
    run: ActiveRun, health: Health, live: Members, server_id: int, host: str, *, new_disk: bool = False
) -> frozenset[int]:
    """Records a voter that is new in the ledger, or has a `new_disk`, and marks its disk.

    Returns the ids of the new entries, as `confirm_on_disks` needs them: this server's, or none if it was known already.
    """
    facts = health.topology.member(server_id)
    disk = facts.disk.value if facts else None
    disk_id = disk.disk_id if disk else None
    ledger = ledger_of(health.topology.survey)
    entry = ledger.members.get(server_id) if ledger else None

    is_new = new_disk or entry is None or is_another_disk(entry, disk_id)
    if is_new:
        is_bootstrapping = ledger is not None and ledger.founding
        if not is_bootstrapping:
            run.promoted_at[server_id] = run.clock.monotonic()
        new_entry = LedgerMember(
            since_ms=0,  # not stored: the newcomer period begins at the creation time of the znode
            disk=disk_id or "",
            confirmed=live.version,
            seasoned=is_bootstrapping,
            season_s=run.plan.options.season_s,
            is_successor=ledger is not None and ledger.is_successor(server_id, host),
            zone=health.topology.survey.zones.get(host, ""),
        )
        run.ledger.add_member(server_id, new_entry)

    # it has data now, so a wipe of that data alone can be detected from now on
    with contextlib.suppress(ZkprovError):
        run.ensemble.host(host).data.mark_disk()
    return frozenset({server_id}) if is_new else frozenset()


def confirm_on_disks(run: ActiveRun, health: Health, live: Members, new: Set[int] = frozenset()) -> None:
    """Records which voters have this configuration on disk.

    A voter that stops answering can then be assumed to have at least this version (R1).

    `new`: voters whose entries are newer than the survey
    """
    ledger = ledger_of(health.topology.survey)
    entries = ledger.members if ledger else {}
    updates: dict[int, LedgerMember] = {}
    for facts in health.topology.members:
        server_id = health.topology.member_id(facts)
        entry = entries.get(server_id)
        if entry is None or server_id in new or entry.confirmed >= live.version:
            continue
        if facts.disk.value is not None and has_config_on_disk(facts, live):
            updates[server_id] = msgspec.structs.replace(entry, confirmed=live.version)
    run.ledger.update_members(updates)


def record_clients_moved(run: ActiveRun) -> None:
    """From now on, the present voters count as known to the clients."""
    ledger = ledger_of(run.gates.survey_and_judge().topology.survey)
    entries = ledger.members.items() if ledger else ()
    run.ledger.update_members({voter: msgspec.structs.replace(entry, is_successor=False) for voter, entry in entries})
