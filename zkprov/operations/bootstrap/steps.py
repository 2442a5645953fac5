"""Creates an ensemble: starts one empty server that may vote, then adds the other hosts one at a time.

No server is a newcomer during a bootstrap, because the ensemble has no data yet (R2). One quorum is still proved
before each step (R1). An interrupted bootstrap finds out from the hosts and servers where to continue.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Sequence

import msgspec

from zkprov.checks.cluster.newcomers import disks_of
from zkprov.checks.cluster.topology import Topology, topology_of
from zkprov.checks.gates.membership import serving_voters
from zkprov.checks.health import check_health
from zkprov.engine.journal.result import Result
from zkprov.engine.run.active_run import BaseRun
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.texts import remedy_of
from zkprov.engine.run.time_limit import TimeLimit
from zkprov.engine.runner import Runner
from zkprov.engine.steps.server_start import GLANCE_S, StartWatch
from zkprov.ensemble.hosts.server_files import render_first_server
from zkprov.ensemble.ledger.store import Ledger
from zkprov.ensemble.write.write_session import ledger_writer
from zkprov.hosts.host import Host
from zkprov.hosts.parts.service import STOP_S
from zkprov.hosts.transport import FenceHolder
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.errors import BusyError, InterruptedRun, NotHealthyError
from zkprov.model.suggestion import Suggestion
from zkprov.model.survey.facts import Mode
from zkprov.operations.add_node.request import hosts_to_add, request_add
from zkprov.operations.bootstrap.plan import BootstrapPlan, Stage, plan_founding
from zkprov.plan.plan import Options, Refusal

AGAIN = "zkprov bootstrap  continues from here"
CHECK_AGAIN = "zkprov bootstrap  checks the hosts again"
FOUNDER_S = 60.0
"""How long the first server may take to lead. On a slow disk, Java alone takes some ten seconds."""
JUST_STARTED_S = 10.0
"""How long ago it may have been started, and have logged why it fails."""


def await_first_leader(run: BaseRun, name: str) -> None:
    """Wait until the host's server leads. Raises NotHealthyError if it does not, InterruptedRun after a signal."""
    limit = TimeLimit(run.clock, FOUNDER_S, run.ensemble.surveys.data_size())
    watch = StartWatch(run, run.ensemble.host(name), limit, run.clock.monotonic() - JUST_STARTED_S)
    while True:
        facts = run.ensemble.probes.ask(name)
        if facts.srvr.value is not None and facts.srvr.value.mode is Mode.LEADER:
            return
        run.checkpoint()
        try:
            watch.check(facts)
        except GateFailed as failed:
            causes = "".join(f"; {evidence.what}" for evidence in failed.gate.evidence)
            what = f"the first server does not lead: {facts.srvr}{causes}"
            raise NotHealthyError(what, place=name, remedy=failed.gate.remedy) from None
        run.clock.wait(run.stop, limit.pause_s(GLANCE_S))


@contextlib.contextmanager
def first_ledger(run: BaseRun, name: str, founder: Server) -> Iterator[tuple[Topology, Members, Ledger]]:
    """The ensemble and its ledger, by a session on the first server.

    Raises NotHealthyError if that server is not the only member.
    """
    topology = topology_of(run.ensemble.survey())
    alone = Members.of(founder)
    live = topology.live
    if live is None or not live.same_list(alone):
        raise NotHealthyError(f"the members are {live} instead of {alone}", place=name, remedy="zkprov status")
    client = run.ensemble.clients.connect((run.ensemble.inventory_host(name).client,), run.stop)
    try:
        yield topology, live, Ledger.of(run.ensemble, client, run.stop)
    finally:
        run.ensemble.servers.disconnect(client)


