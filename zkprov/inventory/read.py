"""Reads Ansible inventories, and checks that no value can damage a configuration file or a command line."""

from __future__ import annotations

import difflib
import hashlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any

import msgspec

from zkprov import limited_read
from zkprov.inventory.ansible import PASSWORD, QUORUM_SASL, SASL, SASL_USERS, Listing, known_connections, listing
from zkprov.inventory.dependents import dependents_of
from zkprov.inventory.findings import blocking, possible_cause, warn_of_skipped
from zkprov.inventory.host_variables import PREFIX, VARIABLES, flag_of, host_of, raise_all, unknown_connections
from zkprov.inventory.ssh_access import access_of, digested
from zkprov.inventory.templated_values import with_values
from zkprov.inventory.text_values import unquoted
from zkprov.inventory.validators import checked_name
from zkprov.model.config.jaas import unfit
from zkprov.model.errors import BadInput, BadInputs
from zkprov.model.inventory.dependents import Watch
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.limits import PASSWORD_FILE
from zkprov.model.security.tls_mode import ClientFiles
from zkprov.model.text.saved_text import decoded, odd_character
from zkprov.model.text.shell import shell_command

_SECURITY = ("posture", "super_dn", "enforce_auth")
_SASL = ("quorum_sasl", "quorum_sasl_user", "client_sasl", "sasl_user", "sasl_super")


def read_inventory(path: str, ensemble: str | None = None, *, check_passwords: bool = True) -> Inventory:
    """The hosts of one ensemble: the group `ensemble` of the inventory at `path`, or its only group with hosts.

    `check_passwords`: whether the files with passwords must be readable now, and not only when they are needed.
    Raises `BadInput` for everything that is wrong.
    """
    found = listing(path)
    rendered = with_values(found, found.groups[_group(found, path, ensemble)], path)
    return inventory_of(rendered, path, ensemble, check_passwords=check_passwords)


def inventory_of(found: Listing, path: str, ensemble: str | None, *, check_passwords: bool = True) -> Inventory:
    """Like `read_inventory`, from Ansible's answer."""
    group = _group(found, path, ensemble)
    names = found.groups[group]
    variables = {name: found.variables.get(name, {}) for name in names}
    unknown = unknown_connections(variables.values())
    plugins = known_connections(unknown, path) if unknown else []
    hosts: list[InventoryHost] = []
    wrong: list[BadInput] = []
    for name in names:
        wrong += _unknown(path, name, variables[name])
        try:
            hosts.append(host_of(name, variables[name], path, plugins))
        except BadInputs as several:
            wrong += several.each
        except BadInput as one:
            wrong.append(one)
    config_files = _config_files(found)
    digested_hosts = [_with_neighbours(_as_written(host, variables[host.name]), config_files) for host in hosts]
    hosts = [_with_neighbours(host, config_files) for host in hosts]
    wrong += _clashes(path, hosts)
    wrong += _postures(path, hosts)
    wrong += _passwords_differ(path, variables)
    raise_all(wrong)

    def host_with(variable: str) -> str:
        return next((name for name in names if variables[name].get(variable) is not None), "")

    def password_file(variable: str, read: Callable[[str, str], object]) -> str | None:
        file = _group_file(path, variables, variable)
        if file and check_passwords:
            read(file, variable)
        return file

    password_files = {v: password_file(f"{v}_file", read_password) for v in (QUORUM_SASL, SASL)}
    files = {v: _group_file(path, variables, v) for v in ("zkprov_ca_file", "zkprov_cert_file", "zkprov_key_file")}
    tls_files = _tls_files(path, hosts, *files.values())
    systems = dependents_of(path, variables)
    return Inventory(
        ensemble=group,
        path=path,
        hosts=tuple(hosts),
        digest=_digest(group, digested_hosts, variables),
        public_digest=_digest(group, [host.public for host in digested_hosts], variables),
        auth_file=password_file("zkprov_auth_file", lambda file, _: read_auth(file)),
        client_files=tls_files if any(host.posture.clients for host in hosts) else None,
        admin_files=tls_files,
        super_password=host_with(PASSWORD),
        passwords={v: host for v in (QUORUM_SASL, SASL, SASL_USERS) if (host := host_with(v))},
        password_files={v: file for v, file in password_files.items() if file},
        dependents=tuple(system for system in systems if system.watch is not Watch.OFF),
        unwatched=tuple(system for system in systems if system.watch is Watch.OFF),
        lab=bool(names) and all(flag_of(variables[name], "zkprov_lab", f"{path}: {name}") for name in names),
    )


