"""Stops one container through its runtime, so that its restart policy does not start it again."""

import contextlib
import shlex

from ..problem import Problem
from ..waiting import wait_until
from .runtime import inspect, is_remnant, is_running, listed_by_podman, name_of, output_of

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict

KILL_S = 30.0
"""The time that a runtime gets to end a container by force."""


def stop_container(runtime: str, inspected: "Dict[str, Any]", timeout_s: float) -> None:
    """Ends the container, by force after `timeout_s` seconds. Raises `Problem` if it still runs."""
    if not is_running(inspected):
        return
    container_id = inspected["Id"]
    if inspected["State"].get("Paused"):
        # podman refuses to stop a paused container
        with contextlib.suppress(Problem):
            output_of([runtime, "unpause", container_id])

    reason = "it still runs"
    try:
        output_of([runtime, "stop", "-t", str(int(timeout_s)), container_id], timeout_s + KILL_S)
    except Problem as problem:
        # it may have ended, and removed itself, meanwhile
        reason = problem.text
    if not wait_until(lambda: not is_running(inspect(runtime, "container", container_id)), 5.0, interval_s=0.1):
        name = name_of(inspected)
        remedy = f"see: {runtime} container inspect {shlex.quote(name)}"
        raise Problem("unhealthy", f"the container {name} does not stop: {reason}", remedy)


def remove_remnant(runtime: str, name: str) -> None:
    """Finishes podman's removal of an ended container of `run --rm`, so that a new container can have its name."""
    if runtime != "podman":
        return
    # if this fails, the start reports that the name is in use, unless the unit itself frees it
    with contextlib.suppress(Problem):
        listed = listed_by_podman(name)
        if listed is not None and is_remnant(listed):
            output_of(["podman", "rm", "--", listed["Id"]])
