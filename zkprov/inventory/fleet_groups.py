"""Finds the groups of an inventory that are ensembles, and checks that no two of them overlap."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence, Set

from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import Inventory, InventoryHost

BUILT_IN = frozenset({"all", "ungrouped"})
MOST_NAMED = 5


def in_order(groups: Mapping[str, Sequence[str]], children: Mapping[str, Sequence[str]]) -> tuple[str, ...]:
    """The groups with hosts in the order of the inventory, each before its subgroups."""
    reached: dict[str, None] = {}

    def walk(group: str) -> None:
        for child in children.get(group, ()):
            if child not in reached:
                reached[child] = None
                walk(child)

    walk("all")
    return tuple(name for name in dict.fromkeys([*reached, *groups]) if groups.get(name) and name not in BUILT_IN)


def ensembles_in(
    groups: Mapping[str, Sequence[str]],
    children: Mapping[str, Sequence[str]],
    claimed: Mapping[str, str],
    ours: Set[str],
    path: str,
) -> tuple[str, ...]:
    """The groups that are ensembles, in the order of the inventory.

    `claimed`: host → its `zkprov_ensemble`. If any host has this variable, only the groups named there
    are ensembles. Otherwise a group is one if it has hosts, has no subgroup with hosts, and one of
    its hosts has a zkprov variable (`ours`).

    Raises BadInput if no group is an ensemble, or if a host names a group that it is not in.
    """
    known = in_order(groups, children)
    for host, group in claimed.items():
        if host not in groups.get(group, ()):
            what = f"zkprov_ensemble is {group!r}, but the host is in no group with that name"
            raise BadInput(what, place=f"{path}: {host}", remedy="set it to the name of the group that is its ensemble")
    if claimed:
        return tuple(name for name in known if name in claimed.values())

    def has_subgroup_with_hosts(group: str) -> bool:
        return any(groups.get(child) for child in children.get(group, ()))

    leaves = [group for group in known if not has_subgroup_with_hosts(group)]
    ensembles = tuple(group for group in leaves if not ours.isdisjoint(groups[group]))
    if not ensembles:
        what = "no group of the inventory is an ensemble: that is a group of hosts with zkprov variables, without subgroups"
        raise BadInput(
            what, place=path, remedy="set zkprov_ensemble for the hosts of each ensemble, or name one group with -E"
        )
    return ensembles


def left_out(ensembles: Sequence[str], groups: Mapping[str, Sequence[str]], ours: Set[str]) -> tuple[str, ...]:
    """Hosts with zkprov variables that belong to no ensemble. zkprov ignores them, which may be a mistake."""
    known = {host for group in ensembles for host in groups[group]}
    return tuple(sorted(ours - known))


def only_whole(
    ensembles: Sequence[str], groups: Mapping[str, Sequence[str]], hosts: Set[str], pattern: str
) -> tuple[str, ...]:
    """The ensembles whose hosts are all in `hosts`, which are the matches of `pattern`.

    Raises BadInput if only a part of an ensemble matches, or none at all.
    """
    for group in ensembles:
        inside = [host for host in groups[group] if host in hosts]
        if 0 < len(inside) < len(groups[group]):
            what = f"{pattern!r} matches only a part of {group}: {first_names(inside)}, not all of {first_names(groups[group])}"
            raise BadInput(what, place="--limit", remedy=f"name the whole group: --limit {group}")
    matched = tuple(name for name in ensembles if groups[name][0] in hosts)
    if not matched:
        what = f"{pattern!r} matches none of the ensembles {first_names(ensembles)}"
        raise BadInput(what, place="--limit", remedy="use a pattern of Ansible, such as kafka_*:!kafka_test")
    return matched


def check_no_shared_host(ensembles: Mapping[str, Sequence[str]], path: str) -> None:
    """Raises BadInput if a host belongs to two ensembles."""
    seen: dict[str, str] = {}
    for group, hosts in ensembles.items():
        for host in hosts:
            other = seen.setdefault(host, group)
            if other != group:
                remedy = "set zkprov_ensemble for the hosts of each ensemble, to the name of its group"
                raise BadInput(
                    f"the host is in two ensembles: {other} and {group}", place=f"{path}: {host}", remedy=remedy
                )


def check_apart(inventories: Sequence[Inventory], path: str) -> None:
    """Raises BadInput if two ensembles use the same port or folder of one machine.

    A change of one would then affect the other.
    """
    seen: dict[tuple[str, int | str], tuple[str, str]] = {}  # (machine, port or folder) → (ensemble, host)
    for inventory in inventories:
        for host in inventory.hosts:
            for place, what in _places(host):
                ensemble, other = seen.setdefault(place, (inventory.ensemble, host.name))
                if ensemble != inventory.ensemble:
                    raise BadInput(
                        f"{what} is also used by {other} of {ensemble}",
                        place=f"{path}: {host.name} of {inventory.ensemble}",
                        remedy="give each its own address, port and folders; or exclude one with --limit",
                    )


def _places(host: InventoryHost) -> Iterator[tuple[tuple[str, int | str], str]]:
    """The ports and folders that no other ensemble may use, each as a key and in words.

    An address that is valid only in its own network is combined with the SSH path that leads there.
    """
    machine = host.address.lower()
    if host.tunnel and host.access is not None:
        machine = f"{machine} by {host.access.host} {host.access.options}"
    for port in dict.fromkeys((host.client.port, host.quorum_port, host.election_port)):
        yield (machine, port), f"port {port} at {host.address}"
    is_local = host.is_local
    disk_owner = "this machine" if is_local else machine
    shown_owner = "this machine" if is_local else host.address
    for folder in dict.fromkeys((host.config_dir, host.data_dir, host.data_log_dir)):
        yield (disk_owner, folder), f"{folder} on {shown_owner}"


def first_names(names: Sequence[str]) -> str:
    more = f" and {len(names) - MOST_NAMED} more" if len(names) > MOST_NAMED else ""
    return ", ".join(names[:MOST_NAMED]) + more
