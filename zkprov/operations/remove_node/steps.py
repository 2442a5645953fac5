"""The steps that remove a server: hand over leadership, remove it, retire it. After a crash, each can run again."""

from __future__ import annotations

import contextlib

import msgspec

from zkprov.checks.changes.removed_servers import was_checked_before
from zkprov.checks.changes.stop_or_remove import member_named, voters_in_sync, why_may_be_up, why_vote_must_stay
from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.cluster.server_reports import client_of
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.own_disk import why_not_its_disk
from zkprov.checks.health import Health
from zkprov.checks.verdict import GateResult, Verdict
from zkprov.engine.abort import ServerState
from zkprov.engine.handler import Handler, StepHandler, Summary
from zkprov.engine.journal.event_kinds import Acting, Draining
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.texts import server_name
from zkprov.engine.run.time_limit import time_limit
from zkprov.engine.steps.intent import still_fresh_after_intent, take_fence
from zkprov.engine.steps.member_records import confirm_on_disks
from zkprov.engine.steps.reconfiguration import agreement, await_reconfig, check_one_quorum, live_of, send_reconfig
from zkprov.engine.steps.undo import config_line_of
from zkprov.ensemble.write import reconfig
from zkprov.hosts.host import Host
from zkprov.hosts.parts.service import STOP_S
from zkprov.hosts.paths import place_aside
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.errors import BusyError, InterruptedRun, StaleError, ZkprovError
from zkprov.model.host.disk_facts import Disk
from zkprov.model.survey.ledger_entries import GONE, LEFT_BEHIND, SET_ASIDE, LedgerEntries, Retired
from zkprov.model.text.durations import short_duration
from zkprov.model.text.printable import printable
from zkprov.model.text.shell import plain_name
from zkprov.operations.remove_node.undo import undo_leaver
from zkprov.plan.plan import Leaver, Plan
from zkprov.plan.step import LEAVING, Step, StepKind

TRIES = 3
"""Attempts at a reconfig that had no effect. The answer is usually lost if a leader is removed."""
DRAIN_POLL_S = 1.0
PLAN_AGAIN = "zkprov abort  then plan the change again"


def hand_over(run: ActiveRun, step: Step) -> str:
    """Make the server an observer. If it leads, another voter takes over without an election."""
    _reconfigure(run, step)
    if step.server not in run.ledger.live().ids:
        return "is not a member any more"
    health = _await_removal(run, step)
    if step.kind is StepKind.DEMOTE:
        _forget_newcomer(run, health, step.server)
    leader = next((x.name for x in health.leaders if x.id is not None and not x.stranger), "another server")
    return f"{leader} leads; {server_name(run.plan, step.server)} is an observer"


def _forget_newcomer(run: ActiveRun, health: Health, server_id: int) -> None:
    """Forget since when a newcomer votes: its time as an observer does not count, should it vote again (R2)."""
    known = ledger_in(health.topology)
    entry = known.members.get(server_id) if known else None
    if known and entry and not entry.seasoned and (known.now_ms - entry.since_ms) / 1000 < entry.season_s:
        run.ledger.remove_member(server_id)


def remove(run: ActiveRun, step: Step) -> str:
    """Remove the server from the configuration. Returns once all members have the new one in memory and on disk."""
    _reconfigure(run, step)
    return agreement(live_of(_await_removal(run, step)))


