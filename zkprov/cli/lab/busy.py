"""The commands `lab fill` and `lab load`, which make a lab as busy as a production ensemble."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import click

from zkprov.cli.common.arguments import pass_arguments
from zkprov.cli.common.output import exit_with, print_json
from zkprov.cli.lab.name_option import existing_lab_option, for_this_lab
from zkprov.cli.options.duration_types import Duration
from zkprov.cli.options.general import output_option
from zkprov.model.errors import BadInput
from zkprov.model.exit_codes import ExitCode
from zkprov.model.suggestion import Suggestion, Verb
from zkprov.model.text.durations import duration_text

if TYPE_CHECKING:
    from zkprov.lab.busy.background import LoadReport
    from zkprov.lab.busy.sizes import Data, Load
    from zkprov.lab.lab import Lab
    from zkprov.lab.record import LoadStatus

_SHOWN_LOSSES = 5


znode_size_option = click.option(
    "--znode-size", "znode_bytes", type=int, metavar="BYTES", help="Average size of a znode's data.  [default: 100]"
)
sessions_option = click.option("--sessions", type=int, help="Client sessions of the load.  [default: 30]")
duration_option = click.option(
    "--duration", "duration_s", type=Duration(), help="The load ends after this time.  [default: 1h]"
)


def data_of(znodes: int | None, znode_bytes: int | None) -> Data | None:
    """The data that the options ask for; None if they ask for none."""
    from zkprov.lab.busy.sizes import Data

    if znodes is not None:
        return Data(znodes) if znode_bytes is None else Data(znodes, znode_bytes)
    if znode_bytes is not None:
        raise click.UsageError("--znode-size needs --znodes")
    return None


class LoadOptions(NamedTuple):
    """The client load of a lab. `rate`: writes a second; None asks for no load."""

    rate: int | None
    sessions: int | None
    duration_s: float | None

    def checked(self, rate_option: str) -> Load | None:
        """The load; None without a rate. `rate_option` names it in errors. Raises `BadInput` if it is too large."""
        from zkprov.lab.busy.sizes import DEFAULT_DURATION_S, DEFAULT_SESSIONS, Load, check_load

        if self.rate is None:
            if self.sessions is not None or self.duration_s is not None:
                raise click.UsageError(f"--sessions and --duration need {rate_option}")
            return None
        load = Load(
            writes_per_s=self.rate,
            sessions=DEFAULT_SESSIONS if self.sessions is None else self.sessions,
            duration_s=DEFAULT_DURATION_S if self.duration_s is None else self.duration_s,
        )
        check_load(load, rate_option)
        return load


def fill_with_progress(lab: Lab, data: Data) -> str:
    """Fill the lab. Returns what it has now, in words."""
    from zkprov.lab.traffic import fill_lab
    from zkprov.terminal.line import counting

    def announce_restart(whole: Data) -> None:
        click.echo(f"restarting the servers with a heap of {whole.heap_mb:,} MB", err=True)

    with counting("filling", data.znodes, "znodes") as progress:
        total = fill_lab(lab, data, progress, announce_restart)
    return f"{total.znodes:,} znodes with {total.data_bytes / 1e6:,.1f} MB of data"


def load_text(status: LoadStatus) -> str:
    writes = "1 write" if status.writes_per_s == 1 else f"{status.writes_per_s:,} writes"
    sessions = "1 session" if status.sessions == 1 else f"{status.sessions:,} sessions"
    asked = f"{writes} a second from {sessions}"
    if status.state == "running":
        return f"{asked}; ends in {duration_text(max(0.0, status.duration_s - status.elapsed_s))}"
    return f"{asked}; {status.state} after {duration_text(status.elapsed_s)}"


@click.command()
@existing_lab_option
@click.option("--znodes", type=int, required=True, help="Fill the lab up to this number of znodes.")
@znode_size_option
def fill(name: str, znodes: int, znode_bytes: int | None) -> None:
    """Fill a running lab with znodes.

    The znodes are below /lab/apps. Those of an earlier fill count towards the number, and keep their size.

    If the heap of the servers is too small for the data, they restart one at a time with a larger one.
    """
    from zkprov.lab.lab import Lab

    data = data_of(znodes, znode_bytes)
    assert data is not None  # noqa: S101 — click requires --znodes
    click.echo(f"lab {name}: filled with {fill_with_progress(Lab.open(name), data)}")


class LabLoadArguments(NamedTuple):
    name: str
    load: LoadOptions
    stop: bool
    output: str


@click.command()
@existing_lab_option
@click.option("--rate", type=int, metavar="WRITES_PER_S", help="Start a load with this many writes a second.")
@sessions_option
@duration_option
@click.option("--stop", is_flag=True, help="End the load, and report what its clients saw.")
@output_option
@pass_arguments(LabLoadArguments)
def load(args: LabLoadArguments) -> None:
    """Start, show or stop the client load of a lab.

    The load runs in the background, and follows the members through every change. Its clients use multis, ephemeral and
    sequential znodes and watches, and they open and close sessions.

    Without --rate, zkprov reports the longest write pause, and looks for the acknowledged writes on every member.
    The exit code is 3 if a write was lost, and 4 if a member could not be read.
    """
    from zkprov.lab import traffic
    from zkprov.lab.lab import Lab

    new_load = args.load.checked("--rate")
    if new_load and args.stop:
        raise click.UsageError("--rate starts a load and --stop ends it; use one of them")
    lab = Lab.open(args.name)
    background = traffic.load_of(lab)
    if new_load:
        traffic.start_load(lab, new_load)

    status = background.status()
    if status is None:
        raise BadInput(
            f"the lab {args.name!r} has had no load", remedy=Suggestion(for_this_lab(Verb.LAB_LOAD.command(rate=200)))
        )
    how_to_stop = f"next   {for_this_lab(Verb.LAB_LOAD.command(stop=True))}"
    if new_load and args.output == "text":
        click.echo(f"lab {args.name}: {load_text(status)}\n{how_to_stop}")
        return

    report = traffic.stop_load(lab) if args.stop else background.report(traffic.access_to(lab))
    if args.output == "json":
        print_json(report)
    else:
        click.echo(f"lab {args.name}: {load_text(report.load)}")
        _print_report(report)
        if report.load.state == "running":
            click.echo(how_to_stop)
    if report.lost_writes:
        exit_with(ExitCode.UNSAFE)
    if report.unreachable and not new_load:
        exit_with(ExitCode.NOT_HEALTHY)


def _print_report(report: LoadReport) -> None:
    status = report.load
    rate = status.acknowledged_writes / max(status.elapsed_s, 1.0)
    rows = [
        ("acknowledged writes", f"{status.acknowledged_writes:,} ({rate:,.0f} a second)"),
        ("lost writes", f"{report.lost_writes:,} (compared on {_names(report.compared)})"),
        *(("", f"{loss.writes:,} at {loss.path}") for loss in report.losses[:_SHOWN_LOSSES]),
        ("without an answer", f"{status.unanswered_writes:,}"),
        ("longest write pause", f"{status.longest_pause_s:.2f} s"),
        ("sessions", f"{status.sessions_opened:,} opened, {status.sessions_expired:,} expired"),
        ("watches fired", f"{status.watches_fired:,}"),
    ]
    if report.unreachable:
        rows.append(("not compared", f"{_names(report.unreachable)}: no session"))
    for label, value in rows:
        click.echo(f"  {label:19}  {value}")


def _names(servers: tuple[int, ...]) -> str:
    return ", ".join(f"zk{server}" for server in servers)
