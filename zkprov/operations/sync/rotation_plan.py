"""Plans the last step of a sync that rotates the super user's password. `rotation.py` explains the whole."""

from __future__ import annotations

from typing import NamedTuple

from zkprov.operations.sync.draft import SyncDraft
from zkprov.plan.difference import Difference
from zkprov.plan.kinds import PlanKind
from zkprov.plan.step_kinds import StepKind


class Rotation(NamedTuple):
    """Where a former password of the super user still counts. `hosts`: members that stay. `znodes`: by their ACLs."""

    hosts: tuple[str, ...] = ()
    znodes: tuple[str, ...] = ()
    notes: tuple[str, ...] = ()

    @property
    def is_due(self) -> bool:
        return bool(self.hosts or self.znodes)


def plan_revocation(draft: SyncDraft, rotation: Rotation) -> None:
    """Call it after all other parts."""
    draft.notes += rotation.notes
    if not rotation.is_due:
        return
    with draft.part(PlanKind.SYNC):
        step = draft.next_step(StepKind.REVOKE, min(draft.members.voters), "", draft.members)
        draft.append(step, hosts=rotation.hosts)
    draft.differences.append(Difference("~", "super user in zkprov's ACLs", "former password", "new password"))
