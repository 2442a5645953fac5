"""Decides whether and how an ensemble can start again from a backup.

A disk with other data must never meet the restored server: it could take that server over, or elect a second leader.
So each server of today's configuration, and of the one in the backup, is either cleared (stopped, with its data moved
aside) or confirmed as dead or wiped. The voter with the lowest id starts first, because with quorum SASL a joiner needs
a higher id than the members.
"""

from __future__ import annotations

import msgspec

from zkprov.checks.cluster.electorate import servers_of
from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.cluster.server_reports import list_on_disk
from zkprov.checks.health import Health
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.release.release import Release
from zkprov.model.release.upgrade_path import may_step
from zkprov.model.repair.backup import BackupContent
from zkprov.model.repair.recovery import Recovery, Restore
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.model.survey.facts import Identity, Survey
from zkprov.model.text.durations import utc
from zkprov.model.text.shell import plain_name
from zkprov.operations.recover.plan import proof_text
from zkprov.operations.restore.seats import (
    Seat,
    former_seats,
    is_confirmed,
    is_unrelated,
    lost_servers,
    present_members,
    seat_of,
    serves,
    todays_members,
    why_members_unknown,
    why_not_stoppable,
    why_of_others,
    why_wrong_files,
)
from zkprov.operations.restore.wish import RestoreRequest
from zkprov.plan.plan import Refusal
from zkprov.plan.refusals import AGAIN
from zkprov.plan.server_lines import lost_address_notes
from zkprov.proof import prove
from zkprov.proof.possible_configs import ObservedConfig, ServerUnderProof

RESERVE = 100_000_000
"""Bytes that must stay free, because a full disk can cause a split (ZOOKEEPER-3701)."""
STATUS = Suggestion("zkprov status", "shows all servers")
OTHER_BACKUPS = Suggestion("zkprov backup list", "shows other backups")


def plan_restore(health: Health, inventory: Inventory, request: RestoreRequest) -> Recovery | Refusal:
    """How to restore the backup. Raises BadInput if the operator confirms something that the survey disproves."""
    content = request.content
    survey = health.topology.survey
    if content.damaged:
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            "the backup is damaged.",
            content.damaged[:5],
            (OTHER_BACKUPS,),
            exit_code=ExitCode.NOT_HEALTHY,
        )
    if len(health.leaders) > 1:
        ways = (
            Suggestion("zkprov heal --plan", "shows the sides; repair the split first"),
            Suggestion(request.command, AGAIN),
        )
        return Refusal(Rule.ONE_QUORUM, "cannot restore while there is more than one leader.", (health.headline,), ways)
    foreign = _why_other_ensemble(request, inventory)
    if foreign and not request.other_history:
        accept = msgspec.structs.replace(request, other_history=True).command
        ways = (OTHER_BACKUPS, (accept, "if you do want this data, as for an ensemble that was created again"))
        return Refusal(Rule.ASK_EVERY_SERVER, "the backup belongs to another ensemble.", foreign, ways)

    base = todays_members(health, request, is_foreign=bool(foreign))
    if base is None:
        return Refusal(
            Rule.ASK_EVERY_SERVER, "neither a disk nor the backup names the members.", (), (STATUS, OTHER_BACKUPS)
        )
    if base.hierarchical:
        manually = ("", 'restore it manually: docs/backup.md, "Restore manually"')
        return Refusal(
            Rule.DYNAMIC_CONFIG, "zkprov cannot restore an ensemble with quorum groups.", (str(base),), (manually,)
        )
    members = [seat_of(server, inventory, survey) for server in base.servers]
    former = former_seats(health, inventory, base, request, is_foreign=bool(foreign))
    former = [seat for seat in former if seat.name not in {member.name for member in members}]
    seats = members + former
    is_certain = request.replaces is not None or is_confirmed(base, health.topology)
    refusal = (
        why_of_others(former if is_certain else seats, base, health.topology, request)
        or why_wrong_files(seats, request)
        or why_not_stoppable(seats, request)
        or (None if is_certain else why_members_unknown(seats, inventory, survey, request))
    )
    gone = refusal or lost_servers(seats, request)
    if isinstance(gone, Refusal):
        return gone
    cleared = [seat for seat in seats if seat.is_reachable]
    returning = sorted((seat for seat in members if seat.is_reachable), key=_order_of_start)
    if not returning or not returning[0].server.votes:
        create = ("", 'create a new ensemble, and restore into it: docs/backup.md, "All hosts are gone"')
        return Refusal(
            Rule.ASK_EVERY_SERVER, "no voter is left that could load the backup.", tuple(map(str, gone)), (create,)
        )
    first = returning[0]
    refusal = _why_unreadable(first, request) or _why_no_space(returning, request)
    if refusal:
        return refusal

    founder = msgspec.structs.replace(first.server, role=Role.PARTICIPANT)
    proved = prove.prove(_state_after(health, founder, base, seats))
    if not proved.safe:
        evidence = tuple(proved.witness.lines()) if proved.witness else (proved.reason,)
        ways = (
            ("", "stop these servers, and move their configuration and data aside"),
            Suggestion(request.command, AGAIN),
        )
        return Refusal(Rule.ONE_QUORUM, "other servers could elect a second leader.", evidence, ways)
    return Recovery(
        ensemble=inventory.ensemble,
        base=base,
        founder=founder,
        host=first.name,
        survivors=(),
        gone=tuple(gone),
        hosts=tuple(seat.name for seat in cleared),
        others=tuple(seat.name for seat in returning[1:]),
        proof=proof_text(proved.servers, proved.lists),
        notes=_notes(request, health, base, cleared, is_foreign=bool(foreign)),
        restore=_restore(request, health, base, cleared),
    )


