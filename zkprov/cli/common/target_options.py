"""The options that select an ensemble: an inventory, servers after `--connect`, or the running lab."""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from functools import partial, wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any, NamedTuple, cast

import click

from zkprov.cli import LOOKING, SECTIONS
from zkprov.cli.common.ci_reports import account
from zkprov.cli.common.config_file import configured_value, path_in_use
from zkprov.cli.common.duration_types import Duration
from zkprov.cli.common.sudo_option import sudo_option
from zkprov.cli.common.suggested import F, remember_joined, sources_option, target_option
from zkprov.cli.common.surroundings import surroundings
from zkprov.model.errors import BadInput
from zkprov.model.inventory.sources import inventory_options, joined_sources, sources_of
from zkprov.model.text.shell import shell_command

if TYPE_CHECKING:
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.model.cluster.server import HostPort
    from zkprov.model.inventory.hosts import Inventory
    from zkprov.model.security.tls_mode import ClientFiles

FILE = click.Path(dir_okay=False)
FOLDER = click.Path(exists=True, file_okay=False, path_type=Path)
OVERRIDING = "that override the shipped ones"
ONLY_READ = ("backup list", "backup fetch", "retired list", "salvage from", "salvage compare", "runbook validate")
"""Commands of other sections that change nothing either."""

inventory_option = sources_option(
    "Ansible inventory; repeatable. [env: ZKPROV_INVENTORY] [default: from the configuration file, or the running lab]"
)
ensemble_option = target_option(
    "-E", "--ensemble", metavar="GROUP", help="Inventory group of the ensemble. [env: ZKPROV_ENSEMBLE]"
)
timeout_option = click.option(
    "--timeout",
    "timeout_s",
    type=Duration(0.05, 300),
    default="3s",
    show_default=True,
    help="Time to wait for the answers of all servers.",
)


def target_options(connect: bool = False) -> Callable[[F], F]:
    """`-i`, `-E`, `-K` and `--timeout`. `connect`: also `--connect`, for commands that only look."""

    def add(command: F) -> F:
        command = inventory_option(ensemble_option(sudo_option(timeout_option(command))))
        return connect_options(command) if connect else command

    return add


class NoEnsemble(BadInput):
    """No option, variable, file or lab selects an ensemble."""


class Connect(NamedTuple):
    """The servers after `--connect`, the files for TLS, and the SASL user (empty if none) with the file of its password."""

    endpoints: str
    files: ClientFiles | None
    sasl_user: str = ""
    password_file: str = ""

    def ensemble(self, timeout_s: float) -> Ensemble:
        """The ensemble of these servers and of the members that they name. Raises `BadInput`."""
        from zkprov.ensemble.ensemble import Ensemble
        from zkprov.inventory.sasl_users import sasl_of_options

        endpoints = endpoints_of(self.endpoints)
        sasl = sasl_of_options(self.sasl_user, self.password_file) if self.sasl_user else None
        return Ensemble.connected(endpoints, timeout_s=timeout_s, files=self.files, sasl=sasl)


def connect_options(command: F) -> F:
    """Add `--connect` with its files and user. The command gets them as `connect`, a `Connect` or None."""

    @click.option(
        "--connect",
        multiple=True,
        callback=remember_joined,
        metavar="HOST:PORT,…",
        help="Ask these servers, and the members that they name, without an inventory.",
    )
    @target_option("--ca-file", type=FILE, help="Use TLS with --connect, and trust these CA certificates (PEM).")
    @target_option("--cert-file", type=FILE, help="Client certificate (PEM), if the servers require one.")
    @target_option("--key-file", type=FILE, help="Private key of --cert-file, readable only by its owner.")
    @target_option(
        "--sasl-user",
        metavar="NAME",
        help="SASL user name for the servers of --connect. [env: ZKPROV_SASL_USER]",
    )
    @target_option(
        "--sasl-password-file",
        type=FILE,
        help="File with the password of --sasl-user, readable only by its owner. Or set ZKPROV_SASL_PASSWORD.",
    )
    @wraps(command)
    def with_connect(
        *args: Any,
        connect: str | None,
        ca_file: str | None,
        cert_file: str | None,
        key_file: str | None,
        sasl_user: str | None,
        sasl_password_file: str | None,
        **more: Any,
    ) -> Any:
        if (cert_file is None) != (key_file is None) or (cert_file and not ca_file):
            raise click.UsageError("--cert-file and --key-file need each other, and --ca-file")
        if ca_file and not connect:
            raise click.UsageError("--ca-file needs --connect; for an inventory, set zkprov_ca_file in it")
        if (sasl_user or sasl_password_file) and not connect:
            raise click.UsageError("--sasl-user needs --connect; for an inventory, set zkprov_client_sasl in it")
        # the variable applies to --connect only
        user = sasl_user or os.environ.get("ZKPROV_SASL_USER") or ""
        if sasl_password_file and not user:
            raise click.UsageError("--sasl-password-file needs --sasl-user")
        from zkprov.model.security.tls_mode import ClientFiles

        files = ClientFiles(ca_file, cert_file or "", key_file or "") if ca_file else None
        given = Connect(connect, files, user, sasl_password_file or "") if connect else None
        return command(*args, connect=given, **more)

    return cast(F, with_connect)


