"""The common part of all commands that plan a change, show it, ask for confirmation and run it."""

from __future__ import annotations

import shlex
from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, NamedTuple, NoReturn, TypeAlias

import click

from zkprov.cli import COMMANDS
from zkprov.cli.common.ci_reports import account
from zkprov.cli.common.confirm import accept_unknown, ask_to_apply
from zkprov.cli.common.options import (
    LOCK_TIMEOUT,
    Decorator,
    check_one_stdout,
    plan_options,
    run_options,
    step_options,
    typed_options,
    with_options,
)
from zkprov.cli.common.output import print_json, show
from zkprov.cli.common.suggested import completed_refusal, typed_target
from zkprov.cli.common.target_options import ensemble_of, target_options
from zkprov.cli.running.fleet_change import RememberingCommand, fleet_change
from zkprov.cli.running.run_command import run_with_journal
from zkprov.cli.running.unfinished_run import check_journal, check_no_open_run, open_run_of
from zkprov.reports.terminal import say

if TYPE_CHECKING:
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.model.cluster.server import Role
    from zkprov.plan.plan import Options, Plan, Refusal

Made: TypeAlias = "Plan | Refusal | None"
"""What comes of a change that was typed. If there is nothing to do, it is None or a plan without steps."""


class TypedChange(NamedTuple):
    """A change as it was typed: the selected ensemble, and the value of each option."""

    ensemble: Ensemble
    given: dict[str, Any]

    def options(self, role: Role | None = None) -> Options:
        """The options of the plan. Raises `BadInput` for invalid ones."""
        from zkprov.plan.options import check_options

        return check_options(typed_options(self.given, role), self.ensemble.inventory)


Make = Callable[[TypedChange], Made]


def plan_and_run_commands(
    name: str,
    make: Make,
    *own: Decorator,
    plan: str,
    run: str,
    settle: str = "30s",
    fleet: bool = False,
    risks: tuple[str, ...] = (),
) -> tuple[click.Command, click.Command]:
    """Two commands: the one below `plan`, and the one called `name`, which also asks for confirmation and runs the
    plan.

    `own`: the arguments and options that only this change has. `settle`: the default of `--settle`.
    `plan`, `run`: their helps; the second begins with its line in the overview. `fleet`: whether it has `--all`.
    `risks`: the words for `--accept` that only this change has
    """
    options = with_options(target_options(), *own, step_options(settle, risks=risks))

    def only(ctx: click.Context, /, **given: Any) -> None:
        plan_only(ctx, given, make)

    def whole(ctx: click.Context, /, **given: Any) -> None:
        plan_and_run(ctx, given, make)

    run = f"{COMMANDS[name][1]}\n\n{run}"
    plan = f"{plan}\n\n`zkprov help {name}` explains the change and its arguments."
    plans = click.command(name, help=plan)(options(plan_options(click.pass_context(only))))
    if not fleet:
        return plans, click.command(name, help=run)(options(run_options(click.pass_context(whole))))
    many = fleet_change(plans)(click.pass_context(whole))
    return plans, click.command(name, help=run, cls=RememberingCommand)(options(run_options(many)))


def _make_plan(ctx: click.Context, ensemble: Ensemble, given: dict[str, Any], make: Make) -> Plan:
    """The plan, if its hosts have a Python for the playbooks. Ends the command without a plan or a step."""
    from zkprov.checks.cluster.topology import topology_of
    from zkprov.ensemble.hosts.host_pythons import check_pythons, hosts_of
    from zkprov.ensemble.surveys.brokers import check_brokers
    from zkprov.live.line import working
    from zkprov.operations.capacity import check_capacity
    from zkprov.operations.clients import check_clients
    from zkprov.operations.local_archives import check_archives
    from zkprov.operations.start_checks import check_starts
    from zkprov.plan.host_changes import with_host_changes
    from zkprov.plan.plan import Refusal
    from zkprov.plan.release_notes import with_release_notes
    from zkprov.plan.server_settings import with_server_settings

    check_journal(ctx, ensemble)
    ensemble.read_credential()
    with working("planning"):
        made = make(TypedChange(ensemble, given))
        if made is not None and not isinstance(made, Refusal) and made.steps:
            made = check_archives(ensemble, made)
        if made is not None and not isinstance(made, Refusal) and made.steps:
            made = check_brokers(ensemble, made)
        if made is not None and not isinstance(made, Refusal) and made.steps:
            made = check_capacity(ensemble, made)
        if made is not None and not isinstance(made, Refusal) and made.steps:
            made = check_starts(ensemble, made)
        if made is not None and not isinstance(made, Refusal) and made.steps:
            made = with_server_settings(made, topology_of(ensemble.last or ensemble.survey()))
        if made is not None and not isinstance(made, Refusal) and made.steps:
            made = check_clients(ensemble, made)
    if isinstance(made, Refusal):
        exit_refused(_with_open_run(ctx, ensemble, made), given["output"])
    if made is None or not made.steps:
        check_no_open_run(ctx, ensemble, None, runs=False)
        nothing_to_do(ensemble, given["output"])
    # the commands below `plan` have no such option
    check_no_open_run(ctx, ensemble, made, runs=not given.get("dry_run", True))
    made = with_host_changes(made, ensemble.inventory, ensemble.last, _joiners_without_unit(ensemble, made))
    made = with_release_notes(made)
    if given.get("playbooks"):
        from zkprov.operations.hook_checks import check_hooks

        made = check_hooks(given["playbooks"], made)
    check_pythons(ensemble, hosts_of(note_for_ci(made)))
    return made


