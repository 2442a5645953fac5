"""Completes the commands in a notification, whose reader has another folder and another environment than zkprov."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterable
from pathlib import Path

import click

from zkprov.cli import COMMANDS
from zkprov.cli.common.journal import journal_path
from zkprov.cli.common.suggested import completed
from zkprov.cli.options.config_file import VARIABLE, path_in_use
from zkprov.cli.options.statefulset import selected_statefulset
from zkprov.model.errors import BadInput
from zkprov.model.suggestion import Suggestion, Suggestions
from zkprov.model.text.shell import shell_command
from zkprov.runbooks.commands import is_usual_journal

SELECTING = ("ZKPROV_INVENTORY", "ZKPROV_ENSEMBLE")


def from_any_folder(suggestions: Iterable[Suggestion]) -> Suggestions:
    """The suggestions, with what their commands need in any shell of this machine.

    They change the folder first, because `ansible.cfg`, templates and probes are found from there, not only the inventory.
    """
    return tuple(map(_with_prefix, completed(suggestions)))


def _with_prefix(suggestion: Suggestion) -> Suggestion:
    first = next(iter(suggestion.arguments), "")
    if first not in COMMANDS and not first.startswith("-"):
        return suggestion
    return suggestion._replace(command=_prefix(names_journal=first == "--journal") + suggestion.command)


def _prefix(*, names_journal: bool) -> str:
    variables = {name: os.environ[name] for name in SELECTING if os.environ.get(name)}
    if selected_statefulset() and (kubeconfig := os.environ.get("KUBECONFIG")):
        variables["KUBECONFIG"] = kubeconfig
    with contextlib.suppress(BadInput):
        journal = journal_path()
        if not names_journal and not is_usual_journal(journal):
            variables["ZKPROV_JOURNAL"] = str(journal)
    with contextlib.suppress(BadInput):
        if file := path_in_use(click.get_current_context()):
            variables[VARIABLE] = file
    assignments = "".join(f"{name}={shell_command('{:text}', value)} " for name, value in variables.items())
    try:
        return shell_command("cd {} && ", str(Path.cwd())) + assignments
    except OSError:  # the folder was deleted
        return assignments
