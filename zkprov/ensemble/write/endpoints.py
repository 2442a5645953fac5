"""Finds the endpoints for sessions that make changes."""

from __future__ import annotations

from collections.abc import Set

from zkprov.checks.cluster.server_reports import client_of
from zkprov.checks.cluster.topology import Topology, topology_of
from zkprov.model.cluster.server import HostPort
from zkprov.model.survey.facts import Survey
from zkprov.model.survey.server_settings import forbids_ephemeral_znodes


def endpoints_of(survey: Survey, without: Set[int] = frozenset()) -> tuple[HostPort, ...]:
    """Where members serve clients: first those that serve now. Empty if none does. `without`: ids to leave out."""
    topology = topology_of(survey)
    without = {*without, *_observers_without_lock(topology)}
    members = [f for f in topology.members if f.client is not None and topology.member_id(f) not in without]
    serving = [f.client for f in members if f.client is not None and f.serving]
    if topology.live is None:
        return ()
    # The inventory may have another name for a member than the configuration has, and only that name gets a password.
    rest = [f.client for f in members if f.client is not None]
    # With TLS or tunnels, the configuration names no endpoint that serves zkprov.
    if all(f.address is None for f in topology.members):
        servers = (s for s in topology.live.servers if s.id not in without)
        rest += [at for s in servers if (at := client_of(s)) is not None]
    return tuple(dict.fromkeys((*serving, *rest))) if serving else ()


def _observers_without_lock(topology: Topology) -> frozenset[int]:
    """The ids of observers at which the lock cannot be taken, because they allow only local sessions."""
    forbidding = {topology.member_id(f) for f in topology.members if forbids_ephemeral_znodes(f)}
    return frozenset(i for i in (topology.live.observers if topology.live else ()) if i in forbidding)