def _restore(request: RestoreRequest, health: Health, base: Members, cleared: list[Seat]) -> Restore:
    """What must be remembered, because the servers cannot tell it once their data is moved."""
    content = request.content
    topology = health.topology
    ledger = ledger_in(health.topology)
    configurations = (present_members(health), *map(list_on_disk, topology.survey.servers))
    restore = Restore(
        backup=content.backup,
        folder=content.folder,
        served=serves(health),
        epoch=max(content.epoch, highest_epoch(topology.survey), base.version >> 32),
        cleared=tuple((seat.name, seat.server) for seat in cleared),
        retired=ledger.retired if ledger else None,
        on_disks=tuple(dict.fromkeys(members for members in configurations if members is not None)),
        unrelated=tuple(facts.name for facts in topology.survey.servers if is_unrelated(facts, topology)),
    )
    if request.replaces is None:
        return restore
    earlier = request.replaces.recovery.restored_from
    return msgspec.structs.replace(
        restore,
        epoch=max(restore.epoch, earlier.epoch),
        retired=earlier.retired,
        taken=earlier.taken,
        unrelated=earlier.unrelated,
        fence=request.replaces.recovery.run,
        emptied=request.replaces.emptied,
    )


def highest_epoch(survey: Survey) -> int:
    """The highest epoch that a server reports, or has on its disk."""
    epochs = [facts.srvr.value.epoch for facts in survey.servers if facts.srvr.value]
    for history in (facts.disk.value.history for facts in survey.servers if facts.disk.value):
        epochs += [history.accepted or 0, history.current or 0, (history.end or 0) >> 32]
    return max(epochs, default=0)


def why_name_needed(request_command: str, recovery: Recovery) -> Refusal:
    """The refusal for `--yes` without NAME while the ensemble serves."""
    evidence = recovery.notes[:1]
    ways = ((f"{request_command} --yes", "restores the newest backup"), OTHER_BACKUPS)
    return Refusal(
        Rule.NONE,
        "the ensemble serves, so --yes needs the name of the backup.",
        evidence,
        ways,
        exit_code=ExitCode.WRONG_USAGE,
    )


def _order_of_start(seat: Seat) -> tuple[bool, int]:
    return not seat.server.votes, seat.server.id


def _comparable_histories(request: RestoreRequest) -> dict[str, Identity]:
    """The present identities that can be compared with the backup's. Only a znode that is never deleted proves anything."""
    saved = request.content.identity
    if saved is None or not saved.lasting:
        return {}
    return {name: now for name, now in request.histories.items() if now.path == saved.path}


def _why_other_ensemble(request: RestoreRequest, inventory: Inventory) -> tuple[str, ...]:
    """The evidence that the backup is not of this ensemble; empty if there is none."""
    content = request.content
    present = _comparable_histories(request)
    if content.identity in present.values():
        return ()
    if content.identity is not None and present:
        identities = {"the backup": content.identity, **present}
        return tuple(f"{name}: {i.path} was created {utc(i.ctime_ms)}" for name, i in identities.items())
    if content.backup.ensemble not in ("", inventory.ensemble):
        return (f"it was made of {plain_name(content.backup.ensemble)}, not of {inventory.ensemble}",)
    return ()


