"""The traits of plans that remove servers."""

from __future__ import annotations

from zkprov.plan.commands import leaver_names
from zkprov.plan.plan import Plan
from zkprov.plan.traits import Traits


def _remove_node(plan: Plan) -> list[str]:
    return ["remove-node", *leaver_names(plan)]


REMOVE = Traits(command_words=_remove_node)
