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


def journal_version_of(document: RunDocument, record: Run | None) -> RunDocument | None:
    """The run of the ledger as this machine's journal has it. None if it has ended here, or was continued elsewhere."""
    if record is None or record.state not in OPEN_STATES or document.attempt > record.attempt:
        return None
    return msgspec.structs.replace(
        document, state=State.STOPPED, plan=record.plan, head=record.head, attempt=record.attempt, who=record.who
    )


def same_change(one: Plan, other: Plan) -> bool:
    """Whether both plans do the same to the same servers.

    A run may change the order of its restarts, and notes how far it has come. `resume` may change its time limits and hooks.
    """
    return _essence(one) == _essence(other)


def _essence(plan: Plan) -> tuple[bytes, list[bytes]]:
    """The plan and its sorted steps as JSON, without what a run may change."""
    restarted = tuple(msgspec.structs.replace(member, up=True) for member in plan.restarted)
    options = msgspec.structs.replace(plan.options, step_timeout_s=0.0, reboot_timeout_s=0.0)
    bound_digest = plan.bound_digest or plan.templates_digest
    without_hooks = msgspec.structs.replace(plan, hooks={}, templates_digest="", bound_digest=bound_digest)
    without_steps = msgspec.structs.replace(without_hooks, steps=(), restarted=restarted, options=options)
    steps = sorted(msgspec.json.encode(_essence_of_step(step)) for step in plan.steps)
    return msgspec.json.encode(without_steps), steps


def _essence_of_step(step: Step) -> Step:
    """The step without what depends on its position, and without its progress."""
    unordered = msgspec.structs.replace(step, number=0, spare_after=0, proofs=(), asks=(), undo="", hands_over=False)
    return msgspec.structs.replace(unordered, begun=False, stopped_process="", files_written=False, hooks_done=False)


def why_unconfirmed(document: RunDocument, record: Run | None) -> str:
    """Why a person has to confirm the run, as the end of a sentence about it."""
    if record is None:
        return "is not in this machine's journal"
    if not same_change(document.plan, record.plan):
        return "has a different plan in this machine's journal"
    if record.state not in OPEN_STATES:
        return f"is {record.state} according to this machine's journal"
    return "was continued on another machine"
