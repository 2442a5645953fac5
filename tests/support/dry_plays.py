"""Runs a playbook with `--check --diff`, as an operator does manually. zkprov itself uses neither option."""

from __future__ import annotations

import difflib
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple
from unittest.mock import patch

import ansible_runner

from zkprov.hosts.ssh.playbooks import Plays


class DryRun(NamedTuple):
    """`changed`: how many tasks would change something. `diff`: the lines of their differences."""

    changed: int
    diff: list[str]


def dry_run(plays: Plays, *arguments: Any) -> DryRun:
    """`arguments`: those of `Plays.play`."""
    diff: list[str] = []
    real_run = ansible_runner.run

    def run(*, cmdline: str | None, event_handler: Callable[[dict[str, Any]], bool], **others: Any) -> Any:
        def handle(event: dict[str, Any]) -> bool:
            if event.get("event") == "runner_on_ok":
                diff.extend(_lines_of(event["event_data"]["res"].get("diff")))
            return event_handler(event)

        return real_run(cmdline=f"--check --diff {cmdline or ''}", event_handler=handle, **others)

    with patch.object(ansible_runner, "run", run):
        return DryRun(plays.play(*arguments).changed, diff)


def _lines_of(diff: Any) -> Iterator[str]:
    """A task's `diff` is one entry, or a list of them."""
    for entry in filter(None, diff if isinstance(diff, list) else [diff]):
        before, after = (str(entry.get(side) or "").splitlines() for side in ("before", "after"))
        yield from str(entry.get("prepared") or "").splitlines() or difflib.unified_diff(before, after, lineterm="")
