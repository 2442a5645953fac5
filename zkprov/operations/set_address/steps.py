"""The step that changes a member's address. After a crash, it can run again."""

from __future__ import annotations

import contextlib

from zkprov.checks.cluster.server_reports import client_of
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.one_quorum import prove_move
from zkprov.checks.health import Health
from zkprov.checks.verdict import GateResult, Verdict
from zkprov.engine.abort import ServerState
from zkprov.engine.handler import Handler, StepHandler
from zkprov.engine.journal.event_kinds import Acting
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.time_limit import time_limit
from zkprov.engine.steps.intent import still_fresh_after_intent, take_fence
from zkprov.engine.steps.member_records import confirm_on_disks
from zkprov.engine.steps.reconfiguration import agreement, live_of, send_reconfig
from zkprov.engine.steps.server_start import GLANCE_S, await_serving, log_of
from zkprov.ensemble.hosts.reachability import listening_places
from zkprov.ensemble.surveys.moved_members import look_where_it_is
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.config.zoo_cfg import POINTER
from zkprov.model.errors import StaleError, ZkprovError
from zkprov.model.host.disk_facts import Disk
from zkprov.model.rules import Rule
from zkprov.operations.restart.steps import check_proofs
from zkprov.operations.set_address.plan import former_variables, why_not_now
from zkprov.operations.set_address.undo import server_state, silent_places, undo_move
from zkprov.operations.start_checks import check_start
from zkprov.plan.excused import excused_ids
from zkprov.plan.plan import Moved
from zkprov.plan.start_checks import PlannedStart
from zkprov.plan.step import Step, StepKind

LISTENS_S = 2.0
"""Time limit for a server to listen at its new ports (measured: 0.06 s). ZooKeeper exits after 3 s if it cannot."""


def move(run: ActiveRun, step: Step) -> str:
    """Change the address. Returns once the member serves and listens there, and all disks have the new configuration.

    A member that is down is started there.
    """
    moved = run.plan.moved_server(step.server)
    deadline = time_limit(run).deadline
    samples = run.plan.options.samples
    run.gates.leaving = excused_ids(run.plan, step.number)
    look_where_it_is(run.ensemble, run.plan, run.ledger.live())
    while True:
        health = run.gates.wait_until_passed(samples=samples)
        live = live_of(health)
        samples = 1
        if _present_address(live, step, moved) == moved.to.canonical:
            break
        _check_may_move(run, health, live, step, moved)
        _check_ports_free(run, step, moved)
        check_proofs(prove_move(health.topology, live, moved.to))
        if still_fresh_after_intent(run, step, deadline, health):
            send_reconfig(run, step, moved.to, live)
            live = run.ledger.live()
            look_where_it_is(run.ensemble, run.plan, live)
            if moved.up and live.get(step.server) != moved.server:
                _await_listening(run, step, moved.to)
    if not moved.up:
        start_there(run, step, health)
        run.gates.leaving = excused_ids(run.plan, step.number + 1)
    _await_listening(run, step, moved.to)
    health = run.gates.wait_until_passed(expect=step.after)
    live = live_of(health)
    run.record_intent(step)
    confirm_on_disks(run, health, live)
    return f"serves at {moved.to.place}; {agreement(live)}"


def _present_address(live: Members, step: Step, moved: Moved) -> Server:
    """The member's line in the configuration. Raises `StaleError` if another client has changed any line."""
    present = live.get(step.server)
    known = present is not None and present.canonical in (moved.server.canonical, moved.to.canonical)
    if present is None or not known or not live.with_server(moved.server).same_list(step.before):
        raise StaleError(
            f"the members are {live} instead of {step.before}: another client changed them",
            remedy="zkprov abort  then plan the change again",
        )
    return present.canonical


