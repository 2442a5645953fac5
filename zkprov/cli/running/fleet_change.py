"""Changes with `--all` or `--limit`: makes and shows all plans, asks once, and changes one ensemble after another."""

from __future__ import annotations

import tempfile
import threading
import time
from collections.abc import Callable
from datetime import UTC, datetime
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

import click

from zkprov.cli import zkprov
from zkprov.cli.common.ci_reports import account
from zkprov.cli.common.confirm import accept_unknown, ask_to_apply
from zkprov.cli.common.fleet_options import requested_fleet, which_options
from zkprov.cli.common.options import UNTIL, check_one_stdout, number_option
from zkprov.cli.common.output import print_json, warn
from zkprov.cli.common.signal_handler import SignalHandler
from zkprov.cli.common.suggested import F
from zkprov.cli.running.run_command import event_lines, journal_path
from zkprov.model.errors import BadInput

if TYPE_CHECKING:
    from zkprov.inventory.fleet import Fleet as Ensembles
    from zkprov.operations.fleet.change import EnsembleResult, Planned
    from zkprov.operations.fleet.plan import FleetOptions

ARGUMENTS = "zkprov.arguments"
OWN = frozenset(
    {"fleet_all", "fleet_limit", "parallel", "max_fail", "canaries", "inventory", "ensemble", "yes", "dry_run", "output", "events", "junit",
     "ask_become_pass", "verbose"}
)  # fmt: skip
"""Options of the whole change. They are not passed on to the commands for each ensemble."""
OF_ONE = {"servers": "SERVER", "only": "--only", "data_of": "--data-of"}
"""Options that name servers, and therefore work with one ensemble only."""


