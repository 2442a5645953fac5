"""Derives what a step needs from the gates. Only the plan and the step decide that, never the order of calls."""

from __future__ import annotations

from zkprov.checks.cluster.refill import UNNEEDED_FOR_REFILL
from zkprov.checks.gate_names import Gate
from zkprov.checks.gate_requirements import UNNEEDED_FOR_START, Needs
from zkprov.checks.gates.members_to_check import NO_RESTARTS, Restarts
from zkprov.plan.kinds import PlanKind
from zkprov.plan.parts import part_at
from zkprov.plan.plan import Plan
from zkprov.plan.restarts import releases_before, switches_release
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import BRINGING_BACK, PASSIVE, StepKind
from zkprov.plan.traits import Traits


def needs_in(whole: Plan, step: Step, traits: Traits, *, is_resumed: bool = False) -> Needs:
    """What the gates must show during `step`, until it has brought its server back.

    `is_resumed`: whether an earlier attempt was interrupted in this step
    """
    needs = _needs_from(whole, step, step.number, traits)
    if step.kind is StepKind.CREATE and is_resumed:
        return needs.excusing(step.server)
    if step.kind is not StepKind.RESTART:
        return needs
    if whole.only_starts:
        return needs._replace(unneeded=UNNEEDED_FOR_START)
    if needs.restarts.pending:
        needs = needs._replace(restarts=needs.restarts._replace(stopping=step.server))
    if not is_resumed:
        return needs

    # that attempt may have stopped the server, or switched it
    if needs.releases is not None and step.release:
        either = needs.releases[step.server] | {step.release}
        needs = needs._replace(releases={**needs.releases, step.server: either})
    return needs.excusing(step.server)


def needs_after(whole: Plan, step: Step, traits: Traits) -> Needs:
    """What the gates must show once `step` has brought its server back."""
    return _needs_from(whole, step, step.number + 1, traits)


def _needs_from(whole: Plan, step: Step, number: int, traits: Traits) -> Needs:
    """What the gates must show for the change that `step` belongs to, when its steps before `number` are done."""
    plan = part_at(whole, step.number)
    unneeded = traits.unneeded_gates(plan)
    if plan.only_starts:
        unneeded |= {Gate.DIGESTS, Gate.SPARE}  # they need the answers of the others
    if any(other.kind is StepKind.REFILL for other in plan.steps):
        unneeded |= UNNEEDED_FOR_REFILL
    return Needs(
        excused=_excused_in(whole, plan, number),
        leaving=whole.only_removed if whole.split is None else whole.split.unread_ids,
        unneeded=unneeded,
        restarts=_restarts_from(plan, number),
        releases=_allowed_releases(plan, number),
        changing_between=() if whole.other_members is None else (whole.base, whole.other_members),
        allows_old_disks=whole.only_starts,
    )


def _allowed_releases(plan: Plan, number: int) -> dict[int, frozenset[str]] | None:
    if switches_release(plan):
        # an adoption may have moved the restart of a stuck member before one that had begun
        begun = {step.server: step.release for step in plan.steps_from(number + 1) if step.begun and step.release}
        before = releases_before(plan, number)
        return {server: frozenset({release, begun.get(server, release)}) for server, release in before.items()}
    planned = frozenset(plan.releases.values())
    changes_members = plan.joiners or plan.leavers or plan.kind == PlanKind.NEW_DISK
    if len(planned) > 1 and changes_members:
        # the planner has accepted them for a repair
        return dict.fromkeys(plan.base.ids | plan.final.ids, planned)
    return None


def excused_ids(whole: Plan, number: int) -> frozenset[int]:
    """The ids of the servers that need not answer in step `number`."""
    return _excused_in(whole, part_at(whole, number), number)


def _excused_in(whole: Plan, plan: Plan, number: int) -> frozenset[int]:
    if plan.only_starts:
        return plan.base.ids - {step.server for step in plan.steps_before(number)}
    return frozenset(plan.stay_down) | _not_back_yet(plan, number) | _excused_leavers(whole, plan, number)


def _restarts_from(plan: Plan, number: int) -> Restarts:
    """The restarts from step `number` on, if the plan only restarts."""
    steps = [step for step in plan.steps_from(number) if step.kind is StepKind.RESTART]
    if plan.kind != PlanKind.RESTART or not steps:
        return NO_RESTARTS
    new_zoo_cfg = frozenset(step.server for step in steps if "zoo.cfg" in step.files)
    return Restarts(frozenset(step.server for step in steps), new_zoo_cfg=new_zoo_cfg)


def _not_back_yet(plan: Plan, number: int) -> set[int]:
    """The members that were down when the plan was made, and that no earlier step has started."""
    down = {member.server.id for member in plan.restarted if not member.up}
    down |= {member.server.id for member in plan.moved if not member.up}
    back = {step.server for step in plan.steps_before(number) if step.kind in BRINGING_BACK}
    return down - back


def _excused_leavers(whole: Plan, plan: Plan, number: int) -> frozenset[int]:
    """The leavers that were down, the one that this step removes, and a replaced one once the new server is a member."""
    # a server that only gives up its vote remains a member, unless this step has stopped it for an election
    demoted = {step.server for step in plan.steps if step.kind is StepKind.DEMOTE} - plan.only_removed
    demoted -= {step.server for step in plan.steps if step.number == number and step.begun}
    # in a sync, the waits before a removal belong to other parts
    next_act = next((step.number for step in whole.steps_from(number) if step.kind not in PASSIVE), number)
    leaving = (plan.leaving - demoted) | (part_at(whole, next_act).leaving & whole.only_removed)
    remaining = [step for step in plan.steps_from(number) if step.kind is not StepKind.BACKUP]
    current = {step.server for step in remaining[:1]}
    down = {leaver.server.id for leaver in whole.leavers if not leaver.up}
    # a run does not follow the clients of a leaver that it restarts
    replaced = leaving - {member.server.id for member in whole.restarted} if _have_all_joined(whole, number) else set()
    return leaving & (current | down | replaced)


def _have_all_joined(plan: Plan, number: int) -> bool:
    """Whether every joiner has its final role before step `number`. Without joiners, that is so after the last step."""
    joiners = {joiner.server.id for joiner in plan.joiners}
    joining = [step.number for step in plan.steps if step.server in joiners and step.before != step.after]
    return number > max(joining, default=plan.last_number)