def templates_option(what: str = OVERRIDING) -> Callable[[F], F]:
    return click.option("--templates", type=FOLDER, help=f"Folder of templates {what}.")


def playbooks_option(what: str = OVERRIDING) -> Callable[[F], F]:
    return click.option("--playbooks", type=FOLDER, help=f"Folder of playbooks and hooks {what}.")


def source_options(what: str = OVERRIDING) -> Callable[[F], F]:
    """`--templates` and `--playbooks`, the sources of the files on hosts. `what`: the end of their help."""
    return lambda command: templates_option(what)(playbooks_option(what)(command))


def ensemble_of(given: Mapping[str, Any]) -> Ensemble:
    """The ensemble that the typed options select: that of `--connect`, otherwise that of the inventory. Raises `BadInput`."""
    connect: Connect | None = given.get("connect")
    if connect:
        return connect.ensemble(given["timeout_s"])
    inventory = inventory_of(given)
    return surroundings().ensemble(inventory, given["timeout_s"], given.get("templates"), given.get("playbooks"))


def inventory_of(given: Mapping[str, Any], *, check_passwords: bool = True) -> Inventory:
    """The inventory that the options, the environment, the configuration file or a lab select. Raises `BadInput`."""
    read = surroundings().inventory(partial(_read_selected, given, check_passwords=check_passwords))
    if (known := account()) is not None:
        known.ensemble = read.ensemble
    return read


def _read_selected(given: Mapping[str, Any], *, check_passwords: bool) -> Inventory:
    from zkprov.inventory.read import read_inventory

    group = _named_ensemble(given["ensemble"])
    if group is None and _explicit_inventory(given["inventory"]) is None:
        # that group belongs to the inventory of the same file
        group = configured_value(click.get_current_context(), "ensemble")
    with naming_origin(given["inventory"]):
        return read_inventory(inventory_path(given["inventory"], group), group, check_passwords=check_passwords)


@contextmanager
def naming_origin(typed: str | None) -> Iterator[None]:
    """Add to the error about a missing inventory where its path comes from, unless it was typed."""
    try:
        yield
    except BadInput as error:
        ctx = click.get_current_context()
        is_typed = typed or (ctx.find_root().obj or {}).get("inventory")
        if is_typed or not error.place or os.path.exists(error.place):  # noqa: PTH110 — Path raises for a long name
            raise
        if variable := os.environ.get("ZKPROV_INVENTORY"):
            path = variable
            origin = "ZKPROV_INVENTORY"
        else:
            path = configured_value(ctx, "inventory") or ""
            origin = f"the configuration file {path_in_use(ctx)}"
        if error.place in sources_of(path):
            error.remedy = f"the path comes from {origin}; correct it there, or use -i"
        raise


def _named_ensemble(typed: str | None) -> str | None:
    """The group that the operator has named; None if there is none. Raises `BadInput`."""
    from zkprov.system.environment import chosen

    before = click.get_current_context().find_root().obj or {}
    return typed or before.get("ensemble") or chosen(os.environ, "ZKPROV_ENSEMBLE")


