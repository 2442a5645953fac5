"""Decides whether and how an ensemble can start again from a backup.

A disk with other data must never meet the restored server: it could take that server over, or elect a second leader.
So each server of today's configuration, and of the one in the backup, is either cleared (stopped, with its data moved
aside) or confirmed as dead. The voter with the lowest id starts first, because with quorum SASL a joiner needs a
higher id than the members.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

import msgspec

from zkprov.checks.electorate import servers_of
from zkprov.checks.health import Health
from zkprov.checks.newcomers import ledger_in
from zkprov.checks.own_disk import is_blank
from zkprov.checks.server_reports import client_of
from zkprov.model.backup import BackupContent
from zkprov.model.durations import utc
from zkprov.model.errors import BadInput
from zkprov.model.facts import Identity, Outcome, ServerFacts, Survey
from zkprov.model.inventory import Inventory, InventoryHost
from zkprov.model.members import Members
from zkprov.model.recovery import LostVoter, Recovery, Restore
from zkprov.model.release import Release
from zkprov.model.server import Role, Server
from zkprov.model.shell import plain_name, shell_command
from zkprov.model.upgrade_path import may_step
from zkprov.operations.recover.plan import proof_text
from zkprov.plan.plan import Refusal
from zkprov.plan.refusals import AGAIN
from zkprov.plan.server_lines import lost_address_notes
from zkprov.proof import prove
from zkprov.proof.possible_configs import ObservedConfig, ServerUnderProof

OTHER_HISTORY = "other-history"
"""The word for `--accept` that allows a backup of another ensemble."""
RESERVE = 100_000_000
"""Bytes that must stay free, because a full disk can cause a split (ZOOKEEPER-3701)."""
STATUS = ("zkprov status", "shows all servers")
OTHER_BACKUPS = ("zkprov backup list", "shows other backups")


class RestoreRequest(msgspec.Struct, frozen=True):
    """What the operator asks for, and what was read from the hosts besides the survey.

    `dead`: host or id → how it is known that the server will not come back
    `other_history`: whether the operator accepts a backup of another ensemble
    `histories`: host → the identity of the data that it has now, where that is known
    `releases`: host → the release that it would start; empty if unknown
    `free`: host → free bytes on the disk of its data, where that is known
    """

    content: BackupContent
    dead: Mapping[str, str] = {}
    other_history: bool = False
    histories: Mapping[str, Identity] = {}
    releases: Mapping[str, str] = {}
    free: Mapping[str, int] = {}

    @property
    def command(self) -> str:
        """The command that asks for this restore."""
        command = shell_command("zkprov backup restore {}", self.content.backup.name)
        if self.content.folder:
            command += shell_command(" --from {:text}", self.content.folder)
        if self.other_history:
            command += f" --accept {OTHER_HISTORY}"
        return command + "".join(shell_command(" --dead {}={:text}", *said) for said in self.dead.items())


class Seat(NamedTuple):
    """A server that could have data of this ensemble. `name`: its host in the inventory, otherwise its address."""

    server: Server
    name: str
    host: InventoryHost | None
    facts: ServerFacts | None

    @property
    def is_reachable(self) -> bool:
        """Whether zkprov can stop it and move its data."""
        return self.host is not None and _was_read(self.facts)


def plan_restore(health: Health, inventory: Inventory, request: RestoreRequest) -> Recovery | Refusal:
    """How to restore the backup. Raises BadInput if `--dead` names a server that is unknown or reachable."""
    content, survey = request.content, health.topology.survey
    if content.damaged:
        return Refusal("R8", "the backup is damaged.", content.damaged[:5], (OTHER_BACKUPS,), exit_code=4)
    if len(health.leaders) > 1:
        ways = (("zkprov heal --plan", "shows the sides; repair the split first"), (request.command, AGAIN))
        return Refusal("R1", "cannot restore while there is more than one leader.", (health.headline,), ways)
    foreign = _why_other_ensemble(request, inventory)
    if foreign and not request.other_history:
        accept = msgspec.structs.replace(request, other_history=True).command
        ways = (OTHER_BACKUPS, (accept, "if you do want this data, as for an ensemble that was created again"))
        return Refusal("R8", "the backup belongs to another ensemble.", foreign, ways)

    present = present_members(health)
    base = present or content.members
    if base is None:
        return Refusal("R8", "neither a disk nor the backup names the members.", (), (STATUS, OTHER_BACKUPS))
    if base.hierarchical:
        manually = ("", 'restore it manually: docs, backup, "Restore manually"')
        return Refusal("R12", "zkprov cannot restore an ensemble with quorum groups.", (str(base),), (manually,))
    members = [_seat(server, inventory, survey) for server in base.servers]
    former = [_seat(server, inventory, survey) for server in _former_members(health, base, content, bool(foreign))]
    seats = members + [seat for seat in former if seat.name not in {member.name for member in members}]
    gone = _lost_servers(seats, request)
    if isinstance(gone, Refusal):
        return gone
    cleared = [seat for seat in seats if seat.is_reachable]
    returning = sorted((seat for seat in members if seat.is_reachable), key=_order_of_start)
    if not returning or not returning[0].server.votes:
        create = ("", 'create a new ensemble, and restore into it: docs, backup, "All hosts are gone"')
        return Refusal("R8", "no voter is left that could load the backup.", tuple(map(str, gone)), (create,))
    first = returning[0]
    refusal = (
        (None if present else _why_members_unknown(seats, inventory, survey, request))
        or _why_wrong_files(cleared, request)
        or _why_unreadable(first, request)
        or _why_no_space(returning, request)
    )
    if refusal:
        return refusal

    founder = msgspec.structs.replace(first.server, role=Role.PARTICIPANT)
    proved = prove.prove(_state_after(health, founder, base, seats))
    if not proved.safe:
        evidence = tuple(proved.witness.lines()) if proved.witness else (proved.reason,)
        ways = (("", "stop these servers, and move their configuration and data aside"), (request.command, AGAIN))
        return Refusal("R1", "other servers could elect a second leader.", evidence, ways)
    ledger = ledger_in(health.topology)
    restore = Restore(
        backup=content.backup,
        folder=content.folder,
        served=serves(health),
        epoch=max(content.epoch, highest_epoch(survey), base.version >> 32),
        cleared=tuple((seat.name, seat.server) for seat in cleared),
        retired=ledger.retired if ledger else None,
    )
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
        notes=_notes(request, base, cleared, is_present=present is not None, is_foreign=bool(foreign)),
        restore=restore,
    )


def serves(health: Health) -> bool:
    """Whether clients can use the ensemble now."""
    return any(facts.serving for facts in health.topology.members)


def present_members(health: Health) -> Members | None:
    """Today's configuration: the live one, or the newest on a disk. None if there is neither."""
    live = health.topology.live
    return live if live is not None and live.servers else None


