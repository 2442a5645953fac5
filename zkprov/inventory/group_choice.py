"""Chooses the ensemble's group in an inventory, or proposes groups by their evidence."""

from __future__ import annotations

import difflib
import re
from collections.abc import Iterable
from typing import NamedTuple

from zkprov.inventory.ansible import Listing
from zkprov.inventory.fleet_groups import MOST_NAMED, first_names, in_order
from zkprov.inventory.text_values import unquoted
from zkprov.inventory.variable_names import ENSEMBLE, ZOOKEEPER
from zkprov.model.errors import BadInput
from zkprov.model.inventory.sources import selecting
from zkprov.model.suggestion import Suggestions, manual_step, options_text

_ONLY_SERVERS = re.compile(r"(?i)(zookeeper|zk)s?([-_.]?(server|node|host|cluster|ensemble|quorum)s?)?")
"""Names that leave no doubt, unlike `zk_clients` or `zookeeper_exporter`."""


class _Evidence(NamedTuple):
    """Why a group may be an ensemble, the strongest reason first."""

    is_claimed: bool
    sets_variables: bool
    has_servers_name: bool
    mentions_zookeeper: bool
    hosts_set_variables: bool

    def __str__(self) -> str:
        if self.is_claimed:
            return f"{ENSEMBLE} names it"
        return "it has variables of zkprov" if self.sets_variables or self.hosts_set_variables else "by its name"


def chosen_group(listed: Listing, path: str, ensemble: str | None) -> str:
    """`ensemble`, otherwise the only group with hosts, otherwise the only one with evidence. Raises `BadInput`."""
    filled = in_order(listed.groups, listed.children)
    if ensemble is None:
        return _unnamed_group(listed, path, filled)
    if ensemble not in listed.groups:
        near = difflib.get_close_matches(ensemble, filled, n=1)
        raise BadInput(
            f"there is no group {ensemble!r}; the groups are: {first_names(filled) or 'none'}",
            place=path,
            remedy=f"did you mean {near[0]}?" if near else _proposals(listed, _candidates(listed, filled)),
        )
    if not listed.groups[ensemble]:
        raise BadInput(f"the group {ensemble!r} has no hosts", place=path, remedy="list the ensemble's hosts in it")
    return ensemble


def _unnamed_group(listed: Listing, path: str, filled: tuple[str, ...]) -> str:
    if len(filled) == 1:
        return filled[0]
    if not filled:
        if listed.groups.get("ungrouped"):
            return "ungrouped"
        raise BadInput("the inventory has no hosts", place=path, remedy="list the ensemble's hosts in a group")
    candidates = _candidates(listed, filled)
    if candidates and _leaves_no_doubt(listed, candidates):
        return next(iter(candidates))
    raise BadInput(
        f"several groups have hosts: {first_names(filled)}", place=path, remedy=_proposals(listed, candidates)
    )


def _candidates(listed: Listing, groups: Iterable[str]) -> dict[str, _Evidence]:
    """The groups with any evidence, the strongest first. Where `zkprov_ensemble` is used, only it counts."""
    claimed = {unquoted(str(values[ENSEMBLE])) for values in listed.variables.values() if values.get(ENSEMBLE)}
    candidates: dict[str, _Evidence] = {}
    for group in groups:
        hosts = listed.groups[group]
        evidence = _Evidence(
            is_claimed=group in claimed,
            sets_variables=group in listed.setters,
            has_servers_name=bool(_ONLY_SERVERS.fullmatch(group)),
            mentions_zookeeper=bool(ZOOKEEPER.search(group)),
            # some inventories have a group for each host
            hosts_set_variables=sum(host in listed.setters for host in hosts) > max(1, len(hosts) / 2),
        )
        if evidence.is_claimed if claimed else any(evidence):
            # each part may be an ensemble, such as `prod` and `staging`
            parts = [part for part in listed.children.get(group, ()) if len(listed.groups.get(part, ())) >= 3]
            candidates |= dict.fromkeys([*parts, group] if len(parts) > 1 and not claimed else [group], evidence)
    return dict(sorted(candidates.items(), key=lambda candidate: candidate[1], reverse=True))


def _leaves_no_doubt(listed: Listing, candidates: dict[str, _Evidence]) -> bool:
    """Whether all evidence points to the hosts of the first group. `sync` would make each of them a member."""
    (group, evidence), *others = candidates.items()
    hosts = set(listed.groups[group])
    if any(finding.skipped for finding in listed.findings):
        return False  # it may have another ensemble
    if any(set(listed.groups[other]) != hosts or theirs == evidence for other, theirs in others):
        return False
    if evidence.is_claimed:
        return True
    if not hosts.issuperset(name for name in listed.setters if name not in listed.groups):
        return False
    has_variables = evidence.sets_variables or evidence.hosts_set_variables
    if evidence.mentions_zookeeper:
        return evidence.has_servers_name or has_variables
    # a group such as `production` may have variables of zkprov for one of its parts
    return not any(part and set(part) < hosts for name, part in listed.groups.items() if name != "ungrouped")


def _proposals(listed: Listing, candidates: dict[str, _Evidence]) -> Suggestions:
    proposals = [
        manual_step(f"add {options_text(selecting('', group))} for {first_names(listed.groups[group])} ({evidence})")
        for group, evidence in list(candidates.items())[:MOST_NAMED]
    ]
    return tuple(proposals) or (manual_step("name the group of the ZooKeeper servers: -E GROUP"),)
