"""Asks Docker or podman about containers, images and volumes. Their answers have the environment, with its secrets."""

import calendar
import json
import os
import re
import subprocess
import time

from ..problem import BECOME_ROOT, Problem
from ..process.programs import run_program

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional

    from ..requests.parts import Container

QUERY_S = 20.0
ANONYMOUS = re.compile(r"[0-9a-f]{64}")
LISTINGS = {
    "container": ["ps", "--all", "--format", "{{.Names}}"],
    "image": ["images", "--quiet"],
    "volume": ["volume", "ls", "--quiet"],
}
"""Kind of object → the arguments that list such objects."""
ENDED = ("exited", "stopped", "removing")
"""The states of a container in podman's list, after its process has ended."""


class NoAnswer(Problem):
    """A command has not ended in time. Unlike a failure, that never means that something is missing."""


def output_of(words: "List[str]", timeout_s: float = QUERY_S) -> str:
    """The output of a command of the runtime or of Compose. Raises `Problem` if it fails."""
    name = " ".join(words[:2])
    try:
        done = run_program(words, timeout_s)
    except FileNotFoundError:
        remedy = "install it, or correct zkprov_container_runtime"
        raise Problem("unhealthy", f"{words[0]} is not installed", remedy) from None
    except OSError as error:
        raise Problem("unhealthy", f"{words[0]}: {error.strerror}", BECOME_ROOT) from None
    except subprocess.TimeoutExpired:
        raise NoAnswer("unhealthy", f"{name} did not answer within {timeout_s:.0f} s") from None
    if done.returncode != 0:
        raise Problem("unhealthy", f"{name}: {last_error(done)}")
    return done.stdout.decode("utf-8", "replace")


def output_unless_failed(words: "List[str]", timeout_s: float = QUERY_S) -> "Optional[str]":
    """Like `output_of`, but None if the command fails. Raises `NoAnswer`."""
    try:
        return output_of(words, timeout_s)
    except NoAnswer:
        raise
    except Problem:
        return None


def last_error(done: "subprocess.CompletedProcess[bytes]") -> str:
    lines = done.stderr.decode("utf-8", "replace").strip().splitlines()
    return lines[-1].strip()[:300] if lines else f"exit status {done.returncode}"


def inspect(runtime: str, kind: str, name: str) -> "Optional[Dict[str, Any]]":
    """What the runtime knows about a `container`, an `image` or a `volume`; None if there is none of this name.

    Raises `Problem` if the runtime does not answer.
    """
    command = [runtime, kind, "inspect", "--", name]
    answer = output_unless_failed(command)
    if answer is None:
        # the exit status is the same for a missing object and a stopped daemon, so ask for a list
        if not is_listed(runtime, kind, name):
            return None
        # it may have been created just now
        answer = output_of(command)
    try:
        found = dict(json.loads(answer)[0])
    except (ValueError, LookupError, TypeError):
        raise Problem("unhealthy", f"{runtime} {kind} inspect: invalid answer") from None
    # the runtime also takes a name as the beginning of an id
    is_other_container = kind == "container" and name_of(found) != name and found.get("Id") != name
    return None if is_other_container else found


def is_listed(runtime: str, kind: str, name: str) -> bool:
    """Whether the runtime has such an object. A remnant does not count. Raises `Problem`."""
    if (runtime, kind) == ("podman", "container"):
        listed = listed_by_podman(name)
        return listed is not None and not is_remnant(listed)
    return name in output_of([runtime, *LISTINGS[kind]]).split()


def listed_by_podman(name: str) -> "Optional[Dict[str, Any]]":
    """The entry in podman's list for the container with this name or id, if any. Raises `Problem`."""
    answer = output_of(["podman", "ps", "--all", "--format", "json"])
    try:
        entries = [dict(entry) for entry in json.loads(answer) or ()]
    except (ValueError, TypeError):
        raise Problem("unhealthy", "podman ps: invalid answer") from None
    for entry in entries:
        if name == entry.get("Id") or name in (entry.get("Names") or ()):
            return entry
    return None


def is_remnant(listed: "Dict[str, Any]") -> bool:
    """Whether an entry of podman's list is a container of `run --rm` that has ended, but is not yet removed.

    When systemd stops a unit, it may also end the process that removes the container. Then the remnant
    keeps its name forever, and `inspect` fails if its storage is gone already.
    """
    return bool(listed.get("AutoRemove")) and listed.get("State") in ENDED


def inspect_container(container: "Container") -> "Optional[Dict[str, Any]]":
    """The present container of a server, whether it runs or not; None if there is none. Raises `Problem`."""
    inspected = inspect(container["runtime"], "container", container["name"])
    return inspected and with_lasting_sources(container["runtime"], inspected)


def with_lasting_sources(runtime: str, inspected: "Dict[str, Any]") -> "Dict[str, Any]":
    """The container, with the `folder_of_volume` as the source of each named volume. Raises `Problem`."""
    mounts = inspected.get("Mounts") or ()
    named = [mount for mount in mounts if mount.get("Name") and not ANONYMOUS.fullmatch(mount["Name"])]
    for mount in named:
        mount["Source"] = folder_of_volume(runtime, mount["Name"])
    return inspected


def folder_of_volume(runtime: str, name: str) -> str:
    """Where the host has a volume, also while no container uses it; empty if there is none of this name. Raises `Problem`."""
    volume = inspect(runtime, "volume", name)
    if volume is None:
        return ""
    options = volume.get("Options") or {}
    device = str(options.get("device", ""))
    is_local = volume.get("Driver", "local") == "local"
    if is_local and not device:
        return str(volume["Mountpoint"])
    if is_local and device.startswith("/") and {"bind", "rbind"} & set(options.get("o", "").split(",")):
        return os.path.normpath(device)
    # its folder would be empty after a stop, and the server would look wiped
    text = f"the volume {name} is mounted only while a container uses it"
    raise Problem("unhealthy", text, "mount it on the host, and give the container that folder")


def name_of(inspected: "Dict[str, Any]") -> str:
    return str(inspected.get("Name", "")).lstrip("/")


def labels_of(inspected: "Optional[Dict[str, Any]]") -> "Dict[str, str]":
    return dict(((inspected or {}).get("Config") or {}).get("Labels") or {})


def is_running(inspected: "Optional[Dict[str, Any]]") -> bool:
    """Whether the container runs, is paused, or is about to be started again by its restart policy."""
    state = (inspected or {}).get("State") or {}
    return any(state.get(key) for key in ("Running", "Paused", "Restarting"))


def time_of(field: object) -> float:
    """A time of `inspect` in seconds since 1970; 0 if unknown. Docker writes the time in UTC, and podman with the host's offset."""
    match = re.fullmatch(r"(.{19})(\.\d+)?(?:Z|([+-])(\d\d):(\d\d))", str(field))
    if match is None:
        return 0.0
    whole, fraction, sign, hours, minutes = match.groups()
    offset_s = int(sign + "1") * (int(hours) * 3600 + int(minutes) * 60) if sign else 0
    return calendar.timegm(time.strptime(whole, "%Y-%m-%dT%H:%M:%S")) + float(fraction or 0) - offset_s


def policy_of(inspected: "Optional[Dict[str, Any]]") -> str:
    """The restart policy, as `--restart` takes it."""
    policy = ((inspected or {}).get("HostConfig") or {}).get("RestartPolicy") or {}
    name = policy.get("Name") or "no"
    retries = policy.get("MaximumRetryCount")
    return f"{name}:{retries}" if retries else str(name)
