"""Which members each Kafka broker and KRaft controller knows, and whether the brokers of a cluster agree and are complete."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import TypeVar

from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import Evidence, GateResult, gate_result
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import WILDCARDS, Server, loopback
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.inventory.kafka import BrokerFacts, KafkaCluster, Mode

T = TypeVar("T")

CLIENT_PORT = 2181
"""ZooKeeper's client takes this port if the connect string has none."""
SHOWN = 8
GATE = Gate.BROKERS
CONTROLLERS_GATE = Gate.CONTROLLERS
ENOUGH = 2
"""A broker must know so many members, or all if there are fewer."""
NAME_CONTROLLERS = "name all KRaft controllers in zkprov_dependents, as `controllers: [ID@HOST:PORT, …]`"


def connect_parts(connect: str) -> tuple[tuple[tuple[str, int], ...], str]:
    """The servers (host, port) and the chroot of a connect string, as ZooKeeper's client reads it."""
    servers, slash, path = connect.partition("/")
    found = []
    for one in filter(None, (part.strip() for part in servers.split(","))):
        host, colon, port = one.rpartition(":")
        if not colon or one.endswith("]") or (":" in host and not host.startswith("[")):
            host = one
            port = ""
        found.append((host.strip("[]").lower(), int(port) if port.isdecimal() else CLIENT_PORT))
    return tuple(found), (slash + path).rstrip("/")


def known_members(
    connect: str, members: Members, hosts: Sequence[InventoryHost], addresses: Mapping[str, frozenset[str]]
) -> frozenset[int]:
    """The ids of the members that a connect string names, by address and port.

    `addresses`: see `KafkaCluster`. A name that is neither resolved nor in the inventory is no member.
    """
    named = [(_with_addresses((host,), addresses), port) for host, port in connect_parts(connect)[0]]
    found = set[int]()
    for server in members.servers:
        names, ports = client_endpoints(server, next((h for h in hosts if h.is_server(server)), None))
        places = _with_addresses(names, addresses)
        if any(port in ports and places & there for there, port in named):
            found.add(server.id)
    return frozenset(found)


def client_endpoints(server: Server, host: InventoryHost | None) -> tuple[tuple[str, ...], tuple[int, ...]]:
    """The names and the ports at which clients reach a member. The first of each is the usual one.

    `host`: its host in the inventory, which has the ports that a server line lacks (TLS)
    """
    names = [a.host for a in server.addresses]
    ports: list[int] = []
    for part in (server.secure, server.client):
        if part is None or (part.host and loopback(part.host) and not loopback(server.address.host)):
            continue  # only the host itself reaches it
        ports.append(part.port)
        if part.host and part.host not in WILDCARDS:
            names = [part.host]
    if host is not None:
        if host.posture.has_secure_port:
            ports.insert(0, host.secure_client_port)
        elif not ports:
            ports.append(host.client_port)
        names += [host.name] if host.address in names else []
    return tuple(dict.fromkeys(names)), tuple(dict.fromkeys(ports))


def _with_addresses(names: Iterable[str], addresses: Mapping[str, frozenset[str]]) -> frozenset[str]:
    lower = {name.lower() for name in names}
    return frozenset(lower.union(*(addresses.get(name, frozenset()) for name in lower)))


def unknown_brokers(cluster: KafkaCluster) -> tuple[str, ...]:
    """The brokers that did not answer, or that are registered but not in the inventory, each with the reason."""
    silent = [f"{broker.at}: {broker.why}" for broker in cluster.brokers if broker.facts is None]
    answered = [b.facts for b in cluster.brokers if b.facts is not None]
    asked = {facts.id for facts in answered}
    registered = {i: at for facts in answered for i, at in facts.brokers.items()}
    # one that did not answer has no id, but may be known by its address
    named = {broker.at.lower() for broker in cluster.brokers}
    others = (
        f"{at}: broker {i} is registered, but not named in zkprov_dependents"
        for i, at in sorted(registered.items())
        if i not in asked and at.lower() not in named
    )
    return (*silent, *others)


def unknown_controllers(cluster: KafkaCluster) -> tuple[str, ...]:
    """The KRaft controllers that did not answer, or that the inventory lacks, each with the reason.

    Only a controller knows whether its migration is finalized. Until then it writes each change to ZooKeeper.
    """
    found = [f"{controller}: {controller.why}" for controller in cluster.controllers if controller.facts is None]
    voters = dict[int, str]()
    for facts in cluster.answers.values():
        if facts.mode is not Mode.ZOOKEEPER:
            voters |= facts.voters
    for controller in cluster.controllers:
        voters |= controller.facts.voters if controller.facts else {}
    named = {controller.id for controller in cluster.controllers}
    lacking = ", ".join(f"{number}@{at}" for number, at in sorted(voters.items()) if number not in named)
    if lacking or (cluster.uses_kraft and not named):
        found.append(
            "Kafka migrates to KRaft, but `controllers` in zkprov_dependents lacks " + (lacking or "its controllers")
        )
    return tuple(found)


