"""The parts of a sync that change who is a member, who votes, and at which address. It only orders them: their
steps and refusals are those of the single commands.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.stop_or_remove import Leaver as NamedServer
from zkprov.checks.changes.stop_or_remove import in_removal_order, member_named, survey_names
from zkprov.model.cluster.server import Role
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.operations.add_node.plan import append_new_hosts
from zkprov.operations.remove_node.plan import append_removals, wait_until_votes_may_go
from zkprov.operations.restart.plan import RestartRequest
from zkprov.operations.restart.security_rounds import Round
from zkprov.operations.set_address.plan import append_move, changes_quorum_address
from zkprov.operations.set_role.plan import append_role
from zkprov.operations.sync.comparison import Comparison, HostedMember
from zkprov.operations.sync.draft import SyncDraft
from zkprov.operations.sync.restart_parts import plan_rounds
from zkprov.plan.kinds import PlanKind
from zkprov.plan.step_kinds import StepKind

# More members and votes


def plan_growth(
    draft: SyncDraft, new_hosts: Sequence[InventoryHost], promoted: Sequence[HostedMember]
) -> Blocker | None:
    """Adds the new voters, promotes observers, and adds the new observers. It waits for newcomers wherever R2 demands it.

    New voters come first, because an observer cannot become the second voter.
    """
    return (
        _add(draft, new_hosts, Role.PARTICIPANT)
        or _change_roles(draft, map(draft.named, promoted), Role.PARTICIPANT)
        or _add(draft, new_hosts, Role.OBSERVER)
    )


def _add(draft: SyncDraft, hosts: Sequence[InventoryHost], role: Role) -> Blocker | None:
    """Adds those of the hosts that have this role."""
    with_role = [host for host in hosts if host.role is role]
    with draft.part(PlanKind.ADD):
        return append_new_hosts(draft, with_role, role) if with_role else None


def _change_roles(draft: SyncDraft, members: Iterable[NamedServer], role: Role) -> Blocker | None:
    for member in members:
        with draft.part(PlanKind.SET_ROLE):
            if refusal := append_role(draft, member, role):
                return refusal
    return None


def plan_completion(draft: SyncDraft) -> None:
    """Ends the creation of a new ensemble, also one that `bootstrap` or an earlier sync has begun."""
    if not draft.is_founding:
        return
    with draft.part(PlanKind.SYNC):
        draft.append(draft.next_step(StepKind.COMPLETE, min(draft.members.voters), "", draft.members))
    draft.is_founding = False


# Fewer members and votes


def plan_removal_of_stopped(draft: SyncDraft, comparison: Comparison) -> Blocker | None:
    """Removes the leavers that are down. They come first: with them, a joiner could cost the quorum (R4)."""
    topology = draft.health.topology
    absent = [draft.named(member) for member in comparison.leaving if not member.serves]
    dead = [member_named(topology, survey_names(topology)[str(server.id)]) for server in comparison.missing]
    down = in_removal_order([*absent, *dead])
    never_stopped = [member_named(topology, name) for name in comparison.never_stopped]
    return _remove(draft, [*never_stopped, *down], losing=down)


def plan_shrinking(draft: SyncDraft, comparison: Comparison) -> Blocker | None:
    """Removes the absent members that serve, and takes the votes of those that must observe."""
    leaving = in_removal_order(draft.named(member) for member in comparison.leaving if member.serves)
    demoted = comparison.becoming(Role.OBSERVER)
    if refusal := _remove(draft, leaving, losing=[*leaving, *in_removal_order(map(draft.named, demoted))]):
        return refusal
    return _change_roles(draft, in_removal_order(map(draft.named, demoted)), Role.OBSERVER)


def _remove(draft: SyncDraft, servers: Sequence[NamedServer], *, losing: Sequence[NamedServer]) -> Blocker | None:
    """`losing`: all servers that lose their votes after the wait for newcomers, in that order."""
    with draft.part(PlanKind.SYNC):
        wait_until_votes_may_go(draft, losing)
    with draft.part(PlanKind.REMOVE):
        return append_removals(draft, servers) if servers else None


# Other addresses


def plan_moves(draft: SyncDraft, comparison: Comparison, restart: RestartRequest) -> Blocker | None:
    """Moves the members that are down, then the others, the leader last. Those that have moved already are left out."""
    waiting = [moved for moved in comparison.moved if moved not in draft.moved]
    in_order = sorted(waiting, key=lambda moved: (moved.up, moved.server.id == draft.leader, moved.server.id))
    for moved in in_order:
        if moved.server.id == draft.leader and changes_quorum_address(moved):
            draft.notes.append(f"{moved.host} leads, so it restarts to hand over leadership before it moves")
            if refusal := plan_rounds(draft, comparison.members, [Round({moved.host: ()})], restart):
                return refusal
        with draft.part(PlanKind.SET_ADDRESS):
            if refusal := append_move(draft, moved):
                return refusal
    return None