class BootstrapRun(BaseRun):
    """Creates the first server. `say` gets a line for each action."""

    again = AGAIN

    def __init__(self, runner: Runner, plan: BootstrapPlan, say: Callable[[str], None]) -> None:
        # a later attempt has a higher number, so it can take the hosts over
        super().__init__(runner, attempt=int(runner.clock.now()))
        self.plan = plan
        self.say = say

    def create_first_server(self, options: Options) -> None:
        """Returns when the first server leads and the ledger is written.

        Raises NotHealthyError, BusyError, BadInput, InterruptedRun.
        """
        hosts = [self.ensemble.host(name) for name in (self.plan.host, *self.plan.others)]
        self._fence(hosts)
        self.plan = self._plan_again()
        if self.plan.stage in (Stage.BARE, Stage.BEGUN):
            self._install(hosts[0])
        if self.plan.stage in (Stage.BARE, Stage.BEGUN, Stage.LAID):
            self._start(hosts[0])
        if self.plan.stage is not Stage.FOUNDED:
            await_first_leader(self, self.plan.host)
            self._write_ledger(options)
        for host in reversed(hosts):
            host.fence.release(FenceHolder(self.plan.run, self.attempt))

    def _fence(self, hosts: Sequence[Host]) -> None:
        """Fence all hosts, or release those that were taken, or two bootstraps could block each other forever."""
        taken: list[Host] = []
        try:
            for host in hosts:
                if not host.fence.take(FenceHolder(self.plan.run, self.attempt)):
                    taken.append(host)  # noqa: PERF401 — it must be complete if the next fence raises
        except BusyError:
            for host in reversed(taken):
                host.fence.release(FenceHolder(self.plan.run, self.attempt))
            raise

    def _plan_again(self) -> BootstrapPlan:
        """Check again what has to be done. The hosts are fenced now, so no other run can begin here."""
        health = check_health(self.ensemble.survey())
        found = plan_founding(health, self.ensemble.inventory, self.plan.run)
        if isinstance(found, BootstrapPlan):
            return found
        if found is None:
            raise NotHealthyError("every host is a member already", place=self.plan.ensemble, remedy=CHECK_AGAIN)
        manual_steps = [what.removesuffix(", then:") for command, what in found.next if not command]
        what = f"{found} ({'; '.join(found.evidence)})"
        raise NotHealthyError(what, place=self.plan.ensemble, remedy="\n".join((*manual_steps, CHECK_AGAIN)))

    def _install(self, host: Host) -> None:
        plan = self.plan
        release = self.ensemble.inventory_host(plan.host).release or ""
        files = render_first_server(self.ensemble, plan.host, plan.founder, release)
        self.checkpoint()
        if host.data.has_folders():
            if host.data.has_content():
                what = "data appeared there since the hosts were checked"
                raise NotHealthyError(what, place=plan.host, remedy=CHECK_AGAIN)
            host.service.stop(STOP_S)
            where = host.data.set_aside(f"set-aside-{self.attempt}")
            self.say(f"{plan.host}: files of an earlier attempt were moved to {where}")
        self.say(f"{plan.host}: install, configure ({', '.join(sorted(files))})")
        self.meters.start("installing", plan.host)
        host.new_server.install()
        self.checkpoint()
        host.new_server.configure(dict(files), FenceHolder(plan.run, self.attempt))

    def _start(self, host: Host) -> None:
        self.say(f"{self.plan.host}: start the first server")
        self.meters.start("starting", self.plan.host)
        host.service.enable()
        host.service.start()

    def _write_ledger(self, options: Options) -> None:
        plan = self.plan
        self.meters.start("writing the ledger")
        with first_ledger(self, plan.host, plan.founder) as (topology, live, ledger):
            marks = disks_of(topology) | {plan.founder.id: self.ensemble.host(plan.host).data.mark_disk()}
            up = serving_voters(topology)
            uuid = ledger.ensure(live, up, marks, options.season_s, confirmed=live.voters, founding=True)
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
        missing = hosts_to_add(ensemble)
        plan = msgspec.structs.replace(plan, others=tuple(n for n in plan.others if n in missing))
    with resumable(AGAIN):
        BootstrapRun(runner, plan, say).create_first_server(options)
        result = _add_others(runner, plan, options) or result
        if result is not None and result.exit_code:
            return _continued_by_bootstrap(result)
        with ledger_writer(ensemble) as ledger:
            ledger.end_founding()
    return result


def first_advice(refused: Refusal) -> str:
    """What to do before the bootstrap continues. The bootstrap itself repeats the refused `add-node`."""
    ways = (way for way in refused.next if not way[0].startswith("zkprov add-node"))
    command, what = next(ways, Suggestion("zkprov status", ""))
    return f"{command}  {what}".rstrip() if command else what.removesuffix(", then:")


def _add_others(runner: Runner, plan: BootstrapPlan, options: Options) -> Result | None:
    """Add voters, then observers. Returns the last result, or the first failed one; None if no server was added."""
    ensemble = runner.ensemble
    result = None
    for role in (Role.PARTICIPANT, Role.OBSERVER):
        missing = hosts_to_add(ensemble)
        names = [n for n in plan.others if n in missing and ensemble.inventory_host(n).role is role]
        if not names:
            continue
        addition = request_add(ensemble, names, msgspec.structs.replace(options, role=role), runner.who)
        if isinstance(addition, Refusal):
            what = f"{addition} ({'; '.join(addition.evidence)})"
            raise NotHealthyError(what, place=plan.ensemble, remedy=first_advice(addition))
        result = runner.apply(addition)
        if result.exit_code:
            break
    return result


def _continued_by_bootstrap(result: Result) -> Result:
    """Suggest `bootstrap` instead of `resume` or `add-node`, which would not complete the bootstrap."""
    ways = (AGAIN if way.startswith(("zkprov resume", "zkprov add-node")) else way for way in result.next)
    return msgspec.structs.replace(result, next=tuple(dict.fromkeys((*ways, AGAIN))))


@contextlib.contextmanager
def resumable(again: str) -> Iterator[None]:
    """Raises InterruptedRun instead of NotHealthyError, because hosts may have changed. `again`: what continues."""
    try:
        yield
    except NotHealthyError as error:
        remedy = remedy_of(error) or again
        if again.partition("  ")[0] not in remedy:
            remedy += f"\n{again}"
        raise InterruptedRun(error.problem, place=error.place, remedy=remedy) from None
