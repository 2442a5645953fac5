"""Tries what the steps of a runbook need, and what no plan shows: programs, credentials and rights. It changes nothing."""

from __future__ import annotations

import shutil
from collections.abc import Iterator, Mapping, Sequence

from zkprov.checks.silence.unread_hosts import suggest_reaching, unread_hosts
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.write.reconfig_rights import how_to_become_super_user, missing_right
from zkprov.ensemble.write.write_session import open_ledger
from zkprov.model.errors import BadInput, NotAllowed, NotHealthyError, ZkprovError
from zkprov.model.survey.facts import IN_WORDS, Survey
from zkprov.plan.plan import Plan
from zkprov.runbooks.document import Runbook, RunbookStep
from zkprov.runbooks.notify import receivers_of
from zkprov.runbooks.verbs import StepVerb, VerbKind, as_list, is_true

_OF_BACKUPS = ("backup", "backup-verify", "backup-fetch")
_WITHOUT_PLAYBOOKS = ("restart", "remove", "remove-node", *_OF_BACKUPS)
"""These verbs run a playbook only for a reboot, or if the operator has hooks or commands."""


def missing_programs(book: Runbook) -> Iterator[ZkprovError]:
    """The probes and the receivers that cannot be used in this environment."""
    programs = [str(as_list(step.values["command"])[0]) for step in book.steps if step.verb == "probe"]
    try:
        programs += [receiver.command[0] for receiver in receivers_of(book) if receiver.command]
    except BadInput as error:
        yield error
    for program in dict.fromkeys(programs):
        if not shutil.which(program):
            yield BadInput("not found, or not executable", place=program, remedy="write the program's full path")


def first_checks(book: Runbook, verbs: Mapping[str, StepVerb]) -> Iterator[RunbookStep]:
    """The steps that only read, and that the ensemble must pass in its present state."""
    for step in book.steps:
        verb = verbs[step.verb]
        if verb.changes_ensemble:
            return
        only_reads = verb.kind is VerbKind.LOOK and step.verb not in _OF_BACKUPS
        if only_reads and step.when is None and not step.continues_on_failure:
            yield step


def missing_access(
    book: Runbook, verbs: Mapping[str, StepVerb], ensemble: Ensemble, plans: Sequence[Plan]
) -> Iterator[ZkprovError]:
    """What changes and backups would be denied, even if they have nothing to do now."""
    acting = [
        step for step in book.steps if step.verb in _OF_BACKUPS or verbs[step.planned_verb].kind is VerbKind.CHANGE
    ]
    if not acting:
        return
    survey = ensemble.survey(clients=False)
    yield from _closed_hosts(ensemble, survey, needs_ansible=any(map(_needs_ansible, acting)))
    if any(verbs[step.verb].changes_ensemble for step in book.steps):
        yield from _missing_rights(ensemble, survey, plans)


def _needs_ansible(step: RunbookStep) -> bool:
    has_playbook = "playbooks" in step.values or is_true(step.values.get("reboot"))
    return has_playbook or step.planned_verb not in _WITHOUT_PLAYBOOKS


def _closed_hosts(ensemble: Ensemble, survey: Survey, *, needs_ansible: bool) -> Iterator[ZkprovError]:
    listed = [facts for facts in survey.servers if ensemble.inventory.host(facts.name) and not facts.is_marked_absent]
    # single dead hosts are left to the plans, which may replace them
    alive = [facts for facts in listed if not facts.shows_no_life]
    for facts in alive or listed:
        if unread := unread_hosts(survey, [facts.name]):
            problem = f"its files cannot be read: {facts.disk.detail or IN_WORDS[facts.disk.outcome]}"
            yield NotHealthyError(problem, place=facts.name, remedy=suggest_reaching(unread))
            continue
        try:
            service = ensemble.host(facts.name).service
            if needs_ansible or service.involves_operator():
                service.check_ansible()
        except ZkprovError as error:
            yield error


def _missing_rights(ensemble: Ensemble, survey: Survey, plans: Sequence[Plan]) -> Iterator[ZkprovError]:
    try:
        with open_ledger(ensemble, survey) as ledger:
            ledger.check_writable()
    except NotAllowed as error:
        yield NotAllowed(error.problem, place=error.place, remedy=how_to_become_super_user(ensemble))
    except ZkprovError as error:
        yield error
    else:
        for plan in plans:
            if missing := missing_right(ensemble, survey, plan):
                yield NotAllowed(missing.what, place=plan.ensemble, remedy=missing.next)
