"""Finds the Compose program of a host, and lets it resolve the Compose files."""

import os
import shutil

from ..problem import Problem
from .runtime import labels_of, output_unless_failed

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional

    from ..requests.parts import Container

PROJECT = "com.docker.compose.project"
SERVICE = "com.docker.compose.service"
FILES = "com.docker.compose.project.config_files"
FOLDER = "com.docker.compose.project.working_dir"
ENV_FILE = "com.docker.compose.project.environment_file"
VERSION = "com.docker.compose.version"
RESOLVE_S = 30.0


def compose_program(runtime: str, labels: "Dict[str, str]") -> "List[str]":
    """The words that start Compose. Raises `Problem` if the host has none.

    `labels`: those of the present container. Compose 1 and 2 name containers differently, so the one that made it stays.
    """
    standalone = runtime + "-compose"
    is_installed = shutil.which(standalone) is not None
    made_by_standalone = runtime == "podman" or labels.get(VERSION, "").startswith("1.")
    if is_installed and made_by_standalone:
        return [standalone]
    if output_unless_failed([runtime, "compose", "version"]) is not None:
        return [runtime, "compose"]
    if is_installed:
        return [standalone]
    raise Problem("unhealthy", f"neither `{runtime} compose` nor {standalone} is installed", "install Compose there")


def compose_command(container: "Container", inspected: "Optional[Dict[str, Any]]") -> "List[str]":
    """Compose with the options that select the project. Add `config`, or `up` and the service. Raises `Problem`.

    `inspected`: the present container. Its labels have the options that the inventory leaves out.
    It changes the working folder to that of the project, where Compose 1 and podman-compose look for `.env`.
    """
    labels = labels_of(inspected)
    words = compose_program(container["runtime"], labels)
    for path in container["compose_files"]:
        if not os.path.isfile(path):
            raise Problem("unhealthy", f"{path} does not exist", "correct zkprov_compose_file")
        words += ["-f", path]

    folder = project_folder(container, inspected)
    os.chdir(folder)
    if folder != os.path.dirname(container["compose_files"][0]):
        words += ["--project-directory", folder]
    project = container["project"] or labels.get(PROJECT)
    if project:
        words += ["-p", project]
    for path in env_files(container, inspected):
        words += ["--env-file", path]
    return words


def project_folder(container: "Container", inspected: "Optional[Dict[str, Any]]") -> str:
    """The folder in which relative paths of the Compose files begin."""
    labels = labels_of(inspected)
    first_file = container["compose_files"][0]
    folder = labels.get(FOLDER, "")
    is_same_project = container["runtime"] == "docker" and labelled_files(labels)[:1] == [first_file]
    return folder if is_same_project and os.path.isdir(folder) else str(os.path.dirname(first_file))


def env_files(container: "Container", inspected: "Optional[Dict[str, Any]]") -> "List[str]":
    """The files that Compose reads in place of `.env`."""
    if container["env_file"]:
        return [container["env_file"]]
    return labelled_paths(labels_of(inspected), ENV_FILE)


def labelled_files(labels: "Dict[str, str]") -> "List[str]":
    """The Compose files from which a container was made."""
    return labelled_paths(labels, FILES)


def labelled_paths(labels: "Dict[str, str]", label: str) -> "List[str]":
    folder = labels.get(FOLDER, "")
    return [os.path.normpath(os.path.join(folder, path)) for path in labels.get(label, "").split(",") if path]
