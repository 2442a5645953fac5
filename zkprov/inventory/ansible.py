"""Runs `ansible-inventory --list`, within limits of time and memory. `cache.py` keeps its answers."""

from __future__ import annotations

import contextlib
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from typing import Any, NamedTuple

import msgspec

from zkprov import debug_log, limited_read
from zkprov.debug_log import Exchange, Shown
from zkprov.inventory.cache import CacheEntry, remove_clear_cache
from zkprov.inventory.findings import Finding
from zkprov.inventory.process_limits import wait_within_limits
from zkprov.inventory.search_settings import search_settings, settings_files
from zkprov.inventory.source_files import SourceFile, absolute_sources, source_files
from zkprov.inventory.ssh_access import OPTIONS
from zkprov.inventory.ssh_access import VARIABLES as ACCESS
from zkprov.model.errors import BadInput
from zkprov.model.limits import ANSIBLE_CFG
from zkprov.model.text.durations import duration_s
from zkprov.resources import resource_folder
from zkprov.system.environment import for_others

TIMEOUT = "ZKPROV_INVENTORY_TIMEOUT"
_TIMEOUT_S = 60.0
_FRESH_S = 10.0  # a vars plugin may give other values although no file has changed
PASSWORD = "zkprov_super_password"  # noqa: S105 — the variable's name
QUORUM_SASL = "zkprov_quorum_sasl_password"
SASL = "zkprov_sasl_password"
SASL_USERS = "zkprov_sasl_users"
BECOME_PASSWORDS = ("ansible_become_password", "ansible_become_pass", "ansible_sudo_pass")
"""The variables with the password for sudo. The last one that is set counts, as in Ansible."""
SECRETS = (PASSWORD, QUORUM_SASL, SASL, SASL_USERS, *BECOME_PASSWORDS)
VAULTED = "__ansible_vault"
"""The only key of the dictionary that stands for a `!vault` value in Ansible's answer."""
_UNSAFE = "__ansible_unsafe"
OPENINGS = ("{{", "{%", "{#")
"""How a template begins, anywhere in a text."""


class Listing(msgspec.Struct, frozen=True):
    """What Ansible says about an inventory.

    `groups`: group → its hosts, including those of its children. `variables`: host → the variables
    that zkprov reads. In place of the passwords of the super user and of sudo there is True. In place of SASL
    passwords there are numbers, which are equal for equal passwords; users with passwords are a
    list of (name, number). `children`: group → the groups in it, in the inventory's order.
    `settings`: see `ssh_access.effective`. `findings`: the faults in files, which may concern an ensemble.
    """

    groups: dict[str, tuple[str, ...]]
    variables: dict[str, dict[str, Any]]
    children: dict[str, tuple[str, ...]] = {}
    settings: dict[str, Any] = {}
    format: int = 1
    findings: tuple[Finding, ...] = ()


class _Remembered(NamedTuple):
    """An answer in the memory of this process. `entry`: the name of its `CacheEntry`. `at`: monotonic seconds."""

    entry: str
    at: float
    answer: Listing


_latest: dict[str, _Remembered] = {}


def listing(path: str, *, as_last_read: bool = False) -> Listing:
    """What Ansible reads from the sources in `path`; see `model/inventory/sources.py`.

    `as_last_read`: if no file has changed, the last answer will do, even an old one or that of a program.
    Raises `BadInput` if a source is missing, or if Ansible cannot read one.
    """
    remove_clear_cache()
    files = source_files(path)
    if debug_log.is_on():
        _log_files(files)
    settings_text = _settings_text()
    entry = CacheEntry(absolute_sources(path), files, settings_text)
    with contextlib.suppress(msgspec.MsgspecError):
        if kept := entry.recall():
            debug_log.note(path, "inventory", "unchanged, taken from the cache", shown=Shown.IF_CHANGED)
            return msgspec.json.decode(kept, type=Listing)
    if (latest := _latest.get(path)) and latest.entry == entry.name:
        is_fresh = time.monotonic() - latest.at < _FRESH_S and not any(file.is_dynamic for file in files)
        if as_last_read or is_fresh:
            return latest.answer

    from zkprov.inventory.file_faults import ignored_variables

    with ThreadPoolExecutor(1) as pool:
        settings = pool.submit(_settings, path)
        answer, findings = _ask(path)
    findings += ignored_variables(files, settings_text)
    found = msgspec.structs.replace(_parse(answer, path), settings=settings.result(), findings=tuple(findings))
    entry.keep(msgspec.json.encode(found), [_written(values) for values in found.variables.values()])
    _latest[path] = _Remembered(entry.name, time.monotonic(), found)
    return found


