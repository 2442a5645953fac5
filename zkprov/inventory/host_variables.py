"""Turns the `zkprov_*` variables of one host into an `InventoryHost`."""

from __future__ import annotations

import difflib
import re
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Any

from zkprov.inventory.ssh_access import access_of
from zkprov.inventory.text_values import structured, truth_of, unquoted
from zkprov.inventory.validators import READERS, REMEDIES, address_of, checked_name, is_host_name
from zkprov.model.config.jaas import LOGIN_CONFIG
from zkprov.model.errors import BadInput, BadInputs
from zkprov.model.inventory.connection_kinds import KNOWN_NAMES, ConnectionKind, connection_kind
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.tls_mode import TlsMode
from zkprov.model.text.saved_text import odd_character

_CONNECTION_NAME = re.compile(r"[A-Za-z0-9_.]{1,100}")
MAX_TOLD = 50
PREFIX = "zkprov_"
DECRYPTED = "decrypted by Ansible"
"""Key among a host's variables: the names of those that have a `!vault` value."""

FIELDS = {f"{PREFIX}{field}": field for field in READERS}
"""Every variable of a host, and the field of `InventoryHost` that it sets."""

# Only the playbooks read these.
_OF_PLAYBOOKS = ("zkprov_archive_keyring", "zkprov_java_package", "zkprov_stop_timeout")
# These belong to the group, not to a host.
_OF_GROUP = (
    "zkprov_auth_file",
    "zkprov_super_password",
    "zkprov_lab",
    "zkprov_ensemble",
    "zkprov_canary",
    "zkprov_dependents",
    "zkprov_ca_file",
    "zkprov_cert_file",
    "zkprov_key_file",
    "zkprov_quorum_sasl_password",
    "zkprov_quorum_sasl_password_file",
    "zkprov_sasl_password",
    "zkprov_sasl_password_file",
)
VARIABLES = frozenset({*FIELDS, *_OF_PLAYBOOKS, *_OF_GROUP})

_COMMANDS = ("start_command", "stop_command", "is_active_command")
_STRUCTURED = ("settings", "kept_settings", "releases", "jvm_flags", "classpath", "other_servers", "further_addresses")
_MAY_BE_EMPTY = (*_COMMANDS, "jvm_flags", "classpath", "client_host", "admin_address", "admin_port")


def _read(field: str, value: object) -> Any:
    """The variable's value for that field, also if Ansible passes it as text. Raises ValueError."""
    if field in _STRUCTURED:
        value = structured(value)
    if field not in (*_COMMANDS, "jvm_flags"):  # in commands, quotes have a meaning
        value = unquoted(value)
    if value == "" and field not in _MAY_BE_EMPTY:
        raise ValueError("is empty")
    return READERS[field](value)


def problem_with(variable: str, variables: Mapping[str, Any], error: ValueError) -> str:
    """The text of the error, without the value that it quotes if the variable has a vaulted part."""
    if variable not in variables.get(DECRYPTED, ()):
        return str(error)
    return re.sub(r"""['"].*""", "(a vaulted value)", str(error), count=1)


def flag_of(variables: Mapping[str, Any], variable: str, place: str) -> bool:
    """Whether a variable without a field is true. If it is not set, it is false. Raises `BadInput`."""
    value = variables.get(variable)
    try:
        return value is not None and truth_of(value)
    except ValueError as error:
        raise BadInput(f"{variable}: {error}", place=place, remedy="write true or false") from None


def unknown_connections(hosts: Iterable[Mapping[str, Any]]) -> list[str]:
    """The connections in these variables for which only Ansible can tell whether they exist."""
    given = (variables.get("ansible_connection") for variables in hosts)
    names = {name for name in given if isinstance(name, str) and _CONNECTION_NAME.fullmatch(name)}
    return sorted(name for name in names if connection_kind(name) is ConnectionKind.UNKNOWN)


