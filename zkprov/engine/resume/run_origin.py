"""Compares a run in the ledger with this machine's journal.

Without credentials, any client of the ensemble can write `/zkprov/run`. Such a run is continued only as the journal has it, or after a
person has confirmed it.
"""

from __future__ import annotations

import msgspec

from zkprov.engine.journal.store import Run
from zkprov.ensemble.ledger.store import RunDocument
from zkprov.plan.plan import Plan
from zkprov.plan.run_state import OPEN_STATES, State
from zkprov.plan.step import Step


def as_recorded(found: RunDocument, recorded: Run | None) -> RunDocument | None:
    """The run `found` in the ledger as this machine's journal has it. None if it has ended here, or was continued elsewhere."""
    if recorded is None or recorded.state not in OPEN_STATES or found.attempt > recorded.attempt:
        return None
    return msgspec.structs.replace(
        found, state=State.STOPPED, plan=recorded.plan, head=recorded.head, attempt=recorded.attempt, who=recorded.who
    )


def same_change(one: Plan, other: Plan) -> bool:
    """Whether both plans do the same to the same servers.

    A run may change the order of its restarts, and notes how far it has come. `resume` may change its time limits.
    """
    return _essence(one) == _essence(other)


def _essence(plan: Plan) -> tuple[bytes, list[bytes]]:
    steps = sorted(msgspec.json.encode(_essence_of_step(step)) for step in plan.steps)
    restarted = tuple(msgspec.structs.replace(r, up=True) for r in plan.restarted)
    options = msgspec.structs.replace(plan.options, step_timeout_s=0.0, reboot_timeout_s=0.0)
    return msgspec.json.encode(msgspec.structs.replace(plan, steps=(), restarted=restarted, options=options)), steps


def _essence_of_step(step: Step) -> Step:
    unordered = msgspec.structs.replace(step, number=0, spare_after=0, proofs=(), asks=(), undo="", hands_over=False)
    return msgspec.structs.replace(unordered, begun=False, stopped_process="", files_written=False)


def why_unconfirmed(found: RunDocument, recorded: Run | None) -> str:
    """Why a person has to confirm the run, as the end of a sentence about it."""
    if recorded is None:
        return "is not in this machine's journal"
    if not same_change(found.plan, recorded.plan):
        return "has a different plan in this machine's journal"
    if recorded.state not in OPEN_STATES:
        return f"is {recorded.state} according to this machine's journal"
    return "was continued on another machine"
