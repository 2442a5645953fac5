"""Writes the missing lines of zoo.cfg, restarts the members with them, and checks the result."""

from __future__ import annotations

import contextlib
from functools import partial

import msgspec

from zkprov.checks.changes.lost_quorum import not_serving
from zkprov.checks.cluster.topology import how_to_bring_back, topology_of
from zkprov.checks.gate_names import Gate
from zkprov.checks.health import Health
from zkprov.checks.verdict import GateResult, Verdict
from zkprov.engine.abort import Abort, ServerState, aborted_result
from zkprov.engine.handler import StepHandler, Summary, UndoCause, nothing_to_undo
from zkprov.engine.journal.event_kinds import Acting, StepsReordered
from zkprov.engine.journal.result import Result
from zkprov.engine.run.active_run import ActiveRun, PlanRun
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.texts import server_name
from zkprov.engine.steps.intent import take_fence
from zkprov.engine.steps.member_records import confirm_on_disks
from zkprov.engine.steps.reconfiguration import agreement, live_of
from zkprov.engine.steps.server_start import log_of
from zkprov.ensemble.write import reconfig
from zkprov.ensemble.write.reconfig_rights import rights_remedy
from zkprov.hosts.host import Host
from zkprov.inventory.super_user import super_settings
from zkprov.model.cluster.members import Members
from zkprov.model.config.zoo_cfg import POINTER
from zkprov.model.disclosure import HIDDEN
from zkprov.model.errors import NotHealthyError, ZkprovError
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.survey.facts import Survey
from zkprov.operations.adopt.findings import known_settings, members_behind
from zkprov.operations.adopt.plan import ZOO_CFG, stuck_first
from zkprov.operations.adopt.undo import undo_adoption, unfinished_adoption
from zkprov.operations.restart.config_files import RenderedFiles
from zkprov.operations.restart.releases import allowed_releases
from zkprov.operations.restart.steps import RollingHandler, restart
from zkprov.operations.upgrade.steps import UpgradeHandler, install_releases
from zkprov.plan.plan import Plan
from zkprov.plan.restarts import former_release_of
from zkprov.plan.step import Step, StepKind


def settings_of(run: PlanRun, server_id: int) -> dict[str, str]:
    """The lines to write to the member's zoo.cfg, with secrets. Raises NotHealthyError if a password is missing."""
    settings = run.plan.lacks.get(server_id, {})
    hidden = [key for key, value in settings.items() if value == HIDDEN]
    secret = super_settings(run.ensemble.inventory) if hidden else {}
    if missing := next((key for key in hidden if key not in secret), None):
        remedy = "give the super user's password again, then: zkprov resume"
        what = f"the password for {missing} is missing"
        raise NotHealthyError(what, place=run.ensemble.inventory.path, remedy=remedy)
    return {**settings, **{key: secret[key] for key in hidden}}


def write_settings(run: ActiveRun, step: Step) -> str:
    """Write the missing lines to zoo.cfg of the members in the step, before the first restart."""
    health = run.gates.wait_until_passed(samples=run.plan.options.samples, expect=step.after)
    changed = []
    settings = {i: settings_of(run, i) for i in run.plan.lacks}
    members = [(x, run.ensemble.host(x.host)) for x in run.plan.restarted if x.host in step.hosts]
    # check all hosts before the first file is written
    for member, host in members:
        run.checkpoint()
        take_fence(run, host, step)
        host.files.check_replaceable({ZOO_CFG: ""}, run.holder)
        check_uses_zoo_cfg(run, health, host, member.server.id)
    for member, host in members:
        run.checkpoint()
        take_fence(run, host, step)
        lines = settings[member.server.id]
        run.events.emit(Acting(what=f"{member.host}: write {', '.join(lines)} into zoo.cfg"))
        if host.files.edit_zoo_cfg(lines, run.holder):
            changed.append(member.host)
    health = run.gates.wait_until_passed(expect=step.after)
    if unwritten := "; ".join(_unwritten(run, health, step)):
        remedy = "find out what else writes zoo.cfg there (R10)"
        raise GateFailed(GateResult(Gate.FILES, Verdict.FAIL, unwritten, remedy=remedy))
    return f"zoo.cfg written on {', '.join(changed)}; nothing restarted" if changed else "zoo.cfg was already complete"


