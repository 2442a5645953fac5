"""Parts of the command that makes a plan again. `Traits.command` returns the whole command."""

from __future__ import annotations

from zkprov.model.suggestion import Command, Option, Verb
from zkprov.model.text.printable import printable
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Options, Plan

_USUAL = Options()
_USUAL_SETTLE_S = {Verb.RESTART: 0, Verb.UPGRADE: 0, Verb.DOWNGRADE: 0, Verb.ADOPT: 0, Verb.LEAVE: 0, Verb.HEAL: 10}
_REMOVING = (Verb.REMOVE_NODE, Verb.REPLACE_NODE, Verb.SYNC)
_ONLY_FOR = {
    "drain": _REMOVING,
    "no_backup": (*_REMOVING, Verb.UPGRADE, Verb.DOWNGRADE, Verb.ADOPT),
    "season": (Verb.ADD_NODE, Verb.REPLACE_NODE, Verb.SET_ROLE, Verb.RESTART, Verb.SYNC, Verb.HEAL),
    "wait": (Verb.ADD_NODE,),
    "stranded-clients": (*_REMOVING, Verb.RESTART),
    "silent-hosts": (Verb.RESTART, Verb.ADOPT),
    "older-data": (Verb.RESTART,),
    "other-release": (Verb.RESTART,),
}
"""An option or a word of `--accept` → the commands that have it. A plan of another command may have it too."""


def joiner_names(plan: Plan) -> list[str]:
    """How a command names the joiners: by their hosts, or else by their ids."""
    return [joiner.host or str(joiner.server.id) for joiner in plan.joiners]


def leaver_names(plan: Plan) -> list[str]:
    """How a command names the leavers: by their hosts, or else by their ids."""
    return [leaver.host or str(leaver.server.id) for leaver in plan.leavers]


def season_option(plan: Plan) -> str | None:
    """The value of `--season` for the plan's newcomer period; None for the usual one."""
    return _if_unusual(plan.options.season_s, _USUAL.season_s)


def with_risks(command: Command, plan: Plan) -> Command:
    """The command with the risks that the operator has taken for the plan, and with the reason."""
    accepted = [word for word in sorted(plan.options.accepted) if _fits(word, command)]
    command = command.with_options(accept=[word for word in accepted if ("accept", word) not in command.options])
    reason = printable(plan.options.reason) or None
    return _with_missing(command, override=sorted(plan.options.overrides), reason=reason)


def with_pace(command: Command, plan: Plan) -> Command:
    """The command with the options that say how the plan makes its change, unless they have their usual values."""
    options = plan.options
    # `add-node` for containers makes a plan of restarts
    settle_s = _USUAL_SETTLE_S.get(Verb.RESTART if plan.kind == PlanKind.RESTART else command.verb, _USUAL.settle_s)
    reboot_timeout = _if_unusual(options.reboot_timeout_s, _USUAL.reboot_timeout_s)
    return _with_missing(
        command,
        soak=_if_unusual(options.soak_s, _USUAL.soak_s),
        drain=_if_unusual(options.drain_s, _USUAL.drain_s),
        reboot_timeout=reboot_timeout if command.has("reboot") else None,
        no_handover=not options.handover,
        keep_unit=options.keep_unit,
        wait=options.wait,
        settle=_if_unusual(options.settle_s, settle_s),
        samples=None if options.samples == _USUAL.samples else options.samples,
        sample_interval=_if_unusual(options.interval_s, _USUAL.interval_s),
        step_timeout=_if_unusual(options.step_timeout_s, _USUAL.step_timeout_s),
    )


def as_in_run(command: Command, own: Command, plan: Plan) -> Command:
    """A suggested command with the options of a run, if it does the same or a part of it. `own`: the command of that run.

    The same command for other servers gets only the pace, because the operator has taken no risk for those.
    """
    verbs = (own.verb, Verb.ADD_NODE, Verb.REMOVE_NODE) if own.verb is Verb.REPLACE_NODE else (own.verb,)
    if command.verb not in verbs or command.has("plan") or command.has("revert") != own.has("revert"):
        return command
    if set(command.arguments) <= set(own.arguments) and not command.has("only"):
        if command.verb is Verb.SYNC and not command.options:
            command = own
        command = _with_missing(command, season=season_option(plan), no_backup=not plan.options.backup)
        command = with_risks(command, plan)
    return with_pace(command, plan)


def _if_unusual(seconds: float, usual_s: float) -> str | None:
    return None if seconds == usual_s else f"{seconds:g}s"


def _fits(word: str, command: Command) -> bool:
    return word not in _ONLY_FOR or command.verb in _ONLY_FOR[word]


def _with_missing(command: Command, **options: Option) -> Command:
    missing = {keyword: value for keyword, value in options.items() if not command.has(keyword)}
    return command.with_options(**{keyword: value for keyword, value in missing.items() if _fits(keyword, command)})


def with_override(command: Command, plan: Plan, rule: str) -> Command:
    """The plan's command with one more override. It asks for a reason, unless the plan has one."""
    return command.with_options(override=rule, reason=None if plan.options.reason else ...)
