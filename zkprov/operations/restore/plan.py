"""Decides whether and how an ensemble can start again from a backup.

A disk with other data must never meet the restored server: it could take that server over, or elect a second leader.
So each server of today's configuration, and of the one in the backup, is either cleared (stopped, with its data moved
aside) or confirmed as dead or wiped. The voter with the lowest id starts first, because with quorum SASL a joiner needs
a higher id than the members.
"""

from __future__ import annotations

from collections.abc import Iterator

import msgspec

from zkprov.checks.changes.upgrade_path import may_step
from zkprov.checks.cluster.electorate import servers_of
from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.cluster.server_reports import config_on_disk
from zkprov.checks.health import Health
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.release.release import Release
from zkprov.model.repair.backup import BackupContent
from zkprov.model.repair.recovery import Recovery, Restore
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion, manual_step
from zkprov.model.survey.facts import HistoryIdentity
from zkprov.model.text.durations import utc
from zkprov.model.text.shell import plain_name
from zkprov.operations.rebuild.first_epoch import highest_epoch
from zkprov.operations.recover.plan import absent_notes, first_server_under_proof, proof_text, refuse_second_leader
from zkprov.operations.restore.arguments import RestoreRequest
from zkprov.operations.restore.data_holders import (
    DataHolder,
    former_holders,
    holder_of,
    is_confirmed,
    is_unrelated,
    lost_servers,
    newest_known_config,
    refuse_other_ensemble_on_host,
    refuse_unknown_members,
    refuse_unstoppable,
    refuse_wrong_files,
    serves,
    surveyed_config,
)
from zkprov.plan.plan import Refusal
from zkprov.plan.rules.server_lines import lost_address_notes
from zkprov.proof import prove
from zkprov.proof.possible_configs import ServerUnderProof

RESERVE = 100_000_000
"""Bytes that must stay free, because a full disk can cause a split (ZOOKEEPER-3701)."""
STATUS = Suggestion("zkprov status", "shows all servers")
OTHER_BACKUPS = Suggestion("zkprov backup list", "shows other backups")


def plan_restore(health: Health, inventory: Inventory, request: RestoreRequest) -> Recovery | Refusal:
    """How to restore the backup. Raises BadInput if the operator confirms something that the survey disproves."""
    foreign_signs = _signs_of_other_ensemble(request, inventory)
    is_foreign = bool(foreign_signs)
    if refusal := _refuse_backup(health, request, foreign_signs):
        return refusal

    base = newest_known_config(health, request, is_foreign=is_foreign)
    if base is None:
        return Refusal(
            Rule.ASK_EVERY_SERVER, "neither a disk nor the backup names the members.", next=(STATUS, OTHER_BACKUPS)
        )
    if base.hierarchical:
        return Refusal(
            Rule.DYNAMIC_CONFIG,
            "zkprov cannot restore an ensemble with quorum groups.",
            evidence=(str(base),),
            next=(manual_step('restore it manually: docs/repair/quorum-loss.md, "Restore manually"'),),
        )
    return _RestorePlanner(health, inventory, request, base, is_foreign=is_foreign).plan()


def _refuse_backup(health: Health, request: RestoreRequest, foreign_signs: tuple[str, ...]) -> Refusal | None:
    """Refuse a damaged backup, any backup during a split, and one of another ensemble unless that is accepted."""
    if request.content.damaged:
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            "the backup is damaged.",
            evidence=request.content.damaged[:5],
            next=(OTHER_BACKUPS,),
            exit_code=ExitCode.NOT_HEALTHY,
        )
    if len(health.leaders) > 1:
        return Refusal(
            Rule.ONE_QUORUM,
            "cannot restore while there is more than one leader.",
            evidence=(health.headline,),
            next=(Suggestion("zkprov heal --plan", "shows the sides; repair the split first"), request.again),
        )
    if foreign_signs and not request.other_history:
        accepting = msgspec.structs.replace(request, other_history=True)
        accept = Suggestion(accepting.command, "if you do want this data, as for an ensemble that was created again")
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            "the backup belongs to another ensemble.",
            evidence=foreign_signs,
            next=(OTHER_BACKUPS, accept),
        )
    return None


