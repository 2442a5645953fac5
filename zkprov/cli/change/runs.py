"""The commands `resume`, `abort`, `pause`, `unpause` and `history`."""

from __future__ import annotations

import textwrap
from itertools import islice
from typing import TYPE_CHECKING, Any, NoReturn

import click

from zkprov.cli import CHANGES
from zkprov.cli.common.duration_types import Duration
from zkprov.cli.common.options import (
    ci_options,
    events_option,
    output_option,
    real_reason,
    with_options,
    yes_option_with,
)
from zkprov.cli.common.output import print_json
from zkprov.cli.common.param_type import ParamType
from zkprov.cli.common.suggested import typed_target
from zkprov.cli.common.surroundings import surroundings
from zkprov.cli.common.target_options import ensemble_of, source_options, target_options
from zkprov.cli.running.run_command import journal_path, run_with_journal
from zkprov.cli.running.unfinished_run import check_journal
from zkprov.model.errors import BadInput
from zkprov.model.text.durations import utc
from zkprov.reports.terminal import say

if TYPE_CHECKING:
    from collections.abc import Callable, Iterable, Iterator

    from zkprov.engine.journal.result import Result
    from zkprov.engine.journal.store import Run
    from zkprov.engine.runner import Runner


def one_run(argument: str | None, option: str) -> str:
    """The run that was named by the argument or by the older option `--run`; empty if none was."""
    if argument and option and argument != option:
        raise click.UsageError(f"name one run, not two: {argument} and {option}")
    return argument or option


def _end_run(ctx: click.Context, given: dict[str, Any], work: Callable[[Runner], Result | None]) -> NoReturn:
    from zkprov.engine.run.time_limit import NewLimits

    def with_limits(runner: Runner) -> Result | None:
        runner.limits = NewLimits(given["step_timeout_s"], given.get("reboot_timeout_s"))
        return work(runner)

    with ensemble_of(given) as ensemble:
        if ctx.command is not abort:
            check_journal(ctx, ensemble, own_runs=False)
        code = run_with_journal(ctx, ensemble, with_limits, given)
    if code is None:
        click.echo(f"{ensemble.inventory.ensemble}: nothing to {ctx.info_name}", err=True)
        if given["output"] == "json":
            from zkprov.reports.documents import ChangeDocument

            print_json(ChangeDocument())
    ctx.exit(code or 0)


_ending = with_options(
    click.argument("run", required=False),
    target_options(),
    source_options("that the plan was made with"),
    yes_option_with(
        "Never ask. zkprov asks only about a run that it cannot verify, because the ledger is open to all clients. "
        "To confirm that run, name it."
    ),
    output_option,
    click.option(
        "--step-timeout",
        "step_timeout_s",
        type=Duration(),
        help="A new time limit for each wait of a step. [default: that of the run]",
    ),
)


@click.command()
@_ending
@click.option(
    "--reboot-timeout",
    "reboot_timeout_s",
    type=Duration(),
    help="A new time limit for a host to return from its reboot. [default: that of the run]",
)
@events_option
@click.option("--run", "only", default="", hidden=True, help="Only this run; exit 5 if another one is unfinished.")
@ci_options
@click.pass_context
def resume(ctx: click.Context, /, run: str | None, only: str, **given: Any) -> None:
    """Continue an interrupted run.

    This works from any machine that has the same inventory and templates, because the ensemble stores the plan.

    A server that has restarted meanwhile is not stopped again.

    RUN is the id of the run, and is usually not needed. But without credentials, any client of the ensemble can write a
    run into the ledger. zkprov then asks before it continues a run that was not started on this machine. With --yes or
    without a terminal, name RUN instead.
    """
    _end_run(ctx, given, lambda runner: runner.resume(one_run(run, only)))


