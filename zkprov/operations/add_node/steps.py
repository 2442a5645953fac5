"""Starts a joiner, adds it as an observer, and makes it a voter. Each step can be repeated after a crash."""

from __future__ import annotations

from collections.abc import Set
from functools import partial
from math import ceil

import msgspec

from zkprov.checks.changes.data_size import time_for_data_s
from zkprov.checks.cluster.newcomers import (
    SEASON_S,
    least_season_of,
    ledger_of,
    newcomers_in,
    newcomers_rule,
    why_season_too_short,
)
from zkprov.checks.cluster.topology import release_of
from zkprov.checks.gates.joiner import joiner_follows, joins_too_early
from zkprov.checks.gates.membership import serving_voters
from zkprov.checks.health import Health
from zkprov.checks.security.certificates import NO_TLS
from zkprov.checks.security.sasl import NO_SASL
from zkprov.checks.verdict import GateResult, Verdict, first_stop
from zkprov.engine.handler import Handler, StepHandler
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.texts import server_name
from zkprov.engine.run.time_limit import time_limit
from zkprov.engine.steps.intent import still_fresh_after_intent, take_fence
from zkprov.engine.steps.member_records import confirm_on_disks, promoted_recently, record_newcomer
from zkprov.engine.steps.reconfiguration import agreement, check_one_quorum, live_of, send_reconfig
from zkprov.engine.steps.server_start import GLANCE_S, await_follower, start_server
from zkprov.engine.steps.undo import config_line_of
from zkprov.ensemble.hosts.preflight import run_preflight
from zkprov.ensemble.hosts.server_files import render_joiner
from zkprov.hosts.host import STOP_S
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.errors import StaleError
from zkprov.model.survey.facts import Mode
from zkprov.model.text.durations import short_duration
from zkprov.operations.add_node.from_members import take_from_members
from zkprov.operations.add_node.undo import undo_joiner
from zkprov.plan.admission import why_not_empty
from zkprov.plan.plan import Plan
from zkprov.plan.step import Step, StepKind

ROLE_S = 2.0
"""How long to wait for a server to change its role before the gates judge it."""
SERVES_S = 30.0
"""How long `zkprov abort` waits for a voter that it leaves and that does not serve yet."""


def start_joiner(run: ActiveRun, step: Step) -> str:
    joiner = run.plan.joiner(step.server)
    health = run.gates.wait_until_passed()
    live = live_of(health)
    if config_line_of(run.plan, live, step.server):
        return "is a member already"
    host = run.ensemble.host(step.host)
    # files of an earlier attempt are protected by its fence; without a fence, another program has written them
    if host.fenced_by() is None:
        if host.is_active() or host.has_data():
            what = f"{step.host} has a running server or data, which it did not have when the plan was made (R5)"
            raise GateFailed(GateResult("joiner", Verdict.FAIL, what, remedy="zkprov status"))
        _still_empty(run, health, step)
    render = partial(render_joiner, run.ensemble, step.host, joiner.server, live, release_of(health.topology))
    take_from_members(run.ensemble, step.host, health.topology, render)
    host = run.ensemble.host(step.host)  # with what it has taken
    mine = take_fence(run, host, step)
    run.checkpoint()
    if not run.gates.fresh:
        health = run.gates.wait_until_passed()
        live = live_of(health)
    if run.attempt and mine and host.exists():
        host.stop(STOP_S)
        run.fence(step.number)
        where = host.set_aside(f"set-aside-{run.plan.id}-{run.attempt}")
        run.events.emit("act", what=f"{step.host}: files of an earlier attempt were moved to {where}")
    check_one_quorum(health.topology, live, live, joiner.server)
    preflight(run, step, health, joiner.server)
    files = render_joiner(run.ensemble, step.host, joiner.server, live, release_of(health.topology))
    run.events.emit("act", what=f"{step.host}: install, configure ({', '.join(sorted(files))}), start")
    run.meters.start("installing", step.host)
    host.install()
    run.fence(step.number)
    # from here on, the host's fence stops this attempt if another has taken the run over
    began = start_server(run, step, lambda: host.configure_and_start(dict(files), run.plan.id, run.attempt))
    return await_follower(run, host, step, began)


