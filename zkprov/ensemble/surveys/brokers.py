"""Asks Kafka's brokers and KRaft controllers which members they know, before a plan is shown and before a member is removed."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import msgspec

from zkprov.checks.changes.stop_or_remove import Leave, Reason, in_removal_order
from zkprov.checks.dependents.kafka import (
    GATE,
    brokers_know_members,
    client_endpoints,
    controllers_know_members,
)
from zkprov.checks.health import Condition, Health
from zkprov.checks.verdict import Evidence, GateResult, Verdict, in_short
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.dependents import find_in_tree
from zkprov.model.cluster.members import Members
from zkprov.model.inventory.dependents import PRESETS, VARIABLE, Dependent
from zkprov.model.inventory.kafka import KafkaCluster
from zkprov.plan.brokers import RULE, takes_members, unknown_connect_strings, with_brokers
from zkprov.plan.plan import Plan, Refusal
from zkprov.plan.step import Step

MIGRATION = "/migration"
"""A KRaft controller creates this znode when it first connects, before any broker is changed. It is never deleted by itself."""


def check_brokers(ensemble: Ensemble, plan: Plan) -> Plan | Refusal:
    """The plan with what each broker keeps, or why it is refused. A repair of a split does not wait for brokers.

    Raises `BadInput` if `tls` or `sasl` of the inventory cannot be used.
    """
    if plan.split is not None:
        return plan
    clusters = ask_clusters(ensemble, _members(plan))
    judged = with_brokers(plan, clusters, ensemble.inventory)
    if isinstance(judged, Refusal) or not takes_members(judged):
        return judged
    return msgspec.structs.replace(judged, unchecked=(*judged.unchecked, *_unasked(ensemble, clusters)))


def unchecked_brokers(ensemble: Ensemble, plan: Plan) -> list[str]:
    """The brokers and controllers that the run of `plan` may cut off unseen. Raises `BadInput` like `check_brokers`."""
    if not takes_members(plan):
        return []
    clusters = ask_clusters(ensemble, _members(plan))
    return [*unknown_connect_strings(clusters), *_unasked(ensemble, clusters)]


def why_stranded(ensemble: Ensemble, plan: Plan, step: Step) -> Refusal | None:
    """Why this step must not be taken now: a broker was started again, or stopped, since the plan was made.

    Raises `BadInput` like `check_brokers`.
    """
    alone = msgspec.structs.replace(plan, steps=(step,), base=step.before)
    if not takes_members(alone) or RULE in plan.options.overrides:
        return None
    found = with_brokers(alone, ask_clusters(ensemble, _members(alone)), ensemble.inventory)
    return found if isinstance(found, Refusal) else None


def _members(plan: Plan) -> tuple[Members, ...]:
    return (plan.base, *(step.after for step in plan.steps))


def check_removal(ensemble: Ensemble, health: Health, found: Leave) -> Leave:
    """The answer of `ok-to-remove`, with what the Kafka brokers say (R13).

    Raises `BadInput` like `check_brokers`.
    """
    left = health.topology.live
    configurations = list[Members]()
    for leaver in in_removal_order(found.leavers):
        if left is not None and leaver.id in left.ids:
            left = left.without(leaver.id)
            configurations.append(left)
    if not configurations:
        return found
    clusters = ask_clusters(ensemble, configurations)
    hosts = ensemble.inventory.hosts
    gate = brokers_know_members(clusters, configurations, hosts)
    reasons = found.reasons
    evidence = tuple(map(str, gate.evidence))
    if gate.verdict is Verdict.UNKNOWN:
        reasons += (Reason(RULE, "cannot determine which members each Kafka broker knows", evidence),)
    elif brokers_know_members(clusters, (), hosts).verdict is Verdict.FAIL:
        reasons += (Reason(RULE, "the Kafka cluster is not healthy", evidence),)
    elif gate.verdict is Verdict.FAIL:
        reasons += (Reason(RULE, "Kafka brokers would know fewer than two members", evidence),)
    if controllers := controllers_know_members(clusters, configurations, hosts):
        evidence = tuple(map(str, controllers.evidence))
        if controllers.verdict is Verdict.UNKNOWN:
            reasons += (Reason(RULE, "cannot determine which members each KRaft controller knows", evidence),)
        elif controllers.verdict is Verdict.FAIL:
            reasons += (Reason(RULE, "KRaft controllers would know fewer than two members", evidence),)
    return msgspec.structs.replace(found, reasons=reasons, notes=(*found.notes, *_unasked(ensemble, clusters)))


def with_broker_gate(ensemble: Ensemble, health: Health) -> Health:
    """The result of `check`, with gates about the Kafka clusters of the inventory. Without any, nothing is asked.

    Raises `BadInput` like `check_brokers`.
    """
    live = health.topology.live
    declared = [d for d in ensemble.inventory.dependents if _is_kafka(d) or d.access]
    if live is None or not declared:
        return health
    clusters = ask_clusters(ensemble, [live])
    hosts = ensemble.inventory.hosts
    unasked = tuple(Evidence("", _without_brokers(d)) for d in declared if d.access is None)
    if clusters:
        gates = [msgspec.structs.replace(brokers_know_members(clusters, [live], hosts), warnings=unasked)]
    else:
        gates = [GateResult(GATE, Verdict.UNKNOWN, in_short(unasked), unasked, required=False)]
    if controllers := controllers_know_members(clusters, [live], hosts):
        gates.append(controllers)
    weak = any(gate.stops for gate in gates) and health.condition is Condition.SAFE
    condition = Condition.DEGRADED if weak else health.condition
    return msgspec.structs.replace(health, gates=(*health.gates, *gates), condition=condition)


def _unasked(ensemble: Ensemble, clusters: Sequence[KafkaCluster]) -> list[str]:
    """A note for each Kafka cluster whose brokers were not asked, or that may have controllers which no broker names."""
    asked = {cluster.chroot for cluster in clusters}
    kafkas = [d for d in (*ensemble.inventory.dependents, *find_in_tree(ensemble)) if _is_kafka(d)]
    silent = {d.chroot: d for d in kafkas if d.chroot not in asked}
    notes = [_without_brokers(d) for d in silent.values()]
    notes += [
        f"{cluster.name}: a KRaft controller has created {cluster.chroot}{MIGRATION}, and was not asked which members "
        f"it knows; if it still runs, name it in `controllers` of {VARIABLE}"
        for cluster in clusters
        if not cluster.controllers and not cluster.uses_kraft and _has_znode(ensemble, cluster.chroot + MIGRATION)
    ]
    return notes


def _without_brokers(kafka: Dependent) -> str:
    return f"{kafka}: its brokers were not asked which members they know; name them in {VARIABLE}"


def _has_znode(ensemble: Ensemble, path: str) -> bool:
    """Whether the znode exists, as the first server says that answers."""
    survey = ensemble.surveys.last
    serving = [f.client for f in survey.servers if f.client and f.config.value] if survey is not None else []
    answers = (ensemble.servers.has_znode(at, path, ensemble.timeout_s) for at in serving)
    return next((answer for answer in answers if answer is not None), False)


def _is_kafka(dependent: Dependent) -> bool:
    return dependent.paths.found == PRESETS["kafka"].found


def ask_clusters(ensemble: Ensemble, configurations: Iterable[Members]) -> tuple[KafkaCluster, ...]:
    """The Kafka clusters of the inventory, each broker and controller asked directly.

    `configurations`: with the members whose names may be in the connect strings of the brokers
    """
    named = [(d, d.access) for d in ensemble.inventory.dependents if d.access is not None]
    if not named:
        return ()
    members = {s.id: s for m in configurations for s in m.servers}
    hosts = {name for server in members.values() for name in client_endpoints(server, None)[0]}
    hosts |= {host.address for host in ensemble.inventory.hosts}
    return tuple(ensemble.servers.ask_kafka(ensemble, dependent, access, hosts) for dependent, access in named)