def _log_files(files: Sequence[SourceFile]) -> None:
    for file in files:
        if file.content:
            size = f"{len(file.content)} bytes" + (", vaulted" if file.is_vaulted else "")
            debug_log.note(file.path, "read for the inventory", size, shown=Shown.IF_CHANGED)


def _written(value: Any, variable: str = "") -> Any:
    """The parts of a host's variables that are in clear: without `!vault` values and what replaces passwords."""
    if variable == SASL_USERS and isinstance(value, list):
        return [pair[0] if isinstance(pair, tuple) else pair for pair in value]
    if variable in SECRETS and isinstance(value, int):
        return None
    if isinstance(value, list):
        return [_written(part) for part in value]
    if isinstance(value, dict):
        return None if VAULTED in value else {key: _written(part, key) for key, part in value.items()}
    return value


def password(path: str, host: str) -> str | None:
    """`zkprov_super_password` of one host. Ansible is asked each time, and the password is never stored."""
    found = _HostVars(path, host)
    return found.secret(PASSWORD, found.values.get(PASSWORD))


def sasl_passwords(path: str, host: str) -> tuple[dict[str, str], dict[str, str]]:
    """The SASL passwords of one host, as with `password`: variable → password, and `zkprov_sasl_users`."""
    found = _HostVars(path, host)
    single = {v: p for v in (QUORUM_SASL, SASL) if (p := found.secret(v, found.values.get(v))) is not None}
    users = found.rendered(SASL_USERS, found.values.get(SASL_USERS))
    if not isinstance(users, dict):
        return single, {}
    secrets = ((str(name), found.secret(f"{SASL_USERS}: {name}", value)) for name, value in users.items())
    return single, {name: secret for name, secret in secrets if secret is not None}


class _HostVars:
    """One host's variables, as Ansible has just reported them."""

    def __init__(self, path: str, host: str) -> None:
        self._path = path
        self._host = host
        self._answer, _ = _ask(path)
        self.values: dict[str, Any] = _document(self._answer, path).get("_meta", {}).get("hostvars", {}).get(host, {})

    def rendered(self, variable: str, value: Any) -> Any:
        from zkprov.inventory.templated_values import holds_template, rendered_secret, without_final_breaks

        if not holds_template(value):
            return value
        rendered = rendered_secret(_parse(self._answer, self._path), self._host, variable, self._path)
        return without_final_breaks(rendered, value)

    def secret(self, name: str, value: Any) -> str | None:
        """One line of text. Raises `BadInput`, whose text does not contain it."""
        if isinstance(value, dict) and isinstance(value.get(VAULTED), str):
            arguments = ["decrypt", "--output=-"]
            vaulted = value[VAULTED].encode()
            value = _run("ansible-vault", arguments, self._path, vaulted).decode(errors="replace").rstrip("\n")
        if name in SECRETS:
            value = self.rendered(name, value)
        if value is None:
            return None
        if not isinstance(value, str) or not value.isprintable() or not value or "{{" in value:
            remedy = "write one line of text, which may be vaulted"
            # INI files and YAML turn a password of digits into a number
            what = "a number, not a password: put it in quotes" if type(value) in (int, float) else "not a password"
            raise BadInput(f"{name} is {what}", place=f"{self._path}: {self._host}", remedy=remedy)
        return value


def _ask(path: str) -> tuple[bytes, list[Finding]]:
    """Ansible's answer, and the files that it has skipped or misread. Raises `BadInput`."""
    from zkprov.inventory.ansible_messages import failure, skipped_findings
    from zkprov.inventory.file_faults import check_files

    files = source_files(path)
    misread = check_files(files)
    ended = _attempt("ansible-inventory", [*inventory_arguments(path), "--list"], path)
    if ended.code != 0:
        raise failure(ended.said, files, path)
    groups = _document(ended.answer, path)
    children = {child for group in groups.values() for child in group.get("children", ())}
    return ended.answer, misread + skipped_findings(ended.said, files, path, sorted({*groups, *children}))