class _RestorePlanner:
    """Plans the restore for today's configuration `base`. `is_foreign`: whether the backup is of another ensemble.

    `members`, `former`: today's members, and those of older configurations
    `cleared`: the servers whose data is moved aside
    """

    def __init__(
        self, health: Health, inventory: Inventory, request: RestoreRequest, base: Members, *, is_foreign: bool
    ) -> None:
        self.health = health
        self.inventory = inventory
        self.request = request
        self.base = base
        self.is_foreign = is_foreign

        self.members = [holder_of(server, inventory, health.topology.survey) for server in base.servers]
        member_names = {holder.name for holder in self.members}
        former = former_holders(health, inventory, base, request, is_foreign=is_foreign)
        self.former = [holder for holder in former if holder.name not in member_names]
        self.holders = self.members + self.former
        self.cleared = [holder for holder in self.holders if holder.is_reachable]

    def plan(self) -> Recovery | Refusal:
        gone = self._why_cannot_clear() or lost_servers(self.holders, self.request)
        if isinstance(gone, Refusal):
            return gone

        returning = sorted((holder for holder in self.members if holder.is_reachable), key=_order_of_start)
        if not returning or not returning[0].server.votes:
            return Refusal(
                Rule.ASK_EVERY_SERVER,
                "no voter is left that could load the backup.",
                evidence=tuple(map(str, gone)),
                next=(
                    manual_step(
                        'create a new ensemble, and restore into it: docs/repair/quorum-loss.md, "All hosts are gone"'
                    ),
                ),
            )
        first = returning[0]
        if refusal := _refuse_unreadable(first, self.request) or _refuse_without_space(returning, self.request):
            return refusal

        founder = msgspec.structs.replace(first.server, role=Role.PARTICIPANT)
        proof = prove.prove(self._state_after(founder))
        if not proof.safe:
            stop = manual_step("stop these servers, and move their configuration and data aside")
            return refuse_second_leader(proof, stop, self.request.again)
        present = {host.name for host in self.inventory.present_hosts}
        absent = [holder.name for holder in returning[1:] if holder.name not in present]
        return Recovery(
            ensemble=self.inventory.ensemble,
            base=self.base,
            founder=founder,
            host=first.name,
            survivors=(),
            gone=tuple(gone),
            hosts=tuple(holder.name for holder in self.cleared),
            others=tuple(holder.name for holder in returning[1:] if holder.name not in absent),
            proof=proof_text(proof.servers, proof.lists),
            notes=(*self._backup_notes(), *self._host_notes(), *absent_notes(absent)),
            restore=_restore(self.request, self.health, self.base, self.cleared),
        )

    def _why_cannot_clear(self) -> Refusal | None:
        topology = self.health.topology
        request = self.request
        are_members_certain = request.replaces is not None or is_confirmed(self.base, topology)
        doubtful = self.former if are_members_certain else self.holders
        refusal = (
            refuse_other_ensemble_on_host(doubtful, self.base, topology, request)
            or refuse_wrong_files(self.holders, request)
            or refuse_unstoppable(self.holders, request)
        )
        if refusal or are_members_certain:
            return refusal
        return refuse_unknown_members(self.holders, self.inventory, topology.survey, request)

    def _state_after(self, founder: Server) -> tuple[ServerUnderProof, ...]:
        """The first server alone, and every other known server that is neither cleared nor dead."""
        holder_names = {holder.name for holder in self.holders}
        holder_ids = {holder.server.id for holder in self.holders}

        def remains(server: ServerUnderProof) -> bool:
            is_unseen_holder = not server.seen and server.id in holder_ids
            return not (server.gone or server.name in holder_names or is_unseen_holder)

        known = servers_of(self.health.topology)
        others = [server for server in known if remains(server)]
        versions = [config.members.version for server in others for config in server.lists]
        servers = [first_server_under_proof(founder, [self.base.version, *versions]), *others]

        without_data = holder_ids | {server.id for server in known if server.gone}
        without_data -= {server.id for server in servers}
        gone = [ServerUnderProof(f"server {gone_id} (no data)", gone_id, gone=True) for gone_id in sorted(without_data)]
        return (*servers, *gone)

    def _backup_notes(self) -> Iterator[str]:
        """The first note says what is lost."""
        request = self.request
        backup = request.content.backup
        made_at = utc(int(backup.made_at * 1000))
        yield f"all writes after {made_at} (zxid {backup.zxid:#x}) are lost"

        if self.is_foreign:
            yield "the backup belongs to another ensemble, as you have accepted"
        elif not _comparable_histories(request):
            yield "only its name shows that the backup is of this ensemble"

        present = surveyed_config(self.health)
        if request.replaces:
            yield f"this replaces the unfinished restore of {request.replaces.recovery.restored_from.backup.name}"
        elif present is None:
            yield "no disk has a configuration, so the members are those of the backup"
        elif present != self.base:
            yield "the disks have an older configuration, so the members are those of the backup"

    def _host_notes(self) -> Iterator[str]:
        for holder in self.cleared:
            if holder.server not in self.base.servers:
                yield f"{holder.name} was a member, but is none today; it is not added"
            elif holder.name not in self.request.free:
                yield f"the free disk space of {holder.name} is unknown"
            if holder.host:
                yield from lost_address_notes(holder.host, self.base)


