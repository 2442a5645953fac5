"""Starts the servers that an interrupted restart has stopped, if no member serves.

If one of three servers is stopped and another one fails, there is no quorum until the stopped one is started. The fence on a host does not
show which one that is, because every host has had one since a release was installed there. So the plan in the journal is used, too.
"""

from __future__ import annotations

import contextlib

from zkprov.checks.changes.lost_quorum import ways_to_quorum
from zkprov.checks.cluster.topology import how_to_bring_back, topology_of
from zkprov.checks.gates.own_disk import why_not_start
from zkprov.engine.journal.event_kinds import Fixing
from zkprov.engine.run.active_run import PlanRun
from zkprov.engine.run.time_limit import time_limit
from zkprov.engine.steps.former_release import next_start_differs, restore_next_start
from zkprov.engine.steps.other_release import report_other_release
from zkprov.model.errors import InterruptedRun, NotHealthyError, ZkprovError
from zkprov.model.survey.facts import Survey
from zkprov.model.text.durations import short_duration
from zkprov.plan.plan import Plan, Restarted
from zkprov.plan.restarts import former_release_of, releases_before
from zkprov.plan.step import Step, StepKind


def member_serves(survey: Survey) -> bool:
    return any(f.serving for f in topology_of(survey).members)


def _maybe_stopped(plan: Plan, step: Step) -> list[Restarted]:
    """The members that the run may have stopped, if their hosts have its fence."""
    if not any(s.kind in (StepKind.LAY_OUT, StepKind.FLAG) for s in plan.steps):
        return list(plan.restarted)
    # a plan with such a step fences all hosts at once, so only a restart that has begun counts
    turns = [s for s in plan.steps if s.kind is StepKind.RESTART and (s.begun or s.number < step.number)]
    return [m for m in plan.restarted if any(s.server == m.server.id for s in turns)]


def can_start(plan: Plan, step: Step, survey: Survey) -> bool:
    """Whether the survey shows a server that `start_stopped` would start."""
    for member in _maybe_stopped(plan, step):
        disk = survey.disk(member.host)
        if disk is not None and disk.fence == plan.id and not disk.active and not why_not_start(disk, member.server):
            return True
    return False


def start_stopped(run: PlanRun, step: Step, survey: Survey) -> Survey:
    """Starts what the run has stopped, with its former files. Returns a survey in which a member serves.

    If the servers are running, they may be electing a leader, so this waits for them. Raises `NotHealthyError` if no member serves in the
    end; `BusyError` or `InterruptedRun` if another run has the host.
    """
    run.events.step = step.number
    results: list[str] = []
    awaited = False  # a server was started or is running, so there may be an election
    for member in _maybe_stopped(run.plan, step):
        host = run.ensemble.host(member.host)
        try:
            if host.fence.held_by() != run.plan.id:
                continue
            if host.service.is_active():
                awaited = True
                continue
            host.fence.take(run.holder)
            facts = survey.by_name(member.host)
            in_hand = member.server.id == step.server
            former = former_release_of(run.plan, step) if in_hand and step.begun else ""
            if former and next_start_differs(host, step, former, run.plan.id):
                live = topology_of(survey).live or run.plan.base
                restore_next_start(host, step, former, live, run.plan.id, run.attempt)
                results.append(f"{member.host} is back on {former}")
            if not run.traits.keeps_files(run.plan) and host.files.has_replaced(run.plan.id):
                host.files.put_back(run.holder)
                results.append(f"{member.host} has its former files again")
            if why := why_not_start(facts.disk.value if facts else None, member.server):
                results.append(f"{member.host} is not started: {why} (R5)")
                continue
            why = f"this run stopped {member.host}" if in_hand else f"{member.host}, which this run restarted, is down"
            run.events.emit(Fixing(what=f"no member serves; {why}: start {member.host}"))
            report_other_release(run, member.host, releases_before(run.plan, step.number).get(member.server.id, ""))
            host.service.start()
            awaited = True
            results.append(f"{member.host} was started")
        except InterruptedRun:
            raise
        except ZkprovError as problem:
            results.append(f"{member.host}: {problem.problem}")
    if awaited and not results:
        limit = short_duration(time_limit(run).seconds)
        what = f"no member serves, although the servers of this run are running: waiting up to {limit} for an election (--step-timeout)"
        run.events.emit(Fixing(what=what))
    if awaited and (served := run.survey_until(member_serves)) is not None:
        return served
    done = "; ".join(results) or f"run {run.plan.id} has stopped no server that is still down"
    with contextlib.suppress(ZkprovError):
        run.events.emit(Fixing(what=done))
    topology = topology_of(run.ensemble.survey(clients=False))
    ways = [f"{command}  {purpose}".strip() for command, purpose in ways_to_quorum(topology)]
    raise NotHealthyError(
        f"no member of the ensemble could be read; {done}",
        place=run.ensemble.inventory.path,
        remedy="\n".join((*(ways or [how_to_bring_back(topology)]), "zkprov status")),
    )
