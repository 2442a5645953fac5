"""Finds the systems that depend on the ensemble: those of the inventory, and the known ones in the tree."""

from __future__ import annotations

from collections.abc import Sequence, Set

from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.cluster.topology import topology_of
from zkprov.checks.gates.leaders import leaders_of
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.real.client_look import TIMES, reading_order
from zkprov.model.cluster.server import HostPort
from zkprov.model.inventory.dependents import PRESETS, VARIABLE, Dependent, Watch
from zkprov.model.survey.client_look import ClientLook
from zkprov.model.survey.facts import Fact, Survey
from zkprov.observe.dependents import Found

KAFKA = PRESETS["kafka"]


def systems_to_watch(ensemble: Ensemble) -> Found:
    """The systems of the inventory, then the others in the tree. Those that are switched off are among the gaps."""
    inventory = ensemble.inventory
    found = _search_tree(ensemble)
    declared = (*inventory.dependents, *inventory.unwatched)
    detected = [system for system in found.systems if not any(entry.covers(system) for entry in declared)]
    off = [f"{system}: switched off in {VARIABLE}" for system in inventory.unwatched]
    return Found((*inventory.dependents, *detected), (*off, *found.gaps))


def find_in_tree(ensemble: Ensemble) -> tuple[Dependent, ...]:
    """The known systems in the tree, except those that are switched off."""
    unwatched = ensemble.inventory.unwatched
    return tuple(s for s in _search_tree(ensemble).systems if not any(entry.covers(s) for entry in unwatched))


def _search_tree(ensemble: Ensemble) -> Found:
    """As the first member says that answers."""
    why = "no member serves"
    for at in reading_order(topology_of(ensemble.surveys.last)) if ensemble.surveys.last is not None else ():
        answer = _find_at(ensemble, at)
        if answer.value is not None:
            return answer.value
        why = str(answer)
    return Found(gaps=(f"systems such as Kafka were not looked for: {why}",))


def look_at_clients(ensemble: Ensemble, dependents: Sequence[Dependent]) -> ClientLook:
    """Asks the servers that the last survey has shown. Never raises for what a server does."""
    topology = topology_of(ensemble.surveys.last or ensemble.survey(clients=False))
    return ensemble.servers.look_at_clients(ensemble, topology, dependents)


def watch_brokers(ensemble: Ensemble, survey: Survey) -> bool:
    """Has every later survey read the Kafka clusters on each side of a split, and those with brokers that must restart after one.

    Returns whether any of them is new, because the inventory lacks it. Without a split, nothing is asked.
    """
    topology = topology_of(survey)
    leaders = leaders_of(topology)
    ledger = ledger_in(topology)
    chroots = {broker.chroot for broker in ledger.moved.brokers} if ledger else set()
    for leader in leaders if len(leaders) > 1 else ():
        # a leader may accept no clients
        serving = [f.client for n in (leader.name, *leader.names) if (f := survey.by_name(n)) and f.client]
        found = next((d for at in serving if (d := _find_at(ensemble, at).value) is not None), Found())
        chroots |= {d.chroot for d in found.systems if d.paths.found == KAFKA.found}
    return bool(chroots) and watch_kafka(ensemble, chroots)


def watch_kafka(ensemble: Ensemble, chroots: Set[str]) -> bool:
    """Has every later survey read the Kafka clusters at these chroots. Returns whether any of them is new."""
    known = {d.chroot for d in ensemble.surveys.dependents if d.paths.found == KAFKA.found}
    new = [Dependent("kafka", KAFKA, chroot, watch=Watch.DETECTED) for chroot in sorted(chroots - known)]
    ensemble.surveys.dependents = (*ensemble.surveys.dependents, *new)
    return bool(new)


def _find_at(ensemble: Ensemble, at: HostPort) -> Fact[Found]:
    """The known systems, as the server at `at` has them."""
    return ensemble.servers.find_dependents(at, TIMES * ensemble.timeout_s)
