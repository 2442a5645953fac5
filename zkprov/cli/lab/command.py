"""The command `lab`, which runs test ensembles on this machine."""

from __future__ import annotations

import contextlib
import time
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from zkprov.cli.common.duration_types import Milliseconds
from zkprov.cli.common.options import duration_option, output_option
from zkprov.cli.common.output import print_json
from zkprov.cli.lab import busy as lab_busy
from zkprov.cli.lab.listing import list_
from zkprov.cli.lab.simulate import break_, name_option, name_words, status_words
from zkprov.model.errors import ZkprovError
from zkprov.model.inventory.sources import sources_of

if TYPE_CHECKING:
    from zkprov.lab.lab import Lab

_name = name_option("Name of the lab; you can run several.")
_which = name_option("Name of the lab.", existing=True)


class _Labs(click.Group):
    def invoke(self, ctx: click.Context) -> Any:
        """Like any group. After Ctrl-C, a lab may be incomplete, so the message must not say that nothing was changed."""
        try:
            return super().invoke(ctx)
        except KeyboardInterrupt as stopped:
            remove = f"zkprov lab down{name_words(ctx)}"
            raise KeyboardInterrupt(str(stopped) or f"stopped; the lab may be incomplete\nnext   {remove}") from None


@click.group(cls=_Labs)
def lab() -> None:
    """Run a test ensemble on this machine.

    A lab has real ZooKeeper servers. It needs no root and no installed Java. The first start downloads Java and ZooKeeper.

    Start with `zkprov lab demo`, or with `zkprov lab up`. While one lab runs, other commands use it if you name no inventory.
    Several labs form a fleet: select one with -E NAME, or all with --all.
    """


@lab.command()
@_name
@click.option("--servers", type=int, help="Number of servers.  [default: 3]")
@click.option("--release", help="ZooKeeper release.  [default: 3.9.5]")
@click.option(
    "--also", multiple=True, metavar="RELEASE", help="Also provide this release, for `zkprov upgrade`; repeatable."
)
@click.option("--tick", "tick_ms", type=Milliseconds(), help="tickTime; a number alone means ms.  [default: 2s]")
@click.option(
    "--posture",
    type=click.Choice(["plain", "quorum-tls", "tls-optional", "tls", "tls-only"]),
    help="TLS mode, as zkprov_posture in an inventory.  [default: plain]",
)
@click.option(
    "--sasl",
    type=click.Choice(["none", "quorum", "clients", "both"]),
    help="SASL between servers, with clients, or both.  [default: none]",
)
@click.option(
    "--static", is_flag=True, help="Start with a static configuration and no reconfig, to rehearse `zkprov adopt`."
)
@click.option("--znodes", type=int, help="Fill the lab with this number of znodes.")
@lab_busy.znode_size_option
@click.option("--load", "rate", type=int, metavar="WRITES_PER_S", help="Keep the lab under this client load.")
@lab_busy.sessions_option
@lab_busy.duration_option
def up(
    name: str,
    znodes: int | None,
    znode_bytes: int | None,
    rate: int | None,
    sessions: int | None,
    duration_s: float | None,
    **asked: Any,
) -> None:
    """Create a lab and start its servers, or start those that are down.

    To rehearse a change on a busy ensemble, add --znodes and --load. The heap and the time limits of all servers then
    suit the data. `zkprov lab load` reports lost writes and the longest write pause.
    """
    from zkprov.lab.asked import make_or_open
    from zkprov.lab.traffic import load_of, start_load
    from zkprov.live.line import working

    data = lab_busy.data_of(znodes, znode_bytes)
    load = lab_busy.load_of("--load", rate, sessions, duration_s)
    found = make_or_open(name, data=data, **asked)
    with working("starting the servers"):
        started = found.up()
    filled = lab_busy.fill_with_progress(found, data) if data else ""
    record = load_of(found).record()
    has_this_load = record is not None and record.load == load and load_of(found).running
    if load and not has_this_load:
        start_load(found, load)
    status = found.status()
    names = [server.name for server in status.servers if server.up]
    click.echo(f"lab {found.name}: ZooKeeper {status.release}, {_up_text(names, started=bool(started))}")
    click.echo(f"  inventory  {status.inventory}")
    click.echo(f"  connect    {status.connect}")
    if filled:
        click.echo(f"  data       {filled}")
    if status.load:
        click.echo(f"  load       {lab_busy.load_text(status.load)}")
    click.echo(f"next   {status_words(found)}")


