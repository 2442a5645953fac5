"""Refuses a plan that would leave Kafka brokers or KRaft controllers without servers that they know (R13).

A broker reads `zookeeper.connect` only when it starts. If it knows no present member, it still looks healthy, but is lost.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

import msgspec

from zkprov.checks.blocker import Blocker, first_of
from zkprov.checks.dependents.connect_string import connect_string_of
from zkprov.checks.dependents.kafka import (
    ENOUGH,
    NAME_CONTROLLERS,
    client_endpoints,
    connect_parts,
    disagreements,
    grouped,
    known_members,
    unknown_brokers,
    unknown_controllers,
)
from zkprov.checks.incidents.misplaced_brokers import KEEP_PROPERTIES, brokers_on
from zkprov.model.cluster.members import Members
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.inventory.kafka import KafkaCluster
from zkprov.model.repair.split_brain import Split
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Suggestion, Verb, manual_step
from zkprov.model.survey.facts import Survey
from zkprov.plan.commands import joiner_names, leaver_names
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Plan
from zkprov.plan.rules.refusals import AFTER_THAT, AGAIN
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind

RULE = Rule.BROKERS
CLIENT_NOTE = "restart the client"
"""Begins the notes about clients that must restart. Saved plans have it too, and the run repeats these notes."""
COMMANDS: dict[str, Verb] = {
    PlanKind.REMOVE: Verb.REMOVE_NODE,
    PlanKind.REPLACE: Verb.REPLACE_NODE,
    PlanKind.SET_ADDRESS: Verb.SET_ADDRESS,
    PlanKind.SYNC: Verb.SYNC,
}
"""Kind of a plan that R13 applies to → its command."""

HOOK = "before-remove"
"""The operator's hook that gives clients their new connect string."""
ASKED_AGAIN = f"{RULE}: Kafka is asked again after the hook {HOOK}"
USE_HOOK = manual_step(f"or let the hook {HOOK} do that during the run; see `zkprov help change/move`")


def takes_members(plan: Plan) -> bool:
    """Whether clients cannot reach a present member any more after the plan, or not at the same address."""
    return bool(_steps_to_judge(plan))


def _steps_to_judge(plan: Plan, *, has_hook: bool = False, reached: int = 0) -> list[Step]:
    """The steps from number `reached` on that take members, except those before which the hook has yet to run."""
    hooked = (step.number for step in plan.steps if step.kind is StepKind.REMOVE and plan.has_hooks_for(step))
    first_hooked = next(hooked, 0) if has_hook else 0
    steps = plan.steps_from(reached) if plan.kind in COMMANDS else ()
    taking = (step for step in steps if _takes_endpoints(step.before, step.after))
    return [step for step in taking if step.number < first_hooked or reached >= first_hooked]


def _takes_endpoints(before: Members, after: Members) -> bool:
    for server in before.servers:
        remaining = after.get(server.id)
        if remaining is not None and remaining.only_adds_client_port(server):
            continue
        if remaining is None or client_endpoints(remaining, None) != client_endpoints(server, None):
            return True
    return False


def with_brokers(
    plan: Plan, clusters: Sequence[KafkaCluster], inventory: Inventory, *, has_hook: bool = False
) -> Plan | Blocker:
    """The plan with the number of members that each broker knows after each step, or why it is refused."""
    configurations = (plan.base, *(step.after for step in plan.steps))
    counts = {}
    for cluster in clusters:
        for name, connect in cluster.connect_strings.items():
            known = (known_members(connect, members, inventory.hosts, cluster.addresses) for members in configurations)
            counts[name] = tuple(map(len, known))

    if blocker := brokers_blocker(plan, clusters, inventory.hosts, has_hook=False):
        if brokers_blocker(plan, clusters, inventory.hosts, has_hook=True):
            return blocker
        if not has_hook:
            return blocker._replace(next=(*blocker.next[:-1], USE_HOOK, _suggest_override(plan)))
        plan = plan.with_notes(ASKED_AGAIN)
    unchecked = (*plan.unchecked, *unknown_connect_strings(clusters))
    return msgspec.structs.replace(plan, brokers=counts, unchecked=unchecked)


def brokers_blocker(
    plan: Plan, clusters: Sequence[KafkaCluster], hosts: Sequence[InventoryHost], *, has_hook: bool, reached: int = 0
) -> Blocker | None:
    """Why Kafka, as it is now, does not allow the plan. `reached`: the step whose `before-` hook has just run."""
    steps = _steps_to_judge(plan, has_hook=has_hook, reached=reached)
    blockers: list[Blocker | None] = []
    if takes_members(plan) and RULE not in plan.options.overrides:
        for cluster in clusters:
            blockers += [*_doubts_about(plan, cluster), _stranded_brokers(plan, steps, cluster, hosts)]
    return first_of(*blockers, waived_by=RULE)


def unknown_connect_strings(clusters: Sequence[KafkaCluster]) -> Iterator[str]:
    """A line for each broker and controller that did not say which members it knows."""
    for cluster in clusters:
        for why in unknown_brokers(cluster):
            yield f"which members this broker knows: {cluster.name}: {why}"
        for why in unknown_controllers(cluster):
            yield f"which members the KRaft controllers know: {cluster.name}: {why}"


