"""What `status` advises while this machine has an unfinished run that the ledger may not know.

Such a run is a heal, a start, a repair, a conversion, a recovery or a restore. Every other change is refused until it
has ended, so this advice replaces all other commands.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import NamedTuple

from zkprov.checks.health import Health
from zkprov.checks.silence.absent_members import suggest_bringing_back
from zkprov.checks.silence.unread_hosts import suggest_reaching, unread_hosts
from zkprov.checks.start.member_states import not_serving
from zkprov.model.suggestion import Command, Suggestion, Suggestions, Verb, manual_step
from zkprov.model.survey.facts import Survey
from zkprov.model.ways_on import ways_on


class UnfinishedRepair(NamedTuple):
    """`name`: such as `run 4f1c2a (heal)`. `command`: continues it. `hosts`: those that the command needs.

    `needs_leader`: whether the command can only continue while the ensemble has a leader
    `awaited`: the members that the command expects to run, and does not start
    `only_starts`: whether it only starts members, so that a new plan loses nothing
    `may_abort`: whether `abort` can still end it
    `running`: whether a process of this machine is at work on it
    `elsewhere`: the advice instead, if another machine has the run
    """

    name: str
    command: Command | None
    hosts: tuple[str, ...]
    needs_leader: bool = False
    awaited: frozenset[int] = frozenset()
    only_starts: bool = False
    may_abort: bool = True
    running: bool = False
    elsewhere: Suggestions = ()


def about_repair(health: Health, repair: UnfinishedRepair) -> list[Suggestion]:
    """What the command needs comes first."""
    if repair.elsewhere:
        return list(repair.elsewhere)
    if repair.running:
        return [Verb.STATUS.suggest(purpose=f"again in 10 s: {repair.name} is running")]
    awaited = map(health.topology.member, repair.awaited)
    if repair.only_starts and not all(facts and facts.up and facts.disk.value for facts in awaited):
        status = Verb.STATUS.suggest(purpose=f"after that; {repair.name} may not fit the members now")
        return list(ways_on((), new_plan=status, is_outdated=True))
    first = steps_before(health, repair)
    then = "then " if first else ""
    resume = Suggestion(repair.command, f"{then}continues {repair.name}, which is unfinished")
    abort = [Verb.ABORT.suggest(purpose="ends it instead")] if repair.may_abort else []
    return list(ways_on(first, resume, abort))


def steps_before(health: Health, repair: UnfinishedRepair) -> list[Suggestion]:
    """What the operator must do before the run can continue."""
    if steps := steps_for_hosts(health.topology.survey, repair.hosts):
        return steps
    if repair.needs_leader and not health.leaders:
        return list(suggest_bringing_back(health.topology))
    if health.leaders and (missing := not_serving(health.topology)) & repair.awaited:
        return list(suggest_bringing_back(health.topology, missing - repair.awaited))
    return []


def steps_for_hosts(survey: Survey, names: Collection[str]) -> list[Suggestion]:
    """For those of a run's hosts that give no answer, or whose server hangs."""
    silent = [facts.name for facts in survey.servers if facts.name in names and facts.is_silent]
    hung = [manual_step(f"{name} may hang: look at its process") for name in silent if survey.disk(name)]
    return [*suggest_reaching(unread_hosts(survey, names)), *hung]
