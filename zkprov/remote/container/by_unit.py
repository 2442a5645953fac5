"""Starts and stops a container through the operator's systemd unit."""

import contextlib
import os
import re
import shlex

from ..files.file_changes import make_folders, remove_file
from ..files.records import write
from ..problem import Problem
from ..process.systemd import systemctl, unit_state
from ..server.bound_units import record_bound_units
from ..server.unit_start import launch_unit
from ..server.unit_stop import EXEC_STOP_S, RUNTIME_UNITS, end_unit, expected_end, is_started
from .runtime import inspect_container, is_running
from .stopping import remove_remnant, stop_container

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..requests.parts import Container

EXIT_CODES = ("137", "143")
"""How a runtime reports that its container has ended by SIGKILL or SIGTERM."""
EXEC_START = re.compile(r"^[ \t]*ExecStart[ \t]*=(.*)$", re.MULTILINE)
FORMER_IMAGE = "# Written by zkprov for one start with the former image.\n[Service]\nExecStart=\nExecStart={}\n"


class ByUnit(object):
    def __init__(self, container: "Container") -> None:
        self._container = container
        self._unit = container["unit"]
        self._service = self._unit + ".service"
        # systemd reads drop-ins in the order of their names
        self._drop_in = os.path.join(RUNTIME_UNITS, self._service + ".d", "zz-zkprov-former-image.conf")

    def is_active(self) -> bool:
        """Also while the unit is about to create the container. A unit that systemd restarts in a moment does not count."""
        state = unit_state(self._unit)
        # a unit that only starts a detached container stays `exited` whatever becomes of it
        has_process = is_started(state) and state.get("SubState") not in ("auto-restart", "exited")
        return has_process or is_running(inspect_container(self._container))

    def is_at_rest(self) -> bool:
        return not is_started(unit_state(self._unit)) and not is_running(inspect_container(self._container))

    def prepare_stop(self) -> None:
        """systemd does not restart a unit that it has stopped."""

    def stop(self, timeout_s: float) -> None:
        state = unit_state(self._unit)
        if is_started(state):
            record_bound_units(self._service, state.get("BoundBy", "").split())
            with expected_end(self._unit, state, EXIT_CODES):
                end_unit(self._unit, max(timeout_s, EXEC_STOP_S), [])

        # the container is no process of the unit, so it may outlive it
        present = inspect_container(self._container)
        if present is not None:
            stop_container(self._container["runtime"], present, timeout_s)
        state = unit_state(self._unit)
        if is_started(state):
            remedy = "see: systemctl status " + shlex.quote(self._service)
            raise Problem("unhealthy", f"{self._service} does not stop", remedy)
        if state.get("ActiveState") == "failed":
            systemctl("reset-failed", self._service)

    def check_stays_stopped(self) -> None:
        """Only the unit starts the container."""

    def check_replaceable(self) -> None:
        """The unit decides that."""

    def disable(self) -> None:
        """The condition that every disabled unit gets is enough."""

    def check_rollback(self, image: str, former: str) -> None:
        """Raises `Problem` if the unit cannot be started with the image `former` in place of `image`."""
        self._remove_drop_in()
        self._command_with(image, former)

    def enable(self) -> None:
        """Without the marker, the unit's condition holds again."""

    def start(self, image: str, former: str, recreates: bool) -> None:
        """Enables and starts the unit, which itself decides whether it creates a container.

        `former`: an image to use in place of `image` for this start, if any.
        """
        self._remove_drop_in()
        state = unit_state(self._unit)
        if state.get("LoadState") != "loaded":
            raise Problem("unhealthy", f"no unit {self._service}", "write it, or correct zkprov_unit")
        if state.get("UnitFileState") == "disabled":
            systemctl("enable", "--quiet", self._service)
        if self.is_active():
            return
        if is_started(state):
            # it has outlived its container, and systemd would not start it again
            self.stop(0)
        remove_remnant(self._container["runtime"], self._container["name"])

        try:
            if former:
                make_folders(os.path.dirname(self._drop_in), 0o755)
                write(self._drop_in, FORMER_IMAGE.format(self._command_with(image, former)).encode())
                systemctl("daemon-reload")
            launch_unit(self._unit, unit_state(self._unit))
        finally:
            self._remove_drop_in()

    def _command_with(self, image: str, former: str) -> str:
        command = with_image(systemctl("cat", self._service), image, former)
        if not command:
            text = f"zkprov cannot start {former}, because ExecStart of {self._service} does not name {image} itself"
            start = "systemctl daemon-reload && systemctl start " + shlex.quote(self._service)
            remedy = f"name {former} there again, and run on that host: {start}"
            raise Problem("unhealthy", text, remedy)
        return command

    def _remove_drop_in(self) -> None:
        """It would hide what the operator writes into the unit."""
        if not os.path.exists(self._drop_in):
            return
        remove_file(self._drop_in)
        with contextlib.suppress(OSError):
            os.rmdir(os.path.dirname(self._drop_in))
        systemctl("daemon-reload")


def with_image(unit_text: str, image: str, other: str) -> str:
    """The unit's `ExecStart` with `other` in place of `image`; empty unless it is one command that names `image` once."""
    lines = [line for line in unit_text.splitlines() if not line.lstrip().startswith(("#", ";"))]
    commands: "list[str]" = []
    for value in EXEC_START.findall("\n".join(lines).replace("\\\n", " ")):
        # an empty value removes the commands before it
        commands = [*commands, value.strip()] if value.strip() else []
    if len(commands) != 1:
        return ""
    as_word = r"(?<![^\s\"'])" + re.escape(image) + r"(?![^\s\"'])"
    command, count = re.subn(as_word, lambda _: other, commands[0])
    return command if count == 1 else ""
