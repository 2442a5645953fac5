"""The traits of plans that add servers."""

from __future__ import annotations

from zkprov.model.cluster.server import Role
from zkprov.plan.commands import joiner_names
from zkprov.plan.plan import Plan
from zkprov.plan.traits import Traits


def _add_node(plan: Plan) -> list[str]:
    words = ["add-node", *joiner_names(plan)]
    if plan.options.role is Role.OBSERVER:
        words += ["--role", str(Role.OBSERVER)]
    return words


ADD = Traits(command_words=_add_node)