def host_of(name: str, variables: Mapping[str, Any], path: str, plugins: Collection[str] = ()) -> InventoryHost:
    """The host, with defaults for variables that are not set. Raises `BadInput`.

    `plugins`: those of the `unknown_connections` that exist.
    """
    place = f"{path}: {checked_name(name) or repr(name.partition('=')[0])[:80]}"
    if not is_host_name(name):
        what = f"not a host name: it has {odd}" if (odd := odd_character(name)) else "not a host name"
        raise BadInput(what, place=place, remedy="use letters, digits, hyphens and dots, or an IP address")
    fields: dict[str, Any] = {}
    wrong: list[BadInput] = []
    for variable, field in FIELDS.items():
        value = variables.get(variable)
        if value is None:
            continue
        try:
            fields[field] = _read(field, value)
        except ValueError as error:
            what = f"{variable}: {problem_with(variable, variables, error)}"
            wrong.append(BadInput(what, place=place, remedy=REMEDIES.get(field, "")))
    if "address" not in fields and "zkprov_address" not in variables:
        try:
            fields["address"] = address_of(variables.get("ansible_host", name))
        except ValueError as error:
            wrong.append(BadInput(f"ansible_host: {error}", place=place, remedy=REMEDIES["address"]))
    if "data_dir" in fields:
        fields.setdefault("data_log_dir", fields["data_dir"])
    commands = [c for c in ("start_command", "stop_command", "is_active_command") if variables.get(f"zkprov_{c}")]
    if 0 < len(commands) < 3:
        what = f"zkprov_{commands[0]} is set, but not all three commands"
        remedy = "set all of zkprov_start_command, zkprov_stop_command and zkprov_is_active_command, or none"
        wrong.append(BadInput(what, place=place, remedy=remedy))
    try:
        connection = _connection(variables.get("ansible_connection", "ssh"), place, plugins)
    except BadInput as unknown:
        # what else is right depends on the connection
        raise_all([*wrong, unknown])
        raise
    if connection != "local" and not any("ansible_host" in one.problem for one in wrong):
        try:
            fields["access"] = access_of(name, variables)
        except ValueError as error:
            wrong.append(BadInput(str(error), place=place, remedy="correct it, or set the option in ~/.ssh/config"))
    wrong += _releases(place, fields, local=connection == "local")
    if not wrong:
        wrong += [*_tls(place, fields), *_sasl(place, fields)]
    raise_all(wrong)
    host = InventoryHost(name=name, connection=connection, **fields)
    if inside := next((f for f in (host.config_dir, host.data_dir, host.data_log_dir) if _within(host.backups, f)), ""):
        what = f"zkprov_backup_dir: {host.backups} is inside {inside}, and would be moved aside with it"
        raise BadInput(what, place=place, remedy="name a folder outside it, or on another disk")
    if _within(host.config_file, host.config_dir) and host.config_file != f"{host.config_dir}/zoo.cfg":
        what = f"zkprov_config_file is inside zkprov_config_dir, so a removal would move all of {host.config_dir} aside"
        raise BadInput(what, place=place, remedy=f"set zkprov_config_dir: {host.own_config_dir}")
    return host


def _connection(value: object, place: str, plugins: Collection[str]) -> str:
    """The name of the connection; `local` for each name of that one. Raises `BadInput`."""
    if not isinstance(value, str) or not _CONNECTION_NAME.fullmatch(value):
        raise BadInput("ansible_connection is not the name of a connection", place=place, remedy="write local or ssh")
    kind = connection_kind(value)
    if kind is ConnectionKind.UNKNOWN and value not in plugins:
        near = difflib.get_close_matches(value.lower(), sorted(KNOWN_NAMES), n=1)
        own = "write local or ssh, or add its folder to connection_plugins in ansible.cfg"
        remedy = f"did you mean {near[0]}?" if near else own
        raise BadInput(f"ansible_connection: there is no connection {value!r}", place=place, remedy=remedy)
    return "local" if kind is ConnectionKind.LOCAL else value


def _within(path: str, folder: str) -> bool:
    return path == folder or path.startswith(f"{folder}/")


