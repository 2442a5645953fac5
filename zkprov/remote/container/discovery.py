"""Finds the container of a server: its mounts, its ports, its image, and what starts it."""

import contextlib
import json
import os
import re
import shutil

from ..files.zoo_cfg import properties
from ..problem import Problem
from ..process.server_processes import ServerCommand
from .compose import ENV_FILE, PROJECT, SERVICE, labelled_files, labelled_paths
from .compose_definition import OWN_FILES
from .paths import mounts_of, path_on_host, with_host_paths
from .runtime import labels_of, name_of, output_of, with_lasting_sources
from .server import is_in, view_of, zoo_cfg_of
from .unit import unit_that_starts
from .view import ContainerView

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional, Tuple

RUNTIMES = ("docker", "podman")
USUAL_FILES = ("/conf/zoo.cfg", "/opt/bitnami/zookeeper/conf/zoo.cfg", "/etc/kafka/zookeeper.properties")
"""Where the official image, Bitnami's and Confluent's have the configuration."""


def list_containers(*options: str) -> "List[Tuple[str, Dict[str, Any]]]":
    """The runtime and the description of each container that `ps` lists. A runtime that does not answer has none."""
    containers = []  # type: List[Tuple[str, Dict[str, Any]]]
    for runtime in filter(shutil.which, RUNTIMES):
        try:
            ids = output_of([runtime, "ps", "--quiet", *options]).split()
            inspected = json.loads(output_of([runtime, "container", "inspect", *ids])) if ids else []
        except (Problem, ValueError):
            continue
        # `docker` may be another name of podman, which alone has this field
        containers += [(runtime, one) for one in inspected if ("OCIRuntime" in one) == (runtime == "podman")]
    return containers


def describe_contained(
    command: ServerCommand, containers: "List[Tuple[str, Dict[str, Any]]]"
) -> "Optional[Dict[str, Any]]":
    """The server's files, with the paths of the host, and its `container`. None if no runtime knows the container."""
    found = [(runtime, inspected) for runtime, inspected in containers if is_in(command, inspected)]
    if not found:
        return None
    runtime, inspected = found[0]
    return describe_container(runtime, inspected, command)


def describe_stopped() -> "List[Dict[str, Any]]":
    """Like `describe_contained`, for each stopped container that has a configuration at a usual place."""
    setups = []
    for runtime, inspected in list_containers("--all"):
        state = inspected["State"]
        config = inspected["Config"]
        is_stopped = not state["Running"] or state.get("Restarting")
        if is_stopped and any(re.search("(?i)zoo", text) for text in [config["Image"], *(config.get("Env") or ())]):
            setups.append(describe_container(runtime, inspected, None))
    return [setup for setup in setups if setup["text"] is not None]


def describe_container(
    runtime: str, inspected: "Dict[str, Any]", command: "Optional[ServerCommand]"
) -> "Dict[str, Any]":
    """`command`: None if the container is stopped."""
    # a survey reports a volume that zkprov cannot use
    with contextlib.suppress(Problem):
        with_lasting_sources(runtime, inspected)
    if command is None:
        view = view_of(runtime, inspected)
        zoo_cfg = next((path for path in USUAL_FILES if view.text(path) is not None), USUAL_FILES[0])
    else:
        view = ContainerView(mounts_of(inspected), command.pid)
        zoo_cfg = zoo_cfg_of(command)

    def on_host(path: str) -> str:
        return (path_on_host(view.real_path(path), view.mounts) or "") if path else ""

    text = view.text(zoo_cfg)
    settings = properties(text or "")
    data_dir = settings.get("dataDir", "")
    dynamic_file = settings.get("dynamicConfigFile")
    container = {
        "name": name_of(inspected),
        "runtime": runtime,
        "image": inspected["Config"]["Image"],
        "published": published_ports(inspected),
        "has_mounted_file": bool(on_host(zoo_cfg)),
        "has_mounted_folder": on_host(os.path.dirname(zoo_cfg)) == os.path.dirname(on_host(zoo_cfg)) != "",
    }
    container.update(starter_of(runtime, inspected))
    return {
        "zoo_cfg": on_host(zoo_cfg) or zoo_cfg,
        "text": None if text is None else with_host_paths(text, view.mounts),
        "members": view.text(os.path.join(os.path.dirname(zoo_cfg), dynamic_file)) if dynamic_file else None,
        "problem": "" if text is not None else zoo_cfg + " cannot be read in the container",
        "data_dir": on_host(data_dir),
        "data_log_dir": on_host(settings.get("dataLogDir") or data_dir),
        "myid": (view.text(data_dir + "/myid") or "").strip()[:20] if data_dir else "",
        "container": container,
    }


def published_ports(inspected: "Dict[str, Any]") -> "Optional[List[Tuple[int, int]]]":
    """Each port in the container with its port on the host; None if it uses the host's network."""
    if inspected["HostConfig"].get("NetworkMode") == "host":
        return None
    # a stopped container shows only what it has asked for, which may leave the number open
    ports = (inspected.get("NetworkSettings") or {}).get("Ports") or inspected["HostConfig"].get("PortBindings") or {}
    return [
        (int(name[: -len("/tcp")]), int(bindings[0]["HostPort"]))
        for name, bindings in ports.items()
        if bindings and name.endswith("/tcp") and bindings[0]["HostPort"].isdigit()
    ]


def starter_of(runtime: str, inspected: "Dict[str, Any]") -> "Dict[str, Any]":
    """Its Compose service, or else its unit. The unit is empty if the container was started manually."""
    labels = labels_of(inspected)
    files = [path for path in labelled_files(labels) if not path.startswith(OWN_FILES)]
    if files and labels.get(SERVICE):
        env_files = labelled_paths(labels, ENV_FILE)
        return {
            "compose_files": files,
            "service": labels[SERVICE],
            "project": labels.get(PROJECT, ""),
            "env_file": env_files[0] if len(env_files) == 1 else "",
        }
    try:
        return {"unit": unit_that_starts(runtime, name_of(inspected))}
    except (Problem, OSError):
        return {}
