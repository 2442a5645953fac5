"""Makes an inventory of the pods of a StatefulSet, from what their files and the pod template say."""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from typing import NamedTuple

import msgspec

from zkprov.inventory.variable_names import SASL
from zkprov.kubernetes.model.pod import Pod
from zkprov.kubernetes.model.statefulset import StatefulSet
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import WILDCARDS, Server, ServerAddress, loopback
from zkprov.model.config.starting import integer
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.inventory.statefulset_source import POD, StatefulSetName
from zkprov.model.security.tls_mode import ClientFiles

MAX_PORT = 65535
ZONE_LABEL = "topology.kubernetes.io/zone"


class PodServer(NamedTuple):
    """What is known about the server of a pod: from its files if they were read, otherwise from its definition.

    `configurations`: the one that it acts under first
    `folders`: the paths of zoo.cfg, of dataDir and of dataLogDir; each is empty if unknown
    `zone`: empty if unknown
    """

    my_id: int | None = None
    configurations: tuple[Members, ...] = ()
    settings: Mapping[str, str] = {}
    folders: tuple[str, str, str] = ("", "", "")
    zone: str = ""


class PodLogin(NamedTuple):
    """How zkprov connects to the servers: the files for TLS, and a SASL user or the servers' Kerberos principal."""

    files: ClientFiles | None = None
    sasl_user: str = ""
    password_file: str = ""
    kerberos_service: str = ""


def zones_of(pods: Sequence[Pod]) -> dict[str, str]:
    """Pod → its zone. Without labels, only the pods of the fullest node get one, because two nodes may be in one zone."""
    if labelled := {pod.metadata.name: zone for pod in pods if (zone := pod.metadata.labels.get(ZONE_LABEL))}:
        return {name: zone.lower() for name, zone in labelled.items()}
    nodes = [pod.spec.node_name for pod in pods if pod.spec.node_name]
    shared = [node for node, count in Counter(nodes).most_common(1) if count > 1]
    return {pod.metadata.name: f"of node {pod.spec.node_name}" for pod in pods if pod.spec.node_name in shared}


def statefulset_inventory(
    name: StatefulSetName, statefulsets: Sequence[StatefulSet], servers: Mapping[str, PodServer], cluster_domain: str
) -> Inventory:
    """One host for each of `servers`, and for each further pod that a configuration names.

    The digest identifies the first StatefulSet alone. So a run can be resumed, although it has replaced pods.
    """
    lines = _lines_in(servers.values())
    pods = _Pods(statefulsets, lines, cluster_domain)
    named = {pod: PodServer() for line in lines if (pod := pods.pod_at(line.address.host))}
    every = {**named, **servers}
    in_order = sorted(every, key=pods.place_of)
    return Inventory(
        ensemble=str(name),
        path=name.path,
        hosts=tuple(pods.host(pod, every[pod]) for pod in in_order),
        digest=hashlib.sha256(f"{name} {statefulsets[0].uid}".encode()).hexdigest(),
    )


def with_login(inventory: Inventory, login: PodLogin, servers: Iterable[PodServer]) -> Inventory:
    """The inventory with zkprov's own credentials. With TLS, its hosts have the secure port as their client port."""
    secure_ports = [_port(server.settings.get("secureClientPort", "")) for server in servers if login.files]
    secure_port = next(filter(None, secure_ports), None)
    hosts = [
        msgspec.structs.replace(
            host,
            client_port=secure_port or host.client_port,
            client_sasl=bool(login.sasl_user),
            sasl_user=login.sasl_user or host.sasl_user,
            sasl_super=False,
            kerberos_service=login.kerberos_service,
        )
        for host in inventory.hosts
    ]
    password_files = {SASL: login.password_file} if login.password_file else {}
    return msgspec.structs.replace(
        inventory, hosts=tuple(hosts), client_files=login.files, password_files=password_files
    )


def foreign_hosts(statefulsets: Sequence[StatefulSet], servers: Sequence[PodServer]) -> list[str]:
    """The hosts in server lines that are no pods of these StatefulSets, neither by their names nor by their ids."""
    own_ids = {server.my_id for server in servers}
    hosts = {line.address.host for line in _lines_in(servers) if line.id not in own_ids}
    return sorted(host for host in hosts if not any(pod_at(statefulset, host) for statefulset in statefulsets))


