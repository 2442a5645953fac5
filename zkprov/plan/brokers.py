"""Refuses a plan that would leave Kafka brokers or KRaft controllers without servers that they know (R13).

A broker reads `zookeeper.connect` only when it starts. If it knows no present member, it still looks healthy, but is lost.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import msgspec

from zkprov.checks.dependents.kafka import (
    ENOUGH,
    NAME_CONTROLLERS,
    client_endpoints,
    disagreements,
    grouped,
    known_members,
    unknown_brokers,
    unknown_controllers,
)
from zkprov.checks.incidents.misplaced_brokers import KEEP_PROPERTIES, brokers_on
from zkprov.model.cluster.server import HostPort
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.inventory.kafka import KafkaCluster
from zkprov.model.repair.split_brain import Split
from zkprov.model.rules import Rule
from zkprov.model.survey.facts import Survey
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Joiner, Leaver, Moved, Plan, Refusal

RULE = Rule.BROKERS
CLIENT_NOTE = "restart the client"
"""Begins the notes about clients that must restart. Saved plans have it too, and the run repeats these notes."""
REFUSED = {"remove": "remove-node", "replace": "replace-node", PlanKind.SET_ADDRESS: "set-address"}
"""Kind of a plan that may take members from the brokers → its command."""


def takes_members(plan: Plan) -> bool:
    """Whether clients cannot reach a present member any more after the plan, or not at the same address."""
    return plan.kind in REFUSED and any(
        client_endpoints(server, None) != (client_endpoints(left, None) if left else None)
        for step in plan.steps
        for server in step.before.servers
        for left in (step.after.get(server.id),)
    )


def with_brokers(plan: Plan, clusters: Sequence[KafkaCluster], inventory: Inventory) -> Plan | Refusal:
    """The plan with the number of members that each broker knows after each step, or why it is refused."""
    known = {
        name: tuple(
            len(known_members(connect, members, inventory.hosts, cluster.addresses))
            for members in (plan.base, *(step.after for step in plan.steps))
        )
        for cluster in clusters
        for name, connect in cluster.connect_strings.items()
    }
    if takes_members(plan) and RULE not in plan.options.overrides:
        for cluster in clusters:
            if refusal := _refuse(plan, cluster, known, inventory.hosts):
                return refusal
    return msgspec.structs.replace(plan, brokers=known, unchecked=(*plan.unchecked, *unknown_connect_strings(clusters)))


def unknown_connect_strings(clusters: Sequence[KafkaCluster]) -> Iterator[str]:
    """A line for each broker and controller that did not say which members it knows."""
    for cluster in clusters:
        for why in unknown_brokers(cluster):
            yield f"which members this broker knows: {cluster.name}: {why}"
        for why in unknown_controllers(cluster):
            yield f"which members the KRaft controllers know: {cluster.name}: {why}"


def _refuse(
    plan: Plan, cluster: KafkaCluster, known: dict[str, tuple[int, ...]], hosts: Sequence[InventoryHost]
) -> Refusal | None:
    command = _command(plan)
    forced = (
        f"{command} --override {RULE} --reason …",
        "in an emergency; these brokers may be lost until they are restarted",
    )
    again = (command, "again, when this is fixed")
    if unknown := unknown_brokers(cluster):
        ways = (("", "correct the brokers; remove one that is gone for good from zkprov_dependents"), again, forced)
        return Refusal(
            RULE, "cannot determine which members each Kafka broker knows.", unknown, ways, ExitCode.NOT_HEALTHY
        )
    if unknown := unknown_controllers(cluster):
        manually = ("", "before Kafka 3.7, compare their zookeeper.connect manually, and override the rule")
        advice = (("", NAME_CONTROLLERS), again, manually, forced)
        return Refusal(
            RULE, "cannot determine which members each KRaft controller knows.", unknown, advice, ExitCode.NOT_HEALTHY
        )
    if wrong := disagreements(cluster):
        ways = (("", "wait until Kafka is complete, or repair it"), again, forced)
        return Refusal(RULE, "the Kafka cluster is not healthy.", wrong, ways, ExitCode.NOT_HEALTHY)
    sizes = [min(ENOUGH, len(step.after.servers)) for step in plan.steps]
    connects = cluster.connect_strings
    lost = [name for name in connects if any(kept < size for kept, size in zip(known[name][1:], sizes, strict=True))]
    if not lost:
        return None
    if not cluster.uses_kraft:
        # the controller last, so that it moves only once
        controller = {at for at, facts in cluster.answers.items() if facts.id == facts.controller}
        lost.sort(key=lambda name: name in controller)
    knows = {
        name: _knows(
            plan, [known_members(connects[name], m, hosts, cluster.addresses) for m in (plan.base, plan.final)]
        )
        for name in lost
    }
    brokers = [name for name in lost if name in cluster.answers]
    which = "brokers" if brokers == lost else "brokers and controllers" if brokers else "controllers"
    evidence = [f"{', '.join(names)} {text}" for text, names in grouped(knows, knows)]
    connect = connect_string(plan, hosts) + cluster.chroot
    first = f"restart first, one at a time: {', '.join(knows)}"
    restarts = (
        ("", f"set zookeeper.connect={connect} on these {which}"),
        ("", first),
        (command, "again, after that"),
        forced,
    )
    if not brokers:
        return Refusal(RULE, "KRaft controllers would know fewer than two members.", tuple(evidence), restarts)
    return Refusal(RULE, "Kafka brokers would know fewer than two members.", tuple(evidence), restarts)


def _knows(plan: Plan, known: Sequence[frozenset[int]]) -> str:
    now, then = (", ".join(plan.name_of(i) for i in sorted(ids)) or "no member" for ids in known)
    return f"(knows {now}; afterwards {then})"


def connect_string(plan: Plan, hosts: Sequence[InventoryHost]) -> str:
    """The members after the plan, for clients, without a chroot.

    ZooKeeper's client skips servers that do not run yet. With them, the brokers need no second restart.
    """
    found = []
    for server in plan.final.servers:
        names, ports = client_endpoints(server, next((h for h in hosts if h.is_server(server)), None))
        found += [str(HostPort(names[0], ports[0]))] if ports else []
    return ",".join(found)


def _command(plan: Plan) -> str:
    """The command that made the plan, without its options."""
    about: tuple[Leaver | Joiner | Moved, ...] = (*plan.leavers, *plan.joiners, *plan.moved)
    servers = [x.host or str(x.server.id) for x in about]
    return " ".join(["zkprov", REFUSED[plan.kind], *servers])


def brokers_elsewhere(split: Split, survey: Survey) -> tuple[str, ...]:
    """Notes that name the Kafka brokers that are registered on a side that is not kept."""
    notes = [
        f"{CLIENT_NOTE} {broker}: this Kafka broker was connected to side {side.name}"
        for side in split.lost
        for broker in brokers_on(survey, [server.name for server in side.servers])
    ]
    return (*notes, f"{CLIENT_NOTE}s; {KEEP_PROPERTIES}") if notes else ()
