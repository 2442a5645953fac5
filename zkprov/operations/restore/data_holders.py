"""Finds the servers that could have data of the ensemble, and refuses a restore that could not clear them all."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from zkprov.checks.cluster.identities import host_of_member
from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.cluster.server_reports import client_of, config_on_disk, our_ids_in
from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.checks.copies.copy import has_empty_disk, may_be_running, may_serve_unseen, newest_on, was_read
from zkprov.checks.health import Health
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.repair.recovery import LostVoter
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion, manual_step
from zkprov.model.survey.facts import FactOutcome, ServerFacts, Survey
from zkprov.model.text.shell import plain_name
from zkprov.operations.recover.confirmations import REPLACE_WHY, WithoutData, confirming_options, match_confirmations
from zkprov.operations.restore.arguments import RestoreRequest
from zkprov.plan.plan import Refusal

REACH_CLIENT_PORT = manual_step("let zkprov reach its client port; if the server hangs, stop it")


class DataHolder(NamedTuple):
    """A server that could have data of this ensemble. `name`: its host in the inventory, otherwise its address."""

    server: Server
    name: str
    host: InventoryHost | None
    facts: ServerFacts | None

    @property
    def is_reachable(self) -> bool:
        """Whether zkprov can stop it and move its data."""
        return self.host is not None and was_read(self.facts)


def serves(health: Health) -> bool:
    """Whether clients can use the ensemble now."""
    return any(facts.serving for facts in health.topology.members)


def surveyed_config(health: Health) -> Members | None:
    """The configuration that the survey has found: that of the serving members, otherwise the newest on a disk.

    `topology.live` is either. None if there is neither.
    """
    live = health.topology.live
    return live if live is not None and live.servers else None


def newest_known_config(health: Health, request: RestoreRequest, *, is_foreign: bool) -> Members | None:
    """The surveyed configuration, or the backup's if that is newer: the disks may be older than the backup.

    If this restore replaces an unfinished one (`request.replaces`), it is the configuration which that one began with.

    `is_foreign`: whether the backup is of another ensemble, whose config versions cannot be compared with ours
    """
    if request.replaces:
        return request.replaces.recovery.base
    present = surveyed_config(health)
    saved = request.content.members
    if present is None or saved is None:
        return present or saved
    is_saved_newer = not is_foreign and not serves(health) and saved.version > present.version
    return saved if is_saved_newer else present


def is_confirmed(base: Members, topology: Topology) -> bool:
    """Whether a quorum of `base` serves with it, or has it on its disks. Then no later configuration exists."""

    def confirms(facts: ServerFacts) -> bool:
        on_disk = newest_on(facts.disk.value) if facts.disk.value else None
        held = topology.live if facts.serving else on_disk
        return held is not None and held.same_list(base)

    ids = frozenset(topology.member_id(facts) for facts in topology.members if confirms(facts))
    return base.quorums.contains_quorum(ids)


def holder_of(server: Server, inventory: Inventory, survey: Survey) -> DataHolder:
    host = host_of_member(server, inventory.hosts, survey)
    if host is not None:
        return DataHolder(server, host.name, host, survey.by_name(host.name))
    client = client_of(server)
    facts = next((facts for facts in survey.servers if client and facts.client == client), None)
    return DataHolder(server, plain_name(str(client or server.address.host)), None, facts)


def former_holders(
    health: Health, inventory: Inventory, base: Members, request: RestoreRequest, *, is_foreign: bool
) -> list[DataHolder]:
    """The members of older configurations that are no members today.

    Those that are known to have been removed are left out. `is_foreign`: whether the backup is of another ensemble
    """
    topology = health.topology
    servers = _servers_of_older_configs(health, request)
    removed = set() if is_foreign else _ids_known_as_removed(topology, request)

    def is_member(server: Server) -> bool:
        today = base.get(server.id)
        # within one ensemble, an id names the same server even after `set-address`
        return today is not None and (not is_foreign or today.same_place(server))

    former = [server for server in servers if not is_member(server) and server.id not in removed]
    holders = [holder_of(server, inventory, topology.survey) for server in former]
    one_for_each_name = {holder.name: holder for holder in holders}.values()
    return [
        holder for holder in one_for_each_name if holder.host is not None or not is_unrelated(holder.facts, topology)
    ]


def _servers_of_older_configs(health: Health, request: RestoreRequest) -> list[Server]:
    """The servers in the backup and in the survey, and those that an unfinished restore has cleared or counted as lost."""
    configs = (request.content.members, surveyed_config(health))
    servers = [server for members in configs if members for server in members.servers]
    if request.replaces:
        unfinished_restore = request.replaces.recovery
        servers += [server for _, server in unfinished_restore.restored_from.cleared]
        servers += [lost.server for lost in unfinished_restore.gone]
    return servers


def _ids_known_as_removed(topology: Topology, request: RestoreRequest) -> set[int]:
    """The ids that the ledger has as removed. After an unfinished restore, the entries that this has recorded count instead."""
    if request.replaces:
        retired = request.replaces.recovery.restored_from.retired or ()
    else:
        ledger = ledger_in(topology)
        retired = ledger.retired if ledger else ()
    return {entry.id for entry in retired}


def is_unrelated(facts: ServerFacts | None, topology: Topology) -> bool:
    """Whether the server serves another ensemble."""
    if facts is None or topology.live is None:
        return False
    return topology.standing[facts.name] is ServerStanding.STRANGER


def refuse_other_ensemble_on_host(
    holders: Iterable[DataHolder], base: Members, topology: Topology, request: RestoreRequest
) -> Refusal | None:
    """Refuse to stop a server that belongs to another ensemble now."""
    evidence = []
    for holder in holders:
        on_disk = config_on_disk(holder.facts) if holder.facts and not has_empty_disk(holder.facts) else None
        if is_unrelated(holder.facts, topology):
            evidence.append(f"{holder.name} serves, with other members and other data")
        elif on_disk is not None and on_disk.servers and not _shares_members(holder.server, on_disk, base):
            evidence.append(f"the disk of {holder.name} has the members {on_disk}, not {base}")
    if not evidence:
        return None
    return Refusal(
        Rule.ASK_EVERY_SERVER,
        "a host may belong to another ensemble now.",
        evidence=tuple(evidence),
        next=(
            manual_step("remove the hosts of the other ensemble from the inventory"),
            manual_step("if it is former data of this ensemble, stop the server and move its data aside"),
            request.again,
        ),
    )


def _shares_members(server: Server, on_disk: Members, base: Members) -> bool:
    """Whether the configuration on the server's disk names another of today's members, or only that member itself."""
    shared_ids = set(our_ids_in(on_disk, base))
    names_another_member = bool(shared_ids - {server.id})
    names_only_members = shared_ids == on_disk.ids
    return names_another_member or names_only_members


def refuse_unstoppable(holders: Sequence[DataHolder], request: RestoreRequest) -> Refusal | None:
    """Refuse a server that runs, if zkprov cannot stop it, or cannot tell whether that is an outage."""
    unreachable = []
    silent = []
    for holder in holders:
        facts = holder.facts
        if facts is None or not may_be_running(facts):
            continue
        if not holder.is_reachable:
            unreachable.append(f"{holder.name}: its disk was not read ({facts.disk})")
        if may_serve_unseen(facts):
            silent.append(f"{facts.name}: {facts.srvr}")

    if unreachable:
        return Refusal(
            Rule.ONE_QUORUM,
            "a server runs that zkprov cannot stop.",
            evidence=tuple(unreachable),
            next=(manual_step("add its host to the inventory, and make it reachable"), request.again),
        )
    if silent:
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            "a server runs, but does not say whether it serves.",
            evidence=tuple(silent),
            next=(REACH_CLIENT_PORT, request.again),
            exit_code=ExitCode.NOT_HEALTHY,
        )
    return None


def refuse_wrong_files(holders: Iterable[DataHolder], request: RestoreRequest) -> Refusal | None:
    """Refuse if moving the folders that the inventory names would leave a server or its data in place."""
    evidence = []
    for facts in (holder.facts for holder in holders if holder.facts):
        disk = facts.disk.value
        elsewhere = "" if disk is None else disk.server_elsewhere or disk.data_elsewhere
        if elsewhere:
            evidence.append(f"{facts.name}: {elsewhere}")
        elif facts.up and facts.disk.outcome is FactOutcome.ABSENT:
            evidence.append(f"{facts.name}: its server runs, but its folders do not exist")
    if not evidence:
        return None
    return Refusal(
        Rule.ASK_EVERY_SERVER,
        "a server has its files elsewhere than the inventory says.",
        evidence=tuple(evidence),
        next=(manual_step("correct the folders of these hosts in the inventory"), request.again),
        exit_code=ExitCode.NOT_HEALTHY,
    )


def refuse_unknown_members(
    holders: Iterable[DataHolder], inventory: Inventory, survey: Survey, request: RestoreRequest
) -> Refusal | None:
    """Without a confirmed configuration, any host of the inventory may have become a member."""
    known = {holder.name for holder in holders}
    others = [host.name for host in inventory.hosts if host.name not in known]
    unread = [name for name in others if not was_read(survey.by_name(name))]
    if not unread:
        return None
    return Refusal(
        Rule.ONE_QUORUM,
        "cannot determine today's members.",
        evidence=tuple(f"{name} cannot be reached, and may have become a member since the backup" for name in unread),
        next=(manual_step("make these hosts reachable, or remove them from the inventory"), request.again),
        exit_code=ExitCode.NOT_HEALTHY,
    )


def lost_servers(holders: Iterable[DataHolder], request: RestoreRequest) -> list[LostVoter] | Refusal:
    """The servers whose data zkprov cannot move aside, as the operator confirms them; refused if one is not confirmed.

    Raises BadInput if the operator confirms another server.
    """
    emptied = request.replaces.emptied if request.replaces else {}

    def lacks_data(holder: DataHolder) -> bool:
        if not holder.is_reachable or holder.facts is None:
            return True
        return has_empty_disk(holder.facts) and not holder.facts.serving and holder.name not in emptied

    without = [WithoutData(holder.server, holder.name, holder.facts) for holder in holders if lacks_data(holder)]
    confirmed, unconfirmed = match_confirmations(without, request.attested, "is not a server whose data is missing")

    # the confirmations of the restore that this one replaces still count
    earlier_confirmations = request.replaces.recovery.gone if request.replaces else ()
    still_valid = [lost for lost in earlier_confirmations if any(_covers(lost, server) for server in unconfirmed)]
    covered_hosts = {lost.host for lost in still_valid}
    unconfirmed = [server for server in unconfirmed if server.name not in covered_hosts]
    if not unconfirmed:
        return confirmed + still_valid
    return Refusal(
        Rule.ONE_QUORUM,
        "a server could come back with its data.",
        evidence=tuple(map(str, unconfirmed)),
        next=(
            Suggestion(request.command, "when these hosts can be reached, and their disks are mounted"),
            Suggestion(request.unconfirmed_command + confirming_options(confirmed, unconfirmed), REPLACE_WHY),
        ),
    )


def _covers(earlier_confirmation: LostVoter, server: WithoutData) -> bool:
    """Whether the operator would confirm the same now: the same server and host, lost in the same way."""
    confirmation_now = server.confirmed(earlier_confirmation.why)
    return confirmation_now == earlier_confirmation