def known_connections(names: Sequence[str], path: str) -> list[str]:
    """Those of the connection plugins that Ansible finds, also in `connection_plugins` beside the inventory."""
    sources = [Path(source) for source in absolute_sources(path)]
    folders = [search_settings().playbook_folder.absolute(), *sources, *(source.parent for source in sources)]
    script = resource_folder("inventory/render_values") / "known_connections.py"
    given = msgspec.json.encode([str(folder) for folder in folders])
    answer = _run(Path(sys.executable).name, ["-P", str(script), *names], path, given)
    return msgspec.json.decode(answer, type=list[str])


def inventory_arguments(path: str) -> list[str]:
    """The arguments that give all sources to one of Ansible's commands."""
    return [f"--inventory={source}" for source in absolute_sources(path)]


def _settings(path: str) -> dict[str, Any]:
    """What ansible.cfg and the environment say about connections. Ansible needs 0.4 s, and is asked only for these."""
    if not _has_settings():
        return {}
    arguments = [
        "-P",
        str(resource_folder("inventory/render_values") / "connection_settings.py"),
        *(o for o in OPTIONS if o != "host"),
    ]
    return msgspec.json.decode(_run(Path(sys.executable).name, arguments, path), type=dict[str, Any])


def configured_become_password() -> str:
    """The password for sudo from ansible.cfg and the environment; empty if they have none. It is never stored."""
    if not _has_settings():
        return ""
    script = resource_folder("inventory/render_values") / "become_password.py"
    try:
        return msgspec.json.decode(_run(Path(sys.executable).name, ["-P", str(script)], "ansible.cfg"), type=str)
    except BadInput:
        # Ansible's message may quote what a password script has printed
        remedy = "correct become_password_file in ansible.cfg, or $ANSIBLE_BECOME_PASSWORD_FILE"
        raise BadInput("Ansible gets no password from its password file", remedy=remedy) from None


def _has_settings() -> bool:
    return any(file.exists() for file in settings_files()) or any(v.startswith("ANSIBLE_") for v in os.environ)


def _settings_text() -> str:
    """All that may configure Ansible: its variables in the environment, and its files. Raises `BadInput`."""
    texts = [f"{name}={value}" for name, value in sorted(os.environ.items()) if name.startswith("ANSIBLE_")]
    try:
        for file in settings_files():
            if file.exists():
                texts += [str(file), limited_read.read_text(file, ANSIBLE_CFG, errors="surrogateescape")]
    except OSError as error:
        raise BadInput(f"cannot read Ansible's settings: {error.strerror}", place=str(error.filename)) from None
    return "\0".join(texts)


def _time_s() -> float:
    """The time limit for Ansible: `$ZKPROV_INVENTORY_TIMEOUT`, otherwise 60 s. Raises `BadInput`."""
    given = os.environ.get(TIMEOUT)
    if not given:
        return _TIMEOUT_S
    try:
        return duration_s(given)
    except ValueError:
        raise BadInput(f"not a duration: {given!r}", place=TIMEOUT, remedy="write seconds, or 5m") from None


def command_path(name: str) -> str:
    """Ansible's command next to our Python, otherwise that in PATH."""
    program = Path(sys.executable).with_name(name)
    return str(program) if program.exists() else name


def environment_with(**more: str) -> dict[str, str]:
    """The environment of Ansible's commands."""
    return {
        **for_others(os.environ),
        "ANSIBLE_NOCOLOR": "1",
        # verbose messages would precede the answer, and a log would contain it, with decrypted vaults
        "ANSIBLE_VERBOSITY": "0",
        "ANSIBLE_DEBUG": "0",
        "ANSIBLE_LOG_PATH": os.devnull,
        "ANSIBLE_INVENTORY_UNPARSED_FAILED": "1",
        "LC_ALL": "C.UTF-8",  # Ansible refuses to start in a locale that is not UTF-8
        **more,
    }


class _Ended(NamedTuple):
    """A command of Ansible that has ended by itself. `said`: its stderr."""

    code: int
    answer: bytes
    said: str


def _run(name: str, arguments: list[str], path: str, given: bytes = b"") -> bytes:
    """The output of one of Ansible's commands. Raises `BadInput` if it fails."""
    ended = _attempt(name, arguments, path, given)
    if ended.code != 0:
        from zkprov.inventory.ansible_messages import failure

        raise failure(ended.said, (), path)
    return ended.answer


