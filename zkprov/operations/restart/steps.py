"""The step of a rolling restart: hand over leadership, stop, configure and start a server. After a crash, it can run again."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable
from functools import partial
from typing import NamedTuple

import msgspec

from zkprov.checks.changes.leader_handover import leader_in, transfer_proofs, why_no_transfer
from zkprov.checks.changes.lost_quorum import not_serving
from zkprov.checks.changes.stop_or_remove import voters_in_sync
from zkprov.checks.cluster.releases import TRUST_EMPTY, running_releases
from zkprov.checks.cluster.topology import topology_of
from zkprov.checks.gates.next_start import GATE as NEXT_START
from zkprov.checks.gates.next_start import why_next_start_fails
from zkprov.checks.gates.own_disk import why_not_start
from zkprov.checks.health import Health
from zkprov.checks.verdict import GateResult, Verdict
from zkprov.engine.abort import ServerState
from zkprov.engine.handler import Handler, StepHandler
from zkprov.engine.journal.event_kinds import Acting, GateBlocking, HookDone, StepsReordered
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.texts import member_name
from zkprov.engine.run.time_limit import time_limit
from zkprov.engine.steps.intent import still_fresh_after_intent, take_fence
from zkprov.engine.steps.member_records import confirm_on_disks
from zkprov.engine.steps.reconfiguration import agreement, await_reconfig, check_one_quorum, live_of
from zkprov.engine.steps.server_start import await_serving, log_of, start_server
from zkprov.engine.steps.undo import config_line_of
from zkprov.ensemble.write import reconfig
from zkprov.hosts.host import Host
from zkprov.hosts.parts.service import STOP_S
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.errors import NotHealthyError, ZkprovError
from zkprov.model.release.release import Release
from zkprov.model.text.durations import short_duration
from zkprov.operations.configure.diff import UNIT
from zkprov.operations.restart import reboot as reboot_steps
from zkprov.operations.restart.config_files import RENDERED, RenderedFiles, unit_of
from zkprov.operations.restart.handover import check_may_stop, hand_over
from zkprov.operations.restart.plan import leader_last
from zkprov.operations.restart.releases import allowed_releases, runs_it_already
from zkprov.operations.restart.restarted import process_of, was_restarted
from zkprov.operations.restart.undo import restart_as_before, return_vote, undo_restart
from zkprov.operations.start_checks import check_start
from zkprov.plan.excused import excused_ids
from zkprov.plan.restarts import owning_step, releases_before
from zkprov.plan.start_checks import start_of_step
from zkprov.plan.step import Step, StepKind
from zkprov.proof.prove import Proof


def reorder_leader_last(run: ActiveRun, step: Step) -> Step:
    """The step to run now, after the present leader was moved to the end of the restarts."""
    if step.reboots and run.attempt > 0 and step.number == run.first:
        reboot_steps.await_host(run, step)
    run.gates.leaving, run.gates.releases = _excused(run, step), allowed_releases(run, step)
    health = run.gates.wait_until_passed()
    run.gates.keep_last()
    leader = leader_in(health)
    reordered = leader_last(run.plan, step.number, leader)
    if reordered == run.plan or runs_it_already(run, step, health) or was_restarted(run, step, health):
        return step
    run.plan = reordered
    run.events.emit(StepsReordered(leader=leader, steps=[s.title for s in reordered.steps[step.number - 1 :]]))
    return reordered.steps[step.number - 1]


def _excused(run: ActiveRun, step: Step) -> frozenset[int]:
    """The ids that need not answer before the step: members that were down already, and one that an earlier attempt may have stopped."""
    resumed = run.attempt > 0 and step.number == run.first
    return excused_ids(run.plan, step.number) | (frozenset({step.server}) if resumed else frozenset())


def restart(run: ActiveRun, step: Step, files: RenderedFiles = RENDERED) -> str:
    """Restart a server if the others are a quorum (R4). Then wait for healthy checks in a row, and write once."""
    run.gates.leaving, run.gates.releases = _excused(run, step), allowed_releases(run, step)
    meant = run.plan.server(step.server)
    host = run.ensemble.host(step.host)
    # reading the unit takes longer than a survey may be old, so it comes first
    unit = unit_of(run.ensemble, run.ensemble.inventory_host(step.host)) if UNIT in step.files else ""
    boot = reboot_steps.check_ready_to_reboot(run, step) if step.reboots else None
    _restore_vote(run, step, meant)
    if boot is not None and boot.was_rebooted(run.plan.id, step.server):
        # an earlier attempt has stopped the server and rebooted its host
        take_fence(run, host, step)
        run.plan = run.plan.with_begun(step.number)
        run.record_intent(step)
        stopped_at = run.clock.monotonic()
        hands_over = False
        reboot_steps.await_server(run, host, step)
    elif step.stopped_process and was_restarted(run, step, run.gates.wait_until_passed()):
        take_fence(run, host, step)
        stopped_at = None
        hands_over = False
    else:
        stopped_at, hands_over, asks, runs_again = _stop(run, host, step, meant, unit, files)
        # until the server runs again, nothing is asked of the ensemble, which may be waiting for this server
        _change_files(run, host, step, unit, files)
        if boot is not None:
            reboot_steps.reboot(run, host, step, asks=asks)
        elif not runs_again:
            run.events.emit(Acting(what=f"{step.host}: start"))
            start_server(run, step, host.service.start)
            if asks and (step.files or step.settings):
                # `resume` must know that it runs with its new files, also if zkprov is killed while it loads its data
                with contextlib.suppress(NotHealthyError):
                    run.record_intent(step)
    await_serving(run, host, step, stopped_at)
    if step.writes_drop_in:
        host.layout.confirm(run.holder)
    served = "was restarted before"
    if stopped_at is not None:
        served = f"serves again after {short_duration(round(run.clock.monotonic() - stopped_at, 1))}"
    done = "rebooted" if step.reboots else "restarted"
    run.stands = f"{step.host} was {done}{_with_what(step)}"
    run.gates.leaving = excused_ids(run.plan, step.number + 1)
    run.gates.releases = allowed_releases(run, msgspec.structs.replace(step, number=step.number + 1))
    _restore_vote(run, step, meant)
    health = run.gates.wait_until_passed(samples=run.plan.options.samples, expect=step.after)
    run.gates.keep_last()
    # this write shows whether the leader can commit (ZOOKEEPER-4708)
    run.record_intent(step)
    confirm_on_disks(run, health, live_of(health))
    if step.settings == (TRUST_EMPTY,):
        host.files.put_back(run.holder, running=True)
    elif step.files or step.settings:
        host.files.drop_replaced(run.holder)
    run.stands = ""
    leader = leader_in(health)
    led = f"{member_name(health.topology, leader)} leads; " if hands_over and leader is not None else ""
    now = _new_release(run, step, health) + "host rebooted; " * step.reboots
    return f"{led}{now}{served}; {agreement(live_of(health), len(not_serving(health.topology)))}"


def _new_release(run: ActiveRun, step: Step, health: Health) -> str:
    """`runs 3.9.5; ` if the release has changed, also if a hook has changed it; otherwise empty."""
    if step.release:
        return f"runs {step.release}; "
    before = Release.read(releases_before(run.plan, step.number).get(step.server, ""))
    now = running_releases(health.topology).get(step.server)
    return f"runs {now} instead of {before}; " if before and now and now != before else ""


def _with_what(step: Step) -> str:
    """` with 3.9.5`, or ` with the new zoo.cfg`: what a restart changes; empty if it changes nothing."""
    changed = step.release or ", ".join(step.settings) or (f"the new {', '.join(step.files)}" if step.files else "")
    return f" with {changed}" if changed else ""


class _Stopped(NamedTuple):
    """`at`: when. `hands_over`: it was the leader, and handed that over. `asks`: the others are a quorum. `runs_again`: it was started."""

    at: float
    hands_over: bool
    asks: bool
    runs_again: bool


def _stop(run: ActiveRun, host: Host, step: Step, meant: Server, unit: str, files: RenderedFiles) -> _Stopped:
    """Stop the server, and start it at once if the step does nothing in between."""
    deadline = time_limit(run).deadline
    samples = run.plan.options.samples if step.number == run.first else 1
    start = start_of_step(run.plan, step)
    while True:
        # this comes first, because the survey must be fresh at the stop
        start_facts = run.ensemble.hosts.read_next_start(step.host, start.change)
        health = run.gates.wait_until_passed(samples=samples, expect=step.after)
        if run.gates.failure is not None:
            # the gates have waited, and the host may have changed meanwhile
            start_facts = run.ensemble.hosts.read_next_start(step.host, start.change)
        live = live_of(health)
        samples = 1
        hands_over = leader_in(health) == step.server and _may_hand_over(run, health, step)
        check_may_stop(run, health, step)
        _check_will_start(health, step, meant)
        check_start(run, health.topology, start, start_facts)
        take_fence(run, host, step)
        files.before_stop(run, health, host, step)
        # the next record says that the server may have been stopped
        process = process_of(health.topology.survey, step.host)
        run.plan = run.plan.with_step(
            msgspec.structs.replace(step, begun=True, stopped_process=process, files_written=False)
        )
        if step.files:
            files.check(run, health, host, step, unit)
        if hands_over:
            check_proofs(transfer_proofs(health, live, step.server))
        if not still_fresh_after_intent(run, step, deadline, health):
            continue
        if not host.service.run_hook_before_stop():
            break
        # a hook may take long, so the survey before it is too old for a stop
        run.events.emit(HookDone(hook="before-stop", host=step.host))
        run.gates.leaving = run.gates.leaving | {step.server}  # it may have taken the server out of service
        deadline = time_limit(run).deadline
    stopped_at = run.clock.monotonic()
    between = step.reboots or step.release or step.files or step.settings
    if hands_over:
        hand_over(run, host, step, live, meant, health)
    else:
        run.events.emit(Acting(what=f"{step.host}: stop" + " and start" * (not between)))
        run.stands = f"{step.host} was stopped"
        if between:
            host.service.stop(STOP_S)
        else:
            start_server(run, step, partial(host.service.restart, STOP_S))
    asks = live.quorums.contains_quorum(voters_in_sync(health) - {step.server})
    return _Stopped(stopped_at, hands_over, asks, not hands_over and not between)


def _change_files(run: ActiveRun, host: Host, step: Step, unit: str, files: RenderedFiles) -> None:
    """Switch the release and write the files, while the server is down."""
    if step.release:
        run.events.emit(Acting(what=f"{step.host}: switch to {step.release}"))
        if step.writes_drop_in:
            host.layout.take(step.release, run.holder)
        elif step.layout:
            host.layout.leave(run.plan.base, run.holder)
        else:
            host.releases.switch(step.release, run.holder)
        run.stands = f"{step.host} may be restarting with {step.release}: see zkprov status"
    if step.files:
        run.events.emit(Acting(what=f"{step.host}: write {', '.join(step.files)}"))
        files.lay(run, host, step, unit)
        run.stands = f"{step.host} may be restarting with the new {', '.join(step.files)}: see zkprov status"
    if step.settings:
        run.events.emit(Acting(what=f"{step.host}: write {', '.join(step.settings)} into zoo.cfg"))
        host.files.edit_zoo_cfg(dict(line.split("=", 1) for line in step.settings), run.holder)
    if step.files or step.settings:
        noted = run.plan.steps[step.number - 1]
        run.plan = run.plan.with_step(msgspec.structs.replace(noted, files_written=True))


def _may_hand_over(run: ActiveRun, health: Health, step: Step) -> bool:
    """Whether the leader hands over leadership, also if it leads only since now. Only if the plan changes configurations."""
    why_not = "the plan does not include it"
    if run.plan.reconfigures:
        why_not = why_no_transfer(health, step.server, voters_in_sync(health))
    if why_not:
        summary = f"{step.host} is stopped without handing over leadership: {why_not}"
        run.events.emit(GateBlocking(gate="hand-over", verdict="fail", summary=summary))
    return not why_not


def _check_will_start(health: Health, step: Step, meant: Server) -> None:
    """Raises `GateFailed` if the server would not start, or if it is down and its disk has other data (R5)."""
    facts = health.topology.survey.by_name(step.host)
    refused = why_next_start_fails(health.topology, step.host, Release.read(step.release)) if step.release else ()
    if refused:
        summary = f"{step.host} would not start with {step.release}: {refused[0]}"
        raise GateFailed(GateResult(NEXT_START, Verdict.FAIL, summary, remedy="correct this line"))
    if facts is not None and facts.serving:
        return
    if why := why_not_start(facts.disk.value if facts else None, meant):
        remedy = f"check the disk of {step.host}; to remove the server: zkprov remove-node {step.host}"
        raise GateFailed(GateResult("R5 disk", Verdict.FAIL, f"{step.host}: {why}", remedy=remedy))


def check_proofs(proofs: Iterable[tuple[str, Proof]]) -> None:
    """Raises `GateFailed` unless one quorum is proved in all these states (R1)."""
    for label, proof in proofs:
        if not proof.safe:
            what = f"{label}: {proof.verdict}"
            raise GateFailed(GateResult("R1 one quorum", Verdict.FAIL, what, remedy="zkprov prove"))


def _restore_vote(run: ActiveRun, step: Step, meant: Server) -> None:
    """Make the server a voter again if an interrupted handover has left it as an observer (R4)."""
    live = run.ledger.live()
    present = config_line_of(run.plan, live, step.server)
    deadline = time_limit(run).deadline
    while present is not None and meant.votes and not present.votes:
        health = run.gates.wait_until_passed(expect=step.after.with_server(meant.with_role(Role.OBSERVER)))
        live = live_of(health)
        seat = step.after.seat(meant.id)
        check_one_quorum(health.topology, live, live.with_server(meant, seat), meant)
        if still_fresh_after_intent(run, step, deadline, health):
            what = f"reconfig joining {meant.line} from config {live.version_hex}"
            run.events.emit(Acting(what=what, from_config=live.version_hex))
            await_reconfig(run, step, reconfig.join(run.client, meant, live, seat=seat, stop=run.stop, clock=run.clock))
        present = config_line_of(run.plan, run.ledger.live(), step.server)


STEPS = {StepKind.RESTART: StepHandler(restart, undo_restart)}


class RollingHandler(Handler):
    """For plans that restart members one at a time and keep the configuration."""

    puts_files_back = True
    """Whether a server gets its former files back before `start_stopped` starts it."""

    def prepare(self, run: ActiveRun, step: Step) -> Step:
        return reorder_leader_last(run, step) if step.kind is StepKind.RESTART else step

    def start_stopped(self, run: ActiveRun, step: Step) -> str:
        if step.kind is not StepKind.RESTART:
            return ""
        try:
            if run.ensemble.host(step.host).service.is_active():
                return ""
            return restart_as_before(run, step, asked=False, back=self.puts_files_back) or ""
        except (ZkprovError, GateFailed):
            return ""

    def give_up(self, run: ActiveRun, step: Step, undone: str | None) -> Members:
        restart_step = owning_step(run.plan, step)
        if undone is None and restart_step.kind is StepKind.RESTART:
            # its restart remains, but a former leader must not remain an observer
            return_vote(run, restart_step)
        return super().give_up(run, step, undone)

    def state_after_failure(self, run: ActiveRun, step: Step) -> str:
        return "; ".join(filter(None, (run.stands, self.turns(run, step))))

    def turns(self, run: ActiveRun, step: Step) -> str:
        """The members that were restarted, and those that were not."""
        restarts = [s for s in run.plan.steps if s.kind is StepKind.RESTART]
        until = owning_step(run.plan, step).number
        done = ", ".join(s.host for s in restarts if s.number < until)
        left = ", ".join(s.host for s in restarts if s.number >= until)
        what = "rebooted" if any(s.reboots for s in restarts) else "restarted"
        return "; ".join(filter(None, (f"{what}: {done}" * bool(done), f"not yet: {left}" * bool(left))))

    def state_after_abort(self, run: ActiveRun, step: Step, live: Members) -> ServerState:
        if step.kind is not StepKind.RESTART:
            return super().state_after_abort(run, step, live)
        member = live.get(step.server)
        meant = run.plan.server(step.server)
        if not run.ensemble.probes.ask(step.host).serving:
            again = f"zkprov restart --only {step.host}"
            return ServerState("does not serve", needs=(log_of(run.ensemble.inventory_host(step.host)), again))
        if member is not None and meant.votes and not member.votes:
            return ServerState("is an observer now", needs=(f"zkprov set-role {step.host} participant",))
        return ServerState(f"serves{_with_what(step)}")


class RestartHandler(RollingHandler):
    """For plans that only restart members."""

    def commands_without_dead(self, run: ActiveRun, step: Step) -> tuple[str, ...]:
        last = run.ensemble.surveys.last
        down = {f.name for f in topology_of(last).members if not f.serving} if last else set()
        if not down - {step.host}:
            return ()
        until = owning_step(run.plan, step).number
        turns = [s for s in run.plan.steps if s.kind is StepKind.RESTART]
        left = [s.host for s in turns if s.number >= until and s.host not in down]
        options = run.plan.options
        same_change = " --config" * options.configure + " --reboot" * options.reboot
        return "zkprov abort", *((f"zkprov restart --only {','.join(left)}{same_change}",) if left else ())
