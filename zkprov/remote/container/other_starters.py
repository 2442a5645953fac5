"""What else would start a stopped container of Compose, whatever its restart policy is."""

import os

from ..process.proc import command_line_of, list_pids, working_folder_of
from ..process.server_processes import unit_of
from ..process.shared_unit import GENERAL_UNITS
from .compose import PROJECT, project_folder
from .runtime import inspect, labels_of, output_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional, Sequence

    from ..requests.parts import Container

DETACHED = {"-d", "--detach", "--wait", "--no-start"}
LET_IT_DETACH = "let that unit run `up -d` once: see `zkprov help platforms/containers a-unit-that-runs-compose`"
DROP_DEPENDENCY = "remove that depends_on, and create those containers again"


def unit_attached_to(container: "Container", inspected: "Optional[Dict[str, Any]]") -> str:
    """The service that runs `up` for this project in the foreground; empty if there is none.

    That program ends with the container, and systemd may then start both again.
    """
    folder = project_folder(container, inspected)
    for pid in list_pids():
        try:
            words = [os.fsdecode(word) for word in command_line_of(pid)]
            if not is_foreground_up(words):
                continue
            is_ours = working_folder_of(pid) == folder or container["compose_files"][0] in words
        except OSError:
            continue
        unit = unit_of(pid) if is_ours else ""
        if unit and unit[: -len(".service")].partition("@")[0] not in GENERAL_UNITS:
            return unit
    return ""


def is_foreground_up(words: "List[str]") -> bool:
    is_compose = any(os.path.basename(word).endswith("compose") for word in words[:3])
    return is_compose and "up" in words and DETACHED.isdisjoint(words)


def describe_attached(unit: str) -> str:
    return f"{unit} runs Compose in the foreground, and may start a stopped server"


def containers_requiring(container: "Container", inspected: "Optional[Dict[str, Any]]") -> "List[str]":
    """The containers of the project that depend on this one. podman starts it with them, and refuses to remove it."""
    if container["runtime"] != "podman" or inspected is None:
        return []
    in_project = "--filter=label={}={}".format(PROJECT, labels_of(inspected).get(PROJECT, ""))
    names = output_of(["podman", "ps", "--all", "--format", "{{.Names}}", in_project]).split()
    others = {name: inspect("podman", "container", name) for name in names if name != container["name"]}
    return [name for name, other in others.items() if other and inspected["Id"] in (other.get("Dependencies") or ())]


def describe_requiring(names: "Sequence[str]") -> str:
    return "podman neither removes its container nor keeps it stopped, because it is required by " + ", ".join(names)