def _attempt(name: str, arguments: list[str], path: str, given: bytes = b"") -> _Ended:
    """Run one of Ansible's commands. Raises `BadInput` if it exceeds a limit on its time, its output or its memory."""
    from zkprov.inventory.ansible_messages import see_message

    limit_s = _time_s()
    environment = environment_with(ANSIBLE_LOCALHOST_WARNING="0", ANSIBLE_DEPRECATION_WARNINGS="0")
    command = [command_path(name), *arguments]
    script = next((Path(word).name for word in arguments if word.endswith(".py") and word[0] != "-"), "")
    try:
        with (
            Exchange(path, f"run {script or name}", Shown.TWICE) as logged,
            tempfile.TemporaryFile() as errors,
            tempfile.TemporaryFile() as questions,
        ):
            questions.write(given)
            questions.seek(0)
            with subprocess.Popen(
                command, stdin=questions, stdout=subprocess.PIPE, stderr=errors, env=environment
            ) as asked:
                answer, is_late = wait_within_limits(asked, limit_s, path)
            logged.answer(debug_log.exit_text(asked.returncode))
            errors.seek(0)
            said = errors.read(1_000_000).decode(errors="replace")
    except OSError as error:
        raise BadInput(
            f"{name} cannot be run: {error.strerror}", place=path, remedy="pip install ansible-core"
        ) from None
    if is_late:
        more = f"set a longer time limit: {TIMEOUT}={max(1, round(limit_s)) * 5}\n{see_message(path)}"
        raise BadInput(f"{name} did not finish within {limit_s:g} s", place=path, remedy=more)
    if asked.returncode < 0:
        what = f"Ansible cannot read the inventory: {name} was ended by signal {-asked.returncode}"
        raise BadInput(what, place=path, remedy=see_message(path))
    return _Ended(asked.returncode, answer, said)


def _document(answer: bytes, path: str) -> dict[str, dict[str, Any]]:
    try:
        return msgspec.json.decode(answer, type=dict[str, dict[str, Any]])
    except (msgspec.MsgspecError, RecursionError) as error:
        raise BadInput(f"ansible-inventory did not print an inventory: {error}", place=path) from None


def _parse(answer: bytes, path: str) -> Listing:
    document = _document(answer, path)
    hostvars: dict[str, dict[str, Any]] = document.pop("_meta", {}).get("hostvars", {})
    groups = {group: tuple(dict.fromkeys(_hosts(document, group, frozenset()))) for group in document}
    numbers: dict[tuple[str, bytes], int] = {}
    variables = {
        host: {
            name: _without_secret(name, _untagged(v), numbers)
            for name, v in values.items()
            if name.startswith("zkprov_") or name in ACCESS or name in BECOME_PASSWORDS
        }
        for host, values in hostvars.items()
    }
    for host, values in hostvars.items():
        # only the names, for the error: to Ansible, a name with capitals is another variable
        misspelt = (name for name in values if name.lower().startswith("zkprov_") and name.lower() not in values)
        variables[host] |= {name: None for name in misspelt if name not in variables[host]}
    children = {group: tuple(c) for group, entry in document.items() if (c := entry.get("children"))}
    return Listing(groups, variables, children)


def _untagged(value: Any) -> Any:
    """The value with plain text for each `!unsafe` text that contains no template."""
    if isinstance(value, list):
        return [_untagged(part) for part in value]
    if not isinstance(value, dict):
        return value
    text = value.get(_UNSAFE)
    if isinstance(text, str) and not any(opening in text for opening in OPENINGS):
        return text
    return {key: _untagged(part) for key, part in value.items()}


def _without_secret(name: str, value: Any, numbers: dict[tuple[str, bytes], int]) -> Any:
    """The value, or what replaces a secret (see `Listing`). `numbers`: of the secrets seen so far."""

    def number(of: str, secret: object) -> int:
        return numbers.setdefault((of, msgspec.json.encode(secret)), len(numbers) + 1)

    if value is None or name not in SECRETS:
        return value
    if name == PASSWORD or name in BECOME_PASSWORDS:
        return True
    if name == SASL_USERS and isinstance(value, dict) and VAULTED not in value:
        return [(str(user), number(f"{name} {user}", secret)) for user, secret in sorted(value.items())]
    return number(name, value)


def _hosts(document: dict[str, dict[str, Any]], group: str, above: frozenset[str]) -> Iterator[str]:
    entry = document.get(group, {})
    yield from entry.get("hosts", ())
    for child in entry.get("children", ()):
        if child not in above:
            yield from _hosts(document, child, above | {group})
