"""Adds the size of the data to a plan, and judges the plan by it: heap and disk (R14), and initLimit (R15)."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import msgspec

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.data_size import EMPTY_HEAP_BYTES, DataSize
from zkprov.checks.topology.topology import Topology
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command
from zkprov.plan.plan import Plan
from zkprov.plan.rules.next_start import NextStart
from zkprov.plan.rules.space_for_data import Space
from zkprov.plan.rules.time_for_data import TAKES_LEADERSHIP, Timing
from zkprov.plan.step_kinds import STARTING_EMPTY, StepKind

NO_SIZE = "the size of the data is unknown, so heap, disk space and initLimit were not checked"
NO_BYTES = "only the znodes were counted, so the data may need more heap and time: add mntr to 4lw.commands.whitelist"


def is_small(size: DataSize) -> bool:
    """Whether the data takes less heap than a server without data. Then any server that starts can hold it."""
    return size.heap_bytes < 2 * EMPTY_HEAP_BYTES


def started_hosts(plan: Plan) -> dict[str, bool]:
    """Each host whose server the plan starts → whether it starts without data."""
    down = {moved.host: False for moved in plan.moved if not moved.up}
    restarted = {step.host: False for step in plan.steps if step.kind is StepKind.RESTART}
    empty = {step.host: True for step in plan.steps if step.kind in STARTING_EMPTY - {StepKind.CREATE}}
    return down | restarted | empty


def depends_on_size(plan: Plan) -> bool:
    """Whether the plan starts a server or changes the leader."""
    new_leader = any(step.server == plan.leader and step.kind in TAKES_LEADERSHIP for step in plan.steps)
    return new_leader or bool(started_hosts(plan))


class Resources(NamedTuple):
    """What the hosts offer for the data."""

    starts: Sequence[NextStart]
    """How the servers of a plan will start; none if the data is small."""
    proven_heaps: Sequence[int]
    """The heaps in bytes with which members serve the data now."""


def with_capacity(
    plan: Plan, size: DataSize | None, topology: Topology, resources: Resources, command: Command
) -> Plan | Blocker:
    """The plan with the size and with warnings in its notes, or why it is refused. `command`: what to type again."""
    plan = msgspec.structs.replace(plan, data=size)
    if not depends_on_size(plan):
        return plan
    if size is None:
        return plan.with_warnings(NO_SIZE)

    starts = resources.starts
    space = Space(size, resources.proven_heaps)
    timing = Timing(size, plan, topology, starts)
    overridden = plan.options.overrides
    refusal = None
    if Rule.DATA_FITS not in overridden:
        refusal = space.refusal(starts, plan, command)
    if refusal is None and Rule.LEADER_READY_IN_TIME not in overridden:
        refusal = timing.refusal(command)
    if refusal:
        return refusal

    warnings = [text for start in starts for text in space.warnings(start)]
    warnings += timing.warnings()
    if size.bytes is None and not is_small(size):
        warnings.append(NO_BYTES)
    return plan.with_warnings(*warnings)
