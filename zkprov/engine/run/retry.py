"""Gives the commands that a run suggests the options of that run, so that a retry does what the operator has asked for."""

from __future__ import annotations

from collections.abc import Iterable

from zkprov.ensemble.ensemble import Ensemble
from zkprov.model.suggestion import Command, Suggestion, Suggestions, Verb
from zkprov.plan.commands import as_in_run
from zkprov.plan.plan import Plan

_WITH_OWN_FOLDERS = {
    Verb.ADD_NODE, Verb.REMOVE_NODE, Verb.REPLACE_NODE, Verb.SET_ROLE, Verb.SET_ADDRESS, Verb.RESTART, Verb.UPGRADE,
    Verb.DOWNGRADE, Verb.SYNC, Verb.ADOPT, Verb.HEAL, Verb.LEAVE,
}  # fmt: skip
"""The commands that make a plan. `resume` and `abort` find the folders in the journal."""


def with_options_of_run(suggestions: Iterable[Suggestion], plan: Plan, own: Command, ensemble: Ensemble) -> Suggestions:
    """`plan`: the whole plan of the run. `own`: the command that makes it again."""
    # on another machine, `abort` does not know the folder of the hooks
    playbooks = str(ensemble.playbooks) if ensemble.playbooks else (... if plan.hooks else None)
    templates = str(ensemble.templates) if ensemble.templates else None

    def complete(command: Command) -> Command:
        if command.verb is Verb.PLAN and command.arguments == (own.verb,):
            return complete(command._replace(verb=own.verb, arguments=())).as_plan()
        if command.verb not in _WITH_OWN_FOLDERS or command.has("playbooks", "templates"):
            return command
        return as_in_run(command, own, plan).with_options(playbooks=playbooks, templates=templates)

    return tuple(step.changed(complete) for step in suggestions)
