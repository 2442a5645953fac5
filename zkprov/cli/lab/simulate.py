"""The command `lab break`, which simulates incidents."""

from __future__ import annotations

import re
from collections.abc import Callable
from typing import TYPE_CHECKING

import click
from click.core import ParameterSource

from zkprov.cli.common.options import output_option
from zkprov.cli.common.output import print_document
from zkprov.cli.common.shared_options import prepare
from zkprov.cli.common.suggested import F
from zkprov.live.line import working

if TYPE_CHECKING:
    from zkprov.lab.incident import Incident
    from zkprov.lab.lab import Lab

NAME = "zkprov.lab"
GIVEN = "zkprov.lab.given"
DEFAULT = "lab"


def name_option(text: str, *, existing: bool = False) -> Callable[[F], F]:
    """`--name`, with this help. `name_words` knows its value.

    It may stand before or after a subcommand. `existing`: the command needs a lab that exists. Without `--name`
    it then uses the only lab, whatever its name is.
    """

    def keep(ctx: click.Context, option: click.Parameter, value: str) -> str:
        if ctx.get_parameter_source(str(option.name)) is not ParameterSource.DEFAULT:
            ctx.meta[GIVEN] = value
        elif GIVEN in ctx.meta:
            value = ctx.meta[GIVEN]
        elif existing and not ctx.resilient_parsing:
            value = _only_lab() or value
        ctx.meta[NAME] = value
        return value

    if existing:
        return click.option("--name", default=DEFAULT, callback=keep, help=f"{text} [default: your only lab]")
    return click.option("--name", default=DEFAULT, show_default=True, callback=keep, help=text)


def _only_lab() -> str:
    """The name of the only lab; empty if there are none or several."""
    from zkprov.lab.lab import Lab

    names = [found.name for found in Lab.list()]
    return names[0] if len(names) == 1 else ""


def name_words(ctx: click.Context) -> str:
    """` --name NAME` for a suggested command; empty for the default lab."""
    name = str(ctx.meta.get(NAME, DEFAULT))
    return "" if name == DEFAULT else f" --name {name}"


def status_words(lab: Lab) -> str:
    """The shortest command that shows the health of this lab, with the operator's present settings."""
    from zkprov.cli.common.target_options import has_default_target
    from zkprov.lab.fleet import short_status_command
    from zkprov.lab.status import status_command

    return status_command(lab) if has_default_target() else short_status_command(lab.name)


_name = name_option("Name of the lab; zkprov creates a suitable one if needed.")
_which = name_option("Name of the lab.", existing=True)


class _Shapes(click.Group):
    """Its commands are the scenarios, and `freeze`, `thaw` and `kill` for one server."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        from zkprov.lab.shapes.registry import SHAPES

        return [*SHAPES, *self.commands]

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        return self.commands.get(cmd_name) or prepare(_command(cmd_name), ("lab", "break", cmd_name))


@click.group("break", cls=_Shapes, invoke_without_command=True)
@click.option("--list", "listed", is_flag=True, help="Explain each scenario in two lines.")
@click.option("--stop-writers", is_flag=True, help="Stop the test clients that write to the lab; keep their records.")
@_which
@click.pass_context
def break_(ctx: click.Context, listed: bool, stop_writers: bool, name: str) -> None:
    """Simulate an incident.

    Each scenario is a known way to two leaders or to lost data. Try `zkprov lab break outage`, then `zkprov status`.
    """
    if ctx.invoked_subcommand:
        return
    if listed:
        _list()
    elif stop_writers:
        from zkprov.lab.writers import stop_writers as stop

        found = _open(name)
        click.echo(f"lab {name}: {stop(found.folder)} test clients stopped; their writes: {found.folder}/writers")
    else:
        raise click.UsageError("name a scenario; zkprov lab break --list explains them", ctx)


def _list() -> None:
    from zkprov.lab.shapes.registry import SHAPES

    for shape in SHAPES.values():
        click.echo(f"{shape.name:18} {shape.what}\n{'':18} {shape.why}")
    click.echo("\nnext   zkprov lab break SCENARIO")


def _command(name: str) -> click.Command:
    """The command that simulates a scenario. Raises `BadInput` if there is none with that name."""
    from zkprov.lab.shapes.registry import shape_of

    shape = shape_of(name)

    @click.command(name, help=f"{shape.what}\n\n{shape.why}", short_help=shape.what)
    @_name
    @click.option(
        "--release", help=f"ZooKeeper release.  [default: {shape.needs.release or 'that of the lab, or 3.9.5'}]"
    )
    @output_option
    def make(name: str, release: str | None, output: str) -> None:
        from zkprov.lab.breaking import break_lab

        with working(f"simulating {shape.name}"):
            incident = break_lab(name, shape, release=release)
        print_document(incident, output, lambda _: _print_incident(_open(name), incident))

    return make


def _print_incident(lab: Lab, incident: Incident) -> None:
    """Print the actions, the sides with their leaders, the records of the test clients, and the next commands."""
    called = {host.id: host.name for host in lab.hosts}
    click.echo(f"lab {lab.name}: simulated {incident.shape} in {incident.took_s:.1f} s")
    for what in incident.did:
        click.echo(f"  {what}")
    for side in incident.sides:
        led = f"leader {called[side.leader]}" if side.leader else "no leader"
        click.echo(f"side {side.name}: {', '.join(called[server] for server in side.servers)}; {led}")
        click.echo(f"  {side.what}")
    for writer in incident.writers:
        click.echo(f"writes of a test client on side {writer.name}: {writer.record}")
    named = name_words(click.get_current_context())
    click.echo(f"next   {status_words(lab)}")
    click.echo(f"       zkprov lab break --stop-writers{named}  # stops the test clients")
    click.echo(f"       zkprov lab down{named}  # removes the lab")


def _id_of(_: click.Context, __: click.Parameter, typed: str) -> int:
    found = re.fullmatch(r"(?:zk)?([0-9]{1,3})", typed, re.IGNORECASE)
    if found is None:
        raise click.BadParameter(f"{typed!r} is no server of a lab; type its name or number: zk3 or 3")
    return int(found[1])


def _one_server(act: str, help: str, said: str, following: str = "") -> None:
    """Add the command `act` for one server. `said`, `following`: its message, and the next command."""

    @break_.command(act, help=f"{help}\n\nSERVER is its name or number: zk3 or 3.")
    @_which
    @click.argument("server_id", metavar="SERVER", callback=_id_of)
    def command(name: str, server_id: int) -> None:
        from zkprov.lab import outage

        lab = _open(name)
        getattr(outage, act)(lab, server_id)
        host = lab.host(server_id).name
        named = name_words(click.get_current_context())
        click.echo(f"{host} {said}" + (f"\nnext   {following.format(host=host, named=named)}" if following else ""))


_one_server(
    "freeze",
    "Freeze a server: its process stops, but does not end.",
    "is frozen",
    "zkprov lab break thaw {host}{named}",
)
_one_server("thaw", "Let a frozen server continue.", "continues")
_one_server("kill", "Kill a server, like a power cut.", "was killed", "zkprov lab up{named}  # starts it again")


def _open(name: str) -> Lab:
    from zkprov.lab.lab import Lab

    return Lab.open(name)
