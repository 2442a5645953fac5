"""Parts of the command that makes a plan again. `Traits.command` returns the whole command."""

from __future__ import annotations

from zkprov.plan.plan import Plan


def joiner_names(plan: Plan) -> list[str]:
    """How a command names the joiners: by their hosts, or else by their ids."""
    return [joiner.host or str(joiner.server.id) for joiner in plan.joiners]


def leaver_names(plan: Plan) -> list[str]:
    """How a command names the leavers: by their hosts, or else by their ids."""
    return [leaver.host or str(leaver.server.id) for leaver in plan.leavers]


def with_override(command: str, plan: Plan, rule: str) -> str:
    """The plan's command with one more override. It asks for a reason, unless the plan has one."""
    reason = "" if plan.options.reason else " --reason …"
    return f"{command} --override {rule}{reason}"
