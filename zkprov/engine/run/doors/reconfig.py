"""Changes one line of the configuration, if the rule for the reason of that change allows it."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Set
from typing import NamedTuple, assert_never

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.stop_or_remove import current_blockers, voters_in_sync
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.one_quorum import prove_move, prove_step
from zkprov.checks.health import Health, check_health
from zkprov.checks.vote.giving import Promotion, PromotionPolicy, promotion_blocker, vote_back_blocker
from zkprov.checks.vote.leader_handover import why_no_transfer
from zkprov.checks.vote.taking import why_vote_must_stay
from zkprov.engine.run.doors.common import Blocked, proof_blocker
from zkprov.ensemble.write.reconfig import PATIENCE_S, ReconfigReply, Reconfigurer
from zkprov.model.cluster.members import Members, Seat
from zkprov.model.cluster.server import Server
from zkprov.model.rules import Rule


class Change(NamedTuple):
    """`server` gets its line and its `seat` in the configuration `live`, or `leaves` it."""

    live: Members
    server: Server
    seat: Seat | None = None
    leaves: bool = False

    @property
    def after(self) -> Members:
        return self.live.without(self.server.id) if self.leaves else self.live.with_server(self.server, self.seat)

    @property
    def changes_voters(self) -> bool:
        return (self.server.id in self.live.voters) != (self.server.votes and not self.leaves)

    def __str__(self) -> str:
        in_group = f" in {self.seat}" if self.seat is not None else ""
        what = f"leaving {self.server.id}" if self.leaves else f"joining {self.server.line}{in_group}"
        return f"reconfig {what} from config {self.live.version_hex}"


# Why the configuration is changed. Each `health` has passed the gates, except that of `VoteBackInUndo`.


class Admitting(NamedTuple):
    """A joiner becomes an observer."""

    health: Health


class Promoting(NamedTuple):
    """A server gets a vote. `newcomers`, `names`: as in `Promotion`."""

    health: Health
    newcomers: Set[int]
    names: Mapping[int, str]
    policy: PromotionPolicy


class Leaving(NamedTuple):
    """A member loses its vote, or is removed. `name`: its host. `overrides`: those of the plan."""

    health: Health
    name: str
    overrides: Collection[str]


class Moving(NamedTuple):
    """A member gets another address."""

    health: Health


class HandingOver(NamedTuple):
    """The leader becomes an observer for a moment. The rule also proves the change back."""

    health: Health


class VoteBack(NamedTuple):
    """A step returns the vote that an interrupted handover has taken. `former`: the configuration before that."""

    health: Health
    former: Members


class VoteBackInUndo(NamedTuple):
    """An undo returns a vote that the run has taken. `former`: the configuration before the run. `name`: the server's host."""

    health: Health
    former: Members
    name: str


class TakingBack(NamedTuple):
    """A step takes back its own last reconfig, which has led from `former` to `left`, and whose proof covers both.

    It waits for no survey, because the server may be unable to serve or to start until then.
    """

    former: Members
    left: Members


class UndoWithoutVote(NamedTuple):
    """An undo removes an observer, or restores an address. The proof of its step covers that state, if no vote changes."""


ReconfigReason = (
    Admitting | Promoting | Leaving | Moving | HandingOver | VoteBack | VoteBackInUndo | TakingBack | UndoWithoutVote
)


class ReconfigBlocked(Blocked):
    """No reconfig was sent."""

    def __init__(self, blocker: Blocker) -> None:
        super().__init__(blocker.as_gate(Gate.RECONFIG), blocker)


def reconfigure(
    reconfigurer: Reconfigurer,
    change: Change,
    *,
    because: ReconfigReason,
    prepare: Callable[[], object] = lambda: None,
    patience_s: float = PATIENCE_S,
) -> ReconfigReply:
    """Asks the rule, and sends the reconfig. Raises `ReconfigBlocked` if the rule forbids it."""
    check_may_reconfigure(change, because=because)
    prepare()
    if change.leaves:
        return reconfigurer.leave(change.server.id, change.live)
    return reconfigurer.join(change.server, change.live, seat=change.seat, patience_s=patience_s)


def check_may_reconfigure(change: Change, *, because: ReconfigReason) -> None:
    """Raises `ReconfigBlocked` if the rule for this reason forbids the change."""
    if blocker := _ask_rule(change, because):
        raise ReconfigBlocked(blocker)


