"""Carries out the steps of a repair that have no quorum to rely on, only the journal and the fences on the hosts.

Every step can be repeated after a crash at any moment. No server is stopped before the disks of all sides are
copied. No server comes back before one quorum is proved, because fenced servers could otherwise elect a leader.
"""

from __future__ import annotations

import contextlib
import re
from collections.abc import Mapping

import msgspec

from zkprov import __version__
from zkprov.checks.changes.data_size import time_for_data_s
from zkprov.checks.cluster.topology import release_of, topology_of
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.leaders import leaders_of
from zkprov.checks.gates.one_quorum import one_quorum
from zkprov.checks.gates.own_disk import why_not_start
from zkprov.checks.health import check_health
from zkprov.checks.incidents.sides import sides_of
from zkprov.checks.verdict import Evidence, GateResult, Purpose, Verdict
from zkprov.engine.journal.event_kinds import Acting, BackupCompleted, GateBlocking
from zkprov.engine.quorumless_run import QuorumlessRun
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.time_limit import time_limit
from zkprov.engine.runner import Runner
from zkprov.engine.steps.intent import take_fence
from zkprov.engine.steps.other_release import report_other_release
from zkprov.engine.steps.reconfiguration import check_one_quorum
from zkprov.engine.steps.server_start import log_of
from zkprov.ensemble.hosts.server_files import render_member
from zkprov.hosts import backups
from zkprov.hosts.host import Host
from zkprov.hosts.parts.service import STOP_S
from zkprov.model.cluster.members import Members
from zkprov.model.errors import InterruptedRun, NotHealthyError, StaleError, ZkprovError
from zkprov.model.repair.backup import BackupInfo, name_of
from zkprov.model.repair.split_brain import Split
from zkprov.model.survey.facts import Survey
from zkprov.operations.add_node.members_release import take_members_release
from zkprov.operations.backup.copy_progress import copy_progress
from zkprov.operations.backup.on_all_hosts import at_once, copy_disks
from zkprov.operations.heal.brokers import with_brokers
from zkprov.operations.heal.fencing import prove_new_lists
from zkprov.operations.heal.plan import other_sides, split_of
from zkprov.operations.start_checks import check_start
from zkprov.plan.plan import Plan
from zkprov.plan.start_checks import PlannedStart
from zkprov.plan.step import Step, StepKind

LOOK_S = 0.2
ELECTION_S = 10.0
"""How long the kept side may take to elect a leader. After that, its servers that do not serve are restarted."""


