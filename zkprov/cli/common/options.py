"""Options that several commands have."""

from __future__ import annotations

from collections.abc import Callable
from datetime import datetime
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from zkprov.cli.common.ci_reports import report_options
from zkprov.cli.common.duration_types import Duration
from zkprov.cli.common.param_type import ParamType
from zkprov.cli.common.surroundings import surroundings
from zkprov.cli.common.target_options import source_options

if TYPE_CHECKING:
    from zkprov.model.cluster.server import Role
    from zkprov.plan.plan import Options

Decorator = Callable[[Callable[..., object]], Callable[..., object]]
LOCK_TIMEOUT = "zkprov.lock_timeout_s"
UNTIL = "zkprov.until"

RISKS = {
    "other-release": "a server would start with another release",
    "older-data": "acknowledged writes may be lost",
    "other-history": "the backup belongs to another ensemble",
    "digest-md5": "the release rejects clients that log in with DIGEST-MD5",
    "next-start": "a server might not start again",
    "unknown-release": "zkprov does not know the release",
}
"""Word for `--accept` → what the operator accepts with it."""

OVERRIDE_HELP = (
    "Ignore a rule; repeatable, and needs --reason.\n"
    "R4: the other voters are a quorum.\n"
    "R13: Kafka brokers know two members.\n"
    "R14: the data fits.\n"
    "R15: a new leader is ready within initLimit."
)


class Until(ParamType[float]):
    """Converts a time with its zone, `2026-11-29T03:00+01:00`, or a duration from now to seconds since 1970."""

    name = "time"

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> float:
        if isinstance(value, float):
            return value
        now = surroundings().clock.now()
        try:
            at = datetime.fromisoformat(str(value))
        except ValueError:
            return now + Duration().convert(value, param, ctx)
        if at.tzinfo is None:
            self.fail(f"{value!r} has no time zone; write e.g. {value}+01:00, or {value}Z", param, ctx)
        # `resume` finishes the work on a server that was begun, whatever the time is
        if at.timestamp() <= now and (ctx is None or ctx.info_name != "resume"):
            self.fail(f"{value} is in the past", param, ctx)
        return at.timestamp()


def with_options(*options: Decorator) -> Decorator:
    """A decorator that puts `options` on a command, in this order."""

    def put(command: Callable[..., object]) -> Callable[..., object]:
        for option in reversed(options):
            command = option(command)
        return command

    return put


def output_option_with(*names: str) -> Decorator:
    return click.option(
        *names,
        type=click.Choice(["text", "json"]),
        default="text",
        show_default=True,
        help="Print text for people, or one JSON document for programs.",
    )


def yes_option_with(text: str) -> Decorator:
    """`--yes` with its own help, for a command that has a question which `--yes` does not answer."""
    return click.option("-y", "--yes", is_flag=True, help=text)


output_option = output_option_with("-o", "--output")
yes_option = yes_option_with("Do not ask for confirmation.")
dry_run_option = click.option("--dry-run", is_flag=True, help="Show what would be done; change nothing.")
operator_option = click.option(
    "--as", "made_by", metavar="WHO", help="Name to record as the operator. [default: user@host]"
)
events_option = click.option(
    "--events",
    type=click.Path(dir_okay=False, allow_dash=True),
    help="Write progress as JSON lines to FILE, or to stdout with -.",
)
no_backup_option = click.option("--no-backup", is_flag=True, help="Skip the backup of configuration, epochs and data.")
no_handover_option = click.option(
    "--no-handover", is_flag=True, help="Stop the leader without handing over leadership first."
)


def duration_option(name: str, default: str, text: str, **more: Any) -> Decorator:
    """The command gets the value of `--step-timeout` as `step_timeout_s`."""
    field = name.removeprefix("--").replace("-", "_") + "_s"
    return click.option(name, field, type=Duration(), default=default, show_default=True, help=text, **more)


def number_option(name: str, allowed: click.IntRange, default: int, text: str) -> Decorator:
    return click.option(name, type=allowed, default=default, show_default=True, help=text)


def season_option(newcomers: str = "a new voter") -> Decorator:
    text = (
        f"Newcomer period: how long {newcomers} counts as new. Newcomers must never be a quorum on their own (R2). "
        "A shorter period needs --reason. [default: 15m]"
    )
    return click.option("--season", "season_s", type=Duration(), default=None, help=text)


def drain_option(server: str) -> Decorator:
    return duration_option("--drain", "30s", f"Before {server} stops, wait at most this long for its clients to leave.")


def accept_option(*risks: str) -> Decorator:
    """`--accept`, for these keys of `RISKS`."""
    meanings = [f"{risk}: {RISKS[risk]}." for risk in risks]
    text = "\n".join(["Accept a risk that zkprov reported; repeatable.", *meanings])
    return click.option("--accept", "accepted", multiple=True, type=click.Choice(risks), metavar="RISK", help=text)