def highest_epoch(survey: Survey) -> int:
    """The highest epoch that a server reports, or has on its disk."""
    epochs = [facts.srvr.value.epoch for facts in survey.servers if facts.srvr.value]
    for history in (facts.disk.value.history for facts in survey.servers if facts.disk.value):
        epochs += [history.accepted or 0, history.current or 0, (history.end or 0) >> 32]
    return max(epochs, default=0)


def why_outdated(recovery: Recovery, health: Health) -> str:
    """Why a restore that has moved no data no longer fits the ensemble, in words; empty if it does."""
    if serves(health) and not (recovery.restore and recovery.restore.served):
        return "the ensemble serves again"
    present = present_members(health)
    if present is not None and not present.same_list(recovery.base):
        return f"the members are now {present}, not {recovery.base}"
    for gone in recovery.gone:
        facts = health.topology.survey.by_name(gone.host)
        if facts is not None and (facts.up or _was_read(facts)):
            return f"{gone.host} was confirmed as dead, but answers now"
    return ""


def why_name_needed(request_command: str, recovery: Recovery) -> Refusal:
    """The refusal for `--yes` without NAME while the ensemble serves."""
    evidence = recovery.notes[:1]
    ways = ((f"{request_command} --yes", "restores the newest backup"), OTHER_BACKUPS)
    return Refusal("", "the ensemble serves, so --yes needs the name of the backup.", evidence, ways, exit_code=2)