def _releases(place: str, fields: Mapping[str, Any], *, local: bool) -> Iterator[BadInput]:
    """On this machine, a release is run from its classpath. On any other host, it is installed from an archive."""
    needed, remedy = ("classpath", "name its jars") if local else ("archive", "name the archive, with its sha512")
    for release, source in fields.get("releases", {}).items():
        other = "archive" if local else "classpath"
        if getattr(source, other):
            where = "on this machine" if local else "on a remote host"
            what = f"zkprov_releases: {other} of {release} has no effect {where}"
            yield BadInput(what, place=place, remedy=f"{remedy} instead")
        elif not getattr(source, needed):
            yield BadInput(f"zkprov_releases: {release} has no {needed}", place=place, remedy=remedy)


def _tls(place: str, fields: Mapping[str, Any]) -> Iterator[BadInput]:
    """Check what TLS needs, and settings that have no effect without it."""
    posture: TlsMode = fields.get("posture", TlsMode.PLAIN)
    stores = [f"zkprov_{s}" for s in ("key_store", "trust_store") if bool(fields.get(s)) != posture.quorum]
    if stores and posture.quorum:
        remedy = f"name the PEM {'files' if len(stores) > 1 else 'file'} on the host with {' and '.join(stores)}"
        yield BadInput(f"zkprov_posture {posture} needs {' and '.join(stores)}", place=place, remedy=remedy)
    elif stores:
        yield BadInput(
            f"{_are_set(stores)}, but zkprov_posture is plain", place=place, remedy="set zkprov_posture: tls"
        )
    sasl = bool(fields.get("client_sasl"))
    counts = {"super_dn": posture.has_secure_port, "enforce_auth": posture.clients or sasl}
    alone = [f"zkprov_{name}" for name, has_effect in counts.items() if fields.get(name) and not has_effect]
    if alone:
        remedy = f"set zkprov_posture: tls, or remove {' and '.join(alone)}"
        what = (
            "clients do not use TLS"
            if sasl or "zkprov_enforce_auth" not in alone
            else "clients use neither TLS nor SASL"
        )
        yield BadInput(f"{_are_set(alone)}, but {what}", place=place, remedy=remedy)


def _sasl(place: str, fields: Mapping[str, Any]) -> Iterator[BadInput]:
    """Check settings that contradict SASL, and those that have no effect without it."""
    flags = [f for f in fields.get("jvm_flags", ()) if f.startswith(f"-D{LOGIN_CONFIG}")]
    on = [f"zkprov_{s}" for s in ("quorum_sasl", "client_sasl") if fields.get(s)]
    if flags and on:
        remedy = f"remove -D{LOGIN_CONFIG} from zkprov_jvm_flags, or remove {' and '.join(on)}"
        yield BadInput(f"{_are_set(on)}, but zkprov_jvm_flags names another JAAS file", place=place, remedy=remedy)
    needs = {"quorum_sasl": ("quorum_sasl_user",), "client_sasl": ("sasl_user", "sasl_super", "sasl_users")}
    for switch, others in needs.items():
        alone = [f"zkprov_{o}" for o in others if o in fields]
        if alone and not fields.get(switch):
            yield BadInput(
                f"{_are_set(alone)}, but zkprov_{switch} is not",
                place=place,
                remedy=f"set zkprov_{switch}: true",
            )
    if fields.get("sasl_user", "zkprov") in fields.get("sasl_users", ()):
        what = "zkprov_sasl_user is also in zkprov_sasl_users"
        yield BadInput(what, place=place, remedy="give zkprov a user of its own")


def _are_set(variables: Sequence[str]) -> str:
    return f"{' and '.join(variables)} {'is' if len(variables) == 1 else 'are'} set"


def raise_all(wrong: Sequence[BadInput]) -> None:
    """Raise one problem as it is, and several as one `BadInputs` that lists them."""
    if len(wrong) == 1:
        raise wrong[0]
    if wrong:
        shown = [f"{one}" + (f" ({one.remedy})" if one.remedy else "") for one in wrong[:MAX_TOLD]]
        more = [f"and {len(wrong) - MAX_TOLD} more"] if len(wrong) > MAX_TOLD else []
        what = "\n  ".join([f"{len(wrong)} errors in the inventory:", *shown, *more])
        raise BadInputs(what, wrong)
