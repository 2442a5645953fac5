"""Texts for the messages of all runs: the names of servers, and why a run stopped."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import TYPE_CHECKING

from zkprov.checks.verdict import GateResult
from zkprov.engine.run.gates import GateFailed
from zkprov.model.errors import InterruptedRun, UnreachableError, ZkprovError
from zkprov.plan.plan import Plan
from zkprov.plan.step import Step

if TYPE_CHECKING:
    from zkprov.checks.cluster.topology import Topology

NOTHING_CHANGED = "this step changed nothing"
"""What `undo` says for a step that had not acted yet."""


def server_name(plan: Plan, server_id: int) -> str:
    """The host of a server that the plan is about; `server 4` if the inventory has no host for it."""
    hosts = {
        **{x.server.id: x.host for x in plan.moved},
        **{x.server.id: x.host for x in plan.restarted},
        **{x.server.id: x.host for x in plan.leavers},
        **{x.server.id: x.host for x in plan.joiners},
    }
    return hosts.get(server_id) or f"server {server_id}"


def server_names(plan: Plan, server_ids: Iterable[int]) -> str:
    """`zk1, zk2`, in the given order."""
    return ", ".join(server_name(plan, server_id) for server_id in server_ids)


def member_name(topology: Topology, server_id: int) -> str:
    """The name of a member in the survey; `server 4` if the survey does not have it."""
    facts = topology.member(server_id)
    return facts.name if facts is not None else f"server {server_id}"


def stop_text(plan: Plan, step: Step, why: GateResult | str) -> tuple[str, tuple[str, ...]]:
    """The headline of a run that stopped at `step`, and the evidence that the headline does not have.

    A rule that the gate checks is named, so that the operator finds it in the docs.
    """
    reason = str(why)
    rule = None
    evidence: tuple[str, ...] = ()
    if isinstance(why, GateResult):
        reason = why.summary
        evidence = tuple(line for line in why.lines if line != why.summary)
        rule = re.match(r"R\d+\b", why.name)
    named = f" ({rule[0]})" if rule and f"({rule[0]})" not in reason else ""
    return f"Stopped at step {step.number} of {len(plan.steps)}: {reason.rstrip('.')}{named}.", evidence


def remedy_of(problem: ZkprovError | GateFailed) -> str:
    """What the operator must do about the problem; empty if that is unknown."""
    if isinstance(problem, GateFailed):
        return problem.gate.remedy
    if isinstance(problem, UnreachableError) and not problem.remedy:
        return f"make {problem.place or 'the host'} reachable for zkprov"
    return problem.remedy


def remedy_before(problem: ZkprovError | GateFailed, *commands: str) -> str:
    """The remedy of the problem, and then those of `commands` that it does not name.

    A run that was taken over gets no commands, because another process continues it.
    """
    remedy = remedy_of(problem)
    if remedy and isinstance(problem, InterruptedRun):
        return remedy
    more = [command for command in commands if command.partition("  ")[0] not in remedy]
    return "\n".join((*remedy.splitlines(), *more))


def paused_text(reason: str) -> str:
    """Why a change stops while the ensemble is paused. `reason`: the operator's."""
    return f"changes are paused: {reason or 'no reason given'}"