def _doubts_about(plan: Plan, cluster: KafkaCluster) -> Iterator[Blocker]:
    """Forbids the plan if a broker or controller does not say which members it knows, or if Kafka is not healthy."""
    again = Suggestion(_command(plan), AGAIN)
    override = _suggest_override(plan)
    if evidence := unknown_brokers(cluster):
        correct = manual_step("correct the brokers; remove one that is gone for good from zkprov_dependents")
        yield Blocker(
            rule=RULE,
            what="cannot determine which members each Kafka broker knows",
            evidence=evidence,
            next=(correct, again, override),
            code=ExitCode.NOT_HEALTHY,
        )
    if evidence := unknown_controllers(cluster):
        compare = manual_step("before Kafka 3.7, compare their zookeeper.connect manually, and override the rule")
        yield Blocker(
            rule=RULE,
            what="cannot determine which members each KRaft controller knows",
            evidence=evidence,
            next=(manual_step(NAME_CONTROLLERS), again, compare, override),
            code=ExitCode.NOT_HEALTHY,
        )
    if evidence := disagreements(cluster):
        yield Blocker(
            rule=RULE,
            what="the Kafka cluster is not healthy",
            evidence=evidence,
            next=(manual_step("wait until Kafka is complete, or repair it"), again, override),
            code=ExitCode.NOT_HEALTHY,
        )


def _stranded_brokers(
    plan: Plan, steps: Sequence[Step], cluster: KafkaCluster, hosts: Sequence[InventoryHost]
) -> Blocker | None:
    """Forbids the plan if a broker or controller would know too few members after one of these steps."""
    afterwards = [step.after for step in steps]
    strings = cluster.connect_strings
    stranded = [name for name in strings if _knows_too_few(strings[name], afterwards, cluster, hosts)]
    if not stranded:
        return None
    if not cluster.uses_kraft:
        # the controller is restarted last, so that it moves only once
        controllers = {name for name, facts in cluster.answers.items() if facts.id == facts.controller}
        stranded.sort(key=lambda name: name in controllers)

    brokers = [name for name in stranded if name in cluster.answers]
    if not brokers:
        noun = "controllers"
    elif brokers == stranded:
        noun = "brokers"
    else:
        noun = "brokers and controllers"

    knowledge = {name: _describe_known(plan, cluster, name, hosts) for name in stranded}
    evidence = [", ".join(names) + f" {text}" for text, names in grouped(knowledge, knowledge)]
    connect = _advised_string(plan, steps, cluster, strings[stranded[0]], hosts)
    return Blocker(
        rule=RULE,
        what=(
            "Kafka brokers would know fewer than two members"
            if brokers
            else "KRaft controllers would know fewer than two members"
        ),
        evidence=tuple(evidence),
        next=(
            manual_step(f"set zookeeper.connect={connect} on these {noun}"),
            manual_step("restart first, one at a time: " + ", ".join(stranded)),
            Suggestion(_command(plan), AFTER_THAT),
            _suggest_override(plan),
        ),
    )


def _knows_too_few(
    connect: str, configurations: Sequence[Members], cluster: KafkaCluster, hosts: Sequence[InventoryHost]
) -> bool:
    known = ((known_members(connect, members, hosts, cluster.addresses), members) for members in configurations)
    return any(len(ids) < min(ENOUGH, len(members.servers)) for ids, members in known)


def _advised_string(
    plan: Plan, steps: Sequence[Step], cluster: KafkaCluster, present: str, hosts: Sequence[InventoryHost]
) -> str:
    """What a broker with the string `present` needs from now on. It keeps TLS, if that is optional.

    ZooKeeper's client skips servers that do not run. So the string has the members after the plan, and the former ones too if
    too few of the others run yet.
    """
    secure_ports = {host.secure_client_port for host in hosts if host.posture.has_secure_port}
    tls = any(port in secure_ports for _, port in connect_parts(present).servers)
    connect = connect_string_of(plan.final.servers, hosts, tls=tls)
    if _knows_too_few(connect, [plan.base, *(step.after for step in steps)], cluster, hosts):
        connect = connect_string_of((*plan.base.servers, *plan.final.servers), hosts, tls=tls)
    return connect + cluster.chroot


def _describe_known(plan: Plan, cluster: KafkaCluster, name: str, hosts: Sequence[InventoryHost]) -> str:
    """Which members the broker or controller `name` knows before and after the plan."""

    def known_in(members: Members) -> str:
        ids = known_members(cluster.connect_strings[name], members, hosts, cluster.addresses)
        return ", ".join(map(plan.name_of, sorted(ids))) or "no member"

    return f"(knows {known_in(plan.base)}; afterwards {known_in(plan.final)})"


def _suggest_override(plan: Plan) -> Suggestion:
    purpose = "in an emergency; these brokers may be lost until they are restarted"
    return Suggestion(_command(plan).with_options(override=RULE, reason=...), purpose)


def connect_string(plan: Plan, hosts: Sequence[InventoryHost]) -> str:
    """The members after the plan, for clients, without a chroot."""
    return connect_string_of(plan.final.servers, hosts)


def _command(plan: Plan) -> Command:
    """The command that made the plan, without its options."""
    if plan.parts:
        return COMMANDS[plan.kind].command()
    moved = [member.host or str(member.server.id) for member in plan.moved]
    return COMMANDS[plan.kind].command(*leaver_names(plan), *joiner_names(plan), *moved)


def brokers_elsewhere(split: Split, survey: Survey) -> tuple[str, ...]:
    """Notes that name the Kafka brokers that are registered on a side that is not kept."""
    notes = [
        f"{CLIENT_NOTE} {broker}: this Kafka broker was connected to side {side.name}"
        for side in split.lost
        for broker in brokers_on(survey, [server.name for server in side.servers])
    ]
    if notes:
        notes.append(f"{CLIENT_NOTE}s; {KEEP_PROPERTIES}")
    return tuple(notes)
