"""The traits of plans that replace a server, or its disk."""

from __future__ import annotations

from zkprov.plan.commands import joiner_names, leaver_names
from zkprov.plan.plan import Plan
from zkprov.plan.traits import Traits


def _replace_node(plan: Plan) -> list[str]:
    return ["replace-node", *leaver_names(plan), *joiner_names(plan)]


def _replace_disk(plan: Plan) -> list[str]:
    return ["replace-node", *(member.host for member in plan.restarted), "--same-host"]


def _plan_new_disk(plan: Plan) -> str:
    hosts = ",".join(member.host for member in plan.restarted)
    return f"replace {hosts} --same-host"


REPLACE = Traits(command_words=_replace_node)
NEW_DISK = Traits(command_words=_replace_disk, plan_arguments=_plan_new_disk)
