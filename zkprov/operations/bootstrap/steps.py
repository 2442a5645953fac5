"""Creates an ensemble: starts one empty server that may vote, then adds the other hosts one at a time.

No server is a newcomer during a bootstrap, because the ensemble has no data yet (R2). One quorum is still proved
before each step (R1). An interrupted bootstrap finds out from the hosts and servers where to continue.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

import msgspec

from zkprov.checks.cluster.newcomers import disks_of
from zkprov.checks.gates.membership import serving_voters
from zkprov.checks.health import check_health
from zkprov.engine.journal.result import Result
from zkprov.engine.run.step_admission import check_before_first_server
from zkprov.engine.runner import Runner
from zkprov.ensemble.ledger.store import FirstEntries
from zkprov.ensemble.write.write_session import ledger_writer
from zkprov.hosts.host import Host
from zkprov.hosts.parts.service import STOP_S
from zkprov.model.cluster.server import Role
from zkprov.model.errors import BusyError, NotHealthyError
from zkprov.model.suggestion import (
    RESUME,
    STATUS,
    Suggestion,
    each_once,
    parse_suggestion,
    suggestion_lines,
    without_commands,
)
from zkprov.model.survey.facts import Survey
from zkprov.operations.add_node.request import non_member_hosts, request_add
from zkprov.operations.bootstrap.plan import BootstrapPlan, Stage, plan_bootstrap
from zkprov.operations.rebuild.first_server import FirstServerRun, refusal_text, resumable
from zkprov.plan.plan import Options, Refusal

CONTINUE = Suggestion("zkprov bootstrap", "continues from here")
CHECK_AGAIN = Suggestion("zkprov bootstrap", "checks the hosts again")
ADD_NODE = "zkprov add-node"


class BootstrapRun(FirstServerRun):
    """Creates the first server."""

    again: Suggestion = CONTINUE

    def __init__(self, runner: Runner, plan: BootstrapPlan, say: Callable[[str], None]) -> None:
        super().__init__(runner, plan.run, say)
        self.plan = plan

    def create_first_server(self, options: Options) -> None:
        """Returns when the first server leads and the ledger is written.

        Raises NotHealthyError, BusyError, BadInput, InterruptedRun.
        """
        hosts = [self.ensemble.host(name) for name in (self.plan.host, *self.plan.others)]
        self._fence(hosts)
        survey = self.ensemble.survey()
        self.plan = self._plan_again(survey)
        if self.plan.stage in (Stage.BARE, Stage.BEGUN):
            self._install(hosts[0], survey)
        if self.plan.stage in (Stage.BARE, Stage.BEGUN, Stage.LAID):
            self._start(hosts[0])
        if self.plan.stage is not Stage.FOUNDED:
            self.await_first_leader(self.plan.host)
            self._write_ledger(options)
        for host in reversed(hosts):
            host.fence.release(self.holder)

    def _fence(self, hosts: Sequence[Host]) -> None:
        """Fence all hosts, or release those that were taken, or two bootstraps could block each other forever."""
        taken: list[Host] = []
        try:
            for host in hosts:
                was_ours = host.fence.take(self.holder)
                if not was_ours:
                    taken.append(host)
        except BusyError:
            for host in reversed(taken):
                host.fence.release(self.holder)
            raise

    def _plan_again(self, survey: Survey) -> BootstrapPlan:
        """Check again what has to be done. The hosts are fenced now, so no other run can begin here."""
        planned = plan_bootstrap(check_health(survey), self.ensemble.inventory, self.plan.run)
        if planned is None:
            raise NotHealthyError("every host is a member already", place=self.plan.ensemble, remedy=CHECK_AGAIN)
        if isinstance(planned, Refusal):
            manual_steps = without_commands(planned.next)
            raise NotHealthyError(refusal_text(planned), place=self.plan.ensemble, remedy=(*manual_steps, CHECK_AGAIN))
        return planned

    def _install(self, host: Host, survey: Survey) -> None:
        name = self.plan.host
        files = self.render_first_files(name, self.plan.founder, survey)
        self.raise_if_interrupted()
        if host.data.has_folders():
            if host.data.has_content():
                problem = "data appeared there since the hosts were checked"
                raise NotHealthyError(problem, place=name, remedy=CHECK_AGAIN)
            host.service.stop(STOP_S)
            where = host.data.set_aside(f"set-aside-{self.attempt}")
            self.say(f"{name}: files of an earlier attempt were moved to {where}")

        self.say(f"{name}: install, configure ({', '.join(sorted(files))})")
        self.meters.start("installing", name)
        host.new_server.install()
        self.raise_if_interrupted()
        host.new_server.configure(files, self.holder)

    def _start(self, host: Host) -> None:
        self.say(f"{self.plan.host}: start the first server")
        self.meters.start("starting", self.plan.host)
        host.service.enable()
        host.service.start()

    def _write_ledger(self, options: Options) -> None:
        plan = self.plan
        self.meters.start("writing the ledger")
        with self.first_session(plan.host, plan.founder) as (topology, live, ledger):
            marks = disks_of(topology) | {plan.founder.id: self.ensemble.host(plan.host).data.mark_disk()}
            entries = FirstEntries(
                live=live,
                voting=serving_voters(topology),
                disks=marks,
                season_s=options.season_s,
                confirmed=live.voters,
                founding=True,
            )
            uuid = ledger.ensure_created(entries)
        self.say(f"{plan.ensemble} is created: members {live}, id {uuid}")


def bootstrap(runner: Runner, plan: BootstrapPlan, options: Options, say: Callable[[str], None]) -> Result | None:
    """Create the first server, then add the others. Returns the result of the last run; None if no server was added.

    Raises BusyError, BadInput, and InterruptedRun for all else that stops it after the hosts are fenced.
    """
    ensemble = runner.ensemble
    result = None
    if plan.stage is Stage.FOUNDED:
        # an interrupted run that adds a server has fenced its host, so it must end first
        result = runner.resume()
        if result is not None and result.exit_code:
            return _continued_by_bootstrap(result)
        missing = non_member_hosts(ensemble, ensemble.survey())
        plan = msgspec.structs.replace(plan, others=tuple(name for name in plan.others if name in missing))

    if plan.stage is not Stage.FOUNDED:
        check_before_first_server(runner, options.step_timeout_s, 1, CONTINUE)

    with resumable(CONTINUE):
        BootstrapRun(runner, plan, say).create_first_server(options)
        result = _add_others(runner, plan, options) or result
        if result is not None and result.exit_code:
            return _continued_by_bootstrap(result)
        with ledger_writer(ensemble) as ledger:
            ledger.end_founding()
    return result


def first_advice(refused: Refusal) -> Suggestion:
    """What to do before the bootstrap continues. The bootstrap itself repeats the refused `add-node`."""
    for command, purpose in refused.next:
        if not command.startswith(ADD_NODE):
            return Suggestion(command, purpose)
    return STATUS


def _add_others(runner: Runner, plan: BootstrapPlan, options: Options) -> Result | None:
    """Add voters, then observers. Returns the last result, or the first failed one; None if no server was added."""
    ensemble = runner.ensemble
    result = None
    for role in (Role.PARTICIPANT, Role.OBSERVER):
        survey = ensemble.survey()
        missing = non_member_hosts(ensemble, survey)
        names = [name for name in plan.others if name in missing and ensemble.inventory_host(name).role is role]
        if not names:
            continue
        addition = request_add(ensemble, names, msgspec.structs.replace(options, role=role), runner.who, survey).outcome
        if isinstance(addition, Refusal):
            raise NotHealthyError(refusal_text(addition), place=plan.ensemble, remedy=first_advice(addition))
        result = runner.apply(addition)
        if result.exit_code:
            break
    return result


def _continued_by_bootstrap(result: Result) -> Result:
    """Suggest `bootstrap` instead of `resume` or `add-node`, which would not complete the bootstrap."""
    steps = []
    for step in map(parse_suggestion, result.next):
        is_replaced = step.command.startswith((RESUME.command, ADD_NODE))
        steps.append(CONTINUE if is_replaced else step)
    return msgspec.structs.replace(result, next=suggestion_lines(each_once(*steps, CONTINUE)))