def _why_unreadable(first: Seat, request: RestoreRequest) -> Refusal | None:
    """Refuse a release that may be unable to load the backup, or to add the other members."""
    content = request.content
    listed = first.host.release if first.host else ""
    installed = Release.read(request.releases.get(first.name) or listed or "")
    written = Release.read(content.backup.release)
    if installed is None:
        ways = (("", f"set zkprov_release of {first.name} in the inventory"), Suggestion(request.command, AGAIN))
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            "cannot determine which release would load the backup.",
            (),
            ways,
            exit_code=ExitCode.NOT_HEALTHY,
        )
    if not installed.has_reconfig:
        why = f"{installed} cannot add members while it runs"
    elif content.compressed and not installed.has_multi_address:
        why = "the snapshots of the backup are compressed, which needs 3.6"
    elif written is not None and written.line > installed.line and not may_step(installed, written):
        why = f"unknown whether {installed} can read what {written} has written"
    else:
        return None
    ways = (OTHER_BACKUPS, ("", "or upgrade the members first"))
    return Refusal(
        Rule.ASK_EVERY_SERVER, "the installed release cannot restore this backup.", (f"{first.name}: {why}",), ways
    )


def needs_sending(restore: BackupContent | Restore, first: str) -> bool:
    """Whether the backup must be copied to the host `first`, because it is elsewhere."""
    return bool(restore.folder) or restore.backup.host != first


def _why_no_space(returning: list[Seat], request: RestoreRequest) -> Refusal | None:
    """The present data stays. The first server needs space for the backup's data, and for a snapshot of its own."""
    evidence = []
    for seat in returning:
        copies = 1
        if seat is returning[0]:
            copies = 3 if needs_sending(request.content, seat.name) else 2
        need = copies * request.content.backup.size + RESERVE
        free = request.free.get(seat.name)
        if free is not None and free < need:
            evidence.append(f"{seat.name}: needs {need / 1e6:.0f} MB for its data; {free / 1e6:.0f} MB are free")
    if not evidence:
        return None
    ways = (("", "free disk space there; the present data is kept, and frees none"), Suggestion(request.command, AGAIN))
    return Refusal(
        Rule.ASK_EVERY_SERVER,
        "there is not enough disk space for the restore.",
        tuple(evidence),
        ways,
        exit_code=ExitCode.NOT_HEALTHY,
    )


def _state_after(health: Health, founder: Server, base: Members, seats: list[Seat]) -> tuple[ServerUnderProof, ...]:
    """The first server alone, and every other known server that is neither cleared nor dead."""
    names = {seat.name for seat in seats}
    ids = {seat.server.id for seat in seats}

    def remains(server: ServerUnderProof) -> bool:
        is_unseen_seat = not server.seen and server.id in ids
        return not (server.gone or server.name in names or is_unseen_seat)

    others = list(filter(remains, servers_of(health.topology)))
    # ZooKeeper gives its configuration the zxid of the new epoch, which is above all others (ZOOKEEPER-1783)
    version = max([base.version, *(seen.members.version for server in others for seen in server.lists)]) + 1
    alone = ObservedConfig(Members.of(founder).at_version(version), "its new configuration")
    servers = [
        ServerUnderProof(f"{founder.id}, the first server", founder.id, (alone,), reconfig_enabled=True),
        *others,
    ]
    ids |= {server.id for server in servers_of(health.topology) if server.gone}
    gone = sorted(ids - {server.id for server in servers})
    return (*servers, *(ServerUnderProof(f"server {i} (no data)", i, gone=True) for i in gone))


def _notes(
    request: RestoreRequest, health: Health, base: Members, cleared: list[Seat], *, is_foreign: bool
) -> tuple[str, ...]:
    """The first note says what is lost."""
    backup = request.content.backup
    notes = [f"all writes after {utc(int(backup.made_at * 1000))} (zxid {backup.zxid:#x}) are lost"]
    if is_foreign:
        notes.append("the backup belongs to another ensemble, as you have accepted")
    elif not _comparable_histories(request):
        notes.append("only its name shows that the backup is of this ensemble")
    if request.replaces:
        notes.append(f"this replaces the unfinished restore of {request.replaces.recovery.restored_from.backup.name}")
    elif present_members(health) is None:
        notes.append("no disk has a configuration, so the members are those of the backup")
    elif present_members(health) != base:
        notes.append("the disks have an older configuration, so the members are those of the backup")
    for seat in cleared:
        if seat.server not in base.servers:
            notes.append(f"{seat.name} was a member, but is none today; it is not added")
        if seat.server in base.servers and seat.name not in request.free:
            notes.append(f"the free disk space of {seat.name} is unknown")
        notes += lost_address_notes(seat.host, base) if seat.host else ()
    return tuple(notes)