def named_inventory(typed: str | None) -> str | None:
    """The sources that the operator has named, in one text; None leaves the choice to the labs. Raises `BadInput`."""
    if explicit := _explicit_inventory(typed):
        return explicit
    ctx = click.get_current_context()
    configured = configured_value(ctx, "inventory")
    if configured and _changes_ensemble(ctx):
        _refuse_beside_labs(configured, configured_value(ctx, "ensemble"))
    return configured


def _explicit_inventory(typed: str | None) -> str | None:
    """The sources of `-i` or of the environment. Raises `BadInput`."""
    from zkprov.system.environment import chosen

    before = click.get_current_context().find_root().obj or {}
    paths = [path for path in (before.get("inventory"), typed) if path]
    return joined_sources(paths) or chosen(os.environ, "ZKPROV_INVENTORY")


def _changes_ensemble(ctx: click.Context) -> bool:
    """Whether the command may write to the ensemble or its hosts. A new command counts as one that does."""
    words: list[str] = []
    while ctx.parent is not None:
        words.insert(0, ctx.command.name or "")
        ctx = ctx.parent
    return words[0] not in (*SECTIONS[LOOKING], "plan", "lab") and " ".join(words) not in ONLY_READ


def _refuse_beside_labs(configured: str, group: str | None) -> None:
    """Raises `BadInput` while a lab runs. A command that was meant as a rehearsal must not change production."""
    from zkprov.lab.fleet import running_labs

    labs = running_labs()
    if not labs or set(sources_of(configured)) <= set(labs.values()):
        return
    ways = [f"add {inventory_options(path)}  # for the lab {name}" for name, path in labs.items()]
    own = inventory_options(configured) + (shell_command(" -E {:text}", group) if group else "")
    ways.append(f"add {own}  # for the inventory of that file")
    raise BadInput("a lab is running, but the configuration file names an inventory", remedy="\n".join(ways))


def has_default_target() -> bool:
    """Whether a command without `-i` and `-E` gets an inventory or an ensemble from the operator's settings."""
    try:
        return bool(named_inventory(None) or _named_ensemble(None))
    except BadInput:
        return True


def inventory_path(typed: str | None, group: str | None = None) -> str:
    """The sources for one ensemble, in one text. Among several labs, `group` selects one. Raises `BadInput`."""
    from zkprov.lab.fleet import chosen_lab, default_lab, labs_in

    options = {param.name for param in click.get_current_context().command.params}
    has_all = "fleet_all" in options
    if path := named_inventory(typed):
        labs = labs_in(path)
        return chosen_lab(labs, group, has_all=has_all) if labs else path
    if lab := default_lab(group, has_all=has_all):
        return lab
    own = "-i INVENTORY or --connect HOST:2181" if "connect" in options else "-i INVENTORY"
    ways = (
        f"add {own}",
        "or name the inventory once, in ZKPROV_INVENTORY or in zkprov.toml",
        "or start a test ensemble: zkprov lab up",
    )
    raise NoEnsemble("no ensemble is selected", remedy="\n".join(ways))


def endpoints_of(text: str) -> tuple[HostPort, ...]:
    """The servers of a ZooKeeper connect string, or of a list with one server on each line. Raises `BadInput`.

    A chroot at the end (`/kafka`) is ignored, because zkprov looks at the whole ensemble.
    """
    from zkprov.model.cluster.server import HostPort
    from zkprov.model.limits import CONNECT

    servers, slash, chroot = text.strip().partition("/")
    remedy = "write e.g. zk1:2181,zk2:2181, and an IPv6 address in brackets"
    if slash and re.search(r"[,\s]", chroot):
        remedy = "write the chroot once, after the last server"
        raise BadInput(f"not a chroot: {slash + chroot!r:.100}", place="--connect", remedy=remedy)
    found = []
    for entry in filter(None, re.split(r"[,\s]+", servers)):
        match = re.fullmatch(r"(?:\[([^\[\]]+)\]|([^:\[\]]+))(?::([0-9]{1,5}))?", entry)
        try:
            found.append(HostPort(match[1] or match[2], int(match[3] or 2181)) if match else HostPort("", 0))
        except ValueError:
            raise BadInput(f"not host:port: {entry!r}", place="--connect", remedy=remedy) from None
    if not found:
        raise BadInput(f"no server in {text!r:.100}", place="--connect", remedy=remedy)
    CONNECT.check(len(set(found)), "--connect")
    return tuple(dict.fromkeys(found))
