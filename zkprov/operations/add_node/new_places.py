"""Tests the hosts that a plan gives a new server, a new disk or a new address, as their first step would."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from functools import partial

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.inventory_mismatch import inventory_mismatches
from zkprov.checks.gates.preflight import preflight
from zkprov.checks.security.certificates import founders_certificates
from zkprov.checks.topology.topology import Topology, release_of
from zkprov.checks.verdict import GateResult, first_stop
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.preflight import next_container, run_preflight, security_gates
from zkprov.ensemble.server_files import render_joiner, render_member
from zkprov.ensemble.surveys.host_files import read_stores
from zkprov.ensemble.surveys.reachability import check_reachability
from zkprov.model.cluster.server import Server
from zkprov.model.errors import NoAnswerError, NotHealthyError, UnreachableError
from zkprov.model.exit_codes import ExitCode
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Suggestion
from zkprov.operations.add_node.from_members import (
    check_properties,
    inherit_heap_from_members,
    inherit_settings_from_members,
)
from zkprov.operations.add_node.logins import check_planned_logins
from zkprov.operations.add_node.members_release import inherit_release_from_members, refuse_without_archive
from zkprov.operations.start_checks import try_new_server
from zkprov.plan.parts import each_part
from zkprov.plan.plan import Moved, Plan
from zkprov.plan.restarts import switches_release, target_release
from zkprov.plan.rules.kept_config import note_on_other_id, refuse_unfit_container
from zkprov.plan.rules.new_service import NewContainer
from zkprov.plan.rules.refusals import AGAIN, refuse_until_passed
from zkprov.plan.rules.server_lines import line_notes
from zkprov.plan.rules.start_checks import with_start_checks
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind


def check_new_places(
    ensemble: Ensemble, topology: Topology, plan: Plan, command: Command, *, changes_security: bool = False
) -> Plan | Blocker:
    """The plan with notes on what could not be checked, or the refusal for the first host that is not ready.

    This changes `ensemble.inventory`: a new server gets the members' release and, except in a sync, their settings.
    Raises `BadInput` if a template breaks a rule.

    `command`: what to type again after a refusal
    `changes_security`: whether the members get other settings for TLS or SASL before the new servers join
    """
    checker = _Checker(ensemble, topology, plan, command, changes_security=changes_security)
    if refusal := checker.first_refusal():
        return refusal
    distinct_notes = [note for note in dict.fromkeys(checker.notes) if note and note not in plan.notes]
    return plan.with_notes(*distinct_notes)


def refuse_future_servers(ensemble: Ensemble, expected: Topology, plan: Plan, command: Command) -> Blocker | None:
    """`check_new_places` for the additions of a rebuild, while all hosts still have their former servers."""
    return _BeforeRebuild(ensemble, expected, plan, command, changes_security=False).first_refusal()


class _Checker:
    def __init__(
        self, ensemble: Ensemble, topology: Topology, plan: Plan, command: Command, *, changes_security: bool
    ) -> None:
        self._ensemble = ensemble
        self._topology = topology
        self._plan = plan
        self._command = command
        self._changes_security = changes_security
        self.notes: list[str] = []

    def first_refusal(self) -> Blocker | None:
        for moved in self._plan.moved:
            if refusal := self._check_move(moved):
                return refusal
        for part in each_part(self._plan):
            for step in part.steps:
                if step.kind in (StepKind.START, StepKind.RETURN) and (refusal := self._check_new_server(part, step)):
                    return refusal
        return None

    def _check_move(self, moved: Moved) -> Blocker | None:
        failed = self._first_failure(self._gates(moved.host, moved.to))
        what = f"{moved.host} and the members cannot use its new address yet"
        return refuse_until_passed(failed, what, self._command) if failed else None

    def _check_new_server(self, part: Plan, step: Step) -> Blocker | None:
        """Refuses a new server that could not start or join. `step`: the one that starts the server with an empty disk."""
        ensemble = self._ensemble
        name = step.host
        server = part.server(step.server)
        # the release comes first, because the tests depend on it
        if not switches_release(self._plan):
            self.notes += inherit_release_from_members(ensemble, name, self._topology)
        if refusal := refuse_without_archive(ensemble, self._topology.survey, name, self._command):
            return refusal
        # the gates judge the server with what it takes from the members
        files, notes_on_files = self._render_files(part, step, server)
        if refusal := self._check_container(name, server):
            return refusal
        with ensemble.tasks.pool(1) as pool:
            trial = pool.submit(self._refuse_start, name, files)
            gates = self._gates_of_new_server(step, server, files)
        if failed := self._first_failure(gates):
            return refuse_until_passed(failed, f"{name} and the members are not ready for each other", self._command)
        if refusal := trial.result():
            return refusal

        self.notes += line_notes(name, server, self._topology)
        self.notes += notes_on_files
        return None

    def _refuse_start(self, name: str, files: Mapping[str, str]) -> Blocker | None:
        """A host over SSH gets its Java, its release and its unit only in the run, so its trial must wait for that."""
        if not self._ensemble.inventory_host(name).is_local:
            return self._refuse_install(name)
        if switches_release(self._plan):
            return None
        start, verdict = try_new_server(self._ensemble, name, files)
        checked = with_start_checks(self._plan, {start: verdict})
        return checked if isinstance(checked, Blocker) else None

    def _refuse_install(self, name: str) -> Blocker | None:
        if self._ensemble.playbooks is not None:
            return None  # the operator's playbook or hook may install what is missing
        try:
            self._ensemble.host(name).new_server.check_installable(replaces_unit=False)
        except (UnreachableError, NoAnswerError) as error:
            self.notes.append(f"{name}: Java and disk space are checked only in the run: {error.problem}")
        except NotHealthyError as error:
            return Blocker(
                rule=Rule.NONE,
                what=f"{name} is not ready for a server",
                evidence=(error.problem,),
                next=(*error.next, Suggestion(self._command, AGAIN)),
                code=ExitCode.NOT_HEALTHY,
            )
        return None

    def _gates_of_new_server(self, step: Step, server: Server, files: Mapping[str, str]) -> tuple[GateResult, ...]:
        """Each of them asks the hosts, so they are read at the same time."""
        ensemble = self._ensemble
        with ensemble.tasks.pool(2) as pool:
            properties = pool.submit(check_properties, ensemble, self._topology, step.host, self._plan, files)
            gates = pool.submit(self._gates, step.host, server)
            logins = check_planned_logins(
                ensemble,
                self._topology,
                step.host,
                gets_new_disk=step.kind is StepKind.RETURN,
                compares_members=not self._changes_security,
            )
        return (*gates.result(), logins, properties.result())

    def _check_container(self, name: str, server: Server) -> Blocker | None:
        recreation = next_container(self._ensemble, name)
        if recreation is None:
            return None
        self.notes.append(note_on_other_id(name, server, recreation))
        addresses = [member.address.host for member in self._plan.base.servers]
        return refuse_unfit_container(
            NewContainer(self._ensemble.inventory_host(name), recreation), addresses, self._command
        )

    def _render_files(self, part: Plan, step: Step, server: Server) -> tuple[dict[str, str], tuple[str, ...]]:
        """Returns the server's files, and the notes on what it takes from the members."""
        ensemble = self._ensemble
        release = target_release(self._plan) or release_of(self._topology)
        render_server = render_joiner if step.kind is StepKind.START else render_member
        render = partial(render_server, ensemble, step.host, server, part.base, release, survey=self._topology.survey)
        if not self._plan.options.inherits_settings:
            notes = inherit_heap_from_members(ensemble, step.host, self._topology)
            return render(), notes
        taken = inherit_settings_from_members(ensemble, step.host, self._topology, render)
        return render(), (*taken, *inventory_mismatches(self._topology, ensemble.inventory.hosts))

    def _first_failure(self, gates: Sequence[GateResult]) -> GateResult | None:
        """The gates that let the plan continue may have warnings, and evidence of what they could not check."""
        self.notes += [f"{gate.gate}: {line}" for gate in gates for line in (*gate.evidence, *gate.warnings)]
        return first_stop(gates)

    def _gates(self, name: str, server: Server) -> tuple[GateResult, ...]:
        ensemble = self._ensemble
        gone = {leaver.server.id for leaver in self._plan.leavers if not leaver.up}
        # a member that is down at its former address answers only after its move; the run tests the path to it then
        gone |= {moved.server.id for moved in self._plan.moved if not moved.up and moved.host != name}
        live = self._plan.base
        for server_id in gone & live.ids:
            live = live.without(server_id)
        if not self._changes_security:
            return run_preflight(
                ensemble,
                self._topology,
                name,
                live,
                server,
                excused={*gone, *self._plan.stay_down, *self._plan.only_removed},
            )

        # The members do not have their future settings yet, so the hosts are compared as the inventory describes them.
        # The run compares the joiner with the real members.
        survey = self._topology.survey
        stores = [(host, read_stores(ensemble, survey, host.name)) for host in ensemble.inventory.present_hosts]
        gates = [founders_certificates(stores, survey.began)]
        if reachability := check_reachability(ensemble, survey, name, live, server):
            gates.append(preflight(reachability))
        return tuple(gates)


class _BeforeRebuild(_Checker):
    """A rebuild tests the start and the network itself, because they must not delay its first server in an outage."""

    def _refuse_start(self, name: str, files: Mapping[str, str]) -> Blocker | None:
        return None

    def _gates(self, name: str, server: Server) -> tuple[GateResult, ...]:
        return tuple(security_gates(self._ensemble, self._topology, name, server))
