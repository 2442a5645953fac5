"""Finds the command with which a systemd unit starts a container. A quadlet has it in its generated unit."""

import os
import shlex

from ..problem import Problem
from ..process.systemd import runs_systemd, systemctl, unit_state
from ..shell.words import UNKNOWN
from ..software.unit_command import command_of_line, environment_of_unit, with_specifiers
from ..software.unit_files import fragment_of, service_name, unit_settings

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, Iterator, List, Tuple

    from ..requests.parts import Container

SHELLS = ("sh", "bash", "dash")
VERBS = ("run", "create", "start")


def unit_definition(container: "Container") -> "Dict[str, Any]":
    """`words`: the arguments of `run` or `create`; None if the unit only starts an existing container.

    `variables`: those of the unit, which `-e NAME` passes on. `folder`: its working folder.
    `pulls`: whether it pulls an image before each start. Raises `Problem`.
    """
    unit = container["unit"]
    name = service_name(unit)
    if not fragment_of(unit):
        remedy = "set zkprov_unit, or zkprov_compose_file and zkprov_compose_service"
        raise Problem("unhealthy", f"there is no unit {name}", remedy)
    if not os.path.getsize(fragment_of(unit)):
        raise Problem("unhealthy", f"{name} is masked", "unmask it with systemctl unmask")
    if unit_state(unit).get("NeedDaemonReload") == "yes":
        raise Problem("unhealthy", f"systemd has not loaded the present {name}", "run systemctl daemon-reload there")

    settings = unit_settings(unit)
    variables = environment_of_unit(unit, settings, {})
    calls = list(runtime_calls(unit, settings, container["runtime"]))
    if not calls:
        text = "{} has no command `{} run`".format(name, container["runtime"])
        remedy = "put that command into ExecStart; if the unit runs Compose, set zkprov_compose_file"
        raise Problem("unhealthy", text, remedy)
    # ExecStartPre may run other containers, for example to prepare a folder
    own = [call for call in calls if names_container(call[1], container["name"])] or calls[-1:]
    creating = [words for verb, words in own if verb != "start"]
    return {
        "words": creating[-1] if creating else None,
        "variables": variables,
        "folder": variables["PWD"],
        "pulls": any("pull" in line.split() for line in settings.get("ExecStartPre", [])),
    }


def runtime_calls(unit: str, settings: "Dict[str, List[str]]", runtime: str) -> "Iterator[Tuple[str, List[str]]]":
    """The verb and the arguments of each command of the unit that creates or starts a container."""
    variables = environment_of_unit(unit, settings, {})
    for line in [*settings.get("ExecStartPre", []), *settings.get("ExecStart", [])]:
        words = without_shell(command_of_line(with_specifiers(line, unit), variables))
        if os.path.basename(words[0]) != runtime or "compose" in words[1:2]:
            continue
        at = next((at for at, word in enumerate(words) if word in VERBS), 0)
        if at:
            yield words[at], words[at + 1 :]


def without_shell(words: "List[str]") -> "List[str]":
    """The command in `sh -c COMMAND`. What the shell would compute becomes `UNKNOWN`."""
    if os.path.basename(words[0]) not in SHELLS or len(words) != 3 or words[1] != "-c":
        return words
    try:
        inner = shlex.split(words[2])
    except ValueError:
        return words
    inner = [word.replace("$", UNKNOWN).replace("`", UNKNOWN) for word in inner]
    return (inner[1:] if inner[:1] == ["exec"] else inner) or words


def names_container(words: "List[str]", name: str) -> bool:
    """Whether these arguments of `run`, `create` or `start` are for the container `name`."""
    has_option = any(words[at : at + 2] == ["--name", name] for at in range(len(words)))
    return has_option or "--name=" + name in words or words[-1:] == [name]


def unit_that_starts(runtime: str, name: str) -> str:
    """The active service that starts this container, without `.service`; empty if there is none."""
    if not runs_systemd():
        return ""
    listing = systemctl("list-units", "--type=service", "--state=active", "--plain", "--no-legend", "--full")
    for service in (line.split()[0] for line in listing.splitlines() if line.strip()):
        unit = service[: -len(".service")]
        if any(names_container(words, name) for _, words in runtime_calls(unit, unit_settings(unit), runtime)):
            return unit
    return ""
