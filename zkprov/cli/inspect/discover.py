"""The command `discover`: writes an inventory of running servers, or finds the wrong values of an existing one."""

from __future__ import annotations

import os
import re
import shlex
import sys
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from zkprov.cli.common.options import output_option, yes_option_with
from zkprov.cli.common.output import check_writable, print_document, print_json
from zkprov.cli.common.target_options import Connect, ensemble_of, inventory_of, target_options
from zkprov.live.line import working
from zkprov.model.errors import BadInput, NotHealthyError
from zkprov.model.text.shell import shell_command

if TYPE_CHECKING:
    from zkprov.operations.discover.plan import Wish
    from zkprov.operations.discover.request import Found

GROUP = "zookeeper"
STOPPED = "stopped"
RUNNING = "running"
NONE = "none"
COMMAS = "separate the servers by commas, without blanks: --connect zk1:2181,zk2:2181"


@click.command(context_settings={"allow_extra_args": True})
@target_options(connect=True)
@click.option(
    "--ssh-user",
    metavar="USER",
    help="Read the hosts over SSH as USER. Without it, zkprov reads only files on this machine.",
)
@click.option(
    "--ssh-key",
    type=click.Path(exists=True, dir_okay=False),
    help="Private key for SSH. [default: the one that ssh chooses]",
)
@click.option("--out", type=click.Path(path_type=Path), help="Write the inventory to this file. [default: print it]")
@click.option("--overwrite", is_flag=True, help="Replace the file of --out if it exists.")
@click.option(
    "--foreign-config-manager",
    "manager",
    type=click.Choice([STOPPED, RUNNING, NONE]),
    help="Whether Puppet, Chef, Ansible or Salt still writes zoo.cfg; none means the same as stopped. [default: ask]",
)
@yes_option_with(
    "Do not ask. Without --foreign-config-manager, it remains unknown whether another tool writes zoo.cfg."
)
@output_option
@click.pass_context
def discover(ctx: click.Context, /, **given: Any) -> None:
    """Write an inventory of running servers, or check an existing one. No server is changed.

    With --connect, zkprov finds all members, reads their hosts, and writes their folders, ports, units and settings as
    an Ansible inventory. It never contains a password. -E names its group.

    With -i, it names each value that contradicts the running servers.

    Exit codes: 0 complete or correct, 4 a server could not be read, or a value is wrong.
    """
    if ctx.args:
        raise click.UsageError(f"Unexpected word {ctx.args[0]!r}; {COMMAS}")
    connect: Connect | None = given["connect"]
    if connect is None:
        if any(given[name] for name in ("ssh_user", "ssh_key", "out", "overwrite", "manager")):
            raise click.UsageError("--ssh-user, --ssh-key, --out and --foreign-config-manager need --connect")
        ctx.exit(_compare(given))
    if given["inventory"]:
        raise click.UsageError("use either --connect, for a new inventory, or -i, to check one")
    if given["ssh_key"] and not given["ssh_user"]:
        raise click.UsageError("--ssh-key needs --ssh-user")
    ctx.exit(_write(connect, given))


def _access(user: str | None, key: str | None) -> dict[str, Any]:
    """Ansible's variables for hosts that are reached over SSH; none if only this machine is read."""
    if not user:
        return {}
    files = {"ansible_ssh_private_key_file": str(Path(key).absolute())} if key else {}
    return {"ansible_user": user, **files, **({} if user == "root" else {"ansible_become": True})}


def _write(connect: Connect, given: dict[str, Any]) -> int:
    from zkprov.operations.discover.inventory_text import inventory_text
    from zkprov.operations.discover.plan import draft_of
    from zkprov.operations.discover.request import find_members, unfit
    from zkprov.operations.discover.save import save_inventory
    from zkprov.reports.discover import new_document, show

    access = _access(given["ssh_user"], given["ssh_key"])
    out = given["out"]
    overwrite = given["overwrite"]
    group = _group(given["ensemble"])
    if out:
        _check_out(out, overwrite)
    with connect.ensemble(given["timeout_s"]) as ensemble, working("reading the hosts"):
        found = find_members(ensemble, access)
    wish = _wish(connect, group, access, _stopped(given["manager"], found, may_ask=not given["yes"]))
    draft = draft_of(found.members, found.live, wish, unfit, found.gaps)
    if not draft.hosts:
        what = "the servers share a machine, and none of their folders could be read"
        raise NotHealthyError(what, remedy="run this as root, or with --ssh-user USER")
    text = inventory_text(draft, str(out or "FILE"))
    replaced = save_inventory(text, draft, found, wish, out, overwrite=overwrite)
    document = new_document(draft, found.members, text, str(out) if out else None, replaced)
    if given["output"] == "json":
        print_json(document)
    else:
        if out is None:
            click.echo(text, nl=False)
        show(document, err=out is None)
    return 4 if replaced or any(gap.blind for gap in draft.gaps) else 0


