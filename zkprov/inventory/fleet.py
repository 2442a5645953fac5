"""Reads all ensembles of an inventory at once. An error in one ensemble does not affect the others."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import msgspec

from zkprov.inventory.ansible import Listing, listing
from zkprov.inventory.findings import possible_cause, warn_of_slips
from zkprov.inventory.fleet_groups import check_apart, check_no_shared_host, ensembles_in, left_out, only_whole
from zkprov.inventory.host_variables import PREFIX, flag_of, hosts_at
from zkprov.inventory.read import inventory_of
from zkprov.inventory.templated_values import holds_template, with_values
from zkprov.inventory.text_values import unquoted
from zkprov.inventory.variable_names import ENSEMBLE
from zkprov.model.errors import BadInput, BadInputs
from zkprov.model.inventory.hosts import Inventory

CANARY = "zkprov_canary"


class FleetEnsemble(msgspec.Struct, frozen=True):
    """One ensemble: its hosts, or what is wrong with them. `canary`: whether it goes first."""

    name: str
    inventory: Inventory | None = None
    error: BadInput | None = None
    canary: bool = False


class Fleet(msgspec.Struct, frozen=True):
    """The requested ensembles, in the inventory's order. `left_out`: zkprov's hosts that are in no ensemble.

    `own_labs`: whether they are the user's labs, which commands find without an inventory.
    """

    path: str
    ensembles: tuple[FleetEnsemble, ...]
    left_out: tuple[str, ...] = ()
    own_labs: bool = False

    @property
    def path_to_name(self) -> str:
        """The inventory that a command for one of the ensembles must name; empty if it needs none."""
        return "" if self.own_labs else self.path


def read_fleet(path: str, limit: str | None = None) -> Fleet:
    """All ensembles of the inventory at `path`, or those that Ansible's pattern `limit` selects.

    Raises `BadInput` if there is none, if two share a host, a port or a folder, or if the pattern selects a part of
    one.
    """
    return fleet_of(listing(path, is_fleet=True), path, limit)


def fleet_of(listed: Listing, path: str, limit: str | None = None) -> Fleet:
    """Like `read_fleet`, from Ansible's answer."""
    ours = frozenset(host for host, values in listed.variables.items() if _has_our_variable(values))
    # a whole ensemble may be missing
    cause = possible_cause(listed.findings, None)
    if cause and (cause.is_ours or not ours):
        raise cause.error
    present = {name for group, hosts in listed.groups.items() if hosts for name in (group, *hosts)}
    lost = [slip for slip in listed.findings if slip.allows_looking and slip.owners and present.isdisjoint(slip.owners)]
    warn_of_slips(lost, "an ensemble may be missing")
    known = ensembles_in(listed.groups, listed.children, _ensemble_by_host(listed, path), ours, path)
    chosen = known
    if limit is not None:
        chosen = only_whole(known, listed.groups, hosts_matched(listed, limit), limit)
    check_no_shared_host({group: listed.groups[group] for group in chosen}, path)
    rendered, errors = _render_templates(listed, chosen, path)
    ensembles = tuple(_read_ensemble(rendered, group, path, errors.get(group)) for group in chosen)
    check_apart([ensemble.inventory for ensemble in ensembles if ensemble.inventory is not None], path)
    return Fleet(path, ensembles, left_out(known, listed.groups, ours))


def _has_our_variable(names: Iterable[str]) -> bool:
    return any(name.startswith(PREFIX) for name in names)


def _ensemble_by_host(listed: Listing, path: str) -> dict[str, str]:
    """Host → the ensemble that it names as its own. Raises `BadInput` if that is not a plain name."""
    claimed = {h: values[ENSEMBLE] for h, values in listed.variables.items() if values.get(ENSEMBLE) is not None}
    for host, group in claimed.items():
        if not isinstance(group, str) or holds_template(group):
            what = f"{ENSEMBLE} is not the name of a group"
            raise BadInput(what, place=f"{path}: {host}", remedy="write the group's name itself, not a template")
    return {host: str(unquoted(group)) for host, group in claimed.items()}


def _read_ensemble(listed: Listing, group: str, path: str, render_error: BadInput | None) -> FleetEnsemble:
    if render_error is not None:
        return FleetEnsemble(group, error=render_error)
    try:
        canary = any(
            flag_of(listed.variables.get(host, {}), CANARY, f"{path}: {host}") for host in listed.groups[group]
        )
        return FleetEnsemble(group, inventory_of(listed, path, group), canary=canary)
    except BadInput as error:
        return FleetEnsemble(group, error=error)


def _render_templates(listed: Listing, groups: Sequence[str], path: str) -> tuple[Listing, dict[str, BadInput]]:
    """The rendered templates of all ensembles, from one playbook run, and the errors of those that fail."""
    try:
        return with_values(listed, _hosts_of(listed, groups), path), {}
    except BadInput as error:
        suspects = _groups_named_by(error, listed, groups)
        if not suspects:
            raise

    errors: dict[str, BadInput] = {}
    for group in suspects:
        try:
            with_values(listed, listed.groups[group], path)
        except BadInput as error:
            errors[group] = error
    intact = [group for group in groups if group not in errors]
    return with_values(listed, _hosts_of(listed, intact), path), errors


def _hosts_of(listed: Listing, groups: Sequence[str]) -> list[str]:
    return [host for group in groups for host in listed.groups[group]]


def _groups_named_by(error: BadInput, listed: Listing, groups: Sequence[str]) -> list[str]:
    """The groups with a host that is the place of an error."""
    errors = error.each if isinstance(error, BadInputs) else (error,)
    hosts = {host for one in errors for host in hosts_at(one.place)}
    return [group for group in groups if hosts.intersection(listed.groups[group])]


def hosts_matched(listed: Listing, pattern: str) -> frozenset[str]:
    """The hosts that `ansible-playbook --limit PATTERN` would select, found by Ansible's own code.

    Raises `BadInput` for a part that matches nothing, because it may be misspelt. This takes most of a second, because
    Ansible is imported.
    """
    from ansible import constants
    from ansible.errors import AnsibleError
    from ansible.inventory.manager import InventoryManager
    from ansible.parsing.dataloader import DataLoader

    # zkprov reports these as errors itself
    constants.HOST_PATTERN_MISMATCH = "ignore"
    constants.TRANSFORM_INVALID_GROUP_CHARS = "ignore"
    manager = InventoryManager(DataLoader(), parse=False)
    for host in listed.variables:
        manager.add_host(host)
    for group, hosts in listed.groups.items():
        manager.add_group(group)
        for host in hosts:
            manager.add_host(host, group)
    remedy = "write it as for Ansible: kafka_*, prod:&eu, prod:!kafka_test, @FILE"
    try:
        manager.subset(pattern)
        parts = [part for part in manager._subset or () if part]
        unmatched = [part for part in parts if not manager.get_hosts(part.lstrip("!&") or " ", ignore_limits=True)]
        matched = manager.list_hosts("all") if parts else []
    except (AnsibleError, OSError, ValueError) as error:
        raise BadInput(f"{pattern!r}: {error}"[:300], place="--limit", remedy=remedy) from None
    if unmatched or not parts:
        what = f"{unmatched[0]!r} matches no group and no host" if unmatched else "the pattern is empty"
        raise BadInput(what, place="--limit", remedy=remedy)
    return frozenset(str(host) for host in matched)
