"""Makes an inventory of the pods of a StatefulSet, from what their files and the pod template say."""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import msgspec

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import WILDCARDS, Server, ServerAddress, loopback
from zkprov.model.config.starting import integer
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.inventory.statefulset_source import POD, StatefulSetName
from zkprov.model.kubernetes.statefulset import StatefulSet

MAX_PORT = 65535


class PodServer(NamedTuple):
    """What is known about the server of a pod: from its files if they were read, otherwise from its definition.

    `configurations`: the one that it acts under first
    `folders`: the paths of zoo.cfg, of dataDir and of dataLogDir; each is empty if unknown
    """

    my_id: int | None = None
    configurations: tuple[Members, ...] = ()
    settings: Mapping[str, str] = {}
    folders: tuple[str, str, str] = ("", "", "")


def statefulset_inventory(
    name: StatefulSetName, statefulset: StatefulSet, servers: Mapping[str, PodServer], cluster_domain: str
) -> Inventory:
    """One host for each of `servers`, and for each further pod that a configuration names.

    The digest identifies the StatefulSet alone. So a run can be resumed, although it has replaced pods.
    """
    lines = [line for server in servers.values() for members in server.configurations for line in members.servers]
    pods = _Pods(statefulset, lines, cluster_domain)
    named = {pod: PodServer() for line in lines if (pod := pods.pod_at(line.address.host))}
    every = {**named, **servers}
    in_order = sorted(every, key=lambda pod: name.ordinal_of(pod) or 0)
    return Inventory(
        ensemble=str(name),
        path=name.path,
        hosts=tuple(pods.host(pod, every[pod]) for pod in in_order),
        digest=hashlib.sha256(f"{name} {statefulset.uid}".encode()).hexdigest(),
    )


class _Pods:
    """`lines`: the server lines of all known configurations."""

    def __init__(self, statefulset: StatefulSet, lines: Sequence[Server], cluster_domain: str) -> None:
        self._statefulset = statefulset
        self._domain = statefulset.domain(cluster_domain)
        self._lines = [line for line in lines if _is_reachable(line.address.host)]

    def pod_at(self, host: str) -> str:
        """The pod with this DNS name; empty if it is none of ours. Another namespace may have pods with the same names."""
        pod, *labels = host.rstrip(".").split(".")
        own_labels = [self._statefulset.service_name, self._statefulset.namespace, "svc"]
        is_in_domain = all(label == own for label, own in zip(labels, own_labels, strict=False))
        return pod if is_in_domain and self._statefulset.ordinal_of(pod) is not None else ""

    def host(self, pod: str, server: PodServer) -> InventoryHost:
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
            is_absent=self._statefulset.ordinal_of(pod) not in self._statefulset.ordinals,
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
        host = f"{pod}.{self._domain}" if self._domain else pod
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
