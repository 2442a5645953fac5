"""One namespace with one ensemble. It is observed without any of zkprov's code."""

from __future__ import annotations

import re
import secrets
import socket
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from typing import Any, NamedTuple, TypeVar

import yaml
from kazoo.client import KazooClient

from tests.kubernetes import manifests
from tests.kubernetes.cluster import Cluster
from tests.kubernetes.manifests import NAME, Chart, Document
from tests.support.pace import patient

T = TypeVar("T")
MOST_PODS = 7
ZNODES = 100
CLIENT_PORT = 2181


class Server(NamedTuple):
    """`mode` and `release` are empty if the server does not serve."""

    mode: str
    release: str


class Namespace:
    """A namespace with volumes for seven pods. `statefulset` is the value for `--statefulset`."""

    def __init__(self, cluster: Cluster, name: str) -> None:
        self.cluster = cluster
        self.name = name
        self.statefulset = f"{name}/{NAME}"

    def create(self) -> None:
        for number in range(MOST_PODS):
            self.cluster.make_volume_folder(manifests.volume_folder(self.name, number))
        namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": self.name}}
        self.apply(namespace, *(manifests.volume(self.name, number) for number in range(MOST_PODS)))

    def delete(self) -> None:
        """Returns when the pods are gone, so that the next test has the processors."""
        self.kubectl("delete", "statefulsets,jobs,deployments", "--all", "--wait=false")
        self.wait_for(lambda: not self._all_pods(), "the end of the pods")
        self.kubectl("delete", "namespace", self.name, "--wait=false")

    def kubectl(self, *arguments: str, text: str = "") -> str:
        return self.cluster.kubectl("--namespace", self.name, *arguments, text=text)

    def apply(self, *documents: Document) -> None:
        self.kubectl("apply", "--validate=false", "-f", "-", text=yaml.safe_dump_all(documents))

    def apply_chart(self, chart: Chart) -> None:
        """Returns when the controller has seen the new StatefulSet."""
        self.apply(*chart.documents(self.name))
        self.wait_until_observed()

    def wait_until_observed(self) -> None:
        self.wait_for(self._is_observed, "the controller of the StatefulSet")

    def install(self, chart: Chart) -> None:
        """Starts an ensemble, and creates `ZNODES` znodes below /app."""
        self.apply_chart(chart)
        self.wait_until_serving(chart.replicas)
        with self.session(f"{NAME}-0") as session:
            for number in range(ZNODES):
                session.create(f"/app/{number}", makepath=True)

    def pods(self) -> dict[str, Document]:
        """The pods of the StatefulSet, by name."""
        pods = {pod["metadata"]["name"]: pod for pod in self._all_pods()}
        return {name: pod for name, pod in pods.items() if re.fullmatch(rf"{NAME}-\d+", name)}

    def uids(self) -> dict[str, str]:
        """A pod that was replaced has the same name and another uid."""
        return {name: pod["metadata"]["uid"] for name, pod in self.pods().items()}

    def addresses(self) -> dict[str, str]:
        return {name: pod["status"]["podIP"] for name, pod in self.pods().items() if "podIP" in pod["status"]}

    def ready_pods(self) -> int:
        return self._read_statefulset()["status"].get("readyReplicas", 0)

    def servers(self) -> dict[str, Server]:
        return {name: self._ask(address) for name, address in self.addresses().items()}

    def leaders(self) -> list[str]:
        return [name for name, server in self.servers().items() if server.mode == "leader"]

    def voters(self) -> set[int]:
        """How many voters each running server counts. One number means that the servers agree."""
        return set(self.voters_by_pod().values())

    def voters_by_pod(self) -> dict[str, int]:
        voter = re.compile(r"^server\.\d+=.*:participant", re.MULTILINE)
        return {name: len(voter.findall(self._send(address, "conf"))) for name, address in self.addresses().items()}

    def wait_until_serving(self, count: int) -> None:
        """Waits until there are `count` pods, all ready, with one leader and otherwise followers."""
        wanted = ["follower"] * (count - 1) + ["leader"]

        def is_serving() -> bool:
            modes = sorted(server.mode for server in self.servers().values())
            return modes == wanted and self.ready_pods() == count

        self.wait_for(is_serving, f"an ensemble of {count}")

    def wait_for(self, fact: Callable[[], T], what: str, timeout_s: float = 180) -> T:
        """The fact, once it is true."""
        deadline = time.monotonic() + patient(timeout_s)
        while not (found := fact()):
            assert time.monotonic() < deadline, (
                f"waited in vain for {what}\n{self.servers()}\n{self.kubectl('get', 'pods')}"
            )
            time.sleep(0.5)
        return found

    @contextmanager
    def session(self, pod: str) -> Iterator[KazooClient]:
        """A session with the server of this pod."""
        client = KazooClient(f"{self.addresses()[pod]}:{CLIENT_PORT}", timeout=patient(10))
        try:
            with self.cluster.pod_network():
                client.start(patient(30))
            yield client
        finally:
            client.stop()
            client.close()

    def _ask(self, address: str) -> Server:
        found = re.search(r"version: ([\d.]+).*^Mode: (\w+)", self._send(address, "srvr"), re.DOTALL | re.MULTILINE)
        return Server(mode=found[2], release=found[1]) if found else Server(mode="", release="")

    def _send(self, address: str, word: str) -> str:
        """The answer to a four letter word, or nothing."""
        answer = b""
        with (
            self.cluster.pod_network(),
            suppress(OSError),
            socket.create_connection((address, CLIENT_PORT), patient(5)) as connection,
        ):
            connection.sendall(word.encode())
            while part := connection.recv(65536):
                answer += part
        return answer.decode()

    def _all_pods(self) -> list[Document]:
        return self.cluster.get(f"/api/v1/namespaces/{self.name}/pods")["items"]

    def _read_statefulset(self) -> Any:
        return self.cluster.get(f"/apis/apps/v1/namespaces/{self.name}/statefulsets/{NAME}")

    def _is_observed(self) -> bool:
        statefulset = self._read_statefulset()
        return statefulset["status"].get("observedGeneration") == statefulset["metadata"]["generation"]


@contextmanager
def new_namespace(cluster: Cluster) -> Iterator[Namespace]:
    namespace = Namespace(cluster, f"test-{secrets.token_hex(3)}")
    namespace.create()
    try:
        yield namespace
    finally:
        namespace.delete()
