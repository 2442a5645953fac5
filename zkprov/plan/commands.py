"""Parts of the command that makes a plan again. `Traits.command` returns the whole command."""

from __future__ import annotations

from zkprov.checks.cluster.newcomers import SEASON_S
from zkprov.model.suggestion import Command
from zkprov.plan.plan import Plan


def joiner_names(plan: Plan) -> list[str]:
    """How a command names the joiners: by their hosts, or else by their ids."""
    return [joiner.host or str(joiner.server.id) for joiner in plan.joiners]


def leaver_names(plan: Plan) -> list[str]:
    """How a command names the leavers: by their hosts, or else by their ids."""
    return [leaver.host or str(leaver.server.id) for leaver in plan.leavers]


def season_option(plan: Plan) -> str | None:
    """The value of `--season` for the plan's newcomer period; None for the usual one."""
    return None if plan.options.season_s == SEASON_S else f"{plan.options.season_s:g}s"


def with_override(command: Command, plan: Plan, rule: str) -> Command:
    """The plan's command with one more override. It asks for a reason, unless the plan has one."""
    return command.with_options(override=rule, reason=None if plan.options.reason else ...)
