"""Completes the commands in a notification, whose reader has another folder and another environment than zkprov."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterable
from pathlib import Path

import click

from zkprov.cli.common.journal import journal_path
from zkprov.cli.common.suggested import completed
from zkprov.cli.options.config_file import VARIABLE, path_in_use
from zkprov.cli.options.statefulset import selected_statefulset
from zkprov.model.errors import BadInput
from zkprov.model.suggestion import Command, Suggestion, Suggestions
from zkprov.runbooks.commands import is_usual_journal

SELECTING = ("ZKPROV_INVENTORY", "ZKPROV_ENSEMBLE")


def from_any_folder(suggestions: Iterable[Suggestion]) -> Suggestions:
    """The suggestions, with what their commands need in any shell of this machine.

    They change the folder first, because `ansible.cfg`, templates and probes are found from there, not only the inventory.
    """
    return tuple(step.changed(_for_any_shell) for step in completed(suggestions))


def _for_any_shell(command: Command) -> Command:
    variables = {name: os.environ[name] for name in SELECTING if os.environ.get(name)}
    if selected_statefulset() and (kubeconfig := os.environ.get("KUBECONFIG")):
        variables["KUBECONFIG"] = kubeconfig
    with contextlib.suppress(BadInput):
        journal = journal_path()
        if not command.journal and not is_usual_journal(journal):
            variables["ZKPROV_JOURNAL"] = str(journal)
    with contextlib.suppress(BadInput):
        if file := path_in_use(click.get_current_context()):
            variables[VARIABLE] = file
    with contextlib.suppress(OSError):  # the folder was deleted
        command = command._replace(folder=str(Path.cwd()))
    return command._replace(variables=(*variables.items(), *command.variables))