@click.command()
@_ending
@click.option(
    "--no-rollback", is_flag=True, help="For an upgrade or adoption: leave members on the release they run now."
)
@click.option(
    "--ledger-only",
    is_flag=True,
    help="End the run in the ledger, and touch no host. Use it for a run that none of your operators started.",
)
@ci_options
@click.pass_context
def abort(ctx: click.Context, /, run: str | None, no_rollback: bool, ledger_only: bool, **given: Any) -> None:
    """End an interrupted run and undo what is safe to undo.

    A server that was being added and has no vote yet is removed and stopped, and its data is moved aside. A former leader
    that is still an observer gets its vote back. Completed steps remain.

    If the run is an upgrade, members return to the former release one at a time, if it can read the new data. If it is an
    adoption that changed units, they return to the former units too.

    An unfinished recovery or restore can be ended only if it has not moved data aside yet.

    If no run is unfinished, this cleans up on the hosts that a run could not reach when it ended.

    RUN is the id of the run; see `zkprov help resume` for when it is needed.
    """
    from zkprov.engine.clean_up import clean_up
    from zkprov.operations.recover.abort import abort_recovery
    from zkprov.operations.recover.steps import unfinished_recovery
    from zkprov.operations.rollback import abort_and_roll_back

    def end(runner: Runner) -> Result | None:
        if recovery := unfinished_recovery(runner.journal, runner.ensemble.inventory.ensemble):
            return abort_recovery(runner, recovery, run or "", ledger_only=ledger_only)
        aborted = abort_and_roll_back(runner, stay=no_rollback, only=run or "", ledger_only=ledger_only)
        if aborted is None and not ledger_only:
            return clean_up(runner, run or "")
        return aborted

    _end_run(ctx, given, end)


@click.command()
@target_options()
@click.option(
    "--reason", required=True, callback=real_reason, help="Reason, shown to every operator whose run is blocked."
)
def pause(reason: str, **given: Any) -> None:
    """Block all changes by zkprov.

    No run starts, and a running one stops before its next action. `zkprov unpause` allows changes again.
    """
    from zkprov.ensemble.operator import operator_name
    from zkprov.ensemble.write.write_session import ledger_writer

    with ensemble_of(given) as ensemble, ledger_writer(ensemble) as ledger:
        now_ms = int(surroundings().clock.now() * 1000)
        ledger.pause(f"{reason} (by {operator_name()}, {utc(now_ms)})")
    click.echo(f"{ensemble.inventory.ensemble}: paused; zkprov changes nothing\nnext   zkprov unpause{typed_target()}")


@click.command()
@target_options()
def unpause(**given: Any) -> None:
    """Allow changes by zkprov again.

    Continue a run that was stopped by the pause with `zkprov resume`.
    """
    from zkprov.ensemble.write.write_session import ledger_writer

    with ensemble_of(given) as ensemble, ledger_writer(ensemble) as ledger:
        was = ledger.unpause()
    if not was:
        click.echo(f"{ensemble.inventory.ensemble}: was not paused")
        return
    click.echo(f"{ensemble.inventory.ensemble}: no longer paused")
    click.echo(f"next   zkprov resume{typed_target()}  # if the pause stopped a run")


class When(ParamType[float]):
    """Converts `2026-11-24`, `2026-11-24T22:00` or `7d` (ago) to seconds since 1970. `end`: for a date, its end."""

    name = "when"

    def __init__(self, *, end: bool = False) -> None:
        self._end = end

    def convert(self, value: object, param: click.Parameter | None, ctx: click.Context | None) -> float:
        from zkprov.engine.journal.search import parse_time

        try:
            return parse_time(str(value), surroundings().clock.now(), end=self._end)
        except ValueError:
            example = "2026-11-24, 2026-11-24T22:00 (UTC), or 7d for seven days ago"
            self.fail(f"{value!r} is not a time; write e.g. {example}", param, ctx)


KINDS = {
    **CHANGES,
    "grant": ("grant",),
    "recover": ("recover",),
    "restore": ("restore",),
    **{kinds[0]: kinds for kinds in CHANGES.values()},
    "renew": ("renew",),
    "start": ("start",),
    "revert": ("revert",),
}
"""A command, or a kind that `history` prints → the kinds of plans."""


