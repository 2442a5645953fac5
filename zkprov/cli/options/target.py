"""The options that select an ensemble: an inventory, servers after `--connect`, or the running lab."""

from __future__ import annotations

import contextlib
import os
import re
from collections.abc import Callable
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple, cast

import click

from zkprov.cli.common.arguments import arguments_from
from zkprov.cli.common.suggested import F, remember_joined, remember_source, sources_option, target_option
from zkprov.cli.common.surroundings import surroundings
from zkprov.cli.options.duration_types import Duration
from zkprov.cli.options.statefulset import selected_statefulset
from zkprov.cli.options.sudo import sudo_option
from zkprov.model.errors import BadInput

if TYPE_CHECKING:
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.model.cluster.server import HostPort
    from zkprov.model.security.tls_mode import ClientFiles

FILE = click.Path(dir_okay=False)
FOLDER = click.Path(exists=True, file_okay=False, path_type=Path)
OVERRIDING = "that override the shipped ones"
_ENDPOINT = re.compile(r"(?:\[(?P<ipv6>[^\[\]]+)\]|(?P<host>[^:\[\]]+))(?::(?P<port>[0-9]{1,5}))?")
_ENDPOINT_REMEDY = "write e.g. zk1:2181,zk2:2181, and an IPv6 address in brackets"