def check_uses_zoo_cfg(run: ActiveRun, health: Health, host: Host, server_id: int) -> None:
    """Raises GateFailed if the member serves, but with another zoo.cfg than the inventory names."""
    facts = health.topology.member(server_id)
    if facts is None or not facts.serving or host.service.is_active():
        return
    where = run.ensemble.inventory_host(facts.name).zoo_cfg
    what = f"{facts.name} serves, but no server runs on {where}"
    remedy = f"correct zkprov_config_dir (zkprov_unit, zkprov_is_active_command) in {run.ensemble.inventory.path}"
    raise GateFailed(GateResult(Gate.FILES, Verdict.FAIL, what, remedy=remedy))


def _unwritten(run: ActiveRun, health: Health, step: Step) -> list[str]:
    """The written lines that zoo.cfg does not have, for each member."""
    found = []
    for facts in health.topology.members:
        if facts.name not in step.hosts:
            continue
        disk = facts.disk.value
        wanted = run.plan.lacks.get(health.topology.member_id(facts), {})
        there = dict(disk.settings) if disk is not None else {}
        if disk is not None and disk.acting is not None:
            there |= {f"server.{s.id}": s.value for s in disk.acting.as_written.servers}
        wrong = [k for k, v in wanted.items() if k not in there or (v != HIDDEN and there[k] != v)]
        if wrong:
            found.append(f"{facts.name}: zoo.cfg lacks {', '.join(wrong)}, although zkprov wrote it")
    return found


class ZooCfgLines(RenderedFiles):
    """The missing lines of zoo.cfg, for a restart to write."""

    def before_stop(self, run: ActiveRun, health: Health, host: Host, step: Step) -> None:
        check_uses_zoo_cfg(run, health, host, step.server)
        if step.writes_drop_in:
            host.layout.note(former_release_of(run.plan, step), run.holder)

    def check(self, run: ActiveRun, health: Health, host: Host, step: Step, unit: str) -> None:
        host.files.check_replaceable({ZOO_CFG: ""}, run.holder)

    def lay(self, run: ActiveRun, host: Host, step: Step, unit: str) -> None:
        # an earlier attempt may have restored the former file
        host.files.edit_zoo_cfg(settings_of(run, step.server), run.holder)


def stuck_members_first(run: ActiveRun, step: Step) -> Step:
    """Move members that stopped serving to the front of the restarts. Returns the next step.

    A member without `reconfigEnabled` waits forever once the members that have it have elected a leader.
    """
    waiting = {s.server for s in run.plan.steps[step.number - 1 :] if s.kind is StepKind.RESTART and not s.begun}
    known = {x.server.id for x in run.plan.restarted if not x.up}
    stuck = members_behind(topology_of(run.gates.look())) & waiting - known
    if not stuck:
        return step
    run.plan = stuck_first(run.plan, step.number, stuck)
    run.events.emit(
        StepsReordered(
            leader=None,
            stuck=[f"{server_name(run.plan, i)} is not in sync, so it is restarted first" for i in sorted(stuck)],
            steps=[s.title for s in run.plan.steps[step.number - 1 :]],
        )
    )
    return run.plan.steps[step.number - 1]


def adopt(run: ActiveRun, step: Step) -> str:
    """Check that all members agree on a dynamic configuration, and that zkprov may change it."""
    health = run.gates.wait_until_passed(samples=run.plan.options.samples, expect=step.after, also=_why_not_dynamic)
    live = live_of(health)
    if refused := reconfig.why_no_reconfig(run.client, live.servers[0], run.clock):
        remedy = rights_remedy(refused, run.ensemble)
        raise GateFailed(
            GateResult(
                Gate.RIGHT_TO_RECONFIGURE, Verdict.FAIL, f"the members cannot be changed: {refused}", remedy=remedy
            )
        )
    run.record_intent(step)
    confirm_on_disks(run, health, live)
    _hide_secrets_again(run)
    return f"{agreement(live)}; zkprov can change the members"