def _known_word(_ctx: click.Context, param: click.Parameter, value: str | None) -> str | None:
    from zkprov.engine.journal.search import OUTCOMES

    known = OUTCOMES if param.name == "outcome" else KINDS
    if value is not None and value not in known:
        raise click.BadParameter(f"{value!r} is not one of {', '.join(known)}")
    return value


SHOWN = 20
"""How many runs `history` lists by default."""


def _print_json(runs: Iterable[Run]) -> None:
    """Print one JSON list, run by run, because there may be thousands."""
    from zkprov.reports.documents import as_json

    mark = "["
    for run in runs:
        click.echo(f"{mark}\n{textwrap.indent(as_json(run), '  ')}", nl=False)
        mark = ","
    click.echo("[]" if mark == "[" else "\n]")


@click.command()
@click.argument("run", required=False)
@click.option("-E", "--ensemble", metavar="GROUP", help="Only runs of this ensemble.")
@click.option(
    "--kind",
    "--verb",
    "kind",
    metavar="KIND",
    callback=_known_word,
    help="Only runs of this command: add-node, restart, upgrade, …",
)
@click.option(
    "--since",
    type=When(),
    help="Only runs started since then: a date, a date and time (UTC), or 7d for seven days ago.",
)
@click.option("--until", type=When(end=True), help="Only runs started until then; a date includes the whole day.")
@click.option(
    "--outcome",
    metavar="OUTCOME",
    callback=_known_word,
    help="Only runs with this outcome: done, undone, stopped, aborted, running or refused (exit 3).",
)
@click.option(
    "--last",
    "--limit",
    "limit",
    type=click.IntRange(1, 10**9),
    metavar="N",
    help="Show only the newest N runs. [default: 20; with json, all]",
)
@output_option
@click.pass_context
def history(
    ctx: click.Context, /, run: str | None, ensemble: str | None, limit: int | None, output: str, **filters: Any
) -> None:
    """List the runs started from this machine, newest first.

    With RUN, show every event of that run. RUN is an id, the beginning of one, or `last`.

    The state `interrupted` means that zkprov was killed during the run. With `--outcome` and in JSON, it is `stopped`.

    A plan that was applied again keeps its id. Its state is the last one, as in `done (aborted before)`.
    """
    from zkprov.engine.journal.search import REFUSED, find_runs
    from zkprov.plan.run_state import OPEN_STATES
    from zkprov.reports.run.listing import show_runs

    journal = surroundings().journal(journal_path(ctx), create=False)
    if run is None:
        # one more than is shown, to know whether there are older ones
        most = limit or (None if output == "json" else SHOWN + 1)
        kind = filters.pop("kind")
        outcome = filters.pop("outcome")
        filters["kinds"] = KINDS[kind] if kind else ()
        if outcome in OPEN_STATES:
            # the journal has killed runs as running
            found: Iterator[Run] = map(journal.with_killed_stopped, journal.each(ensemble, OPEN_STATES, **filters))
            found = islice((r for r in found if r.state == outcome), most)
        else:
            found = map(
                journal.with_killed_stopped, find_runs(journal, ensemble, outcome=outcome, limit=most, **filters)
            )
        wanted = map(journal.with_first_start, found)
        if output == "json":
            _print_json(wanted)
            return
        runs = tuple(wanted)
        shown = runs[: limit or SHOWN]
        show_runs(shown, {run.id: journal.earlier_ends(run) for run in shown})
        if outcome == REFUSED:
            click.echo("a command that was refused before its run began is not listed", err=True)
        if len(runs) > len(shown):
            click.echo(f"these are the newest {SHOWN} runs; for more, add --last N", err=True)
        return
    if limit or any(filters.values()):
        options = "--kind, --since, --until, --outcome, --last"
        raise BadInput("they filter the list, not one run", place=options, remedy=f"zkprov history {run}")
    # a run that never began has events, but is found only by its whole id
    events = journal.events(run) or journal.events(journal.find_run(run, ensemble).id)
    if output == "json":
        print_json(events)
        return
    for event in events:
        said = " ".join(f"{k}={v}" for k, v in event.evidence.items())
        say(f"{event.time} {event.step:>3} {event.kind:<14} {said}")
