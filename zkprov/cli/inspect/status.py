"""The commands `status` and `check`."""

from __future__ import annotations

import contextlib
import sys
import threading
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

import click

from zkprov.cli.common.arguments import pass_arguments
from zkprov.cli.common.ci_reports import current_ci_recorder, report_options
from zkprov.cli.common.output import exit_with, show, warn
from zkprov.cli.common.suggested import completed_status, lasting_target
from zkprov.cli.common.surroundings import surroundings
from zkprov.cli.inspect.fleet_status import fleet_status, show_fleet_status
from zkprov.cli.inspect.statefulset_status import with_kubernetes_advice
from zkprov.cli.options.details import wants_details
from zkprov.cli.options.duration_types import Duration
from zkprov.cli.options.fleet import FleetSelection, fleet_options, selected_fleet
from zkprov.cli.options.general import output_option, was_typed
from zkprov.cli.options.selected_ensemble import ensemble_of
from zkprov.cli.options.target import TargetOptions, target_options
from zkprov.cli.runs.monitoring_options import (
    listen_option,
    metrics_options,
    notify_option,
    origin_of,
    outlets,
)
from zkprov.model.exit_codes import ExitCode
from zkprov.stored.advice import json_with_advice
from zkprov.terminal.closed_pipe import is_output_closed

if TYPE_CHECKING:
    from rich.console import Console

    from zkprov.checks.health import Health
    from zkprov.ensemble.surveys.watch import Watcher
    from zkprov.model.host.start_facts import StartChange
    from zkprov.model.survey.znode_stats import Compared
    from zkprov.reports.status.document import StatusDocument
    from zkprov.reports.status.watch_update import WatchUpdate

    PrintFrame = Callable[[Console], None]
    NextUpdate = Callable[[], tuple[WatchUpdate, PrintFrame]]

SLOW_UPDATE_S = 180.0
"""What an update may take beyond `--timeout`: two surveys that wait for a slow host, and a measurement of latent faults."""
MOST_FOR_NAGIOS = 50_000
"""Znodes to compare by default for a monitoring system, which ends a plugin that takes minutes."""

_NOT_FOR_FLEETS = "--output nagios, --metrics-file, --notify and --trees work with one ensemble only: select it with -E"
_NOT_FOR_MANIFESTS = "--manifest checks one StatefulSet, without --output nagios, --metrics-file and --trees"


class StatusArguments(NamedTuple):
    target: TargetOptions
    fleet: FleetSelection
    output: str
    watch: bool
    interval: float
    listen: tuple[str, int] | None
    notify: str | None
    metrics_file: Path | None


@click.command()
@target_options(connect=True)
@output_option
@click.option("--watch", is_flag=True, help="Repeat until Ctrl-C.")
@click.option(
    "--interval", type=Duration(0.2, 3600), default="2s", show_default=True, help="Time between two updates of --watch."
)
@listen_option
@notify_option
@metrics_options
@fleet_options
@pass_arguments(StatusArguments)
def status(args: StatusArguments) -> None:
    """Show all servers, the leader and an overall verdict. Nothing is changed.

    The verdict is SAFE, DEGRADED, UNSAFE, DOWN or UNKNOWN. Exit codes: 0 safe or degraded, 3 unsafe, 4 down or unknown.

    It starts no Java on the hosts. `zkprov check` and --watch also try the next start of each server.

    With --watch and --output json, each update is one line of JSON.

    With --listen, the watch is a service: it logs only changes, and a signal ends it with exit code 0.
    """
    # without --watch, ZKPROV_NOTIFY has no effect, and is no mistake
    has_notify_option = bool(args.notify) and was_typed("notify")
    if args.fleet.is_used and (args.metrics_file or has_notify_option):
        raise click.UsageError(_NOT_FOR_FLEETS)
    if has_notify_option and not args.watch:
        raise click.UsageError("--notify needs --watch")
    if args.listen and not args.watch:
        raise click.UsageError("--listen needs --watch")

    if args.listen:
        with contextlib.suppress(KeyboardInterrupt):  # also during the first survey
            _watch(args)
        exit_with(ExitCode.DONE)
    if args.watch:
        exit_with(_watch(args).exit_code)
    if args.fleet.is_used:
        show_fleet_status(args.target, args.fleet, args.output, strict=False)
    exit_with(_show_once(args).overall.exit_code(strict=False))


def _show_once(args: StatusArguments) -> Health:
    from zkprov.model.host.start_facts import READ_ONLY
    from zkprov.terminal.line import working

    with outlets(args.metrics_file, notify=None) as monitoring, _watcher(args.target, READ_ONLY) as watcher:
        with working("asking the servers"):
            health = watcher.watch_until_clear()
        monitoring.publish(health, _print(health, watcher, args.output, is_check=False), _selection(watcher))
    return health


