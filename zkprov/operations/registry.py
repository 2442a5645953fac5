"""What the engine calls for each kind of plan: one line for each capability."""

from __future__ import annotations

from collections.abc import Mapping

from zkprov.engine.handler import Handler, StepHandler, nothing_to_undo
from zkprov.engine.steps.waits import season, settle
from zkprov.operations.add_node import steps as add_node
from zkprov.operations.adopt import steps as adopt
from zkprov.operations.adopt.conversion_run import ConversionHandler, ConversionRun
from zkprov.operations.adopt.repair_run import RepairRun
from zkprov.operations.backup.steps import back_up
from zkprov.operations.heal import runner as heal
from zkprov.operations.remove_node import steps as remove_node
from zkprov.operations.replace_node import new_disk_steps as new_disk
from zkprov.operations.restart import steps as restart
from zkprov.operations.restart.start_run import StartRun
from zkprov.operations.set_address import steps as set_address
from zkprov.operations.set_role import steps as set_role
from zkprov.operations.upgrade import steps as upgrade
from zkprov.plan.plan import (
    ADOPTION,
    CONVERSION,
    DOWNGRADE,
    HEAL,
    RENEWAL,
    REPAIR,
    REVERT,
    ROLLING,
    SET_ADDRESS,
    SET_ROLE,
    START,
    UPGRADE,
)
from zkprov.plan.step import StepKind

EVERY = {
    StepKind.SETTLE: StepHandler(settle),
    StepKind.BACKUP: StepHandler(back_up, nothing_to_undo, hooks="none"),
}
"""Steps that any plan may have."""
NEWCOMERS = {StepKind.SEASON: StepHandler(season, nothing_to_undo)}
"""The wait for newcomers (R2), in plans that make some."""

HANDLERS: Mapping[str, Handler] = {
    "add": add_node.AddHandler(EVERY | NEWCOMERS | add_node.STEPS),
    "remove": remove_node.RemoveHandler(EVERY | remove_node.STEPS),
    "replace": remove_node.RemoveHandler(EVERY | NEWCOMERS | add_node.STEPS | remove_node.STEPS),
    RENEWAL: new_disk.NewDiskHandler(EVERY | new_disk.STEPS),
    SET_ROLE: set_role.RoleHandler(EVERY | set_role.STEPS),
    SET_ADDRESS: set_address.AddressHandler(EVERY | set_address.STEPS),
    ROLLING: restart.RestartHandler(EVERY | restart.STEPS),
    START: Handler({}, own_run=StartRun),
    UPGRADE: upgrade.UpgradeHandler(EVERY | restart.STEPS | upgrade.STEPS),
    DOWNGRADE: upgrade.UpgradeHandler(EVERY | restart.STEPS | upgrade.STEPS),
    REVERT: adopt.RevertHandler(EVERY | restart.STEPS),
    ADOPTION: adopt.AdoptHandler(EVERY | adopt.STEPS),
    REPAIR: Handler({}, own_run=RepairRun),
    CONVERSION: ConversionHandler(EVERY | adopt.STEPS, own_run=ConversionRun),
    HEAL: heal.HealHandler(EVERY | NEWCOMERS | heal.STEPS, own_run=heal.HealRun),
    "bootstrap": Handler({}, unfinished="zkprov bootstrap  continues it"),
    "recover": Handler({}, unfinished="zkprov recover  continues it, on the machine where it began"),
    "restore": Handler({}, unfinished="zkprov backup restore  continues it, on the machine where it began"),
}
"""Kind of a plan → its handler. A bootstrap, a recovery and a restore have no plan, and their hosts are fenced."""