def disagreements(cluster: KafkaCluster) -> tuple[str, ...]:
    """What the brokers say differently, and what is wrong with the cluster, in words."""
    answered = cluster.answers
    found = list(_differences("cluster id", answered, lambda f: f.cluster))
    if not cluster.uses_kraft:  # under a KRaft controller, each broker names a random one
        found += _differences("controller", answered, lambda f: str(f.controller))
    found += _differences("brokers", answered, lambda f: ", ".join(map(str, sorted(f.brokers))))
    if any(facts.controller < 0 for facts in answered.values()):
        found.append("there is no controller")
    for at, connect in cluster.connect_strings.items():
        chroot = connect_parts(connect)[1]
        if chroot != cluster.chroot:
            found.append(f"{at} uses {chroot or 'no chroot'}, but the inventory has {cluster.chroot or 'none'}")
    found += _partitions("offline", [f.offline for f in answered.values()])
    found += _partitions("under-replicated", [f.under_replicated for f in answered.values()])
    return tuple(found)


def brokers_know_members(
    clusters: Iterable[KafkaCluster], configurations: Sequence[Members], hosts: Sequence[InventoryHost]
) -> GateResult:
    """Whether Kafka is healthy, and each broker knows enough members of every one of these configurations (R13)."""
    failed = list[Evidence]()
    unknown = list[Evidence]()
    count = 0
    for cluster in clusters:
        unknown += [Evidence("", why) for why in unknown_brokers(cluster)]
        failed += [Evidence("", f"{cluster.name}: {what}") for what in disagreements(cluster)]
        connects = {at: facts.connect for at, facts in cluster.answers.items() if facts.connect}
        count += len(connects)
        failed += _knowing_too_few(connects, cluster, configurations, hosts)
    return gate_result(
        GATE,
        failed,
        unknown,
        f"{count} Kafka brokers know at least {ENOUGH} members" if count else "no Kafka broker connects to ZooKeeper",
        ("the brokers in zkprov_dependents",),
        remedy="repair Kafka, or restart these brokers with the right zookeeper.connect: zkprov connect-string",
        to_know="correct the brokers in zkprov_dependents; remove one that is gone for good",
    )


def controllers_know_members(
    clusters: Sequence[KafkaCluster], configurations: Sequence[Members], hosts: Sequence[InventoryHost]
) -> GateResult | None:
    """Like `brokers_know_members`, for the KRaft controllers; None if no cluster has any.

    Controllers that the inventory does not name at all leave the ensemble healthy: before Kafka 3.7, they cannot be asked.
    """
    if not any(cluster.controllers or cluster.uses_kraft for cluster in clusters):
        return None
    failed = list[Evidence]()
    unknown = list[Evidence]()
    count = 0
    for cluster in clusters:
        unknown += [Evidence("", why) for why in unknown_controllers(cluster)]
        connects = {str(c): c.facts.connect for c in cluster.controllers if c.facts and c.facts.connect}
        count += len(connects)
        failed += _knowing_too_few(connects, cluster, configurations, hosts)
    passed = f"{count} KRaft controllers know at least {ENOUGH} members"
    return gate_result(
        CONTROLLERS_GATE,
        failed,
        unknown,
        passed if count else "no KRaft controller connects to ZooKeeper",
        ("the controllers in zkprov_dependents",),
        required=any(cluster.controllers and unknown_controllers(cluster) for cluster in clusters),
        remedy="restart these controllers with the right zookeeper.connect: zkprov connect-string",
        to_know=NAME_CONTROLLERS,
    )


def _knowing_too_few(
    connects: Mapping[str, str],
    cluster: KafkaCluster,
    configurations: Sequence[Members],
    hosts: Sequence[InventoryHost],
) -> Iterator[Evidence]:
    """For each name, the first configuration of which its connect string has too few members."""
    for name, connect in connects.items():
        lacks = (_too_few(connect, members, hosts, cluster.addresses) for members in configurations)
        if first := next(filter(None, lacks), ""):
            yield Evidence("", f"{name} {first}")


def _too_few(
    connect: str, members: Members, hosts: Sequence[InventoryHost], addresses: Mapping[str, frozenset[str]]
) -> str:
    """What a connect string lacks, in words; empty if it names enough members."""
    known = known_members(connect, members, hosts, addresses)
    if len(known) >= min(ENOUGH, len(members.servers)):
        return ""
    servers = [s for s in members.servers if s.id in known]
    names = [next((h.name for h in hosts if h.is_server(s)), f"server {s.id}") for s in servers]
    return f"knows {f'only {names[0]}' if names else 'none'} of the members {members}"


def _differences(what: str, answered: Mapping[str, BrokerFacts], value: Callable[[BrokerFacts], str]) -> Iterator[str]:
    groups = grouped(answered, {at: value(facts) for at, facts in answered.items()})
    if len(groups) > 1:
        yield f"different {what}: " + "; ".join(f"{said or 'none'} at {some(ats)}" for said, ats in groups)


def grouped(names: Iterable[str], values: Mapping[str, T]) -> list[tuple[T, list[str]]]:
    """Each value with the names that have it, in the order of the names."""
    found: list[tuple[T, list[str]]] = []
    for name in names:
        same = next((group for value, group in found if value == values[name]), None)
        if same is None:
            found.append((values[name], [name]))
        else:
            same.append(name)
    return found


def _partitions(what: str, each: Iterable[Iterable[str]]) -> Iterator[str]:
    if names := sorted({name for one in each for name in one}):
        yield f"{len(names)} {'partition is' if len(names) == 1 else 'partitions are'} {what}: {some(names)}"


def some(names: Sequence[str]) -> str:
    """The first names, and how many more there are."""
    more = f" and {len(names) - SHOWN} more" if len(names) > SHOWN else ""
    return ", ".join(names[:SHOWN]) + more
