"""How to reach a host, by the variables that Ansible uses, so that surveys and playbooks use the same sshd."""

from __future__ import annotations

import ipaddress
import re
import shlex
from collections.abc import Iterator, Mapping
from typing import Any

from zkprov.inventory.text_values import truth_of
from zkprov.model.inventory.hosts import CONFIG_FILE, PYTHON, Access

OPTIONS = {
    "host": ("ansible_host", "ansible_ssh_host"),
    "port": ("ansible_port", "ansible_ssh_port"),
    "remote_user": ("ansible_user", "ansible_ssh_user"),
    "private_key_file": ("ansible_private_key_file", "ansible_ssh_private_key_file"),
    "ssh_executable": ("ansible_ssh_executable",),
    "ssh_args": ("ansible_ssh_args",),
    "ssh_common_args": ("ansible_ssh_common_args",),
    "ssh_extra_args": ("ansible_ssh_extra_args",),
    "DEFAULT_TRANSPORT": ("ansible_connection",),
    "DEFAULT_BECOME": ("ansible_become",),
    "DEFAULT_BECOME_USER": ("ansible_become_user", "ansible_sudo_user"),
    "DEFAULT_BECOME_METHOD": ("ansible_become_method",),
    "INTERPRETER_PYTHON": ("ansible_python_interpreter",),
}
"""Option of Ansible's connection or configuration → the variables that set it. The last one that is set counts."""
VARIABLES = frozenset(name for names in OPTIONS.values() for name in names)
"""All variables of Ansible's own that are read. None is a password."""

BY_DEFAULT = "not in the inventory"
"""Key in the result of `effective`: the variables whose values come from Ansible's settings."""

# Flags of ssh with a value, and their keywords in ssh_config. Those in _IGNORED_FLAGS do not matter for a survey.
_WITH_VALUE = {
    "J": "ProxyJump",
    "p": "Port",
    "l": "User",
    "i": "IdentityFile",
    "F": CONFIG_FILE,
    "b": "BindAddress",
    "c": "Ciphers",
    "m": "MACs",
    "S": "ControlPath",
}
_IGNORED_FLAGS = frozenset("46aACkKnqtTvxXy")
# Options for Ansible's own connections, and one that turns off the check of host keys, which zkprov always makes.
_NOT_FOLLOWED = re.compile("control(master|path|persist) .*|userknownhostsfile /dev/null", re.IGNORECASE)
_OPTION = re.compile(r"([A-Za-z][A-Za-z0-9]{1,40})(?:\s*=\s*|\s+)(.+)", re.DOTALL)


def effective(variables: Mapping[str, Any], settings: Mapping[str, Any]) -> dict[str, Any]:
    """A host's variables, with the value that Ansible would use for each of `OPTIONS`, under the first of its names.

    `settings`: option → its value in ansible.cfg or the environment, for hosts without a variable.
    """
    in_effect = {name: value for name, value in variables.items() if name not in VARIABLES}
    by_default = []
    for option, names in OPTIONS.items():
        values = [variables[name] for name in names if variables.get(name) is not None]
        value = values[-1] if values else settings.get(option)
        if value is not None:
            in_effect[names[0]] = value
        if not values:
            by_default.append(names[0])
    return {**in_effect, BY_DEFAULT: by_default}


def access_of(name: str, variables: Mapping[str, Any]) -> Access:
    """How to reach the host `name`. Raises ValueError, which names the variable, for an unsupported value."""
    interpreter = _text(variables, "ansible_python_interpreter")
    if interpreter.startswith("auto") or not interpreter:
        interpreter = PYTHON
    if not re.fullmatch(r"/?[A-Za-z0-9._/+-]+", interpreter) or interpreter.startswith("-"):
        raise ValueError("ansible_python_interpreter: not the path of an interpreter")
    port = _text(variables, "ansible_port")
    if port and not (port.isascii() and port.isdecimal() and 1 <= int(port) <= 65535):
        raise ValueError(f"ansible_port: not a port: {port!r:.40}")
    user = _text(variables, "ansible_user")
    if user and not re.fullmatch(r"[A-Za-z0-9_.][A-Za-z0-9_.@\\-]{0,63}", user):
        raise ValueError(f"ansible_user: not the name of a user: {user!r:.60}")
    host = _text(variables, "ansible_host") or name
    if not _is_host_or_address(host):
        raise ValueError(f"ansible_host: not a host name or address: {host!r:.60}")
    return Access(
        host=host,
        port=int(port) if port else None,
        user=user or None,
        key_file=_text(variables, "ansible_private_key_file") or None,
        options=(*_options(variables, "ansible_ssh_common_args"), *_options(variables, "ansible_ssh_extra_args")),
        sudo=_sudo(variables),
        python=interpreter,
        first_options=tuple(_options(variables, "ansible_ssh_args")),
        ssh=_text(variables, "ansible_ssh_executable") or "ssh",
    )