inventory_option = sources_option(
    "Ansible inventory; repeatable. [env: ZKPROV_INVENTORY] "
    "[default: from the configuration file, the running lab, or ansible.cfg]"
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


class InventoryOptions(NamedTuple):
    """`-i` and `-E` after the command. `inventory`: all its sources, in one text."""

    inventory: str | None = None
    ensemble: str | None = None


class TargetOptions(NamedTuple):
    """Which ensemble a command acts on, how long its servers may take to answer, and the sources of their files."""

    selection: InventoryOptions
    timeout_s: float
    connect: Connect | None = None
    templates: Path | None = None
    playbooks: Path | None = None


def target_options(*, connect: bool = False) -> Callable[[F], F]:
    """`-i`, `-E`, `-K` and `--timeout`. `connect`: also `--connect`, for commands that only look."""

    def add(command: F) -> F:
        command = inventory_option(ensemble_option(sudo_option(timeout_option(command))))
        return connect_options(command) if connect else command

    return add


class Connect(NamedTuple):
    """The servers after `--connect`, the files for TLS, and the SASL user (empty if none) with the file of its password."""

    endpoints: str
    files: ClientFiles | None
    sasl_user: str = ""
    password_file: str = ""
    kerberos_service: str = ""

    def ensemble(self, timeout_s: float) -> Ensemble:
        """The ensemble of these servers and of the members that they name. Raises `BadInput`."""
        from zkprov.inventory.sasl_users import kerberos_of_option, sasl_of_options

        endpoints = endpoints_of(self.endpoints)
        sasl = sasl_of_options(self.sasl_user, self.password_file) if self.sasl_user else None
        kerberos = kerberos_of_option(self.kerberos_service) if self.kerberos_service else None
        return surroundings().connected(endpoints, timeout_s, self.files, sasl or kerberos)


class ConnectOptions(NamedTuple):
    """The values of `connect_options`, as they were typed."""

    connect: str | None
    ca_file: str | None
    cert_file: str | None
    key_file: str | None
    sasl_user: str | None
    sasl_password_file: str | None
    kerberos_service: str | None

    def checked(self) -> Connect | None:
        """None without `--connect`. Raises `UsageError` for an option that needs another one."""
        if self.connect:
            return Connect(self.connect, *self.login())
        if selected_statefulset():
            return None
        self._tls_files()
        if self.ca_file:
            raise click.UsageError("--ca-file needs --connect; for an inventory, set zkprov_ca_file in it")
        if self.sasl_user or self.sasl_password_file:
            raise click.UsageError("--sasl-user needs --connect; for an inventory, set zkprov_client_sasl in it")
        if self.kerberos_service:
            raise click.UsageError("--kerberos-service needs --connect; for an inventory, set zkprov_kerberos_service")
        return None

    def login(self) -> tuple[ClientFiles | None, str, str, str]:
        """The files for TLS, the SASL user, its password file and the Kerberos service. Raises `UsageError`."""
        files = self._tls_files()
        if self.kerberos_service:
            if self.sasl_user or self.sasl_password_file:
                raise click.UsageError("--kerberos-service logs in with your ticket, so it takes no user or password")
            return files, "", "", self.kerberos_service
        user = self.sasl_user or os.environ.get("ZKPROV_SASL_USER") or ""
        if self.sasl_password_file and not user:
            raise click.UsageError("--sasl-password-file needs --sasl-user")
        return files, user, self.sasl_password_file or "", ""

    def _tls_files(self) -> ClientFiles | None:
        from zkprov.model.security.tls_mode import ClientFiles

        has_half_a_key_pair = (self.cert_file is None) != (self.key_file is None)
        if has_half_a_key_pair or (self.cert_file and not self.ca_file):
            raise click.UsageError("--cert-file and --key-file need each other, and --ca-file")
        if not self.ca_file:
            return None
        return ClientFiles(self.ca_file, self.cert_file or "", self.key_file or "")


def connect_options(command: F) -> F:
    """Add `--connect` with its files and user. The command gets them as `connect`, a `Connect` or None."""

    @click.option(
        "--connect",
        multiple=True,
        callback=remember_joined,
        metavar="HOST:PORT,…",
        help="Ask these servers, and the members that they name, without an inventory.",
    )
    @target_option(
        "--ca-file", type=FILE, help="Use TLS with --connect or --statefulset, and trust these CA certificates (PEM)."
    )
    @target_option("--cert-file", type=FILE, help="Client certificate (PEM), if the servers require one.")
    @target_option("--key-file", type=FILE, help="Private key of --cert-file, readable only by its owner.")
    @target_option(
        "--sasl-user",
        metavar="NAME",
        help="SASL user name for --connect or --statefulset. [env: ZKPROV_SASL_USER]",
    )
    @target_option(
        "--sasl-password-file",
        type=FILE,
        help="File with the password of --sasl-user, readable only by its owner. Or set ZKPROV_SASL_PASSWORD.",
    )
    @target_option(
        "--kerberos-service",
        metavar="PRINCIPAL",
        help="With --connect or --statefulset: log in with your Kerberos ticket to this principal, like zookeeper/_HOST.",
    )
    @wraps(command)
    def with_connect(**values: object) -> object:
        values["connect"] = arguments_from(ConnectOptions, values).checked()
        return command(**values)

    return cast(F, with_connect)


def templates_option(what: str = OVERRIDING) -> Callable[[F], F]:
    return click.option("--templates", type=FOLDER, callback=remember_source, help=f"Folder of templates {what}.")


def playbooks_option(what: str = OVERRIDING) -> Callable[[F], F]:
    return click.option(
        "--playbooks", type=FOLDER, callback=remember_source, help=f"Folder of playbooks and hooks {what}."
    )


def source_options(what: str = OVERRIDING) -> Callable[[F], F]:
    """`--templates` and `--playbooks`, the sources of the files on hosts. `what`: the end of their help."""
    return lambda command: templates_option(what)(playbooks_option(what)(command))


def endpoints_of(text: str) -> tuple[HostPort, ...]:
    """The servers of a ZooKeeper connect string, or of a list with one server on each line. Raises `BadInput`.

    A chroot at the end (`/kafka`) is ignored, because zkprov looks at the whole ensemble.
    """
    from zkprov.model.limits import CONNECT

    servers, slash, chroot = text.strip().partition("/")
    if slash and re.search(r"[,\s]", chroot):
        remedy = "write the chroot once, after the last server"
        raise BadInput(f"not a chroot: {slash + chroot!r:.100}", place="--connect", remedy=remedy)

    endpoints = [_parse_endpoint(entry) for entry in re.split(r"[,\s]+", servers) if entry]
    if not endpoints:
        raise BadInput(f"no server in {text!r:.100}", place="--connect", remedy=_ENDPOINT_REMEDY)
    CONNECT.check(len(set(endpoints)), "--connect")
    return tuple(dict.fromkeys(endpoints))


def _parse_endpoint(entry: str) -> HostPort:
    """Raises `BadInput`."""
    from zkprov.model.cluster.server import HostPort

    if match := _ENDPOINT.fullmatch(entry):
        with contextlib.suppress(ValueError):
            return HostPort(match["ipv6"] or match["host"], int(match["port"] or 2181))
    raise BadInput(f"not host:port: {entry!r}", place="--connect", remedy=_ENDPOINT_REMEDY)
