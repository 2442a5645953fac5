"""Asks Kafka's brokers and KRaft controllers which members they know, before a plan is shown and before a member is removed."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

import msgspec

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.stop_or_remove import OkToAnswer, in_removal_order
from zkprov.checks.dependents.kafka import brokers_know_members, client_endpoints, controllers_know_members
from zkprov.checks.gate_names import Gate
from zkprov.checks.health import Condition, Health
from zkprov.checks.topology.topology import Topology
from zkprov.checks.verdict import Evidence, GateResult, Verdict, in_short
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.dependents import find_in_tree, is_kafka
from zkprov.model.cluster.members import Members
from zkprov.model.inventory.dependents import VARIABLE, Dependent
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.inventory.kafka import KafkaCluster
from zkprov.plan.plan import Plan
from zkprov.plan.rules.brokers import HOOK, RULE, brokers_blocker, takes_members, unknown_connect_strings, with_brokers
from zkprov.plan.step import Step

MIGRATION = "/migration"
"""A KRaft controller creates this znode when it first connects, before any broker is changed. It is never deleted by itself."""


def check_brokers(ensemble: Ensemble, topology: Topology, plan: Plan) -> Plan | Blocker:
    """The plan with what each broker keeps, or why it is refused. A repair of a split does not wait for brokers.

    Raises `BadInput` if `tls` or `sasl` of the inventory cannot be used.
    """
    is_new_ensemble = not plan.base.servers
    if plan.split is not None or is_new_ensemble:
        return plan
    clusters = ask_clusters(ensemble, _configurations(plan))
    judged = with_brokers(plan, clusters, ensemble.inventory, has_hook=ensemble.hosts.has_hook(HOOK))
    if isinstance(judged, Blocker) or not takes_members(judged):
        return judged
    return msgspec.structs.replace(judged, unchecked=(*judged.unchecked, *_unasked(ensemble, topology, clusters)))


def unchecked_brokers(ensemble: Ensemble, topology: Topology, plan: Plan) -> list[str]:
    """The brokers and controllers that the run of `plan` may cut off unseen. Raises `BadInput` like `check_brokers`."""
    if not takes_members(plan):
        return []
    clusters = ask_clusters(ensemble, _configurations(plan))
    return [*unknown_connect_strings(clusters), *_unasked(ensemble, topology, clusters)]


def why_stranded(ensemble: Ensemble, plan: Plan, step: Step) -> Blocker | None:
    """Why the run must not go on with this step, whose hook has run. Kafka may have changed since the plan was made.

    Raises `BadInput` like `check_brokers`.
    """
    if not takes_members(msgspec.structs.replace(plan, steps=(step,))) or RULE in plan.options.overrides:
        return None
    rest = msgspec.structs.replace(plan, base=step.before)
    clusters = ask_clusters(ensemble, _configurations(plan))
    has_hook = ensemble.hosts.has_hook(HOOK)
    return brokers_blocker(rest, clusters, ensemble.inventory.hosts, has_hook=has_hook, reached=step.number)


def _configurations(plan: Plan) -> tuple[Members, ...]:
    return (plan.base, *(step.after for step in plan.steps))


def check_removal(ensemble: Ensemble, health: Health, answer: OkToAnswer) -> OkToAnswer:
    """The answer of `ok-to-remove`, with what the Kafka brokers say (R13).

    Raises `BadInput` like `check_brokers`.
    """
    configurations = _configurations_after(health.topology.live, answer)
    if not configurations:
        return answer

    clusters = ask_clusters(ensemble, configurations)
    hosts = ensemble.inventory.hosts
    reasons = (
        *answer.reasons,
        *_reasons_from_brokers(clusters, configurations, hosts),
        *_reasons_from_controllers(clusters, configurations, hosts),
    )
    unasked = _unasked(ensemble, health.topology, clusters)
    return msgspec.structs.replace(answer, reasons=reasons, notes=(*answer.notes, *unasked))


def _configurations_after(live: Members | None, removal: OkToAnswer) -> list[Members]:
    """The configuration after each of the removals."""
    if live is None:
        return []
    configurations = []
    for leaver in in_removal_order(removal.leavers):
        if leaver.id in live.ids:
            live = live.without(leaver.id)
            configurations.append(live)
    return configurations


def _reasons_from_brokers(
    clusters: Sequence[KafkaCluster], configurations: Sequence[Members], hosts: Sequence[InventoryHost]
) -> list[Blocker]:
    gate = brokers_know_members(clusters, configurations, hosts)
    if gate.verdict is Verdict.UNKNOWN:
        return [_reason("cannot determine which members each Kafka broker knows", gate)]
    without_any_removal = brokers_know_members(clusters, (), hosts)
    if without_any_removal.verdict is Verdict.FAIL:
        return [_reason("the Kafka cluster is not healthy", gate)]
    if gate.verdict is Verdict.FAIL:
        return [_reason("Kafka brokers would know fewer than two members", gate)]
    return []


def _reasons_from_controllers(
    clusters: Sequence[KafkaCluster], configurations: Sequence[Members], hosts: Sequence[InventoryHost]
) -> list[Blocker]:
    gate = controllers_know_members(clusters, configurations, hosts)
    if gate is None:
        return []
    if gate.verdict is Verdict.UNKNOWN:
        return [_reason("cannot determine which members each KRaft controller knows", gate)]
    if gate.verdict is Verdict.FAIL:
        return [_reason("KRaft controllers would know fewer than two members", gate)]
    return []


def _reason(summary: str, gate: GateResult) -> Blocker:
    return Blocker(RULE, summary, tuple(map(str, gate.evidence)))


def with_broker_gate(ensemble: Ensemble, health: Health) -> Health:
    """The result of `check`, with gates about the Kafka clusters of the inventory. Without any, nothing is asked.

    Raises `BadInput` like `check_brokers`.
    """
    live = health.topology.live
    declared = [system for system in ensemble.inventory.dependents if is_kafka(system) or system.access]
    if live is None or not declared:
        return health
    clusters = ask_clusters(ensemble, [live])
    hosts = ensemble.inventory.hosts
    unasked = tuple(Evidence("", _without_brokers(kafka)) for kafka in declared if kafka.access is None)
    if clusters:
        gates = [msgspec.structs.replace(brokers_know_members(clusters, [live], hosts), warnings=unasked)]
    else:
        gates = [GateResult(Gate.BROKERS, Verdict.UNKNOWN, in_short(unasked), unasked, required=False)]
    if controllers := controllers_know_members(clusters, [live], hosts):
        gates.append(controllers)

    is_degraded = any(gate.stops for gate in gates) and health.condition is Condition.SAFE
    condition = Condition.DEGRADED if is_degraded else health.condition
    return msgspec.structs.replace(health, gates=(*health.gates, *gates), condition=condition)


def _unasked(ensemble: Ensemble, topology: Topology, clusters: Sequence[KafkaCluster]) -> list[str]:
    """A note for each Kafka cluster whose brokers were not asked, or that may have controllers which no broker names."""
    asked = {cluster.chroot for cluster in clusters}
    systems = (*ensemble.inventory.dependents, *find_in_tree(ensemble, topology))
    unasked = {system.chroot: system for system in systems if is_kafka(system) and system.chroot not in asked}
    notes = [_without_brokers(kafka) for kafka in unasked.values()]

    for cluster in clusters:
        has_known_controllers = cluster.controllers or cluster.uses_kraft
        if not has_known_controllers and _has_znode(ensemble, topology, cluster.chroot + MIGRATION):
            notes.append(
                f"{cluster.name}: a KRaft controller has created {cluster.chroot}{MIGRATION}, and was not asked "
                f"which members it knows; if it still runs, name it in `controllers` of {VARIABLE}"
            )
    return notes


def _without_brokers(kafka: Dependent) -> str:
    return f"{kafka}: its brokers were not asked which members they know; name them in {VARIABLE}"


def _has_znode(ensemble: Ensemble, topology: Topology, path: str) -> bool:
    """Whether the znode exists on the first server that answers."""
    for facts in topology.survey.servers:
        if facts.client and facts.config.value:
            exists = ensemble.servers.has_znode(facts.client, path, ensemble.timeout_s)
            if exists is not None:
                return exists
    return False


def ask_clusters(ensemble: Ensemble, configurations: Iterable[Members]) -> tuple[KafkaCluster, ...]:
    """The Kafka clusters of the inventory, each broker and controller asked directly.

    `configurations`: with the members whose names may be in the connect strings of the brokers
    """
    named = [(system, system.access) for system in ensemble.inventory.dependents if system.access is not None]
    if not named:
        return ()
    members = {server.id: server for configuration in configurations for server in configuration.servers}
    hosts = {name for server in members.values() for name in client_endpoints(server, None)[0]}
    hosts |= {host.address for host in ensemble.inventory.hosts}
    return tuple(ensemble.servers.ask_kafka(ensemble, dependent, access, hosts) for dependent, access in named)
