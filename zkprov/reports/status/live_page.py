"""The page of `status --watch --listen`. It arranges the values of the last update, and judges nothing itself.

The server renders all of it, so that texts are escaped in one place. The script only fetches the page again.
"""

from __future__ import annotations

import base64
import hashlib
from functools import cache
from typing import NamedTuple

import msgspec

from zkprov.checks.cluster.newcomers import ledger_of
from zkprov.checks.gates.leaders import Leader
from zkprov.checks.verdict import Verdict
from zkprov.ensemble.ledger.store import decode_run
from zkprov.model.errors import ZkprovError
from zkprov.model.inventory.sources import ensemble_options
from zkprov.model.suggestion import parse_suggestion
from zkprov.model.survey.ledger_entries import LedgerEntries, OpenRun
from zkprov.reports.run.document import Ending
from zkprov.reports.run.html import first_and_last, templates
from zkprov.reports.status.document import GateRow, StatusDocument
from zkprov.reports.status.fleet import FleetDocument
from zkprov.reports.status.server_rows import ServerRow
from zkprov.reports.status.text import fact_lines, serious_incidents
from zkprov.reports.status.watch_update import Surveyed, WatchUpdate
from zkprov.resources import resource_text


class _Tree(NamedTuple):
    """A leader, its row, and the servers that follow it."""

    leader: Leader
    root: ServerRow
    followers: list[ServerRow]


class _Step(NamedTuple):
    number: int
    title: str
    ending: Ending


class _Run(NamedTuple):
    """A run that has not ended. `kind`, `steps`: empty if its plan cannot be read."""

    entry: OpenRun
    kind: str
    steps: list[_Step]


class _Ensemble(NamedTuple):
    """`apart`: the servers that follow no known leader. `gates`: those that fail, warn, or are required but unknown."""

    status: StatusDocument
    facts: list[str]
    trees: list[_Tree]
    apart: list[ServerRow]
    gates: list[GateRow]
    has_incident: bool
    next: list[str]
    run: _Run | None


def live_page(update: WatchUpdate | None, selected: str, age_s: float, *, is_stale: bool) -> str:
    """The whole document. `update`: None before the first one. `selected`: the ensemble of a fleet to show in full.

    `age_s`: the time since the update, or since the start of the watch.
    """
    surveyed = update.ensembles if update else []
    fleet = update.document if update and isinstance(update.document, FleetDocument) else None
    ensembles = {one.status.ensemble.name: _ensemble(one) for one in surveyed}
    shown = ensembles.get(selected) if fleet else next(iter(ensembles.values()), None)
    inventory = fleet.inventory if fleet and update and not update.own_labs else ""
    template = templates().get_template("live.html.j2")
    return template.render(
        fleet=fleet,
        ensembles=ensembles,
        shown=shown,
        options=ensemble_options(inventory, selected) if fleet and shown else "",
        time=min((one.status.time for one in surveyed), default=""),
        age_s=age_s,
        is_stale=is_stale,
        script=_script(),
        suggestion=parse_suggestion,
        first_and_last=first_and_last,
    )


@cache
def page_policy() -> tuple[str, ...]:
    """What the Content-Security-Policy must allow: the page's own script, and no other."""
    digest = base64.b64encode(hashlib.sha256(_script().encode()).digest()).decode()
    return f"script-src 'sha256-{digest}'", "style-src 'unsafe-inline'", "connect-src 'self'", "img-src data:"


@cache
def _script() -> str:
    return resource_text("reports/status", "live.js")


def _ensemble(surveyed: Surveyed) -> _Ensemble:
    health, status = surveyed
    rows = {server.name: server for server in status.servers}
    trees = []
    for leader in health.leaders:
        if root := rows.pop(leader.name, None):
            followers = [rows.pop(name) for name in list(rows) if name in leader.names]
            trees.append(_Tree(leader, root, followers))

    problems = [gate for gate in status.gates if gate.is_problem]
    warnings = [gate for gate in status.gates if gate.verdict is Verdict.PASS and gate.warnings]
    run = _present_run(ledger_of(health.topology.survey))
    advice = status.next
    if run and run.entry.running:
        # the page asks again by itself
        advice = [line for line in advice if not line.startswith("zkprov status")]
    return _Ensemble(
        status=status,
        facts=fact_lines(status),
        trees=trees,
        apart=list(rows.values()),
        gates=problems + warnings,
        has_incident=bool(serious_incidents(status)),
        next=advice,
        run=run,
    )


def _present_run(ledger: LedgerEntries | None) -> _Run | None:
    """The run comes from the ledger, because the journal is on the machine of its operator."""
    if ledger is None or (entry := ledger.open_run) is None:
        return None
    try:
        plan = decode_run(ledger.run_data).plan
        steps = [_Step(step.number, plan.title_of(step), _ending(step.number, entry)) for step in plan.steps]
    except (ZkprovError, msgspec.MsgspecError, ValueError, RecursionError):
        return _Run(entry, "", [])
    return _Run(entry, plan.kind, steps)


def _ending(number: int, run: OpenRun) -> Ending:
    if number < run.step:
        return Ending.DONE
    if number > run.step:
        return Ending.NOT_REACHED
    return Ending.IN_HAND if run.running else Ending.CUT_OFF
