"""Makes a plan to start members of an ensemble that has no quorum."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from zkprov.checks.changes.lost_quorum import lacks_quorum
from zkprov.checks.cluster.topology import Topology, topology_of
from zkprov.checks.gates.own_disk import is_blank
from zkprov.checks.health import Health
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.observation import Observation, observe
from zkprov.model.errors import ZkprovError
from zkprov.model.survey.facts import Survey
from zkprov.operations.restart.start_plan import StartRequest, plan_start
from zkprov.operations.restart.start_rule import Extent
from zkprov.plan.plan import Options, Plan, Refusal
from zkprov.plan.provenance import Provenance
from zkprov.system.tasks import at_once


def observe_for_restart(
    ensemble: Ensemble, first: Survey, judge: Callable[[Observation], Health] = Observation.judge
) -> Observation:
    """Like `observe`, but without a wait if too few voters run to elect a leader."""
    topology = topology_of(first)
    if lacks_quorum(topology) and not _can_elect(topology):
        return Observation(first)
    return observe(ensemble, judge, first)


def request_start(  # noqa: PLR0913 - the observation, and the fields of the request
    ensemble: Ensemble,
    observation: Observation,
    names: Sequence[str],
    options: Options,
    provenance: Provenance,
    *,
    every: bool = False,
) -> Plan | Refusal | None:
    """Plan to start these members, by their names in the survey. None if the ensemble has a quorum.

    `every`: the operator named no member; that is refused
    """
    health = observation.status()
    live = health.topology.live
    if live is None or not lacks_quorum(health.topology):
        return None
    reached = read_extents(ensemble, health.topology)
    request = StartRequest(provenance, options, names=tuple(names), reached=reached, every=every)
    return plan_start(health, live, ensemble.inventory, request)


def _can_elect(topology: Topology) -> bool:
    running = frozenset(topology.member_id(facts) for facts in topology.members if facts.up)
    return topology.live is not None and topology.live.quorums.contains_quorum(running)


def read_extents(ensemble: Ensemble, topology: Topology) -> dict[int, Extent]:
    """Id → the epoch and the last zxid on its disk. Members without data, or with an unreadable one, are left out."""

    def read(name: str) -> Extent | None:
        disk = topology.survey.disk(name)
        if disk is None or is_blank(disk) or ensemble.inventory.host(name) is None:
            return None
        try:
            # a survey does not read the transaction log of a running server
            logged = ensemble.host(name).data.logged_transaction() if disk.history.last is None else None
        except ZkprovError:
            return None
        logged_zxid = logged.zxid if logged else 0
        return Extent(epoch=disk.history.current or 0, zxid=max(disk.history.end or 0, logged_zxid))

    extents = at_once(ensemble.tasks, read, [facts.name for facts in topology.members])
    by_member = zip(topology.members, extents, strict=True)
    return {topology.member_id(facts): extent for facts, extent in by_member if extent is not None}