def _as_written(host: InventoryHost, variables: Mapping[str, Any]) -> InventoryHost:
    """The host for the digest. In saved plans, another name of `local` counts like that of a remote connection."""
    written = variables.get("ansible_connection", host.connection)
    if written == host.connection:
        return host
    try:
        return msgspec.structs.replace(host, connection=written, access=access_of(host.name, variables))
    except ValueError:
        return host


def _digest(group: str, hosts: Sequence[InventoryHost], variables: Mapping[str, Mapping[str, Any]]) -> str:
    """A hash that changes when the inventory says something else; see `ssh_access.digested`."""
    said = [
        {**msgspec.to_builtins(host), "access": digested(host.name, variables[host.name]) if host.access else None}
        for host in hosts
    ]
    # saved plans have digests without these fields
    later = ("config_file", "kept_settings")
    said = [{field: value for field, value in one.items() if value or field not in later} for one in said]
    for one in said:
        if one["further_addresses"] is None:
            del one["further_addresses"]
    return hashlib.sha256(msgspec.json.encode((group, said), order="sorted")).hexdigest()


def read_auth(path: str) -> tuple[str, str]:
    """(scheme, credential) from an auth file with the line `digest:user:password`. Raises `BadInput` without it."""
    text = _read_private(path, "the auth file", "cannot read the auth file", "zkprov_auth_file").strip()
    scheme, _, credential = text.partition(":")
    if "\n" in text or not scheme.isalnum() or not credential:
        raise BadInput("not an auth file", place=path, remedy="write one line in it: digest:USER:PASSWORD")
    return scheme, credential


def read_password(path: str, variable: str) -> str:
    """The single line of a file that only its owner can read. Raises `BadInput` without its content."""
    lines = _read_private(path, variable, f"{variable} cannot be read", variable).split("\n")
    text = "\n".join(line for line in lines if line.strip())
    if odd := odd_character(text):
        raise BadInput(f"{variable}: not a password: it has {odd}", place=path, remedy="type it again")
    if why := unfit(text):
        raise BadInput(f"{variable}: not a password: {why}", place=path, remedy="write one line of text in it")
    return text


def _read_private(path: str, name: str, unreadable: str, variable: str) -> str:
    """The text of a file. Raises `BadInput` if others can read it. `name`, `unreadable`: for the errors."""
    try:
        mode = Path(path).stat().st_mode
        content = limited_read.read_bytes(path, PASSWORD_FILE)
    except OSError as error:
        raise BadInput(f"{unreadable}: {error.strerror}", place=path, remedy=f"correct {variable}") from None
    if mode & 0o077:
        what = f"others can read {name} (mode {mode & 0o777:04o})"
        raise BadInput(what, place=path, remedy=shell_command("chmod 600 {}", str(path)))
    return decoded(content, path).replace("\r\n", "\n").replace("\r", "\n")


def _group(found: Listing, path: str, ensemble: str | None) -> str:
    """The ensemble's group. Raises `BadInput` without it, and if Ansible has skipped or misread one of its files."""
    try:
        group = _chosen_group(found, path, ensemble)
    except BadInput as missing:
        is_ambiguous = ensemble is None and any(found.groups.values())
        if not is_ambiguous and (cause := possible_cause(found.findings, ensemble)):
            raise_all([cause.error, missing])
        raise
    if finding := blocking(found.findings, group, found.groups, found.children):
        raise finding.error
    warn_of_skipped(found.findings)
    return group


