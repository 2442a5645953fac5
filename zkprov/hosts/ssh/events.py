"""Summarizes Ansible's events of one play, and selects what may be recorded of them."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Any

import msgspec

from zkprov.hosts.transport import HostCommand
from zkprov.model.disclosure import HIDDEN, public_text
from zkprov.model.security.ansible_mask import MASK

_PROJECT = re.compile(r"\A.*/\.play-[^/]+/project/")
"""The temporary folder with the copies of all playbooks."""
_VAGUE_MESSAGES = ("non-zero return code", "MODULE FAILURE", "Module result deserialization failed")
"""Messages of Ansible that do not say why a task has failed."""
_MOST_CHARACTERS = 400


class PlaySummary(msgspec.Struct):
    """`task`: the one that runs or has failed. `failed`: Ansible's result of the failure. For the rest, see `PlayResult`."""

    changed: int = 0
    task: str = ""
    failed: dict[str, Any] | None = None
    failed_host: str = ""
    unreachable: bool = False


class HookPlay(msgspec.Struct, frozen=True):
    """What `callback_plugins/zkprov_hook_hosts.py` writes about a play of a hook. `pattern`: its `hosts`.

    `reaches_others`, `skips_others`: whether it names hosts outside the ensemble, and runs on them, or does not
    `is_unclear`: whether the inventory leaves it open if those are the members of another ensemble
    `is_empty`: whether it names neither those nor the changed host
    """

    pattern: str
    reaches_others: bool
    skips_others: bool
    is_unclear: bool
    is_empty: bool


class PlayReport(msgspec.Struct, frozen=True):
    """What `callback_plugins/zkprov_report.py` writes. Decide on this, because Ansible may mask any part of an event's result.

    `facts`: see `PlayResult`. `problem_kind`: see `PlayFailed`. `commands`: those that the problem suggests.
    """

    facts: dict[str, Any] = {}
    problem_kind: str = ""
    commands: tuple[HostCommand, ...] = ()


def read_event(event: dict[str, Any], summary: PlaySummary) -> dict[str, Any] | None:
    """Adds an event to the summary. Returns what may be recorded of it, if anything."""
    kind = str(event.get("event", ""))
    data = event.get("event_data") or {}
    if kind == "playbook_on_task_start":
        summary.task = str(data.get("name") or data.get("task") or "")
        return None
    outcome = kind.removeprefix("runner_on_")
    if outcome not in ("ok", "failed", "unreachable", "skipped"):
        return None
    result = data.get("res")
    result = result if isinstance(result, dict) else {}
    # Ansible renders the name of a task, also if the task has `no_log`; the event of a skipped task does not say that
    may_be_secret = outcome == "skipped" or _is_censored(result)
    task = unnamed_task(event) if may_be_secret else str(data.get("task") or "")
    changed = outcome == "ok" and result.get("changed") is True
    if changed:
        summary.changed += 1
    if outcome in ("failed", "unreachable") and not data.get("ignore_errors"):
        summary.failed = result
        summary.failed_host = str(data.get("host", ""))
        summary.unreachable = outcome == "unreachable"
        summary.task = task or summary.task

    line = {
        "time": str(event.get("created", "")),
        "host": str(data.get("host", "")),
        "task": task,
        "outcome": outcome,
        "changed": changed,
    }
    if outcome in ("failed", "unreachable"):
        line["message"] = message_of(result)
    return line


def _is_censored(result: Mapping[str, Any]) -> bool:
    """Whether the task has `no_log`, for any item of its loop."""
    items = result.get("results")
    results = [result, *items] if isinstance(items, list) else [result]
    return any(isinstance(item, dict) and item.get("censored") for item in results)


def place_of_task(event: Mapping[str, Any]) -> str:
    """`FILE:LINE`. The file is relative to the folder of playbooks, if it is in that folder."""
    return _PROJECT.sub("", str((event.get("event_data") or {}).get("task_path") or ""))


def unnamed_task(event: Mapping[str, Any]) -> str:
    """Such as `command at before-stop.yml:4`. Unlike the name of the task, it has no values of variables."""
    module = str((event.get("event_data") or {}).get("task_action") or "a task")
    place = place_of_task(event)
    return f"{module} at {place}" if place else module


def part_of(name: str, event: Mapping[str, Any]) -> str:
    """The playbook of an event. `configure_and_start` consists of two, and each play has the name of one."""
    play = str((event.get("event_data") or {}).get("play") or "").lower()
    return play if play in name.split("_and_") else name


def message_of(result: Mapping[str, Any]) -> str:
    """The reason for a failure, in one line. Output of programs is used only if there is no other message."""
    if result.get("censored"):
        return "it failed, and its output is hidden (no_log)"
    texts = {key: str(result.get(key) or "") for key in ("msg", "stderr", "module_stderr", "stdout", "exception")}
    messages = [text for text in texts.values() if text.strip()]
    message = messages[0] if messages else "it failed without a message"

    output = texts["stderr"] or texts["module_stderr"] or texts["stdout"]
    if output and message.startswith(_VAGUE_MESSAGES):
        first_line = message.splitlines()[0]
        last_output = output.strip().splitlines()[-1]
        message = f"{first_line}: {last_output}"
    if result.get("unreachable") and len(message) > _MOST_CHARACTERS:
        # ssh prints the host's banner before the reason
        message = message.strip().splitlines()[-1]
    return condensed(message)


def condensed(text: str) -> str:
    """At most 400 characters in one line, with only harmless values."""
    line = re.sub(r"\s+", " ", "".join(c if c.isprintable() else " " for c in text)).strip()
    return without_mask(public_text(line))[:_MOST_CHARACTERS]


def without_mask(text: str) -> str:
    """In a pasted command, a shell would take Ansible's mask for a variable, and act on another path."""
    return text.replace(MASK, HIDDEN)
