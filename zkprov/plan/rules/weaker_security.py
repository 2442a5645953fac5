"""Refuses a plan that takes protection away. The usual cause is an inventory that lacks a setting, and a scheduled run has no reader."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from zkprov.checks.blocker import Blocker
from zkprov.checks.security.weakening import WEAKER_SECURITY
from zkprov.model.exit_codes import ExitCode
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Suggestion, manual_step


def refuse_weakening(losses: Sequence[str], accepted: Collection[str], command: Command) -> Blocker | None:
    """`losses`: see `weakening_warnings`. `command`: the one that makes the plan."""
    if not losses or WEAKER_SECURITY in accepted:
        return None
    risks = sorted({*accepted, WEAKER_SECURITY})
    accepting = command.with_options(accept=[risk for risk in risks if ("accept", risk) not in command.options])
    return Blocker(
        Rule.NONE,
        "this change would take protection away",
        evidence=tuple(losses),
        next=(
            manual_step("to keep the protection, put the present settings into the inventory or the definition"),
            Suggestion(accepting, "instead, if you mean to give it up"),
        ),
        code=ExitCode.WRONG_USAGE,
        waived_by=(WEAKER_SECURITY,),
    )