def _chosen_group(found: Listing, path: str, ensemble: str | None) -> str:
    filled = {group: hosts for group, hosts in found.groups.items() if hosts}
    named = [group for group in filled if group not in ("all", "ungrouped")]
    if ensemble is None:
        candidates = named or [group for group in filled if group == "ungrouped"]
        if not candidates:
            raise BadInput("the inventory has no hosts", place=path, remedy="list the ensemble's hosts in a group")
        if len(candidates) > 1:
            raise BadInput(
                f"several groups have hosts: {', '.join(sorted(candidates))}",
                place=path,
                remedy=f"name the group of the ensemble: -E {sorted(candidates)[0]}",
            )
        return candidates[0]
    if ensemble not in found.groups:
        raise BadInput(
            f"there is no group {ensemble!r}; the groups are: {', '.join(sorted(named)) or 'none'}",
            place=path,
            remedy=_did_you_mean(ensemble, named) or "name one of its groups with -E",
        )
    if ensemble not in filled:
        raise BadInput(f"the group {ensemble!r} has no hosts", place=path, remedy="list the ensemble's hosts in it")
    return ensemble


def _unknown(path: str, name: str, variables: Mapping[str, Any]) -> Iterator[BadInput]:
    for variable in variables:
        is_ours = variable.startswith(PREFIX) or variable.lower() in VARIABLES
        if is_ours and variable not in VARIABLES:
            yield BadInput(
                f"unknown variable {variable}",
                place=f"{path}: {name}",
                remedy=_did_you_mean(variable.lower(), VARIABLES) or 'see the docs, "Variables of the inventory"',
            )


def _did_you_mean(word: str, words: Iterable[str]) -> str:
    near = difflib.get_close_matches(word, list(words), n=1)
    return f"did you mean {near[0]}?" if near else ""


def _config_files(found: Listing) -> dict[str, list[tuple[str, str]]]:
    """Machine → the hosts on it, each with the paths that its zoo.cfg may have."""
    files: dict[str, list[tuple[str, str]]] = {}
    for name, variables in found.variables.items():
        of_machine = files.setdefault(str(variables.get("ansible_host", name)), [])
        # the values of other groups are neither checked nor decrypted
        if (folder := variables.get("zkprov_config_dir")) and isinstance(folder, str):
            of_machine.append((name, f"{folder.rstrip('/')}/zoo.cfg"))
        if (file := variables.get("zkprov_config_file")) and isinstance(file, str):
            of_machine.append((name, file))
    return files


def _with_neighbours(host: InventoryHost, known: Mapping[str, Sequence[tuple[str, str]]]) -> InventoryHost:
    """Add the servers that any group of the inventory has on the same machine, where they are expected."""
    place = host.access.host if host.access else ""
    files = [file for name, file in known.get(place, ()) if name != host.name]
    others = dict.fromkeys([*host.other_servers, *(f for f in files if checked_name(f.removesuffix("/zoo.cfg")))])
    return msgspec.structs.replace(host, other_servers=tuple(others)) if files else host


