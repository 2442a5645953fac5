"""Finds members whose zoo.cfg has changed since their start, as by a role without a handler. Only a survey is needed.

The time of the file alone proves nothing, because a role may write equal values. So it is compared with what the server
answers, which covers only a few settings.
"""

from __future__ import annotations

from collections.abc import Iterator

from zkprov.checks.topology.topology import Topology
from zkprov.checks.verdict import Evidence, listed
from zkprov.model.config.starting import integer
from zkprov.model.inventory.adopted_settings import WHITELIST, words_in
from zkprov.model.survey.facts import FactOutcome, ServerFacts
from zkprov.model.survey.server_settings import settings_not_in_force


def warnings_about_due_restart(facts: ServerFacts) -> Iterator[Evidence]:
    if differences := list(_differences(facts)):
        yield Evidence(facts.name, f"a restart is due, because zoo.cfg has changed: {', '.join(differences)}")


def due_for_restart(topology: Topology) -> list[str]:
    """The names of those members."""
    return [facts.name for facts in topology.members if any(_differences(facts))]


def uncompared_notes(topology: Topology) -> list[str]:
    """A note about the members with a newer zoo.cfg that show none of their settings."""
    closed = [facts for facts in topology.members if facts.conf.outcome is FactOutcome.CLOSED]
    disks = {facts.name: facts.disk.value for facts in closed if not any(_differences(facts))}
    names = [name for name, disk in disks.items() if disk and disk.written_since and not disk.written_by_server]
    why = f"zkprov cannot determine whether it differs, because {WHITELIST} lacks conf"
    return [f"{listed(names)}: zoo.cfg is newer than the server; {why}"] if names else []


def _differences(facts: ServerFacts) -> Iterator[str]:
    """Such as `maxClientCnxns 100 → 120`."""
    disk = facts.disk.value
    if disk is None or not disk.written_since or not disk.settings:
        return
    yield from (f"{key} {running} → {written}" for key, running, written in settings_not_in_force(facts))

    reported = facts.conf.value.settings if facts.conf.value else {}
    tick = integer(reported.get("tickTime", ""))
    defaults = {"maxClientCnxns": 60} | (
        {"minSessionTimeout": 2 * tick, "maxSessionTimeout": 20 * tick} if tick else {}
    )
    for key, default in defaults.items():
        running = reported.get(key, "")
        if key not in disk.settings and running.isdecimal() and int(running) != default:
            yield f"{key} {running} → not set"

    if facts.conf.outcome is FactOutcome.CLOSED and {"conf", "*"} & {*words_in(disk.settings.get(WHITELIST, ""))}:
        yield f"{WHITELIST} allows conf now"
