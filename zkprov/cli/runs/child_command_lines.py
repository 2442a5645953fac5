"""The command lines of the zkprov processes that each change one ensemble of a fleet."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime
from pathlib import Path
from typing import TYPE_CHECKING

import click

from zkprov.cli import zkprov
from zkprov.cli.common.arguments import command_path
from zkprov.cli.common.journal import journal_path

if TYPE_CHECKING:
    from zkprov.inventory.fleet import Fleet

_TYPED_WORDS = "zkprov.arguments"

_NOT_PASSED_ON = frozenset(
    {
        "fleet_all", "fleet_limit", "parallel", "max_fail", "canaries", "inventory", "ensemble",
        "yes", "dry_run", "detailed_exitcode", "output", "events", "junit", "ask_become_pass", "verbose", "details",
    }
)  # fmt: skip
"""Options that apply to the whole change."""


class RememberingCommand(click.Command):
    """Keeps the arguments as they were typed, to pass them on to other commands."""

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        ctx.meta[_TYPED_WORDS] = list(args)
        return super().parse_args(ctx, args)


class ChildCommandLines:
    """Makes the words after `zkprov` from those of the running command. `finish_by`: the time of `--until`."""

    def __init__(self, fleet: Fleet, finish_by: float | None) -> None:
        self._ctx = click.get_current_context()
        self._fleet = fleet
        self._finish_by = finish_by
        self._journal = f"--journal={journal_path()}"

    def to_plan(self, command: click.Command, ensemble: str, plan_file: Path) -> list[str]:
        options = self._options_for(command, ensemble)
        return [self._journal, "plan", str(command.name), *options, f"--out={plan_file}", "--output=json"]

    def to_apply(self, ensemble: str, plan_file: str, events_file: Path) -> list[str]:
        apply = zkprov.get_command(self._ctx, "apply")
        assert apply is not None  # noqa: S101 — it is in the table of commands
        options = self._options_for(apply, ensemble)
        return [self._journal, "apply", plan_file, *options, "--yes", "--output=json", f"--events={events_file}"]

    def to_repeat(self, ensemble: str) -> list[str]:
        """The running command itself, for one ensemble."""
        options = self._options_for(self._ctx.command, ensemble)
        return [self._journal, *command_path(self._ctx), *options, "--output=json"]

    def _options_for(self, command: click.Command, ensemble: str) -> list[str]:
        """The options that select the ensemble, and the typed options that `command` has too."""
        words = [] if self._fleet.own_labs else [f"--inventory={self._fleet.path}"]
        words.append(f"--ensemble={ensemble}")

        known_flags = {flag for param in command.params for flag in param.opts if flag.startswith("--")}
        for option, values in self._typed_options():
            flag = next((flag for flag in option.opts if flag in known_flags), None)
            if flag is not None:
                words += [flag if option.is_flag else f"{flag}={value}" for value in values]
        return words

    def _typed_options(self) -> Iterator[tuple[click.Option, list[str]]]:
        """Each typed option that is passed on, with its values as they were typed."""
        command = self._ctx.command
        typed, _, _ = command.make_parser(self._ctx).parse_args(list(self._ctx.meta[_TYPED_WORDS]))
        for option in command.params:
            if not isinstance(option, click.Option) or option.name in _NOT_PASSED_ON or option.name not in typed:
                continue
            if option.name == "finish_by" and self._finish_by is not None:
                # a duration counts from now, not from the start of each ensemble
                yield option, [datetime.fromtimestamp(self._finish_by, UTC).isoformat()]
            elif option.multiple:
                yield option, typed[option.name]
            else:
                yield option, [typed[option.name]]