def _joiners_without_unit(ensemble: Ensemble, made: Plan) -> set[str]:
    """The new hosts over SSH that have no unit of the operator. A host that cannot be read reports no memory."""
    from zkprov.ensemble.hosts.host_files import read_jvms

    hosts = (ensemble.inventory.host(joiner.host) for joiner in made.joiners)
    names = [host.name for host in hosts if host is not None and host.connection != "local"]
    return (
        {name for name, jvm in read_jvms(ensemble, names).items() if jvm.memory_kb and not jvm.own_unit}
        if names
        else set()
    )


def _with_open_run(ctx: click.Context, ensemble: Ensemble, refused: Refusal) -> Refusal:
    """The refusal, which names an unfinished run first if there is one. A second leader is more urgent than that."""
    from zkprov.checks.health import check_health
    from zkprov.cli.running.runs_here import runs_here
    from zkprov.plan.refusals import as_command, name_open_run
    from zkprov.reports.run_advice import repairs_before_resume

    survey = ensemble.last
    found = open_run_of(ctx, ensemble)
    if found is None:
        return refused
    if survey is None:
        return name_open_run(refused, found)
    health = check_health(survey)
    if any(len(i.sides) > 1 and not (i.weak or i.foreign) for i in health.incidents):
        return refused
    repairs = () if found.running else repairs_before_resume(health, runs_here(ctx, health))
    return name_open_run(refused, found, tuple(map(as_command, repairs)))


def plan_only(ctx: click.Context, given: dict[str, Any], make: Make) -> None:
    output = given["output"]
    out = given["out"]
    with ensemble_of(given) as ensemble:
        made = _make_plan(ctx, ensemble, given, make)
        if out is not None:
            from zkprov.engine.journal.plan_file import save_plan

            save_plan(made, out)
        print_plan(made, output)
        _show_missing_right(ensemble, made, output)
    if out is None:
        _show_how_to_heal(made, output)
    elif output == "text":
        # the options that `apply` needs to find the same ensemble and the same sources
        typed = [f" --{name} {shlex.quote(str(given[name]))}" for name in ("templates", "playbooks") if given[name]]
        command = f"zkprov apply {shlex.quote(str(out))}{typed_target()}{''.join(typed)}"
        click.echo(f"saved to {out}\nnext   {command}")
    ctx.exit(10 if given["detailed_exitcode"] and made.steps else 0)


def _show_missing_right(ensemble: Ensemble, made: Plan, output: str) -> None:
    """Print below a plan that it cannot be run with the present credentials. A saved plan may be run with others."""
    if output != "text" or made.split is not None:
        return
    from zkprov.ensemble.write.reconfig_rights import missing_right
    from zkprov.reports.text import console, labelled

    why, remedy = missing_right(ensemble, made)
    if why:
        labelled(console(), [("missing", f"this plan cannot be run from here: {why}"), ("next", remedy)])


def _show_how_to_heal(made: Plan, output: str) -> None:
    """Print the command for a plan that was only shown. For other changes, it is the one that was typed."""
    if made.split is not None and output == "text":
        click.echo(f"next  zkprov heal --keep {made.split.keep}{typed_target()}  # repairs it as planned")


