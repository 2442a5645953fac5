"""The trial of a timer: its own command with `--dry-run`. It fails for what would fail in the window."""

from __future__ import annotations

import os
from collections.abc import Iterator
from pathlib import Path

import click

from zkprov.cli.common.surroundings import surroundings
from zkprov.cli.options.config_file import configured_value
from zkprov.cli.runbook.run import SURVEY_S, Preview, open_records, runbooks_folder, say
from zkprov.cli.runbook.verbs import verbs
from zkprov.model.errors import BadInput, NotHealthyError, ZkprovError
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.inventory.sources import selecting
from zkprov.model.suggestion import Suggestion
from zkprov.reports.text import show_error
from zkprov.runbooks.commands import command_to_type
from zkprov.runbooks.document import Runbook
from zkprov.runbooks.prerequisites import first_checks, missing_access, missing_programs
from zkprov.runbooks.schedule import secrets_file
from zkprov.runbooks.select_run import check_has_window
from zkprov.runbooks.timeline import Timeline


def try_timer(book: Runbook, inventory: Inventory, timeline: Timeline, preview: Preview) -> ExitCode:
    """Print each problem that the `timeline` has not shown, and the result."""
    check_has_window(book)
    has_failed = bool(timeline.unplaced) or any(change.refusal for change in timeline.changes)
    for problem in _problems(book, inventory, preview):
        preview.raise_if_interrupted()
        show_error(problem)
        has_failed = True

    if has_failed:
        say("The trial has failed; nothing was changed.")
        say(f"The timer reads further variables from {secrets_file(f'{book.name}-{inventory.ensemble}')}.")
        return ExitCode.NOT_HEALTHY
    say("The trial has passed. It ran no hook or probe, and sent no notification.")
    return ExitCode.DONE


def _problems(book: Runbook, inventory: Inventory, preview: Preview) -> Iterator[ZkprovError]:
    with open_records() as records:
        journal = records.journal.path
        fetched = [Path(str(step.values["folder"])).absolute() for step in book.steps if step.verb == "backup-fetch"]
        nearest = [next(filter(os.path.exists, (folder, *folder.parents))) for folder in fetched]
        for path in (journal, journal.parent, runbooks_folder(records), *nearest):
            if path.exists() and not os.access(path, os.W_OK):
                yield BadInput("cannot be written", place=str(path), remedy="give it to the timer's user")
    yield from missing_programs(book)

    for step in first_checks(book, verbs()):
        verb = verbs()[step.verb]
        words = [*verb.command, "-i", inventory.path, "-E", inventory.ensemble, *verb.words(step.values)]
        ended = preview.run(words)
        if ended.exit_code:
            click.echo(ended.output + ended.messages, err=True)
            problem = f"the step ends with exit code {ended.exit_code}"
            again = verb.suggested(step.values).with_options(**selecting(inventory.path, inventory.ensemble))
            yield NotHealthyError(problem, place=step.name, remedy=Suggestion(command_to_type(again, journal)))

    playbooks = configured_value(click.get_current_context(), "playbooks")
    with surroundings().ensemble(inventory, SURVEY_S, playbooks=Path(playbooks) if playbooks else None) as ensemble:
        ensemble.stop = preview.stop
        yield from missing_access(book, verbs(), ensemble, preview.plans)