def _reconfigure(run: ActiveRun, step: Step) -> None:
    """Reconfigure until the step is done. A leader becomes an observer first, also if it leads only since now."""
    deadline = time_limit(run).deadline
    samples = run.plan.options.samples
    tries = 0
    while True:
        health = run.gates.wait_until_passed(samples=samples)
        live = live_of(health)
        samples = 1
        present = config_line_of(run.plan, live, step.server)
        if live.same_list(step.after) or live.same_list(step.before.without(step.server)):
            return
        known = (step.before, step.before.with_server(present.with_role(Role.OBSERVER))) if present else ()
        if present is None or not any(live.same_list(members) for members in known):
            what = f"the members are {live} instead of {step.before}: another client changed them"
            raise StaleError(what, remedy=PLAN_AGAIN)
        observer = present.with_role(Role.OBSERVER)
        leads = any(x.id == step.server and not x.stranger for x in health.leaders)
        gives_up = present.votes and (leads or step.server in step.after.ids)
        after = live.with_server(observer) if gives_up else live.without(step.server)
        _check_rules(run, health, live, after, present)
        if not still_fresh_after_intent(run, step, deadline, health):
            continue
        tries += 1
        if tries > TRIES:
            what = f"{server_name(run.plan, step.server)} is still {'a voter' if present.votes else 'an observer'} after {TRIES} tries"
            raise GateFailed(GateResult(Gate.RECONFIG, Verdict.FAIL, what, remedy="zkprov status"))
        if gives_up:
            send_reconfig(run, step, observer, live)
        else:
            what = f"reconfig leaving {step.server} from config {live.version_hex}"
            run.events.emit(Acting(what=what, from_config=live.version_hex))
            await_reconfig(run, step, reconfig.leave(run.client, step.server, live, stop=run.stop, clock=run.clock))


def _await_removal(run: ActiveRun, step: Step) -> Health:
    health = run.gates.wait_until_passed(expect=step.after)
    # members use a committed configuration only from the next write on (ZooKeeper's documentation of reconfig)
    run.record_intent(step)
    confirm_on_disks(run, health, live_of(health))
    return health


def _check_rules(run: ActiveRun, health: Health, live: Members, after: Members, server: Server) -> None:
    """Check the plan's rules again by the latest survey. Raises `GateFailed`."""
    leaver = run.plan.leaver(server.id)
    asked = member_named(health.topology, leaver.host or str(server.id))
    if not leaver.up and (not leaver.host or not asked.up) and (why := why_may_be_up(health.topology, asked)):
        what = f"{server_name(run.plan, server.id)} was down when the plan was made, but now {why}"
        raise GateFailed(GateResult("R7 leaving", Verdict.FAIL, what, remedy=PLAN_AGAIN))
    here = voters_in_sync(health)
    new = {n.id for n in health.newcomers}
    overrides = set(run.plan.options.overrides)
    if server.votes:
        up = server.id in here
        name = leaver.host
        for reason in why_vote_must_stay(live, after, here, new, server.id, up=up, overrides=overrides, name=name):
            summary = "; ".join((reason.what, *reason.evidence))
            raise GateFailed(GateResult(f"{reason.rule} leaving", Verdict.FAIL, summary, remedy="zkprov status"))
    check_one_quorum(health.topology, live, after, after.get(server.id) or server)


