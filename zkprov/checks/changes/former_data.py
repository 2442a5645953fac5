"""Finds the data of an ensemble on hosts that look empty, as after a rebuild that was killed before its first start."""

from __future__ import annotations

from zkprov.checks.changes.backups import newest_first
from zkprov.checks.copies.copy import has_empty_disk, may_be_of_split, may_be_running, was_read
from zkprov.model.host.backup import Backup
from zkprov.model.suggestion import Suggestion, Suggestions, Verb, manual_step, only_if
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.ledger_entries import RECOVERED


def look_empty(survey: Survey) -> bool:
    """Whether no server runs, and no disk that was read has data in place."""
    read = list(filter(was_read, survey.servers))
    return bool(read) and all(map(has_empty_disk, read)) and not any(map(may_be_running, survey.servers))


def former_data(survey: Survey) -> list[str]:
    """A line for the newest backup with data of this ensemble, and for each host with data that a rebuild has moved."""
    lines = [f"{part.host} has the backup {part.name}" for part in _backups(survey)[:1]]
    return lines + [f"{facts.name} has data in {facts.moved_data[-1]}" for facts in survey.servers if facts.moved_data]


def unsearched_hosts(survey: Survey) -> list[str]:
    """A line for each host on which the search for former data gave no result."""
    failed = [facts for facts in survey.servers if facts.why_backups_unread]
    return [f"cannot determine whether {facts.name} has former data: {facts.why_backups_unread}" for facts in failed]


def ways_to_former_data(survey: Survey) -> Suggestions:
    """How the ensemble gets the data of `former_data` back."""
    steps: list[Suggestion] = []
    with_moved = [facts.name for facts in survey.servers if facts.moved_data]
    if not with_moved:
        steps.append(manual_step("if the disks are only not mounted, mount them"))
    if parts := _backups(survey):
        steps += _suggest_restore(survey, parts)
        steps.append(Verb.BACKUP_LIST.suggest(purpose="shows other backups"))
    if with_moved:
        steps += only_if(
            f"no other data fits, move the folders *.{RECOVERED}* back on one voter", Verb.STATUS.command()
        )
    if with_moved and not parts:
        steps.append(manual_step("or restore a fetched backup, with --from DIR"))
    return tuple(steps)


def _backups(survey: Survey) -> list[Backup]:
    """The parts with data, newest first. The playbook `backup` records no ensemble."""
    parts = newest_first(part for facts in survey.servers for part in facts.backups)
    return [part for part in parts if part.state == "whole" and part.data and part.ensemble in ("", survey.ensemble)]


def _suggest_restore(survey: Survey, parts: list[Backup]) -> Suggestions:
    """Only the operator knows which side of a split was kept."""
    usable = [part for part in parts if not may_be_of_split(part)]
    if not usable:
        return ()
    best = max((part for part in usable if part.name == usable[0].name), key=lambda part: part.zxid)
    command = Verb.BACKUP_RESTORE.command(best.name, data_of=best.host)
    emptied = _emptied_by_last_rebuild(survey)
    for facts in survey.servers:
        confirmed = f"{facts.name}={'moved-aside' if facts.name in emptied else 'WHY'}"
        command = command.with_options(wiped=confirmed) if was_read(facts) else command.with_options(dead=confirmed)
    if len(emptied) == len(survey.servers):
        return (Suggestion(command, "restores the newest backup"),)
    return only_if("the other data is lost for good, replace each WHY by how you know that", command)


def _emptied_by_last_rebuild(survey: Survey) -> list[str]:
    """The folders of an earlier rebuild do not explain why a host is empty now. Their names have its time."""
    times = {
        facts.name: facts.moved_data[-1].rpartition(RECOVERED)[2].partition("/")[0]
        for facts in survey.servers
        if facts.moved_data
    }
    return [name for name, time in times.items() if time == max(times.values())]
