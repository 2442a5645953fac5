"""Texts for the messages of all runs: the names of servers, and why a run stopped."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, NamedTuple

from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.suggestions import RunError
from zkprov.plan.plan import Plan
from zkprov.plan.step import Step

if TYPE_CHECKING:
    from zkprov.checks.cluster.topology import Topology

NOTHING_CHANGED = "this step changed nothing"
"""What `undo` says for a step that had not acted yet."""


def server_name(plan: Plan, server_id: int) -> str:
    """The host of a server that the plan is about; `server 4` if the inventory has no host for it."""
    hosts = {moved.server.id: moved.host for moved in plan.moved}
    hosts |= {restarted.server.id: restarted.host for restarted in plan.restarted}
    hosts |= {leaver.server.id: leaver.host for leaver in plan.leavers}
    hosts |= {joiner.server.id: joiner.host for joiner in plan.joiners}
    return hosts.get(server_id) or f"server {server_id}"


def server_names(plan: Plan, server_ids: Iterable[int]) -> str:
    """`zk1, zk2`, in the given order."""
    return ", ".join(server_name(plan, server_id) for server_id in server_ids)


def member_name(topology: Topology, server_id: int) -> str:
    """The name of a member in the survey; `server 4` if the survey does not have it."""
    facts = topology.member(server_id)
    return facts.name if facts is not None else f"server {server_id}"


class StopText(NamedTuple):
    """Why a run stopped, in words."""

    headline: str
    evidence: tuple[str, ...]
    """What the headline does not say."""


def describe_stop(plan: Plan, step: Step, error: RunError) -> StopText:
    """Why a run stopped at `step`. The rule that a gate checks is named, so that the operator finds it in the docs."""
    if not isinstance(error, GateFailed):
        return StopText(_stop_headline(plan, step, str(error)), evidence=())

    gate = error.gate
    reason = gate.summary.rstrip(".")
    if gate.rule and f"({gate.rule})" not in reason:
        reason += f" ({gate.rule})"
    evidence = tuple(line for line in gate.lines if line != gate.summary)
    return StopText(_stop_headline(plan, step, reason), evidence)


def time_limit_evidence(error: RunError) -> tuple[str, ...]:
    """A line about the time limit if that has ended the step; otherwise none."""
    if isinstance(error, GateFailed) and error.limit is not None:
        return (str(error.limit),)
    return ()


def _stop_headline(plan: Plan, step: Step, reason: str) -> str:
    return f"Stopped at step {step.number} of {len(plan.steps)}: {reason.rstrip('.')}."


def paused_text(reason: str) -> str:
    """Why a change stops while the ensemble is paused. `reason`: the operator's."""
    return f"changes are paused: {reason or 'no reason given'}"