@contextlib.contextmanager
def _publishing(args: StatusArguments) -> Iterator[Callable[[WatchUpdate], None]]:
    """Yields the function that passes an update to the server of `--listen`."""
    if args.listen is None:
        yield lambda _update: None
        return
    from zkprov.cli.inspect.status_server import StatusSite, serving
    from zkprov.model.cluster.server import HostPort

    site = StatusSite(stale_after_s=args.interval + args.target.timeout_s + SLOW_UPDATE_S)
    with serving(site, HostPort(*args.listen)):
        yield site.publish


def _watch(args: StatusArguments) -> WatchUpdate:
    """Show one update after the other until Ctrl-C. Returns the last one."""
    from zkprov.reports.status.watch_screen import WatchScreen
    from zkprov.terminal.line import working

    clock = surroundings().clock
    watching = _watching_fleet if args.fleet.is_used else _watching_one
    with (
        watching(args) as next_update,
        _publishing(args) as publish,
        WatchScreen(logs_changes_only=bool(args.listen)) as screen,
    ):
        began = clock.monotonic()
        with working("asking the servers"):
            update, print_frame = next_update()
        with contextlib.suppress(KeyboardInterrupt):
            while True:
                publish(update)
                if args.output == "json":
                    _print_json(update.document, one_line=True)
                else:
                    screen.show(print_frame, update.essence)
                if is_output_closed() and not args.listen:
                    break
                clock.wait(threading.Event(), began + args.interval - clock.monotonic())
                began = clock.monotonic()
                # a passing state is shown too, because the next survey follows soon
                update, print_frame = next_update()
    return update


@contextlib.contextmanager
def _watching_one(args: StatusArguments) -> Iterator[NextUpdate]:
    from zkprov.model.host.start_facts import ROUTINE
    from zkprov.reports.status.watch_update import Surveyed, WatchUpdate

    def next_update() -> tuple[WatchUpdate, PrintFrame]:
        began_s = watcher.clock.monotonic()
        health = watcher.follow()
        document = _document(health, watcher)
        monitoring.publish(health, document, selection)
        monitoring.notify_of_change(document, began_s, origin)
        shown = completed_status(document)
        update = WatchUpdate(shown, [Surveyed(health, shown)], selections={document.ensemble.name: selection})
        return update, partial(_screen(health, is_check=False), shown)

    with outlets(args.metrics_file, args.notify) as monitoring, _watcher(args.target, ROUTINE) as watcher:
        origin = origin_of(watcher.inventory)
        selection = _selection(watcher)
        yield next_update


@contextlib.contextmanager
def _watching_fleet(args: StatusArguments) -> Iterator[NextUpdate]:
    from zkprov.reports.status.fleet import show_seen
    from zkprov.reports.status.watch_update import WatchUpdate

    def next_update() -> tuple[WatchUpdate, PrintFrame]:
        document, surveyed = fleet_status(fleet, args.target.timeout_s, strict=False)
        path = "" if fleet.own_labs else document.inventory
        selections = {row.ensemble: lasting_target(path, row.ensemble) for row in document.ensembles}
        update = WatchUpdate(document, surveyed, fleet.own_labs, selections)
        return update, lambda out: show_seen(document, own_labs=fleet.own_labs, out=out)

    fleet = selected_fleet(args.target, args.fleet)
    if args.notify:
        warn("a watch of several ensembles sends no notifications; select one with -E")
    yield next_update


def _znode_path(_ctx: click.Context, _param: click.Parameter, value: str | None) -> str | None:
    """The callback of `--subtree`. Returns the path without a slash at its end."""
    if value is None or value == "/":
        return value
    path = value.removesuffix("/")
    if not path.startswith("/") or {"", ".", ".."} & set(path.split("/")[1:]) or not path.isprintable():
        raise click.BadParameter("write the whole path of a znode, such as /kafka/brokers")
    return path


class CheckArguments(NamedTuple):
    target: TargetOptions
    fleet: FleetSelection
    output: str
    trees: bool
    subtree: str | None
    max_znodes: int | None
    manifest: str | None
    metrics_file: Path | None


