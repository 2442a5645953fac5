"""The commands `status` and `check`."""

from __future__ import annotations

import contextlib
import sys
import threading
from functools import partial
from typing import TYPE_CHECKING, Any

import click

from zkprov.cli.common.ci_reports import account, report_options
from zkprov.cli.common.duration_types import Duration
from zkprov.cli.common.fleet_options import fleet_look
from zkprov.cli.common.options import output_option
from zkprov.cli.common.output import show
from zkprov.cli.common.suggested import completed
from zkprov.cli.common.surroundings import surroundings
from zkprov.cli.common.target_options import ensemble_of, target_options
from zkprov.cli.running.monitoring_options import metrics_options, notify_option, outlets, plugin

if TYPE_CHECKING:
    from pathlib import Path

    from zkprov.checks.health import Health
    from zkprov.ensemble.surveys.watch import Watcher
    from zkprov.model.survey.znode_stats import Compared
    from zkprov.reports.documents import StatusDocument
    from zkprov.reports.watch_screen import WatchScreen

MOST_FOR_NAGIOS = 50_000
"""Znodes to compare by default for a monitoring system, which ends a plugin that takes minutes."""


@click.command()
@target_options(connect=True)
@output_option
@click.option("--watch", is_flag=True, help="Repeat until Ctrl-C.")
@click.option(
    "--interval", type=Duration(0.2, 3600), default="2s", show_default=True, help="Time between two updates of --watch."
)
@notify_option
@metrics_options
@fleet_look
@click.pass_context
def status(
    ctx: click.Context,
    /,
    output: str,
    watch: bool,
    interval: float,
    notify: str | None,
    metrics_file: Path | None,
    **given: Any,
) -> None:
    """Show all servers, the leader and an overall verdict. Nothing is changed.

    The verdict is SAFE, DEGRADED, UNSAFE or UNKNOWN. Exit codes: 0 safe or degraded, 3 unsafe, 4 unknown.

    With --watch and --output json, each update is one line of JSON.
    """
    from zkprov.live.line import working
    from zkprov.reports.watch_screen import WatchScreen

    if notify and not watch and ctx.get_parameter_source("notify") is click.core.ParameterSource.COMMANDLINE:
        raise click.UsageError("--notify needs --watch")
    clock = surroundings().clock
    with (
        outlets(metrics_file, notify if watch else None) as out,
        _watcher(given) as look,
        WatchScreen() as screen,
    ):
        began = clock.monotonic()
        with working("asking the servers"):
            health = look.once() if watch else look.watch_until_clear()
        with contextlib.suppress(KeyboardInterrupt) if watch else contextlib.nullcontext():
            out.publish(health, _print(health, output, gates=False, screen=screen if watch else None))
            while watch:
                clock.wait(threading.Event(), began + interval - clock.monotonic())
                began = clock.monotonic()
                # a passing state is shown too, because the next survey follows soon
                health = look.once()
                out.publish(health, _print(health, output, gates=False, screen=screen))
    ctx.exit(health.overall.exit_code(strict=False))


def _znode_path(_ctx: click.Context, _param: click.Parameter, value: str | None) -> str | None:
    """The callback of `--subtree`. Returns the path without a slash at its end."""
    if value is None or value == "/":
        return value
    path = value.removesuffix("/")
    if not path.startswith("/") or {"", ".", ".."} & set(path.split("/")[1:]) or not path.isprintable():
        raise click.BadParameter("write the whole path of a znode, such as /kafka/brokers")
    return path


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
@metrics_options
@plugin
@report_options
@fleet_look
@click.pass_context
def check(ctx: click.Context, /, output: str, trees: bool, metrics_file: Path | None, **given: Any) -> None:
    """Run all health checks once. Nothing is changed.

    Each check (gate) prints pass, fail or unknown, with its evidence. Exit codes: 0 safe, 3 unsafe, 4 degraded or unknown.
    """
    from zkprov.live.line import working

    subtree = given.pop("subtree")
    most = given.pop("max_znodes")
    if (subtree or most) and not trees:
        raise click.UsageError("--subtree and --max-znodes need --trees")
    if most is None and output == "nagios":
        most = MOST_FOR_NAGIOS
    with outlets(metrics_file, None) as out, _watcher(given) as look, working("checking the ensemble"):
        health = look.watch_until_clear()
        compared = None
        if trees:
            health, compared = _with_trees(look, health, subtree or "/", most)
        health = look.with_brokers(health)
    document = _print(health, output, gates=True, trees=compared)
    out.publish(health, document)
    overall = health.overall
    ctx.exit(overall.severity.plugin_code if output == "nagios" else overall.exit_code(strict=True))


def _with_trees(look: Watcher, health: Health, root: str, most: int | None) -> tuple[Health, Compared]:
    from zkprov.live.line import counting
    from zkprov.model.survey.znode_stats import Scope

    counts = [facts.srvr.value.znodes for facts in health.topology.members if facts.srvr.value]
    # the size of a subtree is unknown
    total = max(counts, default=None) if root == "/" else None
    with counting("comparing the trees", min(total, most) if total and most else total, "znodes") as report:
        return look.with_trees(health, Scope(root, most), report)


def _watcher(given: dict[str, Any]) -> Watcher:
    from zkprov.ensemble.surveys.watch import Watcher

    return Watcher(ensemble_of(given), starts=True)


def _print(
    health: Health, output: str, *, gates: bool, screen: WatchScreen | None = None, trees: Compared | None = None
) -> StatusDocument:
    """Print the result. `screen`: that of `--watch`."""
    from zkprov.cli.running.runs_here import runs_here
    from zkprov.reports.documents import status_document

    document = status_document(health, trees, runs_here(click.get_current_context(), health))
    if (known := account()) is not None:
        known.judged(document)
    import msgspec

    if output == "json":
        encoded = msgspec.json.encode(document)
        text = (encoded if screen else msgspec.json.format(encoded, indent=2)).decode()
        show(document, lambda _: click.echo(text))
        sys.stdout.flush()
        return document
    if output == "nagios":
        from zkprov.reports.monitoring import nagios

        click.echo(nagios(document)[0])
        return document
    from zkprov.reports.status import show_status

    following = [completed(step) for step in document.next]
    shown = msgspec.structs.replace(document, next=following)
    if screen is None:
        show(shown, partial(show_status, gates=gates))
    else:
        screen.show(lambda out: show_status(shown, out=out))
    return document