def _clashes(path: str, hosts: Sequence[InventoryHost]) -> Iterator[BadInput]:
    """Find hosts that share an id, an address and port, or a folder on one machine."""
    ids: dict[int, str] = {}
    ports: dict[tuple[str, int], str] = {}
    folders: dict[tuple[str, str], str] = {}
    for host in hosts:
        place = f"{path}: {host.name}"
        if host.id is not None and (other := ids.setdefault(host.id, host.name)) != host.name:
            yield BadInput(f"{other} has zkprov_id {host.id} too", place=place, remedy="give each host its own id")
        wanted = {
            "zkprov_client_port": host.client_port,
            "zkprov_quorum_port": host.quorum_port,
            "zkprov_election_port": host.election_port,
            "zkprov_admin_port": host.admin_port,
            "zkprov_secure_client_port": host.secure_client_port if host.posture.has_secure_port else None,
        }
        for variable, port in wanted.items():
            if port is None:
                continue
            here = f"{host.name}'s {variable}"
            other = ports.setdefault((host.address.lower(), port), here)
            if other != here:
                yield BadInput(
                    f"{variable} {port} at {host.address} is also {other}",
                    place=place,
                    remedy="give each its own address or port",
                )
        for further in host.server_addresses[1:]:
            here = f"{host.name}'s zkprov_further_addresses"
            for port in (further.quorum_port, further.election_port):
                if (other := ports.setdefault((further.host.lower(), port), here)) != here:
                    what = f"zkprov_further_addresses: port {port} at {further.host} is also {other}"
                    yield BadInput(what, place=place, remedy="give each its own address or port")
        machine = "this machine" if host.connection == "local" else host.address.lower()
        if host.config_file and (other := folders.setdefault((machine, host.config_file), host.name)) != host.name:
            remedy = "give each host its own zkprov_config_file"
            yield BadInput(f"{other} also uses {host.config_file} on {machine}", place=place, remedy=remedy)
        for folder in dict.fromkeys((host.config_dir, host.data_dir, host.data_log_dir, host.backups)):
            if (other := folders.setdefault((machine, folder), host.name)) != host.name:
                yield BadInput(
                    f"{other} also uses {folder} on {machine}",
                    place=place,
                    remedy="give each host its own zkprov_config_dir, zkprov_data_dir, zkprov_data_log_dir and zkprov_backup_dir",
                )


def _postures(path: str, hosts: Sequence[InventoryHost]) -> Iterator[BadInput]:
    """Find hosts whose security settings differ from the others'.

    A server with another TLS mode cannot talk to the others. One with another super user, or weaker rules, is a back
    door.
    """
    for host in hosts:
        first = hosts[0]
        for field in (*_SECURITY, *_SASL):
            own = getattr(host, field)
            usual = getattr(first, field)
            if own != usual:
                yield BadInput(
                    f"zkprov_{field} is {_value_text(own)}, but {_value_text(usual)} for {first.name}",
                    place=f"{path}: {host.name}",
                    remedy="set it once, for the whole group",
                )


def _passwords_differ(path: str, variables: Mapping[str, Mapping[str, Any]]) -> Iterator[BadInput]:
    """Find hosts with other passwords, which cannot talk to the others, or admit clients that these refuse."""
    for variable in (QUORUM_SASL, SASL, SASL_USERS):
        given = {name: values.get(variable) for name, values in variables.items()}
        first = next(iter(given), "")
        for name, value in given.items():
            if value != given[first]:
                what = f"{variable} differs from that of {first}"
                yield BadInput(what, place=f"{path}: {name}", remedy="set it once, for the whole group")


def _value_text(value: object) -> str:
    return str(value).lower() if isinstance(value, bool) else str(value) or "unset"


def _tls_files(
    path: str, hosts: Sequence[InventoryHost], ca: str | None, cert: str | None, key: str | None
) -> ClientFiles | None:
    needed = any(host.posture.clients for host in hosts)
    if needed and ca is None:
        remedy = "set zkprov_ca_file, and zkprov_cert_file with zkprov_key_file: files on this machine"
        raise BadInput("zkprov_ca_file is missing, which the servers' certificates need", place=path, remedy=remedy)
    if (cert is None) != (key is None):
        raise BadInput("one of zkprov_cert_file and zkprov_key_file is missing", place=path, remedy="set both or none")
    return ClientFiles(ca, cert or "", key or "") if ca else None


def _group_file(path: str, variables: Mapping[str, Mapping[str, Any]], variable: str) -> str | None:
    """A file on this machine that is set for the group, the same for all hosts; None if it is not set."""
    given = {name: unquoted(values[variable]) for name, values in variables.items() if values.get(variable)}
    if not given:
        return None
    name, file = next(iter(given.items()))
    place = f"{path}: {name}"
    if any(other != file for other in given.values()):
        raise BadInput(f"{variable} differs between hosts", place=path, remedy="set it once, for the whole group")
    if not isinstance(file, str) or not checked_name(file):
        raise BadInput(f"{variable} is not a path", place=place, remedy="write an absolute path")
    if not Path(file).is_absolute():
        raise BadInput(f"{variable} is a relative path", place=place, remedy="write an absolute path")
    return file
