"""Checks the data of a member that is down."""

from __future__ import annotations

from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gates.damaged_data import DataDamage, damage_of
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.host_files import read_state
from zkprov.model.host.start_facts import UNTRIED, StartPart


def known_damage(ensemble: Ensemble, topology: Topology, name: str) -> DataDamage | None:
    """Reads the data now, and changes nothing. None if it is sound, and if that is unknown."""
    if ensemble.inventory.host(name) is None or topology.survey.disk(name) is None:
        return None
    if ensemble.inventory_host(name).container:
        state = read_state(ensemble, name).value
        if state and state.data:
            return damage_of(topology, name, state.data)
    start = ensemble.hosts.read_next_start(name, UNTRIED).value
    # new data does not help a server that cannot write
    if start is None or any(obstacle.part is StartPart.DATA for obstacle in start.obstacles):
        return None
    return damage_of(topology, name, start.data)
