"""The commands `plan heal` and `heal`, which repair a split."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Any, NoReturn

import click

from zkprov.cli.common import completion
from zkprov.cli.common.options import plan_options, run_options, season_option, step_options, with_options
from zkprov.cli.common.output import print_json, show
from zkprov.cli.common.suggested import completed_result
from zkprov.cli.common.target_options import target_options
from zkprov.cli.running.change_command import Made, TypedChange, exit_refused, nothing_to_do, plan_and_run, plan_only
from zkprov.cli.running.run_command import open_journal
from zkprov.live.area import AREA

if TYPE_CHECKING:
    from zkprov.engine.journal.store import Journal
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.operations.heal.proposal import HealSurvey

options = with_options(
    target_options(),
    click.option(
        "--keep",
        default="",
        metavar="SIDE",
        help="Side to keep: its letter, or a server on it. [default: zkprov asks]",
    ),
    click.option(
        "--fenced",
        multiple=True,
        metavar="SERVER",
        shell_complete=completion.hosts,
        help="A server that zkprov cannot reach, and that you keep switched off; needs --reason.",
    ),
    season_option("a server that returns"),
    step_options("10s", "Not available here: no rule can be ignored."),
)


def _make_plan(change: TypedChange) -> Made:
    """The plan. Ends the command if there is only one side."""
    from zkprov.operations.heal.request import histories_known, look_at_sides, request_heal

    ensemble, given = change
    named = [s for one in given["fenced"] for s in one.split(",") if s]
    reason = given["reason"].strip()
    if given["overrides"]:
        raise click.UsageError("--override: a repair cannot ignore any rule")
    if named and not reason:
        raise click.UsageError("--fenced needs --reason: how you know that the server stays off")
    options = change.options()
    with open_journal(click.get_current_context()) as journal:
        survey = look_at_sides(ensemble, histories_known(journal, ensemble.inventory.ensemble))
        if survey is None:
            _print_nothing_to_heal(ensemble, given["output"], journal)
    keep = given["keep"].strip() or _ask_for_side(survey, given)
    return request_heal(ensemble, survey, keep, dict.fromkeys(named, reason), options, given["made_by"])


def _print_nothing_to_heal(ensemble: Ensemble, output: str, journal: Journal) -> NoReturn:
    from zkprov.operations.heal.set_aside_disks import nothing_to_heal
    from zkprov.reports.text import show_result

    ended = nothing_to_heal(f"{ensemble.inventory.ensemble}: there is no split; nothing to heal", ensemble, journal)
    if output == "text":
        show(completed_result(ended), show_result)
    elif ended.evidence:
        from zkprov.reports.documents import ChangeDocument

        print_json(ChangeDocument(result=ended))
    else:
        nothing_to_do(ensemble, output)
    raise click.exceptions.Exit(0)


def _ask_for_side(survey: HealSurvey, given: dict[str, Any]) -> str:
    """The side that the operator chooses; empty for the proposed one, if the plan is only shown.

    Without a terminal, the command is refused, because zkprov never chooses a side by itself.
    """
    shown = bool(given.get("dry_run")) or ("out" in given and given["out"] is None)
    if shown and survey.proposal.side:
        return ""
    if sys.stdin.isatty() and given["output"] == "text" and not shown:
        from click.termui import prompt

        from zkprov.reports.heal import show_sides

        show_sides(survey)
        names = [s.name for s in survey.sides]
        default = survey.proposal.side or None
        with AREA.suspended():
            return str(prompt("\nKeep which side?", type=click.Choice(names, case_sensitive=False), default=default))
    from zkprov.operations.heal.plan import refuse_without_side

    refused = refuse_without_side(survey.sides, survey.proposal, survey.health.topology.survey)
    return exit_refused(refused, given["output"])


@click.command("heal")
@options
@plan_options
@click.pass_context
def plan_heal(ctx: click.Context, /, **given: Any) -> None:
    """Compare the sides of a split and plan the repair. Nothing is changed."""
    plan_only(ctx, given, _make_plan)


@click.command("heal")
@options
@click.option("--plan", "only", is_flag=True, help="Same as --dry-run.")
@run_options
@click.pass_context
def heal(ctx: click.Context, /, only: bool, **given: Any) -> None:
    """Repair a split: keep one side, fence the others.

    Use it when there are two leaders, or when members have different data. zkprov compares the sides, shows the plan, asks
    for confirmation and runs it.

    First it backs up every side. Then it stops and disables the servers of the other sides, and moves their data aside.
    Members that were on another side return empty, one at a time.

    No data is merged or deleted. `zkprov salvage` shows the writes that only the other sides accepted.
    """
    # suggested commands look for it in the context
    ctx.params["dry_run"] = given["dry_run"] = given["dry_run"] or only
    plan_and_run(ctx, given, _make_plan)
