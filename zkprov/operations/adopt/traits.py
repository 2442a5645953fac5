"""The traits of the plans that `adopt` makes."""

from __future__ import annotations

from zkprov.checks.gate_names import Gate
from zkprov.plan.traits import Permit, Traits

_ADOPTING = Permit.ADD_SETTINGS | Permit.SWITCH_RELEASE | Permit.WRITE_DROP_IN

ADOPT = Traits(
    command_words=lambda _: ["adopt"],
    plan_arguments=lambda _: "adopt",
    permits=_ADOPTING,
    rolls=True,
    # it creates the version of the configuration
    fits_later_versions=False,
    # without `reconfigEnabled`, a server might be unable to join the members that have it
    keeps_files_while_static=True,
    never_needs=frozenset({Gate.DYNAMIC}),
)
REVERT = Traits(
    command_words=lambda _: ["adopt", "--revert"],
    plan_arguments=lambda _: "adopt --revert",
    permits=Permit.SWITCH_RELEASE | Permit.REMOVE_DROP_IN,
    rolls=True,
    fits_later_versions=True,
    needs_only_to_reconfigure=frozenset({Gate.DYNAMIC}),
)
REPAIR = Traits(command_words=lambda _: ["adopt"])
CONVERT = Traits(command_words=lambda _: ["adopt"], permits=_ADOPTING)