def pace_options(settle: str) -> Decorator:
    """Options for the pace of a run. `settle`: the default of `--settle`."""
    return with_options(
        duration_option(
            "--settle", settle, "After each server, wait until stable: the ensemble must stay healthy for this long."
        ),
        number_option(
            "--samples",
            click.IntRange(1, 1000),
            3,
            "Healthy checks in a row that a step needs, such as before a promotion and after a restart.",
        ),
        duration_option("--sample-interval", "0.5s", "Time between the checks of --samples."),
        duration_option(
            "--step-timeout",
            "60s",
            "Stop the run if a wait shows no progress for this long. zkprov adds time for large data.",
        ),
    )


def is_placeholder(reason: str) -> bool:
    """Whether a reason was copied from a suggested command, a help text or the docs."""
    words = reason.strip(" \t.…\"'<>[]{}").lower()
    return bool(reason.strip()) and words in ("", "text", "why", "reason", "how you know it")


def real_reason(_ctx: click.Context, _param: click.Parameter, value: str) -> str:
    """The callback of `--reason`. Suggested commands have a placeholder there, which must not become the reason."""
    if is_placeholder(value):
        raise click.BadParameter(f"write your reason instead of {value.strip()}")
    return value


def step_options(
    settle: str = "30s",
    overridable: str = OVERRIDE_HELP,
    risks: tuple[str, ...] = (),
) -> Decorator:
    """The options for the steps of a plan. `overridable`: the help of `--override`. `risks`: more words for `--accept`."""
    return with_options(
        pace_options(settle),
        click.option("--override", "overrides", multiple=True, metavar="RULE", help=overridable),
        accept_option(*risks, "digest-md5", "next-start", "unknown-release"),
        click.option(
            "--reason",
            default="",
            callback=real_reason,
            help="Why you make the change. It is recorded with the plan and the run.",
        ),
        source_options(),
        operator_option,
    )


lost_server_options = with_options(
    click.option(
        "--dead",
        multiple=True,
        metavar="HOST=WHY",
        help="HOST (name or id) will never return with its data; WHY says how you know. One option for each host.",
    ),
    click.option(
        "--wiped",
        multiple=True,
        metavar="HOST=WHY",
        help="The disk of HOST is empty, not just unmounted. One option for each host.",
    ),
)
"""The operator's statements about lost servers, for `recover` and `backup restore`."""


def founding_options(settle: str, *risks: str) -> Decorator:
    """The options of the commands that start a first server without a plan. `risks`: more words for `--accept`."""
    return with_options(
        pace_options(settle),
        accept_option(*risks, "unknown-release"),
        source_options(),
        yes_option,
        dry_run_option,
        events_option,
        operator_option,
        ci_options,
    )


ci_options = with_options(
    duration_option(
        "--lock-timeout",
        "0s",
        "Wait this long if another run holds the lock, then exit 5.",
        expose_value=False,
        callback=lambda ctx, _, value: ctx.meta.update({LOCK_TIMEOUT: value}),
    ),
    click.option(
        "--until",
        "finish_by",
        type=Until(),
        expose_value=False,
        callback=lambda ctx, _, value: ctx.meta.update({UNTIL: value}),
        help="Begin no server that cannot be finished by TIME; exit 7, or 5 before the first server. "
        "TIME is a duration from now, or has the form 2030-01-31T04:00+01:00.",
    ),
    report_options,
)
"""The options of every command that runs a plan: its time limits, and its reports for CI."""

plan_options = with_options(
    click.option(
        "--out", type=click.Path(dir_okay=False, path_type=Path), help="Save the plan to FILE, for `zkprov apply`."
    ),
    output_option,
    click.option("--detailed-exitcode", is_flag=True, help="Exit 10 if there is something to change."),
    report_options,
)
"""The options of a command that only plans."""

run_options = with_options(
    yes_option,
    click.option("--dry-run", is_flag=True, help="Show the plan; change nothing."),
    output_option,
    events_option,
    ci_options,
)
"""The options of a command that plans, asks for confirmation and runs the plan."""


def typed_options(given: dict[str, Any], role: Role | None = None) -> Options:
    """The typed options of a run. Those that the command does not have keep their defaults."""
    from zkprov.plan.plan import Options

    same = {f: given[f] for f in Options.__struct_fields__ if f != "role" and given.get(f) is not None}
    others = {
        "interval_s": given["sample_interval_s"],
        "overrides": dict.fromkeys([rule.upper() for rule in given.get("overrides", ())], given.get("reason", "")),
        "handover": not given.get("no_handover"),
        "backup": given.get("no_backup") is False,
    }
    return Options(**{**same, **others, **({"role": role} if role else {})})


def check_one_stdout(output: str, events: str | None) -> None:
    if output == "json" and events == "-":
        raise click.UsageError("--output json and --events - would both write to stdout; give --events a file")