def retire(run: ActiveRun, step: Step) -> str:
    """Stop and disable the server, move its data aside, and record that (R7).

    The first record comes before all that, so that every survey asks for the server from then on.
    """
    leaver = run.plan.leaver(step.server)
    health = run.gates.wait_until_passed(expect=step.after)
    ledger = ledger_in(health.topology)
    before = _own_entry(run, step.server, ledger)
    if before is not None and before.fate in (SET_ASIDE, *GONE):
        run.ledger.remove_member(step.server)
        return (
            f"its data is at {before.where}" if before.fate == SET_ASIDE else f"its disk is confirmed as {before.fate}"
        )
    facts = health.topology.survey.by_name(leaver.host)
    disk = health.topology.survey.disk(leaver.host)
    last = _config_on(disk) or (before.last_list if before else None)
    record = before or _new_entry(run, leaver, last)
    run.ledger.retire(record)
    host = _host_of(run, leaver)
    begun = host is not None and was_checked_before(health.topology, before, host.host)
    why_not = "" if begun else why_not_its_disk(disk, leaver.server, left=True)
    if host is None or why_not:
        if host is not None and facts is not None and facts.up:
            stop = GateResult(
                Gate.OWN_DISK, Verdict.FAIL, f"{leaver.host}: {why_not}", remedy=f"zkprov render {leaver.host} --diff"
            )
            raise GateFailed(stop)
        gone = f"zkprov retired attest {step.server} --destroyed --reason …"
        if host is None and leaver.up and leaver.host:
            what = f"{leaver.host} cannot be reached, but it served when the plan was made: its server may still run"
            remedy = f"zkprov resume  when {leaver.host} can be reached again; if it never can, first: {gone}"
            raise GateFailed(GateResult(Gate.STOPPED, Verdict.UNKNOWN, what, remedy=remedy))
        why = f" ({why_not})" if host is not None else ""
        return f"recorded{why}; its disk can vote until you confirm that it is gone: {gone}"
    take_fence(run, host, step)
    drained = _drain(run, leaver) if facts is not None and facts.serving else ""
    _check_still_removed(run, step)
    run.events.emit(Acting(what=f"{leaver.host}: disable, stop, move its data aside"))
    host.service.disable()
    host.service.stop(STOP_S)
    seen = run.ensemble.survey([leaver.host], clients=False).servers[0]
    if seen.up:
        what = f"{leaver.host} still answers after its stop: {seen.srvr}"
        remedy = f"find out which server runs on {leaver.host}"
        raise GateFailed(GateResult(Gate.STOPPED, Verdict.FAIL, what, remedy=remedy))
    last = _config_on(seen.disk.value) or last
    label = f"retired-{step.server}-{run.plan.id}"
    run.ledger.retire(msgspec.structs.replace(record, where=place_aside(host.host, label), last_list=last))
    _check_still_removed(run, step)
    where = host.data.set_aside(label)
    run.ledger.retire(msgspec.structs.replace(record, where=where, fate=SET_ASIDE, last_list=last))
    if last is not None:
        # otherwise the version last confirmed there is all that is known about the configuration on this disk
        run.ledger.remove_member(step.server)
    return f"stopped and disabled{drained}; its data was moved to {where}"


def _check_still_removed(run: ActiveRun, step: Step) -> None:
    """Raises `StaleError` if another client has added the server again. Called before it is stopped."""
    run.checkpoint()
    run.fence(step.number)
    live = run.ledger.live()
    if step.server in live.ids:
        what = f"the members are {live}: another client has added {server_name(run.plan, step.server)} again"
        raise StaleError(what, remedy=PLAN_AGAIN)


def _own_entry(run: ActiveRun, server_id: int, ledger: LedgerEntries | None) -> Retired | None:
    """The entry that this run has made. Another run's entry for the same id is about another disk."""
    entries = ledger.retired if ledger is not None else ()
    return next((r for r in entries if r.id == server_id and r.reason.startswith(_reason(run))), None)


def _new_entry(run: ActiveRun, leaver: Leaver, last: Members | None) -> Retired:
    host = run.ensemble.inventory.host(leaver.host)
    name = leaver.host or plain_name(leaver.server.address.host)
    client = host.client if host else client_of(leaver.server)
    return Retired(leaver.server.id, name, client, run.ledger.now_ms(), "", LEFT_BEHIND, last, _reason(run))


def _reason(run: ActiveRun) -> str:
    origin = f"run {run.plan.id} by {run.plan.made_by}"
    # on one line, as the ledger is read
    return printable(f"{origin}: {run.plan.options.reason}" if run.plan.options.reason else origin)


def _config_on(disk: Disk | None) -> Members | None:
    """The configuration that a server would use after a start; None if that is unknown, or may be one of two."""
    return disk.acting.members if disk and disk.acting and disk.next is None else None


def _host_of(run: ActiveRun, leaver: Leaver) -> Host | None:
    """The host; None if it is not in the inventory, or if neither it nor its server can be reached."""
    if run.ensemble.inventory.host(leaver.host) is None:
        return None
    try:
        host = run.ensemble.host(leaver.host)
        host.fence.held_by()
    except (InterruptedRun, BusyError):
        raise
    except ZkprovError as problem:
        if run.ensemble.quick_look(leaver.host).up:
            raise
        run.events.emit(Acting(what=f"{leaver.host} remains as it is: {problem.problem}"))
        return None
    return host


