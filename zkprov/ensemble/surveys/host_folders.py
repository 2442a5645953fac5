"""Asks the hosts of a plan about the folders that it would write to."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable, Sequence

import msgspec

from zkprov.checks.cluster.volatile_places import VARIABLES, PlacesByHost
from zkprov.ensemble.ensemble import Ensemble
from zkprov.model.errors import NotHealthyError
from zkprov.model.host.volatile import Content, Emptied, VolatilePlace, places_to_check
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.survey.facts import ServerFacts, Survey
from zkprov.system.tasks import at_once


def read_new_folders(ensemble: Ensemble, names: Iterable[str], members: Sequence[ServerFacts] = ()) -> PlacesByHost:
    """Host → the volatile folders that a new server would get there, if any. Raises `NotHealthyError` without an answer."""

    def read(name: str) -> list[VolatilePlace]:
        return [
            place for place in ensemble.host(name).machine.volatile_places(is_new=True) if place.content in VARIABLES
        ]

    asked = [name for name in names if not ensemble.inventory.lab and places_to_check(ensemble.inventory_host(name))]
    answers = at_once(ensemble.tasks, read, asked)
    usual = _losses_of_all(ensemble, members) if any(answers) else set()
    return {
        name: [msgspec.structs.replace(place, is_like_members=(place.content, place.when) in usual) for place in places]
        for name, places in zip(asked, answers, strict=True)
        if places
    }


def _losses_of_all(ensemble: Ensemble, members: Sequence[ServerFacts]) -> set[tuple[Content, Emptied]]:
    """What every member loses, and when. A member that cannot be asked loses nothing."""

    def read(facts: ServerFacts) -> set[tuple[Content, Emptied]]:
        if facts.disk.value is not None:
            with contextlib.suppress(NotHealthyError):
                return {(place.content, place.when) for place in ensemble.host(facts.name).machine.volatile_places()}
        return set()

    return set.intersection(*at_once(ensemble.tasks, read, members)) if members else set()


def with_backup_folders(ensemble: Ensemble, survey: Survey) -> Inventory:
    """The inventory, with the folder in which each host that was read would put its next backup."""

    def with_folder(host: InventoryHost) -> InventoryHost:
        if host.lasting_backups and survey.disk(host.name):
            with contextlib.suppress(NotHealthyError):
                return msgspec.structs.replace(host, backup_dir=ensemble.host(host.name).transport.backup_folder())
        return host

    hosts = at_once(ensemble.tasks, with_folder, ensemble.inventory.hosts)
    return msgspec.structs.replace(ensemble.inventory, hosts=tuple(hosts))
