"""Reads the ledger's history for `history` and `report`. Both must work without it, also while the ensemble is down."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import click

from zkprov.cli.options.general import Decorator, with_options
from zkprov.cli.options.selected_ensemble import NoEnsemble, ensemble_of
from zkprov.cli.options.target import InventoryOptions, TargetOptions, inventory_option, timeout_option
from zkprov.model.errors import BadInput, NotHealthyError, ZkprovError

if TYPE_CHECKING:
    from zkprov.engine.journal.search import ListedRun
    from zkprov.ensemble.ensemble import Ensemble

NOT_READ = "runs from other machines were not read"


def team_options(about_ensemble: str) -> Decorator:
    return with_options(
        inventory_option, click.option("-E", "--ensemble", metavar="GROUP", help=about_ensemble), timeout_option
    )


class TeamOptions(NamedTuple):
    inventory: str | None
    ensemble: str | None
    timeout_s: float


class TeamRuns(NamedTuple):
    """`note`: why they were not read; empty if they were."""

    runs: tuple[ListedRun, ...] = ()
    note: str = ""


def read_team_runs(options: TeamOptions) -> TeamRuns:
    from zkprov.observe.znodes import InvalidEntry, NewerFormat

    target = TargetOptions(InventoryOptions(options.inventory, options.ensemble), options.timeout_s)
    try:
        with ensemble_of(target) as ensemble:
            return TeamRuns(_read(ensemble))
    except NoEnsemble:
        return TeamRuns(note=f"{NOT_READ}; for those, add -i INVENTORY")
    except InvalidEntry as error:
        return TeamRuns(note=f"{NOT_READ}: {error}; the next run replaces that list")
    except (ZkprovError, NewerFormat) as error:
        return TeamRuns(note=f"{NOT_READ}: {error}")


def _read(ensemble: Ensemble) -> tuple[ListedRun, ...]:
    """It needs no right in the ensemble, and usually no host. Raises `NotHealthyError`, and as `decode_history`."""
    from msgspec.structs import replace

    from zkprov.checks.cluster.newcomers import is_ledger_known, ledger_in
    from zkprov.checks.topology.topology import topology_of
    from zkprov.engine.journal.search import run_of_record
    from zkprov.ensemble.ledger.history import HISTORY, decode_history
    from zkprov.model.survey.facts import FactOutcome

    inventory = ensemble.inventory
    questions = ensemble.surveys.questions(clients=False)
    questions = questions._replace(targets=[replace(target, disk=None, admin=None) for target in questions.targets])
    topology = topology_of(ensemble.surveys.targets.identify(ensemble.servers.survey(questions, ensemble.timeout_s)))
    others = [facts for facts in topology.survey.servers if facts not in topology.members]
    if not is_ledger_known(topology) and any(facts.serving for facts in others):
        # only their files may tell which members these are
        topology = topology_of(ensemble.survey(clients=False))
    ledger = ledger_in(topology)
    if ledger is None:
        if not is_ledger_known(topology):
            raise NotHealthyError("no quorum of its members answers", place=inventory.ensemble)
        return ()

    at = next(facts.client for facts in topology.members if facts.ledger.value is ledger and facts.client)
    fact = ensemble.servers.read_znode(at, HISTORY, ensemble.timeout_s)
    if fact.outcome not in (FactOutcome.OK, FactOutcome.ABSENT):
        raise NotHealthyError(str(fact))
    last = ledger.open_run.run if ledger.open_run else ""
    is_locked = bool(ledger.lock_holder)
    return tuple(
        run_of_record(record, inventory.ensemble, inventory.path, is_last=record.id == last, is_locked=is_locked)
        for record in decode_history(fact.value or b"", ledger.run_data)
    )


def run_in_ledger(typed: str, options: TeamOptions, not_in_journal: BadInput) -> ListedRun:
    """The one run of the ledger whose id begins with `typed`. Otherwise raises `not_in_journal`."""
    team = read_team_runs(options) if typed not in ("", "last") else TeamRuns()
    matches = [run for run in team.runs if run.id.startswith(typed)]
    if len(matches) == 1:
        return matches[0]
    if matches or team.note:
        not_in_journal.also(team.note or f"{len(matches)} runs from other machines begin with it")
    raise not_in_journal