def plan_and_run(ctx: click.Context, given: dict[str, Any], make: Make) -> None:
    from zkprov.plan.plan import REPAIR

    made, code = _plan_and_run_once(ctx, given, make)
    # only a repaired ensemble shows what else `adopt` must do; programs get one document, and repeat the command
    if made.kind == REPAIR and not code and given["output"] == "text" and given["events"] != "-":
        _, code = _plan_and_run_once(ctx, given, make)
    ctx.exit(code)


def _plan_and_run_once(ctx: click.Context, given: dict[str, Any], make: Make) -> tuple[Plan, int]:
    """The plan, and the exit code of its run."""
    output = given["output"]
    events = given["events"]
    check_one_stdout(output, events)
    with ensemble_of(given) as ensemble:
        made = _make_plan(ctx, ensemble, given, partial(_make_between_runs, ctx, make))
        if given["dry_run"]:
            if output == "json" or events != "-":
                print_plan(made, output)
                _show_missing_right(ensemble, made, output)
                _show_how_to_heal(made, output)
            ctx.exit(0)
        return made, _confirm_and_run(ctx, ensemble, made, given)


def show_and_run(ctx: click.Context, ensemble: Ensemble, made: Plan, given: dict[str, Any]) -> None:
    ctx.exit(_confirm_and_run(ctx, ensemble, made, given))


def _confirm_and_run(ctx: click.Context, ensemble: Ensemble, made: Plan, given: dict[str, Any]) -> int:
    from zkprov.checks.cluster.newcomers import ledger_of
    from zkprov.engine.admission.write_access import paused

    if given["output"] == "text" and given["events"] != "-":
        if ensemble.last is not None and (known := ledger_of(ensemble.last)) and known.paused:
            raise paused(known.paused)
        print_plan(made, "text")
        if not given["yes"]:
            _show_missing_right(ensemble, made, "text")
    accept_unknown(made.unknown)
    ask_to_apply(given["yes"])
    return run_with_journal(ctx, ensemble, lambda runner: runner.apply(made), given, made) or 0


def _make_between_runs(ctx: click.Context, make: Make, change: TypedChange) -> Made:
    """Make the plan while no other run goes on, if `--lock-timeout` allows to wait. The rest of that time is for the lock."""
    if not ctx.meta.get(LOCK_TIMEOUT):
        return make(change)
    from zkprov.ensemble.surveys.other_runs import plan_between_runs, wait_for_others
    from zkprov.live.line import working
    from zkprov.plan.plan import Refusal

    def wait() -> bool:
        seen = list[str]()

        def tell(who: str) -> None:
            seen.append(who)
            say(f"waiting for {who}", err=True)

        limit_s = float(ctx.meta[LOCK_TIMEOUT])
        with working("waiting for other runs to end", limit_s):
            left_s = wait_for_others(change.ensemble, limit_s, tell)
        ctx.meta[LOCK_TIMEOUT] = max(1.0, left_s)
        return bool(seen) and left_s > 0

    def is_refused(made: Made) -> bool:
        return isinstance(made, Refusal) and made.exit_code == 4

    return plan_between_runs(lambda: make(change), is_refused, wait, change.ensemble.clock)


def note_for_ci(made: Plan) -> Plan:
    """Add the plan to the reports for CI. Returns it."""
    if (known := account()) is not None:
        known.planned(made)
    return made


def nothing_to_do(ensemble: Ensemble, output: str) -> NoReturn:
    if output == "json":
        from zkprov.reports.documents import ChangeDocument

        print_json(ChangeDocument())
    else:
        click.echo(f"{ensemble.inventory.ensemble}: nothing to do")
    raise click.exceptions.Exit(0)


def exit_refused(refused: Refusal, output: str) -> NoReturn:
    from zkprov.reports.documents import ChangeDocument
    from zkprov.reports.text import show_refusal

    if (known := account()) is not None:
        known.refused(completed_refusal(refused))
    if output == "json":
        print_json(ChangeDocument(refusal=refused))
    show(completed_refusal(refused), show_refusal)
    raise click.exceptions.Exit(refused.exit_code)


def print_plan(made: Plan, output: str) -> None:
    from zkprov.reports.documents import ChangeDocument
    from zkprov.reports.plan import show_plan

    if output == "json":
        print_json(ChangeDocument(plan=made))
    else:
        show(made, show_plan)