def preflight(run: ActiveRun, step: Step, health: Health, server: Server, excused: Set[int] = frozenset()) -> None:
    """Check names, connections, clocks and certificates before the host is changed. `excused`: members without files yet."""
    gates = run_preflight(run.ensemble, health.topology, step.host, live_of(health), server, excused)
    if stop := first_stop(gates):
        raise GateFailed(stop)
    for gate in gates:
        if gate.summary not in (NO_TLS, NO_SASL):
            unknown = [str(e) for e in (*gate.evidence, *gate.warnings)]
            run.events.emit("preflight", summary=gate.summary, not_told=unknown)


def _still_empty(run: ActiveRun, health: Health, step: Step) -> None:
    """Check again for everything that a joiner must not have, such as an `initialize` file or a configuration (R5)."""
    seen = health.topology.survey.by_name(step.host)
    if refusal := why_not_empty(run.ensemble.inventory_host(step.host), seen, health):
        summary = f"{refusal.headline} ({'; '.join(refusal.evidence)}) (R5)"
        raise GateFailed(GateResult("joiner", Verdict.FAIL, summary, remedy="zkprov status"))


def change_role(run: ActiveRun, step: Step, role: Role) -> str:
    want = run.plan.joiner(step.server).server.with_role(role)
    promote = role is Role.PARTICIPANT
    live = _await_permission(run, step, want)
    if live is not None:
        send_reconfig(run, step, want, live)
        _await_role(run, step.host, role)
    # a joiner does not serve while its role changes, but it must serve in each sample before its promotion
    promotion = step.number < len(run.plan.steps) and run.plan.steps[step.number].kind is StepKind.PROMOTE
    excused = frozenset({step.server}) if promotion and not promote else frozenset()
    health = run.gates.wait_until_passed(expect=step.after, excused=excused)
    live = live_of(health)
    if promotion and run.plan.options.samples > 1:
        run.gates.keep_last()  # if the joiner served, this is the first sample of its promotion
    run.record_intent(step)
    new = record_newcomer(run, health, live, step.server, step.host) if promote else frozenset[int]()
    confirm_on_disks(run, health, live, new)
    return agreement(live, absent=len(excused))


def _await_permission(run: ActiveRun, step: Step, want: Server) -> Members | None:
    """Wait until gates and rules allow the change by a fresh survey.

    Returns the live configuration; None if the change is already made.
    """

    def follows(health: Health) -> GateResult | None:
        if health.topology.live and health.topology.live.get(step.server):
            return None
        gate = joiner_follows(health.topology, step.host, step.server)
        return None if gate.verdict is Verdict.PASS else gate

    samples = run.plan.options.samples if want.role is Role.PARTICIPANT else 1
    deadline = time_limit(run).deadline
    while True:
        # asked before the samples are taken: an earlier time makes a newcomer younger, never older
        now_ms = run.ledger.now_ms() if want.role is Role.PARTICIPANT else 0
        health = run.gates.wait_until_passed(samples=samples, also=follows)
        live = live_of(health)
        present = config_line_of(run.plan, live, step.server)
        if present is not None and (present.role is want.role or present.votes):
            return None
        if not live.same_list(step.before):
            raise StaleError(
                f"the members are {live} instead of {step.before}: another client changed them",
                remedy="zkprov abort  then plan the change again",
            )
        _rules(run, health, live, step.after.at_version(live.version), want, now_ms)
        if still_fresh_after_intent(run, step, deadline, health):
            return live