def _restore(request: RestoreRequest, health: Health, base: Members, cleared: list[DataHolder]) -> Restore:
    """What must be remembered, because the servers cannot tell it once their data is moved."""
    content = request.content
    topology = health.topology
    ledger = ledger_in(health.topology)
    configurations = (surveyed_config(health), *map(config_on_disk, topology.survey.servers))
    restore = Restore(
        backup=content.backup,
        folder=content.folder,
        served=serves(health),
        epoch=max(content.epoch, highest_epoch(topology.survey), base.version >> 32),
        cleared=tuple((holder.name, holder.server) for holder in cleared),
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


def refuse_without_name(request_command: str, recovery: Recovery) -> Refusal:
    """The refusal for `--yes` without NAME while the ensemble serves."""
    return Refusal(
        Rule.NONE,
        "the ensemble serves, so --yes needs the name of the backup.",
        evidence=recovery.notes[:1],
        next=(Suggestion(f"{request_command} --yes", "restores the newest backup"), OTHER_BACKUPS),
        exit_code=ExitCode.WRONG_USAGE,
    )


def _order_of_start(holder: DataHolder) -> tuple[bool, int]:
    return not holder.server.votes, holder.server.id


def _comparable_histories(request: RestoreRequest) -> dict[str, HistoryIdentity]:
    """The present identities that can be compared with the backup's. Only a znode that is never deleted proves anything."""
    saved = request.content.identity
    if saved is None or not saved.lasting:
        return {}
    return {name: now for name, now in request.histories.items() if now.path == saved.path}


def _signs_of_other_ensemble(request: RestoreRequest, inventory: Inventory) -> tuple[str, ...]:
    """The evidence that the backup is not of this ensemble; empty if there is none."""
    content = request.content
    present = _comparable_histories(request)
    if content.identity in present.values():
        return ()
    if content.identity is not None and present:
        identities = {"the backup": content.identity, **present}
        return tuple(f"{name}: {znode.path} was created {utc(znode.ctime_ms)}" for name, znode in identities.items())
    if content.backup.ensemble not in ("", inventory.ensemble):
        return (f"it was made of {plain_name(content.backup.ensemble)}, not of {inventory.ensemble}",)
    return ()


def _refuse_unreadable(first: DataHolder, request: RestoreRequest) -> Refusal | None:
    """Refuse a release that may be unable to load the backup, or to add the other members."""
    content = request.content
    listed = first.host.release if first.host else ""
    installed = Release.read(request.releases.get(first.name) or listed or "")
    written = Release.read(content.backup.release)
    if installed is None:
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            "cannot determine which release would load the backup.",
            next=(manual_step(f"set zkprov_release of {first.name} in the inventory"), request.again),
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
    return Refusal(
        Rule.ASK_EVERY_SERVER,
        "the installed release cannot restore this backup.",
        evidence=(f"{first.name}: {why}",),
        next=(OTHER_BACKUPS, manual_step("or upgrade the members first")),
    )


def needs_sending(restore: BackupContent | Restore, first: str) -> bool:
    """Whether the backup must be copied to the host `first`, because it is elsewhere."""
    return bool(restore.folder) or restore.backup.host != first


def _refuse_without_space(returning: list[DataHolder], request: RestoreRequest) -> Refusal | None:
    """The present data stays. The first server needs space for the backup's data, and for a snapshot of its own."""
    evidence = []
    for holder in returning:
        copies = 1
        if holder is returning[0]:
            copies = 3 if needs_sending(request.content, holder.name) else 2
        need = copies * request.content.backup.size + RESERVE
        free = request.free.get(holder.name)
        if free is not None and free < need:
            evidence.append(f"{holder.name}: needs {need / 1e6:.0f} MB for its data; {free / 1e6:.0f} MB are free")
    if not evidence:
        return None
    return Refusal(
        Rule.ASK_EVERY_SERVER,
        "there is not enough disk space for the restore.",
        evidence=tuple(evidence),
        next=(manual_step("free disk space there; the present data is kept, and frees none"), request.again),
        exit_code=ExitCode.NOT_HEALTHY,
    )
