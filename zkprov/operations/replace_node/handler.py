"""Runs the replacement of a server by the handlers that add and remove one."""

from __future__ import annotations

from zkprov.engine.composed_handler import ComposedHandler
from zkprov.model.cluster.members import Members
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.suggestion import Suggestion, Suggestions
from zkprov.operations.add_node.steps import AddHandler
from zkprov.operations.remove_node.steps import RemoveHandler, names_still_to_remove
from zkprov.plan.plan import Plan


class ReplaceHandler(ComposedHandler):
    """For plans that add one server and remove another, in either order."""

    part_types = (RemoveHandler, AddHandler)

    def left_to_do(self, plan: Plan, live: Members, inventory: Inventory) -> Suggestions:
        old = names_still_to_remove(plan, live)
        new = [joiner.host for joiner in plan.joiners if joiner.server.id not in live.ids]
        if old and new:
            return (Suggestion(f"zkprov replace-node {old[0]} {new[0]}"),)
        return super().left_to_do(plan, live, inventory)
