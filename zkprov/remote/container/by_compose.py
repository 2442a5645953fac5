"""Starts and stops a container that Compose manages. No other service of the project is touched."""

import contextlib
import json
import os
import subprocess

from ..files.file_changes import remove_file
from ..files.records import record_in, write
from ..problem import Problem
from ..process.programs import run_program
from .compose import FOLDER, PROJECT, SERVICE, compose_command, project_folder
from .compose_definition import text_of_compose_files
from .other_starters import (
    DROP_DEPENDENCY,
    LET_IT_DETACH,
    containers_requiring,
    describe_attached,
    describe_requiring,
    unit_attached_to,
)
from .podman_compose import INSTALL_NEWER, is_podman_compose, why_others_replaced
from .runtime import inspect, inspect_container, is_running, labels_of, name_of, output_of, policy_of
from .stopping import stop_container

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional

    from ..requests.parts import Container

UP_S = 180.0
LOG_S = 5.0
FAILED_LOG = "failed-container.log"
ONE_OFF = "com.docker.compose.oneoff"


class ByCompose(object):
    """Docker starts a stopped container with `restart: always` again when its daemon starts.

    So the container has a weaker policy from a stop until the next start. The file `restart-policy` in the control folder has its own.
    """

    def __init__(self, control: str, container: "Container") -> None:
        self._container = container
        self._runtime = container["runtime"]
        self._policy_record = os.path.join(control, "restart-policy")
        self._failed_log = os.path.join(control, FAILED_LOG)
        self._override = os.path.join(control, "former-image.json")

    def is_active(self) -> bool:
        """A container that has ended, and that the runtime starts again in a moment, does not count."""
        return any(is_running(found) and not found["State"].get("Restarting") for found in self._containers())

    def is_at_rest(self) -> bool:
        return not any(map(is_running, self._containers()))

    def prepare_stop(self) -> None:
        """With `restart: always`, the runtime could start the stopped container. The next start restores that policy."""
        for found in self._containers():
            if policy_of(found) == "always":
                self._set_policy(found, "unless-stopped")

    def stop(self, timeout_s: float) -> None:
        """This is what `compose stop` does. But Compose may take a second to begin, and it needs a valid file."""
        for found in self._containers():
            stop_container(self._runtime, found, timeout_s)

    def check_stays_stopped(self) -> None:
        """Raises `Problem` if something would start the container again, whatever its restart policy is."""
        present = inspect_container(self._container)
        unit = unit_attached_to(self._container, present)
        if unit:
            raise Problem("unhealthy", describe_attached(unit), LET_IT_DETACH)
        requiring = containers_requiring(self._container, present)
        if requiring:
            raise Problem("unhealthy", describe_requiring(requiring), DROP_DEPENDENCY)

    def check_replaceable(self) -> None:
        """Raises `Problem` unless the container can be stopped for good and created again, while all others stay."""
        self.check_stays_stopped()
        self._check_leaves_others_alone(compose_command(self._container, inspect_container(self._container)))

    def _check_leaves_others_alone(self, command: "List[str]") -> None:
        why = why_others_replaced(command, text_of_compose_files(self._container))
        if why:
            raise Problem("unhealthy", why, INSTALL_NEWER)

    def disable(self) -> None:
        for found in self._containers():
            if policy_of(found) != "no":
                self._set_policy(found, "no")

    def check_rollback(self, image: str, former: str) -> None:
        """Compose can always start another image."""

    def enable(self) -> None:
        own_policies = record_in(self._policy_record)
        for container_id, policy in own_policies.items():
            if inspect(self._runtime, "container", container_id):
                self._update_policy(container_id, policy)
        with contextlib.suppress(FileNotFoundError):
            remove_file(self._policy_record)

    def start(self, image: str, former: str, recreates: bool) -> None:
        """Creates the container if it is missing. `former`: an image to use in place of `image`, if any.

        `recreates`: whether Compose may replace an outdated container. It may see a difference that the gates have not seen.
        """
        present = inspect_container(self._container)
        self.enable()
        if self.is_active():
            self._check_name()
            return
        if self._runtime == "podman" and present is not None and not recreates:
            # podman-compose ignores `--no-recreate` before 1.5
            output_of(["podman", "start", present["Id"]], UP_S)
            return
        self._up(present, former, recreates)
        self._check_name()

    def _up(self, present: "Optional[Dict[str, Any]]", former: str, recreates: bool) -> None:
        words = compose_command(self._container, present)
        self._check_leaves_others_alone(words)
        is_forced = recreates and is_podman_compose(words)
        options = ["-d", "--no-deps", "--no-build", *without_pull(words)]
        if not recreates:
            options.append("--no-recreate")
        elif is_forced:
            # by itself, it notices neither an edited env_file nor a tag that names another image now
            options.append("--force-recreate")
        if former:
            self._keep_log(present)
            override = {"services": {self._container["service"]: {"image": former}}}
            write(self._override, json.dumps(override).encode())
            words += ["-f", self._override]
        output_of([*words, "up", *options, self._container["service"]], UP_S)
        if is_forced and present is not None:
            self._check_gone(present)

    def _check_gone(self, former: "Dict[str, Any]") -> None:
        """If podman cannot remove a container, podman-compose starts that one again, and ends with 0."""
        if inspect(self._runtime, "container", former["Id"]) is not None:
            text = f"podman-compose has started the former container {name_of(former)}, instead of a new one"
            raise Problem(
                "unhealthy", text, "find out why podman does not remove it, such as another container that requires it"
            )

    def _keep_log(self, failed: "Optional[Dict[str, Any]]") -> None:
        """The rollback removes the failed container, and its log with it."""
        if failed is None:
            return
        # the server must start even if this fails
        with contextlib.suppress(OSError, subprocess.TimeoutExpired):
            done = run_program([self._runtime, "logs", "--tail=1000", failed["Id"]], LOG_S)
            write(self._failed_log, done.stdout + done.stderr)

    def _check_name(self) -> None:
        names = [name_of(found) for found in self._containers()]
        if not names:
            # podman-compose ends with 0 even if podman has failed
            text = f"Compose has not created the container {self._container['name']}"
            raise Problem("unhealthy", text, "check zkprov_container, and whether `up --no-start` reports an error")
        if self._container["name"] not in names:
            text = f"Compose has started {', '.join(names)}, not {self._container['name']}"
            raise Problem("unhealthy", text, "correct zkprov_container, or set container_name in the Compose file")

    def _containers(self) -> "List[Dict[str, Any]]":
        """The server's container. If none has its name, those of its service: Compose renames one while it replaces it."""
        named = inspect_container(self._container)
        if named is not None:
            return [named]
        labels = {SERVICE: self._container["service"], FOLDER: project_folder(self._container, None)}
        if self._container["project"]:
            labels[PROJECT] = self._container["project"]
        filters = [f"--filter=label={label}={value}" for label, value in labels.items()]
        names = output_of([self._runtime, "ps", "--all", "--format", "{{.Names}}", *filters]).split()
        found = [inspect(self._runtime, "container", name) for name in names]
        # `compose run` makes a container for one command, such as a client
        return [inspected for inspected in found if inspected and labels_of(inspected).get(ONE_OFF) != "True"]

    def _set_policy(self, inspected: "Dict[str, Any]", policy: str) -> None:
        own_policies = record_in(self._policy_record)
        own_policies.setdefault(inspected["Id"], policy_of(inspected))
        write(self._policy_record, json.dumps(own_policies).encode())
        self._update_policy(inspected["Id"], policy)

    def _update_policy(self, container_id: str, policy: str) -> None:
        # podman has this option only since 5.1, and this command since 4.3
        if self._runtime == "docker" or has_option([self._runtime, "update"], "--restart"):
            output_of([self._runtime, "update", "--restart=" + policy, container_id])


def has_option(command: "List[str]", option: str) -> bool:
    try:
        return option in output_of([*command, "--help"]).split()
    except Problem:
        return False


def without_pull(compose: "List[str]") -> "List[str]":
    """The options of `up` against `pull_policy: always`, by which Compose 2 would start an image that zkprov has not checked."""
    is_plugin = compose[:2] == ["docker", "compose"]
    return ["--pull=never"] if is_plugin and has_option(["docker", "compose", "up"], "--pull") else []
