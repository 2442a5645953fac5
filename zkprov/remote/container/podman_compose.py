"""Where podman-compose differs from Docker's Compose: it cannot always replace one container and leave the others alone."""

import json
import re

from ..problem import Problem
from .compose import PROJECT, RESOLVE_S
from .runtime import labels_of, name_of, output_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional, Tuple

PROGRAM = "podman-compose"
HAS_CONFIG = (1, 0, 6)
HAS_NO_DEPS = (1, 4, 0)
"""Earlier releases accept `--no-deps`, but stop and replace the services that the named one depends on."""
INSTALL_NEWER = "install podman-compose 1.4 or later"
_DEPENDENCY = re.compile(r"\b(?:depends_on|links)\b")
_VERSION = re.compile(r"podman-composer? version +(\d+)\.(\d+)\.(\d+)")


def is_podman_compose(command: "List[str]") -> bool:
    return command[0] == PROGRAM


def version_of(command: "List[str]") -> "Tuple[int, ...]":
    """Raises `Problem`."""
    found = _VERSION.search(output_of([*command, "version"], RESOLVE_S))
    if found is None:
        raise Problem("unhealthy", "podman-compose does not name its version", INSTALL_NEWER)
    return tuple(map(int, found.groups()))


def check_has_config(command: "List[str]") -> None:
    """Raises `Problem` for a release that cannot print what it makes of its files."""
    version = version_of(command)
    if version < HAS_CONFIG:
        raise Problem("unhealthy", f"{_named(version)} has no command `config`", INSTALL_NEWER)


def check_leaves_others_alone(command: "List[str]", compose_text: str) -> None:
    """Raises `Problem` if `up` for one service may stop another one. `compose_text`: that of all Compose files."""
    if not _DEPENDENCY.search(compose_text):
        return
    version = version_of(command)
    if version < HAS_NO_DEPS:
        text = f"{_named(version)} may also replace the services in depends_on"
        raise Problem("unhealthy", text, INSTALL_NEWER)


def check_not_required(inspected: "Optional[Dict[str, Any]]") -> None:
    """Raises `Problem` if podman would refuse to remove the container, because another one depends on it."""
    if inspected is None:
        return
    in_project = "--filter=label={}={}".format(PROJECT, labels_of(inspected).get(PROJECT, ""))
    ids = output_of(["podman", "ps", "--all", "--quiet", in_project]).split()
    others = json.loads(output_of(["podman", "container", "inspect", *ids])) if ids else []
    names = [name_of(other) for other in others if inspected["Id"] in (other.get("Dependencies") or ())]
    if names:
        text = "podman cannot replace the container, because it is required by " + ", ".join(names)
        raise Problem("unhealthy", text, "remove that depends_on, and create those containers again")


def _named(version: "Tuple[int, ...]") -> str:
    return PROGRAM + " " + ".".join(map(str, version))
