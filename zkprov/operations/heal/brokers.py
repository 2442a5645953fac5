"""Remembers the Kafka brokers on the sides that are not kept, so that `check` and `status` list them until they restart."""

from __future__ import annotations

from collections.abc import Mapping

import msgspec

from zkprov.checks.cluster.topology import topology_of
from zkprov.checks.incidents.misplaced_brokers import brokers_on, brokers_to_restart
from zkprov.engine.run.active_run import ActiveRun
from zkprov.ensemble.surveys.dependents import watch_kafka
from zkprov.model.inventory.kafka import RegisteredBroker
from zkprov.model.survey.facts import Survey
from zkprov.operations.heal.plan import split_of
from zkprov.plan.plan import Plan

BACK_S = 10.0
"""How long a broker may take to register on the kept side by itself."""
LOOK_S = 0.5


def with_brokers(plan: Plan, survey: Survey) -> Plan:
    """The plan with the brokers that the survey shows on the other sides. It keeps those that it has."""
    split = split_of(plan)
    known = {broker.path: broker for broker in split.brokers}
    for side in split.lost:
        known |= {broker.path: broker for broker in brokers_on(survey, [server.name for server in side.servers])}
    if len(known) == len(split.brokers):
        return plan
    return msgspec.structs.replace(plan, split=msgspec.structs.replace(split, brokers=tuple(known.values())))


def keep_brokers(run: ActiveRun) -> None:
    """Record in the ledger which brokers must restart.

    The entry is younger than the znode of a broker that has registered by itself, and older than that of one that restarts.
    """
    brokers = {broker.path: broker for broker in split_of(run.plan).brokers}
    if not brokers:
        return
    watch_kafka(run.ensemble, {broker.chroot for broker in brokers.values()})
    limit_s = run.gates.patience_s(BACK_S)
    deadline = run.clock.monotonic() + limit_s
    run.meters.start("waiting for the Kafka brokers to register", limit_s=limit_s)
    while True:
        survey = run.ensemble.survey(clients=False)
        if brokers.keys() <= _back(survey, brokers) or run.clock.monotonic() > deadline:
            break
        run.pause(LOOK_S)
    earlier = {broker.path: broker for broker in brokers_to_restart(topology_of(survey))}
    run.ledger.keep_brokers(tuple((earlier | brokers).values()))


def _back(survey: Survey, brokers: Mapping[str, RegisteredBroker]) -> set[str]:
    """The znodes of these brokers that were created since the brokers were on another side."""
    return {
        broker.path
        for facts in survey.servers
        for dependent, state in zip(survey.dependents, facts.dependents.value or (), strict=False)
        for path, (_, czxid, _) in state.registered.items()
        if (broker := brokers.get(dependent.chroot + path)) is not None and czxid != broker.czxid
    }