def _hide_secrets_again(run: ActiveRun) -> None:
    """Make each zoo.cfg private again. ZooKeeper has replaced it, with permissions by its umask."""
    for member in run.plan.restarted:
        host = run.ensemble.host(member.host)
        if host.fence.held_by() == run.plan.id:
            host.fence.take(run.holder)
            host.files.edit_zoo_cfg(settings_of(run, member.server.id), run.holder)
            with contextlib.suppress(ZkprovError):
                host.files.drop_replaced(run.holder)


def _why_not_dynamic(health: Health) -> GateResult | None:
    """The failed gate if the configuration is not dynamic, which this plan did not need before."""
    gate = health.gate(Gate.DYNAMIC)
    if gate.stops:
        return gate
    without = [f.name for f in health.topology.members if f.disk.value and POINTER not in f.disk.value.settings]
    if not without:
        return None
    what = f"{', '.join(without)}: zoo.cfg has no {POINTER}"
    return GateResult(Gate.DYNAMIC, Verdict.FAIL, what, remedy="stop what else writes zoo.cfg, then: zkprov adopt")


STEPS = {
    StepKind.LAY_OUT: StepHandler(partial(install_releases, any_unit=True), nothing_to_undo),
    StepKind.FLAG: StepHandler(write_settings),
    StepKind.RESTART: StepHandler(partial(restart, files=ZooCfgLines())),
    StepKind.ADOPT: StepHandler(adopt),
}


class RevertHandler(UpgradeHandler):
    """For plans that start members again as before their adoption."""

    def summary(self, run: ActiveRun) -> Summary:
        return Summary("all are started as before the adoption")

    def aborted(self, run: ActiveRun, abort: Abort) -> Result:
        result = RollingHandler.aborted(self, run, abort)
        following = (*result.next, "zkprov adopt --revert", "zkprov adopt")
        return msgspec.structs.replace(result, stands=f"{result.stands}; {self.turns(run, abort.step)}", next=following)


class AdoptHandler(RollingHandler):
    """For plans that prepare an existing ensemble for changes."""

    puts_files_back = False  # without the new lines, a member may not be able to rejoin the others

    def prepare(self, run: ActiveRun, step: Step) -> Step:
        run.gates.releases = allowed_releases(run, step)
        return super().prepare(run, stuck_members_first(run, step) if step.kind is StepKind.RESTART else step)

    def undo(self, run: ActiveRun, step: Step, cause: UndoCause) -> str | None:
        return undo_adoption(run, step, cause)

    def before_repair(self, run: ActiveRun) -> list[str]:
        # a member that was away when the configuration became dynamic has a static zoo.cfg too, until it rejoins
        topology = topology_of(run.ensemble.survey(clients=False))
        return [how_to_bring_back(topology)] if not_serving(topology) else super().before_repair(run)

    def without_forgeries(self, plan: Plan, survey: Survey, inventory: Inventory) -> Plan:
        hosts = {x.server.id: x.host for x in plan.restarted}
        return msgspec.structs.replace(plan, lacks=known_settings(plan.lacks, hosts, survey, inventory))

    def give_up(self, run: ActiveRun, step: Step, undone: str | None) -> Members:
        live = super().give_up(run, step, undone)
        for member in run.plan.restarted:
            with contextlib.suppress(ZkprovError):
                host = run.ensemble.host(member.host)
                if host.fence.held_by() == run.plan.id and host.files.has_replaced(run.plan.id):
                    host.fence.take(run.holder)
                    host.files.drop_replaced(run.holder)
        return live

    def aborted(self, run: ActiveRun, abort: Abort) -> Result:
        step = abort.step
        unfinished = unfinished_adoption(run.plan, step, abort.undone)
        keep = run.keeps_what_was_written
        serves = not step.host or run.ensemble.probes.ask(step.host).serving
        needs: tuple[str, ...] = () if serves else (log_of(run.ensemble.inventory_host(step.host)),)
        needs += (f"zkprov restart --only {','.join(keep)}",) if keep else ()
        more = ("zkprov adopt",) if unfinished else ()
        result = aborted_result(run, abort, ServerState(unfinished, needs, more))
        if serves:
            return result
        return msgspec.structs.replace(result, stands=f"{result.stands}; {step.host} does not serve")
