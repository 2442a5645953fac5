"""Selects labs for commands that name no inventory, and reads several labs as one fleet.

Every lab calls its hosts zk1 … zk9. Ansible merges hosts of the same name, so the group of one lab would get the ports
and folders of another. Therefore Ansible never reads two labs together: each ensemble comes from its own inventory.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING

from zkprov.lab.home import INVENTORY_FILE, RECORD_FILE, labs_home
from zkprov.model.errors import BadInput
from zkprov.model.inventory.sources import joined_sources, sources_of
from zkprov.model.suggestion import Command, Verb

if TYPE_CHECKING:
    from zkprov.inventory.fleet import Fleet, FleetEnsemble

Labs = Mapping[str, str]
"""Name of a lab → the path of its inventory."""


def own_labs() -> Labs:
    """The user's labs by name, whether their servers run or not."""
    inventories = sorted(labs_home().glob(f"*/{INVENTORY_FILE}"))
    return {inventory.parent.name: str(inventory) for inventory in inventories}


def running_labs() -> Labs:
    """The user's labs in which at least one server runs."""
    labs = own_labs()
    if not labs:
        return {}
    from zkprov.lab.lab import Lab

    return {name: path for name, path in labs.items() if Lab(Path(path).parent).processes()}


def labs_in(path: str) -> Labs:
    """The labs that `-i` names, if it names several; otherwise empty.

    Raises `BadInput` if `path` also has other sources, or two labs with the same name.
    """
    sources = {Path(os.path.realpath(source)): source for source in sources_of(path)}
    of_labs = {file: source for file, source in sources.items() if _is_of_lab(file)}
    if len(of_labs) < 2:
        return {}
    labs = {file.parent.name: source for file, source in of_labs.items()}
    if len(labs) < len(sources):
        raise BadInput(
            f"the labs {', '.join(labs)} have hosts with the same names, which Ansible would merge",
            place="-i",
            remedy="name only labs, each with a name of its own, or only one lab",
        )
    return labs


def _is_of_lab(file: Path) -> bool:
    if file.name != INVENTORY_FILE:
        return False
    return file.parent.parent == labs_home() or os.path.exists(file.with_name(RECORD_FILE))  # noqa: PTH110 — never raises


def default_lab(name: str | None = None, *, has_all: bool = False) -> str | None:
    """The inventory for a command that names none: that of the lab `name`, otherwise that of the only running lab.

    Returns None if no lab runs. Raises `BadInput` as `chosen_lab` does.
    """
    labs = own_labs()
    if name and name in labs:
        return labs[name]
    running = running_labs()
    if len(running) > 1:
        return chosen_lab(running, name, has_all=has_all)
    return next(iter(running.values()), None)


def chosen_lab(labs: Labs, name: str | None, *, has_all: bool = False) -> str:
    """The inventory of one of several labs. Raises `BadInput` if `name` is none of them.

    `has_all`: whether the command has the option `--all`.
    """
    if name and name in labs:
        return labs[name]
    names = ", ".join(labs)
    first = next(iter(labs))
    if name:
        raise BadInput(f"there is no lab {name!r}; the labs are: {names}", place="-E", remedy=f"name one: -E {first}")
    every = "or --all for all of them" if has_all else "or use a command that has --all, such as status"
    raise BadInput(f"there are several labs: {names}", remedy=f"add -E {first} for one lab, {every}")


def short_status_command(name: str) -> Command:
    """The command that shows the health of a lab, for an operator whose settings name no inventory and no ensemble."""
    is_alone = list(running_labs()) == [name]
    return Verb.STATUS.command(E=None if is_alone else name)


def read_labs(labs: Labs, limit: str | None = None, *, named: str | None = None) -> Fleet:
    """The labs as a fleet: all, or those that Ansible's pattern `limit` selects. Raises `BadInput` for a bad pattern.

    `named`: the sources, if the operator has named them. A lab that cannot be read has its error in the result.
    """
    from zkprov.inventory.ansible import Listing
    from zkprov.inventory.fleet import Fleet, hosts_matched
    from zkprov.inventory.fleet_groups import only_whole

    names = tuple(labs)
    if limit is not None:
        # for the pattern, each lab is a group with one host of the same name
        groups = {"all": names} | {name: (name,) for name in names}
        matched = hosts_matched(Listing(groups, {name: {} for name in names}), limit)
        names = only_whole(names, groups, matched, limit)
    ensembles = tuple(_read_lab(name, labs[name]) for name in names)
    return Fleet(named or joined_sources(labs.values()), ensembles, own_labs=named is None)


def _read_lab(name: str, path: str) -> FleetEnsemble:
    from zkprov.inventory.fleet import FleetEnsemble, read_fleet

    try:
        ensembles = {ensemble.name: ensemble for ensemble in read_fleet(path).ensembles}
    except BadInput as error:
        return FleetEnsemble(name, error=error)
    if name not in ensembles:
        missing = BadInput(f"there is no group {name!r}", place=path, remedy=Verb.LAB_DOWN.suggest(name=name))
        return FleetEnsemble(name, error=missing)
    return ensembles[name]