def _check_may_move(run: ActiveRun, health: Health, live: Members, step: Step, moved: Moved) -> None:
    if (reason := why_not_now(health, live, moved.server, moved.to, run.plan.options)) is None:
        return
    remedy = "zkprov status"
    if reason.rule == Rule.ASK_EVERY_SERVER:
        remedy = f"zkprov restart --only {step.host}  hands over leadership"
        if client_of(moved.server) != client_of(moved.to):
            # `restart` looks for the server only where the inventory has it
            former = former_variables(moved.server, moved.to)
            remedy = (
                f"write its former address into the inventory again ({former}), then: zkprov restart --only {step.host}"
            )
    summary = "; ".join((reason.what, *reason.evidence))
    raise GateFailed(GateResult(f"{reason.rule} place", Verdict.FAIL, summary, remedy=remedy))


def _check_ports_free(run: ActiveRun, step: Step, moved: Moved) -> None:
    """Raises `GateFailed` if something listens at the new ports. ZooKeeper reports such a conflict only in its log."""
    taken = listening_places(run.ensemble, step.host, moved.to.listens_at - moved.server.listens_at)
    if taken:
        what = f"{step.host}: something listens at {', '.join(map(str, sorted(taken)))} already"
        remedy = "free the port, or set another one in the inventory, then plan again"
        raise GateFailed(GateResult(Gate.PLACE, Verdict.FAIL, what, remedy=remedy))


def _await_listening(run: ActiveRun, step: Step, to: Server) -> None:
    """Raises `GateFailed` if the member does not listen at its new address. Otherwise, only the next election would show that.

    ZooKeeper tries to listen three times, and then exits (3.9.5: after 3 s).
    """
    deadline = run.clock.monotonic() + run.gates.patience_s(LISTENS_S)
    while missing := silent_places(run, step, to):
        if run.clock.monotonic() > deadline:
            what = f"{step.host} does not listen at {', '.join(map(str, sorted(missing)))}"
            gate = GateResult(Gate.PLACE, Verdict.FAIL, what, remedy=log_of(run.ensemble.inventory_host(step.host)))
            raise GateFailed(gate)
        run.gates.pause(GLANCE_S)


def start_there(run: ActiveRun, step: Step, health: Health) -> None:
    """Write the live configuration to the member's disk, and start it. Returns when it serves."""
    host = run.ensemble.host(step.host)
    take_fence(run, host, step)
    if not host.service.is_active():
        disk = health.topology.survey.disk(step.host)
        if disk is None or POINTER not in disk.settings:
            what = f"the files of {step.host} could not be read"
            raise GateFailed(GateResult(Gate.FILES, Verdict.FAIL, what, remedy="zkprov status"))
        check_start(run, health.topology, PlannedStart(step.host), run.ensemble.next_start_of(step.host))
        lines = "".join(f"{line}\n" for line in live_of(health).lines)
        settings = _with_address(disk, step.server, run.plan.moved_server(step.server).to)
        run.events.emit(Acting(what=f"{step.host}: write its new address to its files, start"))
        host.files.rewrite_dynamic_file(disk.settings[POINTER], lines, run.holder)
        if settings:
            host.files.edit_zoo_cfg(settings, run.holder)
        host.service.start()
    await_serving(run, host, step)
    host.files.drop_replaced(run.holder)


def _with_address(disk: Disk, server_id: int, to: Server) -> dict[str, str]:
    """The settings with the member's former address, such as `clientPortAddress`, with its new one."""
    own = disk.acting.members.get(server_id) if disk.acting is not None else None
    former = {a.host for a in own.addresses} if own is not None else set()
    gone = former - {a.host for a in to.addresses}
    new = next((a.host for a in to.addresses if a.host not in former), to.address.host)
    return {key: new for key, value in disk.real_settings.items() if value in gone}


STEPS = {StepKind.MOVE: StepHandler(move, undo_move)}


class AddressHandler(Handler):
    """For plans that change a member's ports or host name."""

    def state_after_failure(self, run: ActiveRun, step: Step) -> str:
        with contextlib.suppress(ZkprovError):
            return f"{step.host} {server_state(run, step, run.ledger.live()).text}"
        return f"unknown whether {step.host} has its former address or the new one: see zkprov status"

    def state_after_abort(self, run: ActiveRun, step: Step, live: Members) -> ServerState:
        return server_state(run, step, live)
