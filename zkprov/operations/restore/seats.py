"""Finds the servers that could have data of the ensemble, and refuses a restore that could not clear them all."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import NamedTuple

from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.cluster.server_reports import client_of, config_on_disk, our_ids_in
from zkprov.checks.cluster.topology import ServerStanding, Topology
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
from zkprov.operations.recover.confirmations import (
    REPLACE_WHY,
    WithoutData,
    confirming_options,
    has_empty_disk,
    match_confirmations,
)
from zkprov.operations.recover.plan import newest_on
from zkprov.operations.restore.arguments import RestoreRequest
from zkprov.plan.plan import Refusal

REACH_CLIENT_PORT = manual_step("let zkprov reach its client port; if the server hangs, stop it")


class Seat(NamedTuple):
    """A server that could have data of this ensemble. `name`: its host in the inventory, otherwise its address."""

    server: Server
    name: str
    host: InventoryHost | None
    facts: ServerFacts | None

    @property
    def is_reachable(self) -> bool:
        """Whether zkprov can stop it and move its data."""
        return self.host is not None and was_read(self.facts)


def was_read(facts: ServerFacts | None) -> bool:
    """Whether the survey has reached the server's disk."""
    return facts is not None and facts.disk.outcome in (FactOutcome.OK, FactOutcome.ABSENT)


def may_serve_unseen(facts: ServerFacts) -> bool:
    """Whether the server's process runs, but does not tell zkprov whether it serves."""
    is_active = facts.disk.value is not None and bool(facts.disk.value.active)
    runs = is_active or facts.up or facts.srvr.outcome is FactOutcome.DENIED
    return runs and not facts.serving and facts.srvr.outcome is not FactOutcome.NOT_SERVING


def may_be_running(facts: ServerFacts) -> bool:
    return facts.up or may_serve_unseen(facts)


def serves(health: Health) -> bool:
    """Whether clients can use the ensemble now."""
    return any(facts.serving for facts in health.topology.members)


def present_members(health: Health) -> Members | None:
    """The live configuration, or the newest on a disk. None if there is neither."""
    live = health.topology.live
    return live if live is not None and live.servers else None


def todays_members(health: Health, request: RestoreRequest, *, is_foreign: bool) -> Members | None:
    """The newest configuration that is known. The disks may be older than the backup."""
    if request.replaces:
        return request.replaces.recovery.base
    present = present_members(health)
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


def seat_of(server: Server, inventory: Inventory, survey: Survey) -> Seat:
    host = next((host for host in inventory.hosts if host.is_server(server)), None)
    if host is not None:
        return Seat(server, host.name, host, survey.by_name(host.name))
    client = client_of(server)
    facts = next((facts for facts in survey.servers if client and facts.client == client), None)
    return Seat(server, plain_name(str(client or server.address.host)), None, facts)


def former_seats(
    health: Health, inventory: Inventory, base: Members, request: RestoreRequest, *, is_foreign: bool
) -> list[Seat]:
    """The members of older configurations that are no members today.

    Those that today's ledger has as removed are known already, and are left out.
    """
    topology = health.topology
    ledger = ledger_in(health.topology)
    retired = ledger.retired if ledger else ()
    older = (request.content.members, present_members(health))
    servers = [server for members in older if members for server in members.servers]
    if request.replaces:
        earlier = request.replaces.recovery
        retired = earlier.restored_from.retired or ()
        servers += [server for _, server in earlier.restored_from.cleared]
        servers += [gone.server for gone in earlier.gone]
    removed = set() if is_foreign else {one.id for one in retired}

    def is_member(server: Server) -> bool:
        today = base.get(server.id)
        # within one ensemble, an id names the same server even after `set-address`
        return today is not None and (not is_foreign or today.same_place(server))

    former = [server for server in servers if not is_member(server) and server.id not in removed]
    seats = [seat_of(server, inventory, topology.survey) for server in former]
    one_for_each_name = {seat.name: seat for seat in seats}.values()
    return [seat for seat in one_for_each_name if seat.host is not None or not is_unrelated(seat.facts, topology)]


def is_unrelated(facts: ServerFacts | None, topology: Topology) -> bool:
    """Whether the server serves another ensemble."""
    if facts is None or topology.live is None:
        return False
    return topology.standing[facts.name] is ServerStanding.STRANGER


def refuse_other_ensemble_on_host(
    seats: Iterable[Seat], base: Members, topology: Topology, request: RestoreRequest
) -> Refusal | None:
    """Refuse to stop a server that belongs to another ensemble now."""
    evidence = []
    for seat in seats:
        own = config_on_disk(seat.facts) if seat.facts and not has_empty_disk(seat.facts) else None
        if is_unrelated(seat.facts, topology):
            evidence.append(f"{seat.name} serves, with other members and other data")
        elif own is not None and own.servers and not _shares_members(seat.server, own, base):
            evidence.append(f"the disk of {seat.name} has the members {own}, not {base}")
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


def _shares_members(server: Server, own: Members, base: Members) -> bool:
    """Whether the configuration on the server's disk names another of today's members, or only that member itself."""
    ours = set(our_ids_in(own, base))
    return bool(ours - {server.id}) or ours == own.ids


def refuse_unstoppable(seats: Sequence[Seat], request: RestoreRequest) -> Refusal | None:
    """Refuse a server that runs, if zkprov cannot stop it, or cannot tell whether that is an outage."""
    unreachable = []
    silent = []
    for seat in seats:
        facts = seat.facts
        if facts is None or not may_be_running(facts):
            continue
        if not seat.is_reachable:
            unreachable.append(f"{seat.name}: its disk was not read ({facts.disk})")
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


def refuse_wrong_files(seats: Iterable[Seat], request: RestoreRequest) -> Refusal | None:
    """Refuse if moving the folders that the inventory names would leave a server or its data in place."""
    evidence = []
    for facts in (seat.facts for seat in seats if seat.facts):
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
    seats: Iterable[Seat], inventory: Inventory, survey: Survey, request: RestoreRequest
) -> Refusal | None:
    """Without a confirmed configuration, any host of the inventory may have become a member."""
    known = {seat.name for seat in seats}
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


def lost_servers(seats: Iterable[Seat], request: RestoreRequest) -> list[LostVoter] | Refusal:
    """The servers whose data zkprov cannot move aside, as the operator confirms them; refused if one is not confirmed.

    Raises BadInput if the operator confirms another server.
    """
    emptied = request.replaces.emptied if request.replaces else {}

    def lacks_data(seat: Seat) -> bool:
        if not seat.is_reachable or seat.facts is None:
            return True
        return has_empty_disk(seat.facts) and not seat.facts.serving and seat.name not in emptied

    without = [WithoutData(seat.server, seat.name, seat.facts) for seat in seats if lacks_data(seat)]
    confirmed, missing = match_confirmations(without, request.attested, "is not a server whose data is missing")

    # the confirmations of the restore that this one replaces still count
    earlier = request.replaces.recovery.gone if request.replaces else ()
    still_valid = [lost for lost in earlier if any(one.confirmed(lost.why) == lost for one in missing)]
    covered = {lost.host for lost in still_valid}
    missing = [one for one in missing if one.name not in covered]
    if not missing:
        return confirmed + still_valid
    return Refusal(
        Rule.ONE_QUORUM,
        "a server could come back with its data.",
        evidence=tuple(map(str, missing)),
        next=(
            Suggestion(request.command, "when these hosts can be reached, and their disks are mounted"),
            Suggestion(request.unconfirmed_command + confirming_options(confirmed, missing), REPLACE_WHY),
        ),
    )
