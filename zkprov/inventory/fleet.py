"""Reads all ensembles of an inventory at once. An error in one ensemble does not affect the others."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from zkprov.inventory.ansible import Listing, listing
from zkprov.inventory.findings import possible_cause
from zkprov.inventory.host_variables import PREFIX, flag_of
from zkprov.inventory.read import inventory_of
from zkprov.inventory.templated_values import holds_template, with_values
from zkprov.inventory.text_values import unquoted
from zkprov.model.errors import BadInput, BadInputs
from zkprov.model.inventory.fleet import check_apart, check_no_shared_host, ensembles_in, left_out, only_whole
from zkprov.model.inventory.hosts import Inventory

ENSEMBLE = "zkprov_ensemble"
CANARY = "zkprov_canary"


class FleetEnsemble(msgspec.Struct, frozen=True):
    """One ensemble: its hosts, or what is wrong with them. `canary`: whether it goes first."""

    name: str
    inventory: Inventory | None = None
    wrong: BadInput | None = None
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
    return fleet_of(listing(path), path, limit)


def fleet_of(found: Listing, path: str, limit: str | None = None) -> Fleet:
    """Like `read_fleet`, from Ansible's answer."""
    ours = frozenset(h for h, values in found.variables.items() if any(v.startswith(PREFIX) for v in values))
    # a whole ensemble may be missing
    cause = possible_cause(found.findings, None)
    if cause and (cause.is_ours or not ours):
        raise cause.error
    known = ensembles_in(found.groups, found.children, _ensemble_by_host(found, path), ours, path)
    chosen = known
    if limit is not None:
        chosen = only_whole(known, found.groups, hosts_matched(found, limit), limit)
    check_no_shared_host({group: found.groups[group] for group in chosen}, path)
    rendered, wrong = _render_templates(found, chosen, path)
    ensembles = tuple(_read_ensemble(rendered, group, path, wrong.get(group)) for group in chosen)
    check_apart([e.inventory for e in ensembles if e.inventory is not None], path)
    return Fleet(path, ensembles, left_out(known, found.groups, ours))


def _ensemble_by_host(found: Listing, path: str) -> dict[str, str]:
    """Host → the ensemble that it names as its own. Raises `BadInput` if that is not a plain name."""
    said = {h: values[ENSEMBLE] for h, values in found.variables.items() if values.get(ENSEMBLE) is not None}
    for host, group in said.items():
        if not isinstance(group, str) or holds_template(group):
            what = f"{ENSEMBLE} is not the name of a group"
            raise BadInput(what, place=f"{path}: {host}", remedy="write the group's name itself, not a template")
    return {host: str(unquoted(group)) for host, group in said.items()}


def _read_ensemble(found: Listing, group: str, path: str, wrong: BadInput | None) -> FleetEnsemble:
    if wrong is not None:
        return FleetEnsemble(group, wrong=wrong)
    try:
        canary = any(flag_of(found.variables.get(h, {}), CANARY, f"{path}: {h}") for h in found.groups[group])
        return FleetEnsemble(group, inventory_of(found, path, group), canary=canary)
    except BadInput as bad:
        return FleetEnsemble(group, wrong=bad)


def _render_templates(found: Listing, groups: Sequence[str], path: str) -> tuple[Listing, dict[str, BadInput]]:
    """The rendered templates of all ensembles, from one playbook run, and the errors of those that fail."""
    try:
        return with_values(found, [h for g in groups for h in found.groups[g]], path), {}
    except BadInput as bad:
        places = {one.place for one in (bad.each if isinstance(bad, BadInputs) else (bad,))}
        of = {g: [h for h in found.groups[g] if f"{path}: {h}" in places] for g in groups}
        if not any(of.values()):
            raise
    wrong: dict[str, BadInput] = {}
    for group in (g for g, hosts in of.items() if hosts):
        try:
            with_values(found, found.groups[group], path)
        except BadInput as bad:
            wrong[group] = bad
    return with_values(found, [h for g in groups if g not in wrong for h in found.groups[g]], path), wrong


def hosts_matched(found: Listing, pattern: str) -> frozenset[str]:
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
    known = InventoryManager(DataLoader(), parse=False)
    for host in found.variables:
        known.add_host(host)
    for group, hosts in found.groups.items():
        known.add_group(group)
        for host in hosts:
            known.add_host(host, group)
    remedy = "write it as for Ansible: kafka_*, prod:&eu, prod:!kafka_test, @FILE"
    try:
        known.subset(pattern)
        parts = [part for part in known._subset or () if part]
        nothing = [part for part in parts if not known.get_hosts(part.lstrip("!&") or " ", ignore_limits=True)]
        matched = known.list_hosts("all") if parts else []
    except (AnsibleError, OSError, ValueError) as error:
        raise BadInput(f"{pattern!r}: {error}"[:300], place="--limit", remedy=remedy) from None
    if nothing or not parts:
        what = f"{nothing[0]!r} matches no group and no host" if nothing else "the pattern is empty"
        raise BadInput(what, place="--limit", remedy=remedy)
    return frozenset(str(host) for host in matched)