class HealSteps(QuorumlessRun):
    """The steps up to the election."""

    current_step: Step

    def __init__(self, plan: Plan, runner: Runner) -> None:
        super().__init__(plan, runner)
        self.members: Members = plan.base
        self.current_step = plan.steps[0]
        self.acted = False

    @property
    def split(self) -> Split:
        return split_of(self.plan)

    def act(self, step: Step) -> tuple[str, float]:
        acts = {
            StepKind.FREEZE: self._freeze,
            StepKind.FENCE: self._fence,
            StepKind.ALONE: self._await_alone,
            StepKind.SEED: self._seed,
            StepKind.ELECT: self._elect,
        }
        return acts[step.kind](step), 0.0

    @property
    def stands(self) -> str:
        """The fenced servers, and those that are not fenced yet, in words."""
        fences = [s for s in self.plan.steps if s.kind is StepKind.FENCE]
        step = self.current_step
        parts = []
        if done := ", ".join(s.host for s in fences if s.number < step.number):
            parts.append(f"fenced: {done}")
        if left := ", ".join(s.host for s in fences if s.number >= step.number):
            parts.append(f"not yet: {left}" if done else f"not fenced yet: {left}")
        if step.kind is StepKind.FENCE and self.touched:
            parts.append(f"{step.host} may be stopped and disabled")
        return "; ".join(parts)

    @property
    def touched(self) -> bool:
        """Whether a server may have been stopped."""
        first = next((s.number for s in self.plan.steps if s.kind is not StepKind.FREEZE), 1)
        number = self.current_step.number
        return self.acted or number > first or (number == first and self.attempt > 0)

    # -- the steps

    def _freeze(self, step: Step) -> str:
        """Back up the disks of all sides while their servers run. If one copy fails, all are removed."""
        survey = self._unchanged()
        name = name_of(self.plan.made_at, self.plan.id)
        hosts = {n: self.ensemble.host(n) for n in step.hosts}
        self.events.emit(Acting(what=f"back up configs, epochs and data of {', '.join(hosts)} on their hosts"))
        try:
            with copy_progress(list(hosts.values()), name, self.meters, self.ensemble.tasks):
                copy_disks(hosts, name, self.plan.id, at_once(self.ensemble, hosts), self.stop, self.ensemble.tasks)
        except InterruptedRun:
            raise
        except ZkprovError as problem:
            for host in hosts.values():
                with contextlib.suppress(ZkprovError):
                    backups.drop(host, name)
            problem.remedy = f"{problem.remedy or 'find out why it cannot be copied'}; no server was stopped"
            raise
        saved = {n: backups.seal(host, name, self._backup_info(survey, n)) for n, host in hosts.items()}
        for later in self.plan.steps:
            # raises now if a later step could not change a configuration
            self._corrected_zoo_cfgs({n: hosts[n] for n in later.hosts if later.files and n in hosts})
        size = sum(b.size for b in saved.values())
        self.events.emit(BackupCompleted(name=name, hosts={n: b.what for n, b in saved.items()}, size=size, zxid=""))
        return f"{name}: configs, epochs and data of {', '.join(hosts)} ({size / 1_000_000:.1f} MB)"

    def _backup_info(self, survey: Survey, name: str) -> BackupInfo:
        facts = survey.by_name(name)
        about = self.ensemble.inventory.ensemble
        server_id = facts.id if facts is not None and facts.id is not None else -1
        srvr = facts.srvr.value if facts is not None else None
        release = srvr.release if srvr else self.ensemble.inventory_host(name).release or ""
        now_s = self.clock.now()
        return BackupInfo(about, name, server_id, release, now_s, self.who, self.plan.id, __version__)

    def _fence(self, step: Step) -> str:
        """Disable a server, so that nothing starts it again, then stop it and move its data aside."""
        self._unchanged()
        host = self.ensemble.host(step.host)
        take_fence(self, host, step)
        self.checkpoint()
        self.acted = True
        self.events.emit(Acting(what=f"{step.host}: disable, stop, move its data aside"))
        host.service.disable()
        host.service.stop(STOP_S)
        if host.service.is_active():
            what = f"{step.host} still runs a server after its stop"
            remedy = f"find out which server runs on {step.host}"
            raise GateFailed(GateResult(Gate.STOPPED, Verdict.FAIL, what, remedy=remedy))
        return f"stopped and disabled; its data was moved to {self._move_aside(host)}"

    def _move_aside(self, host: Host) -> str:
        where = host.data.set_aside(self.split.label)
        self.events.emit(Acting(what=f"{host.name}: its data was moved to {where}", host=host.name, where=where))
        return where

    def complete_fence(self) -> None:
        """If the interrupted step has stopped a server, move its data aside too.

        Otherwise it would stay disabled with the data of the other side, which no command may start or replace.
        """
        step = self.current_step
        acts = (e for e in self.journal.events(self.plan.id) if e.kind == "act" and e.step == step.number)
        if step.kind is not StepKind.FENCE or not any(acts):
            return
        host = self.ensemble.host(step.host)
        if host.fence.held_by() != self.plan.id or host.service.is_active():
            return
        self.events.step = step.number
        host.fence.take(self.holder)
        host.service.disable()
        self._move_aside(host)
        self.current_step = self.plan.steps[step.number]

    def _await_alone(self, step: Step) -> str:
        """Wait until it is proved that only the kept side can elect a leader (R1)."""
        fenced = [s for s in self.plan.steps if s.kind is StepKind.FENCE]
        limit = time_limit(self)
        limit_s = limit.seconds
        while True:
            gate = self._check_alone(fenced)
            if gate.verdict is Verdict.PASS:
                return f"{gate.summary}; {len(fenced)} fenced"
            self.events.emit(
                GateBlocking(gate=gate.name, verdict=str(gate.verdict), summary=gate.summary, limit_s=limit_s)
            )
            if limit.is_over:
                raise GateFailed(gate, limit)
            self.pause(LOOK_S)

    def _check_alone(self, fenced: list[Step]) -> GateResult:
        for step in fenced:
            host = self.ensemble.host(step.host)
            if host.service.is_active() or host.data.has_folders():
                what = (
                    f"{step.host} has {'a running server' if host.service.is_active() else 'files of a server'} again"
                )
                return GateResult(
                    Gate.FENCED, Verdict.FAIL, what, remedy="find out who started it, then: zkprov resume"
                )
        topology = topology_of(self.ensemble.survey(clients=False), self.members)
        kept = {x.name for x in self.split.kept.servers}
        others = [x.name for x in leaders_of(topology) if not x.stranger and x.name not in kept]
        if others:
            seen = tuple(Evidence(name, "claims to lead") for name in others)
            said = f"{', '.join(others)} leads, but is not on side {self.split.keep}"
            return GateResult(Gate.ONE_LEADER, Verdict.FAIL, said, seen, remedy="zkprov status")
        return one_quorum(topology, Purpose.CHANGE)

    def _seed(self, step: Step) -> str:
        """Start an empty server that may vote. It cannot lead, because the kept side has newer data."""
        host = self.ensemble.host(step.host)
        meant = self.plan.server(step.server)
        take_fence(self, host, step)
        if not (host.service.is_active() and host.data.has_folders()):
            topology = topology_of(self.ensemble.survey(clients=False), self.members)
            check_one_quorum(topology, self.members, self.members, meant)
            if take_members_release(self.ensemble, step.host, topology):
                host = self.ensemble.host(step.host)
                take_fence(self, host, step)
            self._install(step, host, release_of(topology))
        return f"runs without data, and may vote in {self.members}"

    def _install(self, step: Step, host: Host, release: str) -> None:
        release = release or self.ensemble.inventory_host(step.host).release or ""
        files = render_member(self.ensemble, step.host, self.plan.server(step.server), self.members, release)
        files["initialize"] = ""  # lets it vote without data
        if host.data.has_folders():
            host.service.stop(STOP_S)
            where = host.data.set_aside(f"set-aside-{self.plan.id}-{self.attempt}")
            self.events.emit(Acting(what=f"{step.host}: files of an earlier attempt were moved to {where}"))
        self.events.emit(Acting(what=f"{step.host}: install, configure ({', '.join(sorted(files))}), start"))
        self.meters.start("installing", step.host)
        host.new_server.install()
        host.new_server.configure_and_start(dict(files), self.holder)

    def _elect(self, step: Step) -> str:
        """Wait until a quorum of the kept side follows one leader. Start its servers again if necessary."""
        if step.files:
            self._correct_configuration(step)
        limit = time_limit(self)
        election_s = min(ELECTION_S, self.plan.options.step_timeout_s / 2) + time_for_data_s(self.ensemble.surveys.data_size())
        limit_s = limit.seconds
        patience = self.clock.monotonic() + election_s
        reported = ""
        restarted = False
        while True:
            topology = topology_of(self.ensemble.survey(clients=False), self.members)
            leaders = [x for x in leaders_of(topology) if not x.stranger]
            names = ", ".join(x.name for x in leaders)
            if len(leaders) == 1 and leaders[0].has_quorum:
                for name in step.hosts if step.files else ():
                    self.ensemble.host(name).files.drop_replaced(self.holder)
                return f"{names} leads a quorum of {self.members}"
            said = f"{names} leads without a quorum of {self.members}" if leaders else "no server leads"
            if said != reported:
                reported = said
                self.events.emit(
                    GateBlocking(gate="one leader", verdict=str(Verdict.FAIL), summary=said, limit_s=limit_s)
                )
            if limit.is_over:
                logs = "; ".join(log_of(self.ensemble.inventory_host(n)) for n in step.hosts[:3])
                raise GateFailed(GateResult(Gate.ONE_LEADER, Verdict.FAIL, said, remedy=logs), limit)
            stopped = [n for n in step.hosts if not self.ensemble.host(n).service.is_active()]
            if stopped or (self.clock.monotonic() > patience and not restarted):
                restarted = restarted or not stopped
                self._start_again(step, topology.survey, stopped)
            self.pause(LOOK_S)

    def _correct_configuration(self, step: Step) -> None:
        """Write the kept configuration into each zoo.cfg that has another one, while all servers are stopped."""
        topology = topology_of(self.ensemble.survey(clients=False), self.members)
        acting = {
            f.name: f.disk.value.acting.members for f in topology.survey.servers if f.disk.value and f.disk.value.acting
        }
        wrong = [n for n in step.hosts if n in acting and not acting[n].same_servers(self.members)]
        gone = {x.id for x in self.split.losers}
        for before in (acting[n] for n in wrong[:1]):
            proof = prove_new_lists(topology, before, self.members, gone)
            if not proof.safe:
                what = f"while the configuration {self.members} is written: {proof.verdict}"
                raise GateFailed(GateResult("R1 one quorum", Verdict.FAIL, what, remedy="zkprov prove"))
        hosts = {n: self.ensemble.host(n) for n in step.hosts}
        for host in hosts.values():
            take_fence(self, host, step)
        for name in step.hosts if wrong else ():
            check_start(self, topology, PlannedStart(name), self.ensemble.hosts.read_next_start(name))
        corrected = self._corrected_zoo_cfgs({n: hosts[n] for n in wrong})
        for host in (hosts[n] for n in step.hosts) if wrong else ():
            self.events.emit(Acting(what=f"{host.name}: stop, until all have the configuration {self.members}"))
            host.service.stop(STOP_S)
        for host in (hosts[n] for n in wrong):
            self.events.emit(Acting(what=f"{host.name}: write the configuration {self.members} into zoo.cfg"))
            host.files.replace({"zoo.cfg": corrected[host.name]}, self.holder)

    def _corrected_zoo_cfgs(self, hosts: Mapping[str, Host]) -> dict[str, str]:
        """Host → its zoo.cfg from the backup, with the kept configuration. Raises NotHealthyError."""
        name = name_of(self.plan.made_at, self.plan.id)
        found = dict[str, str]()
        for host in hosts.values():
            text = backups.file_of(host, name, "config/zoo.cfg")
            try:
                found[host.name] = with_members(text.decode(), self.members)
            except UnicodeDecodeError:
                what = "its zoo.cfg is not valid UTF-8, so zkprov cannot change its configuration"
                remedy = "convert it to UTF-8; the cause is usually a comment"
                raise NotHealthyError(what, place=host.name, remedy=remedy) from None
        return found

    def _start_again(self, step: Step, survey: Survey, stopped: list[str]) -> None:
        """Start the `stopped` servers, or restart all that do not serve. Each must have its own data (R5)."""
        for name in stopped or step.hosts:
            facts = survey.by_name(name)
            if facts is None or facts.serving:
                continue
            meant = next((s for s in self.members.servers if s.id == facts.id), None)
            if meant is None or (why := why_not_start(facts.disk.value, meant)):
                if facts.disk.value is not None and meant is not None:
                    raise NotHealthyError(f"{name} was not started: {why}", place="R5 disk", remedy="zkprov status")
                continue
            host = self.ensemble.host(name)
            take_fence(self, host, step)
            act = "start it" if name in stopped else "stop and start it"
            self.events.emit(Acting(what=f"{name} does not serve: {act}"))
            report_other_release(self, name, self.plan.releases.get(meant.id, ""))
            if name not in stopped:
                host.service.stop(STOP_S)
            host.service.start()

    def _unchanged(self) -> Survey:
        """A new survey. Raises StaleError if it shows other sides than the plan."""
        # whether a broker is on a side is certain only with the clients of each server
        survey = self.ensemble.survey(clients=bool(self.ensemble.surveys.dependents))
        self.plan = with_brokers(self.plan, survey)
        health = check_health(survey)
        topology = health.topology
        first = next((s.number for s in self.plan.steps if s.kind is StepKind.FENCE), 0)
        led = [s for s in sides_of(topology) if s.leader]
        if why := other_sides(self.split, led, topology, begun=self.current_step.number > first > 0):
            raise StaleError(why, place=f"plan {self.plan.id}", remedy="zkprov status\nzkprov heal")
        return survey


MEMBER_LINE = re.compile(r"\s*(server|group|weight)\.")


def with_members(zoo_cfg: str, members: Members) -> str:
    """The file with these members. Present server lines are kept; new ones have no client address."""
    lines = zoo_cfg.splitlines()
    present = {x.partition("=")[0].strip(): x for x in lines if MEMBER_LINE.match(x)}
    servers = tuple(msgspec.structs.replace(s, client=None) for s in members.servers)
    listed = msgspec.structs.replace(members, servers=servers).lines
    wanted = [present.get(x.partition("=")[0].strip(), x) if x.startswith("server.") else x for x in listed]
    return "".join(f"{x}\n" for x in (*(x for x in lines if not MEMBER_LINE.match(x)), *wanted))
