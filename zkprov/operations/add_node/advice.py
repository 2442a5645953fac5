"""Chooses which refusal of an addition the operator sees, and what it suggests. No function here allows or forbids one."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Sequence
from math import ceil

from msgspec.structs import replace

from zkprov.checks.blocker import Blocker
from zkprov.checks.cluster.newcomers import (
    SEASON_S,
    lasting_newcomers,
    least_season_of,
    newcomers_in,
    newcomers_rule,
    newcomers_to_await,
    suggest_without_unread,
    why_season_too_short,
)
from zkprov.checks.cluster.quorum_state import refusing_members
from zkprov.checks.gate_names import Gate
from zkprov.checks.health import Health
from zkprov.checks.topology.names import listed
from zkprov.checks.verdict import Verdict, first_danger, first_stop
from zkprov.checks.vote.giving import too_few_in_sync
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.host_line import host_line
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion, Suggestions, Verb, manual_step
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.ledger_entries import Retired
from zkprov.model.text.durations import duration_text, in_whole_minutes
from zkprov.operations.draft import Draft
from zkprov.plan.plan import Joiner
from zkprov.plan.rules.quorum_groups import SeatCandidate, advice_for_early_vote, refuse_lone_quorum, seat_for
from zkprov.plan.rules.refusals import start_members, with_advice
from zkprov.plan.rules.ways_out import replace_members

SHORT_PERIOD_S = 120.0
"""The newcomer period to suggest to an operator who cannot wait for the default."""


# Which refusal says most


def most_telling(of_host: Blocker, of_ensemble: Blocker | None, health: Health) -> Blocker:
    """The refusal for the state of the ensemble, unless that of the new host tells the operator more."""
    danger = first_danger(health.gates)
    first_problem = danger or first_stop(health.gates)
    if health.topology.live and first_problem is not None and first_problem.gate == Gate.ONE_QUORUM:
        return of_host  # the disk or the server of the new host may be what could form a second quorum
    if of_host.exit_code == ExitCode.WRONG_USAGE and danger is None:
        return of_host  # a wrong request is refused as such, and not because the member that it names is down
    return of_ensemble or of_host


def explain_state(refusal: Blocker | None, draft: Draft, host: InventoryHost, role: Role) -> Blocker | None:
    """If members do not answer, R4 for the first new voter says more than the failed gate. `host`: that of this voter."""
    health = draft.health
    if refusal is None or refusal.exit_code != ExitCode.NOT_HEALTHY or role is Role.OBSERVER:
        return refusal
    answers = health.gate(Gate.MEMBERS_ANSWER)
    if health.topology.live is None or answers.verdict is not Verdict.FAIL or refusing_members(health.topology):
        return refusal

    # the rule only counts votes, so any id that no member has will do
    server_id = max(draft.live.ids, default=0) + 1 if host.id is None else host.id
    seat = seat_for(SeatCandidate(name=host.name, host=host, votes=True), draft.live, draft.command)
    if isinstance(seat, Blocker) or server_id in draft.live.ids:
        return refusal
    promotion = draft.promotion_of(Joiner(host.name, Server(server_id, host.server_addresses), seat=seat))
    too_few = too_few_in_sync(promotion, needs_spare_voter=draft.policy.needs_spare_voter)
    if too_few is None:
        return refusal
    return too_few._replace(
        evidence=(*too_few.evidence, *map(str, answers.evidence)),
        next=(*start_members(health), *advice_for_early_vote(promotion, draft.command), *replace_members(health)),
    )


# The rules of a vote


def explain_period(blocker: Blocker, draft: Draft) -> Blocker:
    """A blocker of `period_blocker`, with the newcomer period that the members allow."""
    default_period = Suggestion(draft.command, "without --season")
    if blocker.gate == Gate.DIGESTS:
        show_digests = Verb.CHECK.suggest(purpose="shows the digests, which need zkprov_admin_port")
        return blocker._replace(next=(default_period, show_digests))

    least_s = ceil(least_season_of(draft.health.topology))
    again = default_period
    if least_s > SEASON_S:
        again = Suggestion(draft.command.with_options(season=f"{least_s}s"), "the shortest that is allowed here")
    return blocker._replace(next=(again,))


def explain_vote(blocker: Blocker, draft: Draft, joiner: Joiner) -> Blocker:
    """A blocker of `promotion_blocker`, with what would let the joiner get its vote."""
    promotion = draft.promotion_of(joiner)
    after = promotion.after
    if blocker.rule is Rule.SPARE_VOTER:
        return blocker._replace(next=advice_for_early_vote(promotion, draft.command))
    if not newcomers_rule(after, {joiner.server.id, *draft.newcomers}):
        return with_advice(blocker, draft.command)

    if alone := refuse_lone_quorum(after, joiner.server.id, promotion.name):
        return alone
    if lasting := lasting_newcomers(after, draft.newcomers_before, joiner.server.id):
        return blocker._replace(next=suggest_without_unread(draft.health.topology, lasting))
    return blocker._replace(
        next=(_suggest_waiting(draft, joiner, after), *_suggest_shorter_period(draft, joiner, after))
    )


def _suggest_waiting(draft: Draft, joiner: Joiner, after: Members) -> Suggestion:
    awaited = newcomers_to_await(after, draft.newcomers_before, joiner.server.id)
    wait = duration_text(in_whole_minutes(awaited[-1].left_s))
    if not draft.request.has_wait_option:
        return Suggestion(draft.command, f"again, in {wait}")
    names = listed((newcomer.id for newcomer in awaited), draft.names)
    are_newcomers = "is a newcomer" if len(awaited) == 1 else "are newcomers"
    return Suggestion(draft.command.with_options(wait=True), f"waits {wait}: {names} {are_newcomers}")


def _suggest_shorter_period(draft: Draft, joiner: Joiner, after: Members) -> Suggestions:
    """The command with a newcomer period of `SHORT_PERIOD_S`, if that is allowed and helps."""
    topology = draft.health.topology
    has_equal_digests = draft.health.gate(Gate.DIGESTS).verdict is Verdict.PASS
    is_shorter = draft.options.season_s > SHORT_PERIOD_S
    if not is_shorter or not has_equal_digests or why_season_too_short(topology, SHORT_PERIOD_S):
        return ()

    newcomers = newcomers_in(topology, SHORT_PERIOD_S)
    must_still_wait = bool(newcomers_to_await(after, newcomers, joiner.server.id))
    if not draft.request.allows_shorter_period(must_still_wait=must_still_wait, follows_removal=bool(draft.leavers)):
        return ()

    command = draft.command.with_options(wait=must_still_wait, season=f"{SHORT_PERIOD_S / 60:g}m", reason=...)
    return (Suggestion(command, "shorter newcomer period"),)


# The disks of removed servers


def suggest_wiping(survey: Survey, retired: Iterable[Retired], is_allowed: Callable[[Survey], bool]) -> Suggestions:
    """How to get rid of the removed voters' disks that could elect a leader with the new server; empty if there are none.

    `zkprov prove` cannot show these disks, because it judges only the present state.
    `is_allowed`: whether the addition would be planned after this survey
    """
    steps = []
    for disk in disks_in_the_way(retired, lambda disks: is_allowed(_with_wiped(survey, disks))):
        steps.append(manual_step(f"the removed {disk.host} could still vote: delete {disk.where or 'its data'} there"))
        steps.append(Verb.RETIRED_ATTEST.suggest(disk.id, wiped=True, reason=...))
    return tuple(steps)


def disks_in_the_way(
    retired: Iterable[Retired], is_allowed_without: Callable[[Sequence[Retired]], bool]
) -> list[Retired]:
    """The removed servers whose disks must be confirmed as gone for an addition; empty if that would not help.

    Those that were never read are kept longest. They may use the configuration of any other disk, and a confirmation of
    that one would only hide it from the proof.
    """
    disks = sorted((disk for disk in retired if not disk.is_confirmed_gone), key=lambda disk: disk.last_list is None)
    if not disks or not is_allowed_without(disks):
        return []
    for disk in tuple(disks):
        others = [other for other in disks if other != disk]
        disks = others if is_allowed_without(others) else disks
    return disks


def _with_wiped(survey: Survey, disks: Sequence[Retired]) -> Survey:
    """The survey as it would be once the operator has confirmed that these disks are wiped."""
    servers = []
    for facts in survey.servers:
        ledger = facts.ledger.value
        if ledger is not None:
            retired = tuple(replace(disk, fate="wiped") if disk in disks else disk for disk in ledger.retired)
            ledger = replace(ledger, retired=retired)
        servers.append(replace(facts, ledger=replace(facts.ledger, value=ledger)))
    return replace(survey, servers=tuple(servers))


# A host that the inventory lacks


def how_to_list(inventory: Inventory, name: str) -> str:
    """Tells the operator to add the host to the inventory, with a line in the inventory's format."""
    line = host_line(inventory, name, _address_variables(inventory, name))
    return f"add {name} to {inventory.path}: {line}"


def _address_variables(inventory: Inventory, name: str) -> dict[str, str]:
    """The variables with addresses that a new host needs, because the other hosts need them.

    An example of the line with both: `zk4 ansible_host=ADDRESS zkprov_address=zk4`.
    """
    hosts = inventory.hosts
    needs_ansible_host = any(_reached_at(host) != host.name for host in hosts)
    needs_zkprov_address = any(_reached_at(host) != host.address for host in hosts)

    variables = {}
    if needs_ansible_host:
        variables["ansible_host"] = "ADDRESS"
    if needs_zkprov_address:
        server_lines_use_names = all(host.address == host.name for host in hosts)
        variables["zkprov_address"] = name if server_lines_use_names else "ADDRESS"
    if any(host.container for host in hosts):
        variables["zkprov_container"] = "CONTAINER"
    if any(host.compose_files for host in hosts):
        variables["zkprov_compose_service"] = "SERVICE"
    return variables


def _reached_at(host: InventoryHost) -> str:
    """The name or address to which zkprov connects. It may differ from the one in the host's server line."""
    return host.access.host if host.access else host.address