def _was_read(facts: ServerFacts | None) -> bool:
    return facts is not None and facts.disk.outcome in (Outcome.OK, Outcome.ABSENT)


def _seat(server: Server, inventory: Inventory, survey: Survey) -> Seat:
    host = next((host for host in inventory.hosts if host.is_server(server)), None)
    if host is not None:
        return Seat(server, host.name, host, survey.by_name(host.name))
    client = client_of(server)
    facts = next((facts for facts in survey.servers if client and facts.client == client), None)
    return Seat(server, plain_name(str(client or server.address.host)), None, facts)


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
    content, present = request.content, _comparable_histories(request)
    if content.identity in present.values():
        return ()
    if content.identity is not None and present:
        identities = {"the backup": content.identity, **present}
        return tuple(f"{name}: {i.path} was created {utc(i.ctime_ms)}" for name, i in identities.items())
    if content.backup.ensemble not in ("", inventory.ensemble):
        return (f"it was made of {plain_name(content.backup.ensemble)}, not of {inventory.ensemble}",)
    return ()


def _former_members(health: Health, base: Members, content: BackupContent, is_foreign: bool) -> list[Server]:
    """The members in the backup that are no members today. Those that today's ledger has as removed are known already."""
    ledger = ledger_in(health.topology)
    removed = {retired.id for retired in ledger.retired} if ledger and not is_foreign else set()

    def is_member(server: Server) -> bool:
        today = base.get(server.id)
        # within one ensemble, an id names the same server even after `set-address`
        return today is not None and (not is_foreign or today.same_place(server))

    saved = content.members.servers if content.members else ()
    return [server for server in saved if not is_member(server) and server.id not in removed]


def _lost_servers(seats: list[Seat], request: RestoreRequest) -> list[LostVoter] | Refusal:
    """The servers that zkprov cannot clear, as the operator confirms them; refused if one is not confirmed."""
    unreachable = [seat for seat in seats if not seat.is_reachable]
    if running := [seat for seat in unreachable if seat.facts is not None and seat.facts.up]:
        evidence = tuple(f"{seat.name}: {_why_unreachable(seat)}" for seat in running)
        ways = (("", "add its host to the inventory, and make it reachable"), (request.command, AGAIN))
        return Refusal("R1", "a server runs that zkprov cannot stop.", evidence, ways)
    reasons = {}
    for key, why in request.dead.items():
        named = [seat.name for seat in unreachable if key in (seat.name, str(seat.server.id))]
        if not named:
            names = ", ".join(seat.name for seat in unreachable) or "none"
            what = f"{key} is not among the servers that zkprov cannot reach ({names})"
            raise BadInput(what, place="--dead", remedy="leave this option out")
        reasons[named[0]] = why
    missing = [seat for seat in unreachable if seat.name not in reasons]
    if not missing:
        return [LostVoter(seat.server, seat.name, "destroyed", reasons[seat.name]) for seat in unreachable]
    evidence = tuple(f"{seat.name}: {_why_unreachable(seat)}" for seat in missing)
    confirmed = msgspec.structs.replace(request, dead=reasons | {seat.name: "WHY" for seat in missing})
    ways = (
        (request.command, "when these hosts can be reached"),
        (confirmed.command, "if they are gone for good; replace each WHY by how you know it"),
    )
    return Refusal("R1", "a server that zkprov cannot reach could come back with its data.", evidence, ways)


def _why_unreachable(seat: Seat) -> str:
    if seat.host is None or seat.facts is None:
        return f"server {seat.server.id} is not in the inventory"
    return f"its disk was not read ({seat.facts.disk})"


