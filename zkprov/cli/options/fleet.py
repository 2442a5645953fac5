"""`--all` and `--limit`, which select several ensembles of one inventory."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import click

from zkprov.cli.common.arguments import root_options
from zkprov.cli.options.general import with_options
from zkprov.cli.options.selected_ensemble import (
    inventory_path,
    named_inventory,
    naming_origin,
    refuse_lab_beside_ansible,
)
from zkprov.cli.options.slips import only_value
from zkprov.cli.options.statefulset import refuse_beside_statefulset
from zkprov.cli.options.target import TargetOptions

if TYPE_CHECKING:
    from zkprov.inventory.fleet import Fleet


fleet_options = with_options(
    click.option("--all", "fleet_all", is_flag=True, help="Every ensemble of the inventory, or every lab."),
    click.option(
        "--limit",
        "fleet_limit",
        metavar="PATTERN",
        multiple=True,
        callback=only_value,
        help="Only ensembles that match this Ansible pattern, such as kafka_*:!kafka_test.",
    ),
)


class FleetSelection(NamedTuple):
    """The values of `fleet_options`."""

    fleet_all: bool = False
    fleet_limit: str | None = None

    @property
    def is_used(self) -> bool:
        return self.fleet_all or self.fleet_limit is not None


def selected_fleet(target: TargetOptions, selection: FleetSelection) -> Fleet:
    """The selected ensembles. Raises `BadInput`, or `UsageError` for options that work with one ensemble only."""
    from zkprov.inventory.fleet import read_fleet
    from zkprov.lab.fleet import labs_in, own_labs, read_labs

    refuse_beside_statefulset("--all and --limit", is_typed=True)
    if group := target.selection.ensemble or root_options().ensemble:
        raise click.UsageError(f"--all and --limit select several ensembles, but -E {group} selects one: leave one out")
    if target.connect:
        raise click.UsageError("--all and --limit need an inventory: leave --connect out")

    typed = target.selection.inventory
    named = named_inventory(typed)
    if not named:
        refuse_lab_beside_ansible()
    labs = labs_in(named) if named else own_labs()
    if labs:
        return read_labs(labs, selection.fleet_limit, named=named)
    with naming_origin(typed):
        return read_fleet(inventory_path(typed), selection.fleet_limit)