@click.command()
@target_options(connect=True)
@click.option(
    "-o",
    "--output",
    type=click.Choice(["text", "json", "nagios"]),
    default="text",
    show_default=True,
    help="Format of the result. nagios prints one line, and has the exit codes of a monitoring plugin "
    "(0 ok, 1 warning, 2 critical, 3 unknown).",
)
@click.option(
    "--trees",
    is_flag=True,
    help="Also compare the members znode by znode. For releases without digests, or to name the znodes that differ.",
)
@click.option("--subtree", metavar="PATH", callback=_znode_path, help="With --trees: only this znode and all below it.")
@click.option(
    "--max-znodes",
    type=click.IntRange(1),
    metavar="N",
    help=f"With --trees: stop after N znodes. [default: all; for nagios, {MOST_FOR_NAGIOS}]",
)
@click.option(
    "--manifest",
    type=click.Path(allow_dash=True, readable=False),
    metavar="FILE",
    help="With --statefulset: check whether this manifest may be applied. - reads it from standard input.",
)
@metrics_options
@report_options
@fleet_options
@pass_arguments(CheckArguments)
def check(args: CheckArguments) -> None:
    """Run all health checks once. Nothing is changed.

    It shows the checks that do not pass, counts the others, and ends with the verdict.

    Exit codes: 0 safe, 3 unsafe, 4 degraded or unknown.

    With --manifest, the verdict is about applying that manifest. It is unsafe if that could create a second ensemble, or
    lose the quorum or the data.
    """
    from zkprov.terminal.line import working

    is_plugin = args.output == "nagios"
    if args.manifest is not None:
        from zkprov.cli.inspect.manifest import check_manifest

        if is_plugin or args.fleet.is_used or args.metrics_file or args.trees or args.subtree or args.max_znodes:
            raise click.UsageError(_NOT_FOR_MANIFESTS)
        check_manifest(args.target, args.manifest, args.output)
    if args.fleet.is_used:
        if is_plugin or args.metrics_file or args.trees:
            raise click.UsageError(_NOT_FOR_FLEETS)
        show_fleet_status(args.target, args.fleet, args.output, strict=True)
    from zkprov.model.host.start_facts import ROUTINE, UNCHANGED

    if (args.subtree or args.max_znodes) and not args.trees:
        raise click.UsageError("--subtree and --max-znodes need --trees")
    max_znodes = args.max_znodes
    if max_znodes is None and is_plugin:
        max_znodes = MOST_FOR_NAGIOS

    with (
        outlets(args.metrics_file, notify=None) as monitoring,
        _watcher(args.target, ROUTINE if is_plugin or args.metrics_file else UNCHANGED) as watcher,
        working("checking the ensemble"),
    ):
        health = watcher.watch_until_clear()
        compared = None
        if args.trees:
            health, compared = _compare_trees(watcher, health, args.subtree or "/", max_znodes)
        health = watcher.with_brokers(health)
        health = watcher.with_passwords(health)

    monitoring.publish(health, _print(health, watcher, args.output, is_check=True, trees=compared), _selection(watcher))
    overall = health.overall
    exit_with(overall.severity.plugin_code if is_plugin else overall.exit_code(strict=True))


def _compare_trees(watcher: Watcher, health: Health, root: str, max_znodes: int | None) -> tuple[Health, Compared]:
    from zkprov.model.survey.znode_stats import Scope
    from zkprov.terminal.line import counting

    counts = [facts.srvr.value.znodes for facts in health.topology.members if facts.srvr.value]
    # the size of a subtree is unknown
    total = max(counts, default=None) if root == "/" else None
    if total and max_znodes:
        total = min(total, max_znodes)
    with counting("comparing the trees", total, "znodes") as report:
        return watcher.with_trees(health, Scope(root, max_znodes), report)


def _watcher(target: TargetOptions, starts: StartChange) -> Watcher:
    from zkprov.ensemble.surveys.watch import Watcher

    return Watcher(ensemble_of(target), starts=starts)


def _selection(watcher: Watcher) -> str:
    return lasting_target(watcher.inventory.path, watcher.inventory.ensemble)


def _document(health: Health, watcher: Watcher, trees: Compared | None = None) -> StatusDocument:
    from zkprov.cli.runs.runs_here import runs_here
    from zkprov.reports.status.document import status_document

    here = runs_here(health, watcher.inventory)
    return with_kubernetes_advice(status_document(health, trees, here), health, here)


def _print(
    health: Health, watcher: Watcher, output: str, *, is_check: bool, trees: Compared | None = None
) -> StatusDocument:
    """Print the result, and return its document."""
    document = _document(health, watcher, trees)
    if (ci_recorder := current_ci_recorder()) is not None:
        ci_recorder.judged(completed_status(document))

    if output == "json":
        _print_json(completed_status(document), one_line=False)
    elif output == "nagios":
        _print_plugin_line(document)
    else:
        show(completed_status(document), _screen(health, is_check=is_check))
    return document


def _screen(health: Health, *, is_check: bool) -> Callable[..., None]:
    """The function that prints the document of `health`. It takes the document, and may take a console."""
    from zkprov.reports.status.brief import show_brief_check, show_brief_status
    from zkprov.reports.status.text import show_status

    if wants_details():
        return show_status
    return partial(show_brief_check if is_check else show_brief_status, health)


def _print_json(document: object, *, one_line: bool) -> None:
    import msgspec

    encoded = json_with_advice(document)
    if not one_line:
        encoded = msgspec.json.format(encoded, indent=2)
    show(document, lambda _: click.echo(encoded.decode()))
    sys.stdout.flush()


def _print_plugin_line(document: StatusDocument) -> None:
    from zkprov.reports.status.monitoring import nagios

    line, _ = nagios(completed_status(document))
    click.echo(line)