class RememberingCommand(click.Command):
    """Keeps the arguments as they were typed, to pass them on to other commands."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        ctx.meta[ARGUMENTS] = list(args)
        return super().parse_args(ctx, args)


def fleet_change(plan: click.Command | None = None) -> Callable[[F], F]:
    """Add `--all` and `--limit` to a command, which then changes all selected ensembles.

    `plan`: the command that makes the plan, which `zkprov apply` runs. Without it, the command itself is
    started for each ensemble.
    """

    def add(command: F) -> F:
        @which_options
        @number_option(
            "--parallel",
            click.IntRange(1, 100),
            1,
            "With --all or --limit: after the canary ensemble, change N ensembles at once.",
        )
        @number_option(
            "--max-fail",
            click.IntRange(0, 10_000),
            0,
            "Start no further ensemble when more than N have failed. A failed canary ensemble always stops the change.",
        )
        @click.option(
            "--canary",
            "canaries",
            multiple=True,
            metavar="GROUP",
            help="With --all or --limit: the canary ensemble, which is changed first and alone; repeatable. "
            "[default: those with zkprov_canary, or the first]",
        )
        @wraps(command)
        def either(
            *args: Any, fleet_all: bool, fleet_limit: str | None, parallel: int, max_fail: int, canaries: tuple[str, ...], **given: Any
        ) -> Any:  # fmt: skip
            if not fleet_all and fleet_limit is None:
                if parallel != 1 or max_fail or canaries:
                    raise click.UsageError("--parallel, --max-fail and --canary need --all or --limit")
                return command(*args, **given)
            from zkprov.operations.fleet.plan import FleetOptions

            ctx = click.get_current_context()
            for name, option in OF_ONE.items():
                if given.get(name):
                    raise click.UsageError(
                        f"{option} works with one ensemble only: select it with -E, without --all or --limit"
                    )
            options = FleetOptions(parallel, max_fail, canaries)
            return _FleetChange(ctx, given, requested_fleet(ctx, given, fleet_limit), options, plan).carry_out()

        return cast(F, either)

    return add


class _FleetChange:
    def __init__(
        self,
        ctx: click.Context,
        given: dict[str, Any],
        ensembles: Ensembles,
        options: FleetOptions,
        plan: click.Command | None,
    ) -> None:
        from zkprov.operations.fleet.plan import ordered

        self.ctx = ctx
        self.given = given
        self.ensembles = ensembles
        self.options = options
        self.plan = plan
        self.output = str(given["output"])
        self.dry = bool(given.get("dry_run"))
        self.stop = threading.Event()
        self.until: float | None = ctx.meta.get(UNTIL)
        self.began = time.monotonic()
        self._check_inventories()
        names = [e.name for e in ensembles.ensembles]
        self.canaries, self.others = ordered(names, {e.name for e in ensembles.ensembles if e.canary}, options)
        self.names = (*self.canaries, *self.others)
        self._root = f"--journal={journal_path(ctx)}"

    def _check_inventories(self) -> None:
        """Raises `BadInput` if the inventory is invalid for one of the ensembles, before any of them is changed."""
        for one in self.ensembles.ensembles:
            if one.wrong is not None:
                remedy = f"{one.wrong.remedy or 'correct it'}; or skip this ensemble: --limit '!{one.name}'"
                raise BadInput(one.wrong.problem, place=one.wrong.place or one.name, remedy=remedy)

    def carry_out(self) -> None:
        from zkprov.live.line import working
        from zkprov.operations.fleet.change import Fleet
        from zkprov.operations.fleet.plan import exit_code, outlook
        from zkprov.reports.fleet_change import show_planned

        events = self.given.get("events")
        check_one_stdout(self.output, events)
        shown = self.output == "text" and events != "-"
        with (
            tempfile.TemporaryDirectory(prefix="zkprov-fleet-") as folder,
            Fleet(Path(folder), self.stop) as fleet,
            event_lines(events) as lines,
        ):
            planned: dict[str, Planned] = {}
            if self.plan is not None:
                with working("planning"):
                    planned = fleet.plans(self.names, self._to_plan)
                refused = {name: p.code for name, p in planned.items() if p.code}
                left = outlook(self.canaries, self.others, refused, self.options)
                if shown:
                    left_out = set(self.ensembles.left_out)
                    inventory = self.ensembles.path_to_name
                    show_planned(list(planned.values()), set(self.canaries), left_out, left, inventory)
                pending = [n for n, p in planned.items() if p.plan is not None and n not in left]
                if self.dry:
                    self._end([], planned, next((p.code for p in planned.values() if p.code), 0), shown=False)
                if pending:
                    unknown = {r for n in pending if (plan := planned[n].plan) is not None for r in plan.unknown}
                    accept_unknown(sorted(unknown), may_ask=False)
                    ask_to_apply(bool(self.given["yes"]))
            ends = self._run(fleet, planned, lines)
        code = exit_code([(e.ensemble, e.code) for e in ends], whole=len(ends) == len(self.names))
        self._end(ends, planned, code, shown=shown)

    def _run(self, fleet: Any, planned: dict[str, Planned], lines: Any) -> list[EnsembleResult]:
        from zkprov.reports.fleet_change import FleetProgress

        progress = FleetProgress()

        readers: list[Callable[[str, Any], None]] = [progress]
        if lines is not None:
            readers.append(lambda _, event: lines(event))

        def heard(ensemble: str, event: Any) -> None:
            for reader in list(readers):
                try:
                    reader(ensemble, event)
                except (OSError, ValueError) as error:
                    # a closed terminal or a full disk must not stop the change; the journal has all events
                    readers.remove(reader)
                    warn(f"cannot print the progress any more: {error}")

        fleet.on_event = heard
        fleet.until = self.until
        fleet.on_running = progress.running
        said = "no other ensemble is started, and running changes are interrupted"
        SignalHandler(self.stop, give_up=False, first=said)
        with progress:
            found: list[EnsembleResult] = fleet.carry_out(
                self.canaries,
                self.others,
                self.options,
                self._to_apply(planned),
                planned if self.plan is not None else None,
            )
        return found

    def _end(self, ends: list[EnsembleResult], planned: dict[str, Planned], code: int, *, shown: bool) -> None:
        from zkprov.reports.fleet_change import NOT_BEGUN_WORD, FleetChangeDocument, rows_of, show_ends

        rows = rows_of(self.names, ends, planned, self.ensembles.path_to_name, dry=self.dry)
        left = [row.ensemble for row in rows if row.outcome == NOT_BEGUN_WORD]
        again = [f"for the {len(left)} that did not start, add --limit '{':'.join(left)}'"] if left else []
        took = round(time.monotonic() - self.began, 1)
        document = FleetChangeDocument(
            " ".join(self.ctx.command_path.split()[1:]),
            self.ensembles.path,
            code,
            took,
            rows,
            again,
            list(self.ensembles.left_out),
        )
        if (known := account()) is not None:
            ends_of_all = [
                (r.ensemble, -1 if r.exit_code is None else r.exit_code, f"{r.outcome}: {r.headline}", tuple(r.next))
                for r in rows
            ]
            known.fleet(document.inventory, ends_of_all)
        if self.output == "json":
            print_json(document)
        elif shown:
            show_ends(document)
        self.ctx.exit(code)

    def _to_plan(self, name: str, file: Path) -> list[str]:
        assert self.plan is not None  # noqa: S101 — called only if there is one
        return [self._root, "plan", str(self.plan.name), *self._one(name, self.plan), f"--out={file}", "--output=json"]

    def _to_apply(self, planned: dict[str, Planned]) -> Callable[[str, Path], list[str]]:
        def arguments(name: str, events: Path) -> list[str]:
            if self.plan is None:
                path = self.ctx.command_path.split()[1:]
                return [self._root, *path, *self._one(name, self.ctx.command), "--output=json"]
            apply = zkprov.get_command(self.ctx, "apply")
            assert apply is not None  # noqa: S101 — it is in the table of commands
            own = self._one(name, apply)
            return [self._root, "apply", planned[name].file, *own, "--yes", "--output=json", f"--events={events}"]

        return arguments

    def _one(self, name: str, command: click.Command) -> list[str]:
        """The typed options that `command` has, for one ensemble."""
        known = {opt for p in command.params if isinstance(p, click.Option) for opt in p.opts}
        raw, _, _ = self.ctx.command.make_parser(self.ctx).parse_args(list(self.ctx.meta[ARGUMENTS]))
        found = [] if self.ensembles.own_labs else [f"--inventory={self.ensembles.path}"]
        found.append(f"--ensemble={name}")
        for param in self.ctx.command.params:
            if not isinstance(param, click.Option) or param.name in OWN or param.name not in raw:
                continue
            option = next((o for o in param.opts if o in known and o.startswith("--")), None)
            values = raw[param.name] if param.multiple else [raw[param.name]]
            if param.name == "finish_by" and self.until is not None:
                # a duration counts from now, not from the start of each ensemble
                values = [datetime.fromtimestamp(self.until, UTC).isoformat()]
            if option is not None:
                found += [option if param.is_flag else f"{option}={value}" for value in values]
        return found
