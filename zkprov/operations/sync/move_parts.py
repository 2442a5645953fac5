"""The parts of a sync that change addresses. They come before the restarts, whose files are made for the new addresses."""

from __future__ import annotations

import msgspec

from zkprov.operations.proved_steps import with_wait
from zkprov.operations.restart.plan import RestartRequest
from zkprov.operations.restart.tls_rounds import Round
from zkprov.operations.set_address.plan import SetAddressRequest, move_notes, plan_move
from zkprov.operations.sync.comparison import Comparison
from zkprov.operations.sync.draft import Draft
from zkprov.operations.sync.restart_parts import plan_rounds
from zkprov.operations.sync.traits import COMMAND
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Moved, Refusal


class _SetAddressRequest(SetAddressRequest, frozen=True):
    @property
    def command(self) -> str:
        return COMMAND


def plan_moves(draft: Draft, comparison: Comparison, restart: RestartRequest) -> Refusal | None:
    """Moves the members that are down, then the others, the leader last. Those that have moved already are left out."""
    waiting = [moved for moved in comparison.moved if moved not in draft.moved]
    in_order = sorted(waiting, key=lambda moved: (moved.up, moved.server.id == draft.leader, moved.server.id))
    for moved in in_order:
        if _must_hand_over(draft, moved):
            draft.notes.append(f"{moved.host} leads, so it restarts to hand over leadership before it moves")
            if refusal := plan_rounds(draft, comparison.members, [Round({moved.host: ()})], restart):
                return refusal
        if refusal := _move(draft, moved):
            return refusal
    return None


def _must_hand_over(draft: Draft, moved: Moved) -> bool:
    """A leader whose quorum or election address changes would lose its followers."""
    changes_quorum_address = set(moved.server.canonical.addresses) != set(moved.to.canonical.addresses)
    return moved.server.id == draft.leader and changes_quorum_address


def _move(draft: Draft, moved: Moved) -> Refusal | None:
    health = draft.health
    if draft.leader is None:
        health = msgspec.structs.replace(health, leaders=())
    request = _SetAddressRequest(draft.request.provenance, draft.options, host=moved.host, to=moved.to)
    step = plan_move(health, draft.members, moved, draft.inventory, request, in_sync=draft.in_sync)
    if isinstance(step, Refusal):
        return step

    draft.moved.append(moved)
    draft.notes += move_notes(moved, draft.options)
    draft.append_part(PlanKind.SET_ADDRESS, with_wait(step, draft.options.settle_s))
    return None