def _await_role(run: ActiveRun, host: str, role: Role) -> None:
    """Wait until the server serves in its new role, or for `ROLE_S`; the gates judge the result.

    It first continues in its old role, then stops serving. Full surveys would only slow the change down.
    """
    deadline = run.clock.monotonic() + run.gates.patience_s(ROLE_S)
    while run.clock.monotonic() < deadline:
        srvr = run.ensemble.quick_look(host).srvr.value
        if srvr is not None and (srvr.mode is Mode.OBSERVER) == (role is Role.OBSERVER):
            return
        run.gates.pause(GLANCE_S)


def _rules(run: ActiveRun, health: Health, live: Members, after: Members, server: Server, now_ms: int) -> None:
    """Check the rules again, by the survey that the change relies on."""
    check_one_quorum(health.topology, live, after, server)
    if server.role is not Role.PARTICIPANT:
        return
    if ledger_of(health.topology.survey) is None:
        what = "no server shows the record that this run wrote under /zkprov"
        raise GateFailed(GateResult("R2 newcomers", Verdict.UNKNOWN, what, remedy="zkprov status"))
    new = newcomers_in(health.topology, run.plan.options.season_s, now_ms)
    if violated := newcomers_rule(after, {n.id for n in new} | promoted_recently(run) | {server.id}):
        remedy = "wait until their newcomer period is over"
        raise GateFailed(GateResult("R2 newcomers", Verdict.FAIL, str(violated), remedy=remedy))
    lab = run.ensemble.inventory.lab
    digests = health.gate("digests")
    if not lab and (short := why_season_too_short(health.topology, run.plan.options.season_s)):
        remedy = f"plan the change again, with --season {ceil(least_season_of(health.topology))}s or more"
        raise GateFailed(GateResult("R2 newcomers", Verdict.FAIL, short, remedy=remedy))
    if not lab and run.plan.options.season_s < SEASON_S and digests.verdict is not Verdict.PASS:
        summary = f"a shorter newcomer period needs equal digests: {digests.summary}"
        raise GateFailed(msgspec.structs.replace(digests, verdict=Verdict.FAIL, summary=summary))
    up = serving_voters(health.topology)
    if "R4" not in run.plan.options.overrides and (short := joins_too_early(live, after, up, server.id)):
        raise GateFailed(GateResult("R4 spare", Verdict.FAIL, short, remedy="zkprov status"))


promote = partial(change_role, role=Role.PARTICIPANT)
STEPS = {
    StepKind.START: StepHandler(start_joiner, undo_joiner, hooks="local"),
    StepKind.ADMIT: StepHandler(partial(change_role, role=Role.OBSERVER), undo_joiner),
    StepKind.PROMOTE: StepHandler(promote, undo_joiner),
}


class AddHandler(Handler):
    """For plans that add servers."""

    def give_up(self, run: ActiveRun, step: Step, undone: str | None) -> Members:
        if undone is None and step.kind is StepKind.PROMOTE:
            # its newcomer period begins with its record, and only a server that serves gets one
            limit_s = SERVES_S + time_for_data_s(run.ensemble.size)
            deadline = run.clock.monotonic() + limit_s
            told = False
            while not run.ensemble.quick_look(step.host).serving and run.clock.monotonic() < deadline:
                if not told:
                    limit = short_duration(limit_s)
                    run.events.emit("undo", what=f"{step.host} is a voter: waiting up to {limit} until it serves")
                told = True
                run.gates.pause(GLANCE_S)
        return super().give_up(run, step, undone)

    def state_after_failure(self, run: ActiveRun, step: Step) -> str:
        return f"{server_name(run.plan, step.server)} is a voter and remains one"

    def left_to_do(self, plan: Plan, live: Members) -> tuple[str, ...]:
        left = [j for j in plan.joiners if j.server.id not in live.ids]
        role = "" if any(j.server.votes for j in left) else " --role observer"
        return (f"zkprov add-node {' '.join(j.host for j in left)}{role}",) if left else ()