def _up_text(names: list[str], *, started: bool) -> str:
    if len(names) == 1:
        return f"{names[0]} is up" if started else f"{names[0]} was up already"
    return ", ".join(names) + (" are up" if started else " were up already")


@lab.command()
@_which
@output_option
def status(name: str, output: str) -> None:
    """Show the servers, folders and ports of a lab.

    For the health of the ensemble, use `zkprov status`.
    """
    from zkprov.lab.lab import Lab

    found = Lab.open(name).status()
    if output == "json":
        print_json(found)
        return
    click.echo(f"lab {found.name}: ZooKeeper {found.release}")
    click.echo(f"  inventory  {found.inventory}")
    click.echo(f"  connect    {found.connect}")
    if found.load:
        click.echo(f"  load       {lab_busy.load_text(found.load)}")
    click.echo()
    click.echo(f"{'id':>3}  {'server':6}  {'up':5}  {'pid':>8}  {'client':>6}  {'quorum':>6}  {'admin':>6}  log")
    for s in found.servers:
        state = "yes" if s.up else "spare" if not Path(s.config_dir).exists() else "no"
        log = s.log_dir if state != "spare" else ""
        row = f"{s.pid or '':>8}  {s.client_port:>6}  {s.quorum_port:>6}  {s.admin_port or '':>6}  {log}"
        click.echo(f"{s.id:>3}  {s.name:6}  {state:5}  {row}".rstrip())
    for record in found.records:
        click.echo(f"\nwrites of a test client  {record}")


def _end_runs(ctx: click.Context, removed: Lab) -> None:
    """Record that the unfinished runs on a removed lab have ended. A new lab may get its name, and must not seem to have them."""
    from zkprov.cli.running.run_command import open_journal
    from zkprov.plan.run_state import State

    with contextlib.suppress(ZkprovError), open_journal(ctx) as journal:
        for run in journal.unfinished(removed.name):
            if str(removed.inventory_path) in sources_of(run.inventory):
                journal.finish(run.id, State.ABORTED, time.time())


@lab.command()
@_which
@click.option("--all", "everything", is_flag=True, help="Remove all your labs.")
@click.pass_context
def down(ctx: click.Context, /, name: str, everything: bool) -> None:
    """Stop the servers and the load of a lab, and delete its data."""
    from zkprov.lab.lab import Lab

    known = Lab.list()
    labs = known if everything else [found for found in known if found.name == name]
    for found in labs:
        found.down()
        _end_runs(ctx, found)
        click.echo(f"lab {found.name}: stopped and removed")
    if not labs:
        click.echo(f"there is no lab {name!r}" if known else "there is no lab")
    if not labs and known:
        click.echo(f"next   zkprov lab down --name {known[0].name}  # labs: {', '.join(one.name for one in known)}")


@lab.command()
@duration_option(
    "--settle", "2s", "After each added server, wait until stable: the ensemble must stay healthy for this long."
)
def demo(settle_s: float) -> None:
    """Run a guided tour on real servers.

    The tour starts three servers with data and a client load, adds more servers, and shows a refused change.
    Then it creates a second leader on purpose, and shows how zkprov reports it. At the end it stops all of its servers.
    """
    from zkprov.cli.lab.demo import tour

    tour(f"{settle_s:g}s")


lab.add_command(list_)
lab.add_command(lab_busy.fill)
lab.add_command(lab_busy.load)
lab.add_command(break_)