def _ask_rule(change: Change, reason: ReconfigReason) -> Blocker | None:  # noqa: PLR0911 - a case for each reason
    match reason:
        case Admitting(health):
            return _changed_vote(change) or _unproved(change, health)
        case Promoting(health):
            return _unproved(change, health) or _promotion_blocker(change, reason)
        case Leaving(health):
            return _leaving_blocker(change, reason) or _unproved(change, health)
        case Moving(health):
            return _changed_vote(change) or proof_blocker(prove_move(health.topology, change.live, change.server))
        case HandingOver(health):
            return _handover_blocker(change, health)
        case VoteBack(health, former):
            return _new_vote(change, health, former) or _unproved(change, health)
        case VoteBackInUndo(health, former):
            return _undo_blocker(change, reason) or _new_vote(change, health, former)
        case TakingBack():
            return _taking_back_blocker(change, reason)
        case UndoWithoutVote():
            return _changed_vote(change)
        case _:
            assert_never(reason)


def _unproved(change: Change, health: Health) -> Blocker | None:
    return proof_blocker(prove_step(health.topology, change.live, change.after, change.server))


def _changed_vote(change: Change) -> Blocker | None:
    what = f"the role of server {change.server.id} would change"
    return Blocker(Rule.ONE_QUORUM, what) if change.changes_voters else None


def _new_vote(change: Change, health: Health, former: Members) -> Blocker | None:
    """R2 for a vote that is given back. One that `former` lacks needs all rules of a promotion."""
    if change.server.id not in former.voters:
        return Blocker(Rule.NEWCOMERS, f"server {change.server.id} had no vote in {former}")
    return vote_back_blocker(health, change.live, change.after, change.server.id)


def _promotion_blocker(change: Change, reason: Promoting) -> Blocker | None:
    promotion = Promotion(
        server_id=change.server.id,
        before=change.live,
        after=change.after,
        in_sync=voters_in_sync(reason.health),
        newcomers=reason.newcomers,
        names=reason.names,
    )
    blocker = promotion_blocker(reason.health, promotion, reason.policy)
    return blocker and blocker._replace(gate=blocker.gate or Gate.SPARE)


def _leaving_blocker(change: Change, reason: Leaving) -> Blocker | None:
    server_id = change.server.id
    if server_id not in change.live.voters:
        return _changed_vote(change)
    health = reason.health
    in_sync = voters_in_sync(health)
    blockers = why_vote_must_stay(
        before=change.live,
        after=change.after,
        in_sync=in_sync,
        newcomers={newcomer.id for newcomer in health.newcomers},
        server_id=server_id,
        up=server_id in in_sync,
        overrides=set(reason.overrides),
        name=reason.name,
    )
    if not blockers:
        return None
    blocker = blockers[0]._replace(gate=Gate.LEAVING)
    if blocker.rule is Rule.SPARE_VOTER and change.after.voters - in_sync:
        # the step's gates excuse a later leaver that has died, so they give no advice on it
        return blocker._replace(next=check_health(health.topology.survey).gate(Gate.MEMBERS_ANSWER).next)
    return blocker


def _taking_back_blocker(change: Change, reason: TakingBack) -> Blocker | None:
    if not change.live.same_list(reason.left):
        return Blocker(Rule.ONE_QUORUM, f"another client changed the members: {change.live}")
    server = change.server
    former = reason.former.get(server.id)
    is_former_line = former is not None and former.same_place(server) and former.role is server.role
    if change.leaves or not is_former_line or change.seat != reason.former.seat(server.id):
        return Blocker(Rule.ONE_QUORUM, f"server {server.id} would not be as it was in {reason.former}")
    return None


def _handover_blocker(change: Change, health: Health) -> Blocker | None:
    if why := why_no_transfer(health, change.server.id, voters_in_sync(health)):
        name = health.topology.name_of(change.server.id)
        return Blocker(Rule.NONE, f"{name} cannot hand over leadership: {why}", gate=Gate.HAND_OVER)
    return None


def _undo_blocker(change: Change, reason: VoteBackInUndo) -> Blocker | None:
    """The ensemble must have one leader, the server must serve, and there must be no second quorum."""
    health = reason.health
    if blockers := current_blockers(health):
        return blockers[0]

    facts = health.topology.member(change.server.id)
    serves = facts is not None and facts.serving
    # if the configuration got or lost quorum groups, another client changed it, and the former group is not valid any more
    is_unchanged = health.topology.live == change.live and change.live.hierarchical == reason.former.hierarchical
    if not serves or not is_unchanged:
        return Blocker(Rule.NONE, f"{reason.name} does not serve, or another client changed the configuration")
    return _unproved(change, health) and Blocker(Rule.NONE, "a second quorum may be possible")
