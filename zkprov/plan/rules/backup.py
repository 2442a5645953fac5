"""Refuses a plan whose backup cannot succeed."""

from __future__ import annotations

from zkprov.checks.blocker import Blocker
from zkprov.checks.topology.topology import Topology
from zkprov.model.exit_codes import ExitCode
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Suggestion, manual_step
from zkprov.plan.plan import Plan
from zkprov.plan.step_kinds import StepKind


def refuse_backup(plan: Plan, topology: Topology, command: Command) -> Blocker | None:
    """A plan names a source without a snapshot only if no other member has one."""
    step = plan.steps[0]
    if step.kind is not StepKind.BACKUP:
        return None
    without_backup = Suggestion(command.with_options(no_backup=True), "makes the change without zkprov's backup")
    # a standalone server is no member yet, so only the next step names it
    return refuse_without_snapshot(topology, step.host or plan.steps[1].host, without_backup)


def refuse_without_snapshot(topology: Topology, name: str, *then: Suggestion) -> Blocker | None:
    """Refuse to back up the data of the server `name`. `then`: what to suggest after a manual copy."""
    disk = topology.survey.disk(name)
    if disk is None or not disk.history.was_read or disk.history.snapshots:
        return None
    return Blocker(
        rule=Rule.NONE,
        what=f"a backup needs a snapshot, and {name} has none yet",
        evidence=("ZooKeeper 3.4 writes its first snapshot only after many transactions (snapCount)",),
        next=(manual_step(f"for a backup, copy version-2 of dataDir and dataLogDir on {name}"), *then),
        code=ExitCode.NOT_HEALTHY,
    )