def is_foreign_pod(host: str, servers: Sequence[PodServer]) -> bool:
    """Whether one of `foreign_hosts` has the full name of a pod, and all servers agree that it is a member."""
    lines_by_server = [_lines_in([server]) for server in servers if server.configurations]
    is_member = all(any(line.address.host == host for line in lines) for lines in lines_by_server)
    return is_member and host.split(".")[3:4] == ["svc"]


def pod_at(statefulset: StatefulSet, host: str) -> str:
    """The pod with this DNS name; empty if it is none of `statefulset`. Another namespace may have the same names."""
    pod, *labels = host.rstrip(".").split(".")
    own_labels = [statefulset.service_name, statefulset.namespace, "svc"]
    is_in_domain = all(label == own for label, own in zip(labels, own_labels, strict=False))
    return pod if is_in_domain and statefulset.ordinal_of(pod) is not None else ""


def _lines_in(servers: Iterable[PodServer]) -> list[Server]:
    """The server lines of all their configurations, except those that name no other host."""
    lines = [line for server in servers for members in server.configurations for line in members.servers]
    return [line for line in lines if _is_reachable(line.address.host)]


class _Pods:
    def __init__(self, statefulsets: Sequence[StatefulSet], lines: Sequence[Server], cluster_domain: str) -> None:
        self._statefulsets = statefulsets
        self._cluster_domain = cluster_domain
        self._lines = lines

    def pod_at(self, host: str) -> str:
        return max(pod_at(statefulset, host) for statefulset in self._statefulsets)

    def place_of(self, pod: str) -> tuple[str, int]:
        statefulset = self._statefulset_of(pod)
        return statefulset.name, statefulset.ordinal_of(pod) or 0

    def _statefulset_of(self, pod: str) -> StatefulSet:
        return next(statefulset for statefulset in self._statefulsets if statefulset.ordinal_of(pod) is not None)

    def host(self, pod: str, server: PodServer) -> InventoryHost:
        statefulset = self._statefulset_of(pod)
        line = self._line_of(pod, server.my_id)
        own_line = _own_line(server) or line
        address = line.address if line else self._address_by_service(pod, own_line)
        zoo_cfg, data_dir, data_log_dir = server.folders
        host = InventoryHost(
            name=pod,
            address=address.host,
            id=server.my_id,
            connection=POD,
            quorum_port=address.quorum_port,
            election_port=address.election_port,
            admin_port=_admin_port(server.settings),
            admin_address=None,
            config_file=zoo_cfg,
            is_absent=statefulset.ordinal_of(pod) not in statefulset.ordinals,
            zone=server.zone,
        )
        in_line = own_line.client.port if own_line and own_line.client else None
        return msgspec.structs.replace(
            host,
            client_port=_port(server.settings.get("clientPort", "")) or in_line or host.client_port,
            config_dir=host.zoo_cfg_dir,
            data_dir=data_dir or host.data_dir,
            data_log_dir=data_log_dir or data_dir or host.data_log_dir,
        )

    def _line_of(self, pod: str, my_id: int | None) -> Server | None:
        """The line that most configurations have for the pod: by its name, otherwise by its id.

        A line may name a Service of its own for each pod.
        """
        by_name = [line for line in self._lines if self.pod_at(line.address.host) == pod]
        by_id = [line for line in self._lines if line.id == my_id and not self.pod_at(line.address.host)]
        most_common = Counter(by_name or by_id).most_common(1)
        return most_common[0][0] if most_common else None

    def _address_by_service(self, pod: str, own_line: Server | None) -> ServerAddress:
        domain = self._statefulset_of(pod).domain(self._cluster_domain)
        host = f"{pod}.{domain}" if domain else pod
        usual = InventoryHost(pod, host).server_address
        return msgspec.structs.replace(own_line.address if own_line else usual, host=host)


def _own_line(server: PodServer) -> Server | None:
    if not server.configurations or server.my_id is None:
        return None
    return server.configurations[0].get(server.my_id)


def _is_reachable(host: str) -> bool:
    return host not in WILDCARDS and not loopback(host)


def _admin_port(settings: Mapping[str, str]) -> int | None:
    if not settings or settings.get("admin.enableServer", "").strip().lower() == "false":
        return None
    return _port(settings.get("admin.serverPort", "8080"))


def _port(text: str) -> int | None:
    number = integer(text.strip())
    return number if number is not None and 0 < number <= MAX_PORT else None
