"""Checks whether a plan's result is already in place, by the servers and the ledger.

A CI job runs again after a lost answer. So `apply` of a finished plan has nothing to do, whichever
run finished it. The plan is done if the configuration is its last one at a later version, joiners
serve and are in the ledger, and removed servers are retired and do not run.

If the histories cannot be compared, the ledger's record of the last finished run decides. For a
restart, only this record exists.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from zkprov.checks.cluster.newcomers import ledger_of
from zkprov.checks.cluster.server_reports import client_of
from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gates.membership import serving_voters
from zkprov.checks.health import Condition, Health
from zkprov.checks.verdict import GateResult, Verdict
from zkprov.model.cluster.members import Members
from zkprov.model.survey.facts import ServerFacts, Survey
from zkprov.model.survey.ledger_entries import SET_ASIDE, LedgerEntries, Retired
from zkprov.plan.kinds import PlanKind
from zkprov.plan.names import names_in
from zkprov.plan.plan import Plan


class FinalList(msgspec.Struct, frozen=True):
    """The ensemble has the plan's last configuration.

    `danger`: the gate that says that the ensemble is unsafe
    `weak`: what does not serve, or is unknown
    `lacks`: what the ledger does not have, so that no run of zkprov made this change
    `said`: what is in place
    """

    danger: GateResult | None = None
    weak: tuple[str, ...] = ()
    lacks: tuple[str, ...] = ()
    said: tuple[str, ...] = ()

    @property
    def done(self) -> bool:
        return not (self.danger or self.weak or self.lacks)


def find_final_list(plan: Plan, health: Health, ran: str = "") -> FinalList | None:
    """None if the ensemble does not have the plan's last configuration.

    `ran`: the id of the last finished run in the ledger, if any. Only this id shows that a plan is
    done that leaves the configuration unchanged, such as a restart.
    """
    live = health.topology.live
    if live is None or not live.same_list(plan.final):
        return None
    if plan.final.same_list(plan.base):
        if ran != plan.id:
            return None
    elif live.version <= plan.base.version:
        return None
    danger = next((g for g in health.gates if g.unsafe and g.verdict is Verdict.FAIL), None)
    ledger = ledger_of(health.topology.survey)
    weak = tuple(_weaknesses(plan, health, live))
    lacks = tuple(_lacks(plan, health, ledger, ran))
    said = [f"{x.host or f'server {x.id}'} was removed ({x.fate})" for x in _retired(plan, ledger)]
    if health.condition is Condition.DEGRADED:
        said.append(f"the ensemble is degraded: {health.headline}")
    return FinalList(danger, weak, lacks, tuple(said))


def why_other_history(plan: Plan, survey: Survey) -> str:
    """Why the ensemble is not the one that the plan was made for.

    Empty if it is, or if nothing can be compared.
    """
    found = _histories(survey)
    same_path = {h for h in found if h.split("@")[0] == plan.history.split("@")[0]}
    if not plan.history or not same_path or plan.history in same_path:
        return ""
    return f"its history is {', '.join(sorted(same_path))}, but the plan was made for {plan.history}"


def other_releases(plan: Plan, topology: Topology) -> tuple[str, ...]:
    """The members that run another release than when the plan was made.

    One that does not report its release is skipped.
    """
    running = {topology.member_id(f): f.srvr.value.release for f in topology.members if f.srvr.value}
    names = names_in(topology)
    return tuple(
        f"{names[server_id]} runs {running[server_id]}, but the plan was made for {release}"
        for server_id, release in sorted(plan.releases.items())
        if running.get(server_id, release) != release
    )


def _histories(survey: Survey) -> set[str]:
    return {f"{i.path}@{i.czxid:x}/{i.ctime_ms}" for f in survey.servers if (i := f.identity.value)}


def _weaknesses(plan: Plan, health: Health, live: Members) -> list[str]:
    """What would have stopped a run from ending well."""
    if health.condition is Condition.UNKNOWN:
        return [health.headline or "the state of the ensemble is unknown"]
    found = []
    here = serving_voters(health.topology)
    for joiner in plan.joiners:
        server = joiner.server
        facts = health.topology.member(joiner.server.id)
        if facts is None or not facts.serving or (server.votes and server.id not in here):
            found.append(f"{joiner.host or server.id} is a member, but does not serve")
        elif facts.config.value is not None and not facts.config.value.same_config(live):
            found.append(f"{joiner.host or server.id} still uses the configuration {facts.config.value}, not {live}")
    return found


def _lacks(plan: Plan, health: Health, ledger: LedgerEntries | None, ran: str) -> list[str]:
    if ledger is None:
        return ["the ledger does not exist or cannot be read"]
    found = []
    if ran != plan.id and plan.history not in _histories(health.topology.survey):
        found.append("cannot determine whether the plan was made for this ensemble")
    voters = [j for j in plan.joiners if j.server.votes and j.server.id not in ledger.members]
    found += [f"the ledger does not say since when {j.host or j.server.id} votes (R2)" for j in voters]
    if plan.kind == PlanKind.SET_ROLE:
        return found
    kept = {r.id: r for r in _retired(plan, ledger)}
    for leaver in plan.leavers:
        server_id = leaver.server.id
        entry = kept.get(leaver.server.id)
        name = leaver.host or f"server {server_id}"
        if entry is None:
            found.append(f"the ledger has no record of the removal of {name} (R7)")
        elif (
            facts := _facts_where_it_served(plan, health.topology.survey.servers, server_id)
        ) is not None and facts.up:
            found.append(f"{name} was removed, but a server still runs on {facts.name} (R7)")
        elif facts is not None and entry.fate == SET_ASIDE and facts.disk.value and facts.disk.value.my_id == server_id:
            found.append(f"{name} was removed, but its files are still in place on {facts.name} (R7)")
    return found


def _retired(plan: Plan, ledger: LedgerEntries | None) -> list[Retired]:
    """The ledger's entries for the servers that this plan removes.

    If the ledger has the id as a voter, an entry of another run belongs to an earlier server with
    that id.
    """
    if ledger is None or plan.kind == PlanKind.SET_ROLE:
        return []
    ours = f"run {plan.id} "
    return [
        r for r in ledger.retired if r.id in plan.leaving and (r.reason.startswith(ours) or r.id not in ledger.members)
    ]


def _facts_where_it_served(plan: Plan, servers: Sequence[ServerFacts], server_id: int) -> ServerFacts | None:
    leaver = plan.leaver(server_id)
    at = client_of(leaver.server)
    return next(
        (f for f in servers if (leaver.host and f.name == leaver.host) or (at is not None and f.client == at)), None
    )
