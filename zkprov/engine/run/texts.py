"""Texts for the messages of all runs: the names of servers, and of a pause."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from zkprov.plan.plan import Plan

if TYPE_CHECKING:
    from zkprov.checks.topology.topology import Topology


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


def paused_text(reason: str) -> str:
    """Why a change stops while the ensemble is paused. `reason`: the operator's."""
    return f"changes are paused: {reason or 'no reason given'}"