def _why_members_unknown(
    seats: list[Seat], inventory: Inventory, survey: Survey, request: RestoreRequest
) -> Refusal | None:
    """Without today's configuration, any host of the inventory may have become a member since the backup."""
    known = {seat.name for seat in seats}
    unread = [
        host.name for host in inventory.hosts if host.name not in known and not _was_read(survey.by_name(host.name))
    ]
    if not unread:
        return None
    evidence = tuple(f"{name} cannot be reached, and may have become a member since the backup" for name in unread)
    ways = (("", "make these hosts reachable, or remove them from the inventory"), (request.command, AGAIN))
    return Refusal("R1", "cannot determine today's members.", evidence, ways, exit_code=4)


def _why_wrong_files(cleared: list[Seat], request: RestoreRequest) -> Refusal | None:
    """Refuse if moving the folders that the inventory names would leave a server or its data in place."""
    evidence = []
    for seat in cleared:
        disk = seat.facts.disk.value if seat.facts else None
        if disk is not None and (elsewhere := disk.server_elsewhere or disk.data_elsewhere):
            evidence.append(f"{seat.name}: {elsewhere}")
    if not evidence:
        return None
    ways = (("", "correct the folders of these hosts in the inventory"), (request.command, AGAIN))
    return Refusal(
        "R8", "a server has its files elsewhere than the inventory says.", tuple(evidence), ways, exit_code=4
    )


def _why_unreadable(first: Seat, request: RestoreRequest) -> Refusal | None:
    """Refuse a release that may be unable to load the backup, or to add the other members."""
    content = request.content
    listed = first.host.release if first.host else ""
    installed = Release.read(request.releases.get(first.name) or listed or "")
    written = Release.read(content.backup.release)
    if installed is None:
        ways = (("", f"set zkprov_release of {first.name} in the inventory"), (request.command, AGAIN))
        return Refusal("R8", "cannot determine which release would load the backup.", (), ways, exit_code=4)
    if not installed.has_reconfig:
        why = f"{installed} cannot add members while it runs"
    elif content.compressed and not installed.has_multi_address:
        why = "the snapshots of the backup are compressed, which needs 3.6"
    elif written is not None and written.line > installed.line and not may_step(installed, written):
        why = f"unknown whether {installed} can read what {written} has written"
    else:
        return None
    ways = (OTHER_BACKUPS, ("", "or upgrade the members first"))
    return Refusal("R8", "the installed release cannot restore this backup.", (f"{first.name}: {why}",), ways)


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
        need, free = copies * request.content.backup.size + RESERVE, request.free.get(seat.name)
        if free is not None and free < need:
            evidence.append(f"{seat.name}: needs {need / 1e6:.0f} MB for its data; {free / 1e6:.0f} MB are free")
    if not evidence:
        return None
    ways = (("", "free disk space there; the present data is kept, and frees none"), (request.command, AGAIN))
    return Refusal("R8", "there is not enough disk space for the restore.", tuple(evidence), ways, exit_code=4)


def _state_after(health: Health, founder: Server, base: Members, seats: list[Seat]) -> tuple[ServerUnderProof, ...]:
    """The first server alone, and every other known server that is neither cleared nor dead."""
    names, ids = {seat.name for seat in seats}, {seat.server.id for seat in seats}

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
    request: RestoreRequest, base: Members, cleared: list[Seat], *, is_present: bool, is_foreign: bool
) -> tuple[str, ...]:
    """The first note says what is lost."""
    backup = request.content.backup
    notes = [f"all writes after {utc(int(backup.made_at * 1000))} (zxid {backup.zxid:#x}) are lost"]
    if is_foreign:
        notes.append("the backup belongs to another ensemble, as you have accepted")
    elif not _comparable_histories(request):
        notes.append("only its name shows that the backup is of this ensemble")
    if not is_present:
        notes.append("no disk has a configuration, so the members are those of the backup")
    for seat in cleared:
        disk = seat.facts.disk.value if seat.facts else None
        if seat.server not in base.servers:
            notes.append(f"{seat.name} is a member in the backup, but not today; it is not added")
        elif disk is None or is_blank(disk):
            notes.append(f"{seat.name} has no data; check that its disk is mounted")
        if seat.server in base.servers and seat.name not in request.free:
            notes.append(f"the free disk space of {seat.name} is unknown")
        notes += lost_address_notes(seat.host, base) if seat.host else ()
    return tuple(notes)