def digested(name: str, variables: Mapping[str, Any]) -> dict[str, Any]:
    """What the inventory itself says about reaching a host, for the inventory's digest.

    Saved plans and unfinished runs have the digest that they were made with. Therefore this result
    must never change, even if `Access` gets more fields.
    """
    own = {key: value for key, value in variables.items() if key not in variables.get(BY_DEFAULT, ())}
    access = access_of(name, own)
    arguments = ("ansible_ssh_common_args", "ansible_ssh_extra_args")
    return {
        "host": access.host,
        "port": access.port,
        "user": access.user,
        "key_file": access.key_file,
        "options": [option for argument in arguments for option in _all_options(_text(own, argument), argument)],
        "sudo": access.sudo,
        "python": access.python,
    }


def _is_host_or_address(host: str) -> bool:
    try:
        return bool(ipaddress.ip_address(host.split("%", maxsplit=1)[0]))
    except ValueError:
        return re.fullmatch(r"[A-Za-z0-9_]([A-Za-z0-9_.-]{0,252})", host) is not None


def _text(variables: Mapping[str, Any], name: str) -> str:
    value = variables.get(name)
    if value is None:
        return ""
    if isinstance(value, bool) or not isinstance(value, str | int):
        raise ValueError(f"{name}: not text")
    text = str(value).strip()
    if name.endswith("_args"):
        text = re.sub(r"[\t\r\n]", " ", text)  # a block of YAML may have one option on each line
    if "{{" in text or "{%" in text:
        raise ValueError(f"{name}: its rendered value is another template, which zkprov does not render")
    if not text.isprintable():
        raise ValueError(f"{name}: contains a line break or a control character")
    return text


def _sudo(variables: Mapping[str, Any]) -> bool:
    try:
        become = truth_of(variables.get("ansible_become", False))
    except ValueError as error:
        raise ValueError(f"ansible_become: {error}") from None
    if not become:
        return False
    user = _text(variables, "ansible_become_user")
    if user not in ("", "root"):
        raise ValueError(f"ansible_become_user: zkprov needs root, not {user!r:.40}")
    method = _text(variables, "ansible_become_method")
    if method not in ("", "sudo", "ansible.builtin.sudo"):
        raise ValueError(f"ansible_become_method: zkprov supports only sudo, not {method!r:.40}")
    return True


def _options(variables: Mapping[str, Any], variable: str) -> Iterator[tuple[str, str]]:
    """ssh's arguments as keywords of `ssh_config` with values, without those that do not matter here."""
    options = _all_options(_text(variables, variable), variable)
    return ((word, value) for word, value in options if not _NOT_FOLLOWED.fullmatch(f"{word} {value}"))


def _all_options(text: str, variable: str) -> Iterator[tuple[str, str]]:
    try:
        words = shlex.split(text)
    except ValueError as error:
        raise ValueError(f"{variable}: cannot be split into words: {error}") from None
    while words:
        word = words.pop(0)
        flag = word[1:2]
        rest = word[2:]
        if not word.startswith("-") or word.startswith("--") or not flag:
            raise ValueError(f"{variable}: {word!r:.60} is not an ssh option that zkprov supports")
        if flag == "o" or flag in _WITH_VALUE:
            if not rest and not words:
                raise ValueError(f"{variable}: {word} has no value")
            value = rest or words.pop(0)
            if flag != "o":
                yield _WITH_VALUE[flag], value
                continue
            match = _OPTION.fullmatch(value)
            if not match:
                raise ValueError(f"{variable}: not an option: {value!r:.60}")
            yield match[1], match[2].strip()
        elif set(word[1:]) - _IGNORED_FLAGS:
            raise ValueError(f"{variable}: {word!r:.60} is not an ssh option that zkprov supports")