def _group(typed: str | None) -> str:
    """The name of the ensemble's group. Raises `UsageError` for one that Ansible does not accept."""
    name = typed or os.environ.get("ZKPROV_ENSEMBLE") or GROUP
    if not re.fullmatch(r"[A-Za-z_][A-Za-z0-9_]*", name) or name in ("all", "ungrouped"):
        raise click.UsageError(f"{name!r} cannot be a group in Ansible; use letters, digits and _, such as kafka_zk")
    return name


def _check_out(out: Path, overwrite: bool) -> None:
    if out.suffix not in (".yml", ".yaml", ""):
        raise BadInput("the inventory is YAML", place=str(out), remedy=f"name it {out.with_suffix('.yml')}")
    if not out.parent.is_dir():
        raise BadInput(
            f"there is no folder {out.parent}", place="--out", remedy=shell_command("mkdir -p {}", str(out.parent))
        )
    if out.is_dir():
        raise BadInput("this is a folder", place=str(out), remedy=f"name a file: --out {out / 'hosts.yml'}")
    if out.exists() and not overwrite:
        remedy = (
            f"zkprov discover -i {shlex.quote(str(out))}  compares it with the servers\nadd --overwrite to replace it"
        )
        raise BadInput("the file exists", place=str(out), remedy=remedy)
    check_writable(out, "--out")


def _stopped(manager: str | None, found: Found, *, may_ask: bool) -> bool | None:
    """Whether no other program writes zoo.cfg. Asks only on a terminal; None if it is not known."""
    if manager or not may_ask or not sys.stdin.isatty():
        return manager in (STOPPED, NONE) if manager else None
    for member in found.members:
        if member.setup and member.setup.managed:
            click.echo(f"{member.name}: zoo.cfg says: {member.setup.managed}", err=True)
    return not click.confirm(
        "Does Puppet, Chef, Ansible, Salt or another program write zoo.cfg?", default=None, err=True
    )


def _wish(connect: Connect, group: str, access: dict[str, Any], stopped: bool | None) -> Wish:
    from zkprov.operations.discover.plan import Wish
    from zkprov.operations.discover.request import USUAL
    from zkprov.operations.discover.values import Given

    named = connect.files
    files = {"ca": named.ca, "cert": named.cert, "key": named.key} if named else {}
    variables = {f"zkprov_{name}_file": str(Path(path).absolute()) for name, path in files.items() if path}
    if connect.sasl_user and connect.password_file:
        variables["zkprov_sasl_password_file"] = str(Path(connect.password_file).absolute())
    return Wish(group, Given(files.get("ca", ""), connect.sasl_user), access, variables, stopped, dict(USUAL))


def _compare(given: dict[str, Any]) -> int:
    from zkprov.operations.discover.plan import merged, unread, wrong_values
    from zkprov.operations.discover.request import USUAL, find_hosts
    from zkprov.operations.discover.values import Given
    from zkprov.reports.discover import DiscoverDocument, found_servers, show

    inventory = inventory_of(given)
    with ensemble_of(given) as ensemble, working("reading the hosts"):
        found, hosts = find_hosts(ensemble)
    first = inventory.hosts[0]
    access = Given(
        inventory.client_files.ca if inventory.client_files else "", first.sasl_user if first.client_sasl else ""
    )
    wrong = wrong_values([(hosts[m.name], m) for m in found.members], found.live, access, USUAL)
    listed = {m.line.id for m in found.members if m.line}
    unlisted = tuple(
        f"server {s.id}: {s.place}" for s in (found.live.servers if found.live else ()) if s.id not in listed
    )
    missing = merged(gap for m in found.members for gap in unread(m) if gap.blind)
    again = (f"correct {inventory.path}, then repeat this command",) if wrong or unlisted else ()
    document = DiscoverDocument(
        inventory.ensemble, inventory.path, found_servers(found.members), None, missing, (), wrong, unlisted, again
    )
    print_document(document, given["output"], show)
    return 4 if wrong or unlisted or missing else 0
