"""Where podman-compose differs from Docker's Compose: old releases lack a command, or touch other services."""

import re

from ..problem import Problem
from .compose import RESOLVE_S
from .runtime import output_of

PROGRAM = "podman-compose"
HAS_CONFIG = (1, 0, 6)
HAS_NO_DEPS = (1, 4, 0)
"""Earlier releases accept `--no-deps`, but stop and replace the services that the named one depends on."""
INSTALL_NEWER = "install podman-compose 1.4 or later"
_DEPENDENCY = re.compile(r"\b(?:depends_on|links)[\"']?\s*:")
_COMMENT = re.compile(r"(?m)^[ \t]*#.*")
_VERSION = re.compile(r"podman-composer? version +(\d+)\.(\d+)\.(\d+)")


def is_podman_compose(command: "list[str]") -> bool:
    return command[0] == PROGRAM


def version_of(command: "list[str]") -> "tuple[int, ...]":
    """Raises `Problem`."""
    found = _VERSION.search(output_of([*command, "version"], RESOLVE_S))
    if found is None:
        raise Problem("unhealthy", "podman-compose does not name its version", INSTALL_NEWER)
    return tuple(map(int, found.groups()))


def check_has_config(command: "list[str]") -> None:
    """Raises `Problem` for a release that cannot print what it makes of its files."""
    version = version_of(command)
    if version < HAS_CONFIG:
        raise Problem("unhealthy", f"{_named(version)} has no command `config`", INSTALL_NEWER)


def why_others_replaced(command: "list[str]", compose_text: str) -> str:
    """Why `up` for one service may stop another one; empty if it does not. `compose_text`: that of all Compose files."""
    if not is_podman_compose(command) or not _DEPENDENCY.search(_COMMENT.sub("", compose_text)):
        return ""
    version = version_of(command)
    return f"{_named(version)} may also replace the services in depends_on" if version < HAS_NO_DEPS else ""


def _named(version: "tuple[int, ...]") -> str:
    return PROGRAM + " " + ".".join(map(str, version))