def _drain(run: ActiveRun, leaver: Leaver) -> str:
    """Wait until the server has no clients, for at most `drain_s` seconds. Returns how many are left, in words."""
    began = run.clock.monotonic()
    while True:
        cons = run.ensemble.survey([leaver.host]).servers[0].cons
        if cons.value is None:
            return "; number of its clients unknown"
        left_s = run.plan.options.drain_s - (run.clock.monotonic() - began)
        if not cons.value:
            return ""
        if left_s <= 0:
            sessions = f"{len(cons.value)} client session{'s' if len(cons.value) > 1 else ''}"
            return f"; {sessions} still open after {short_duration(run.plan.options.drain_s)}"
        run.events.emit(Draining(clients=len(cons.value), left_s=round(left_s, 1), of_s=run.plan.options.drain_s))
        run.checkpoint()
        run.gates.pause(min(left_s, DRAIN_POLL_S))


STEPS = {
    StepKind.HAND_OVER: StepHandler(hand_over, undo_leaver),
    StepKind.REMOVE: StepHandler(remove, undo_leaver),
    StepKind.RETIRE: StepHandler(retire, undo_leaver),
}


class RemoveHandler(Handler):
    """For plans that remove servers."""

    def is_responsible(self, plan: Plan, step: Step) -> bool:
        return step.server in plan.leaving

    def summary(self, run: ActiveRun) -> Summary:
        """What to change in the inventory. That of a lab stays as it is."""
        members = run.plan.final.ids
        inventory = run.ensemble.inventory
        gone = [leaver.host for leaver in run.plan.leavers if leaver.host and leaver.server.id not in members]
        if not gone or inventory.lab:
            return Summary()
        clean_up = f"remove {' and '.join(gone)} from {inventory.path}, or add-node --all-missing adds it again"
        return Summary(next=(clean_up,))

    def state_after_failure(self, run: ActiveRun, step: Step) -> str:
        name = server_name(run.plan, step.server)
        if step.kind in LEAVING:
            with contextlib.suppress(ZkprovError):
                if step.server in run.ledger.live().ids:
                    return f"{name} is an observer now, not a voter"
        rest = "" if step.kind is StepKind.SETTLE else "; it must still be stopped and its data moved aside (R7)"
        return f"{name} is no longer a member{rest}"

    def left_to_do(self, plan: Plan, live: Members) -> tuple[str, ...]:
        names = names_still_to_remove(plan, live)
        return (f"zkprov remove-node {' '.join(names)}",) if names else ()

    def give_up(self, run: ActiveRun, step: Step, undone: str | None) -> Members:
        if undone is not None:
            return super().give_up(run, step, undone)
        removed = step.server not in run.ledger.live().ids
        if removed and _own_entry(run, step.server, ledger_in(run.gates.health().topology)) is None:
            # its disk can still vote
            run.ledger.retire(_new_entry(run, run.plan.leaver(step.server), None))
        return run.ledger.live()

    def state_after_abort(self, run: ActiveRun, step: Step, live: Members) -> ServerState:
        if step.server in live.ids:
            return ServerState("remains an observer")
        is_running = run.ensemble.inventory.host(step.host) is not None and run.ensemble.quick_look(step.host).up
        stop = f"zkprov remove-node {step.host}  stops it and moves its data aside"
        text = "is no longer a member; its disk is recorded (zkprov retired list)"
        return ServerState(text, more=(stop,) if is_running else ())


def names_still_to_remove(plan: Plan, live: Members) -> list[str]:
    """How a command names the leavers that are still members."""
    return [leaver.host or str(leaver.server.id) for leaver in plan.leavers if leaver.server.id in live.ids]
