"""A StatefulSet of ZooKeeper in `FakeKubernetes`. Each pod is a folder, in which zkprov's real script runs."""

from __future__ import annotations

import contextlib
import copy
import os
import re
import socket
import subprocess
import threading
import time
from dataclasses import dataclass, field
from pathlib import Path

from tests.support.fake_kubernetes import NAMESPACE, Channels, Document, FakeKubernetes
from tests.support.peers import Stubs, tree
from zkprov.model.cluster.server import HostPort

START = "export ZOO_MY_ID=$((${HOSTNAME##*-} + 1)); exec /docker-entrypoint.sh zkServer.sh start-foreground"
LONG_AGO_S = 1
"""When the data was written: as long ago as its oldest znode, so that no server is a newcomer."""
STARTED = "2026-01-01T12:00:00Z"
MAIN = "org.apache.zookeeper.server.quorum.QuorumPeerMain"
SRVR = """Zookeeper version: 3.9.7-293c, built on 2026-02-11 20:18 UTC
Latency min/avg/max: 0/0.0/0
Received: 1
Sent: 0
Connections: 1
Outstanding: 0
Zxid: {zxid:#x}
Mode: {mode}
Node count: 6
"""


def server_lines(size: int, own_id: int = 0, domain: str = "cluster.local") -> list[str]:
    """`own_id`: the server whose line has 0.0.0.0."""
    hosts = {number: f"zk-{number - 1}.zk.{NAMESPACE}.svc.{domain}" for number in range(1, size + 1)}
    if own_id:
        hosts[own_id] = "0.0.0.0"
    return [f"server.{number}={host}:2888:3888;2181" for number, host in hosts.items()]


def statefulset(replicas: int, members: int | None = None) -> Document:
    """Like those of the common charts, with a sidecar before ZooKeeper."""
    zookeeper = {
        "name": "server",
        "image": "zookeeper:3.9.7",
        "command": ["bash", "-c", START],
        "env": [
            {"name": "ZOO_SERVERS", "value": " ".join(server_lines(members or replicas))},
            {"name": "ZOO_DATA_LOG_DIR", "value": "/data"},
        ],
        "volumeMounts": [{"name": "data", "mountPath": "/data"}],
    }
    return {
        "metadata": {"name": "zk", "namespace": NAMESPACE, "uid": "set-1", "generation": 1},
        "spec": {
            "replicas": replicas,
            "serviceName": "zk",
            "selector": {"matchLabels": {"app": "zk"}},
            "updateStrategy": {"type": "OnDelete"},
            "template": {
                "metadata": {"labels": {"app": "zk"}},
                "spec": {"containers": [{"name": "metrics", "image": "zookeeper-exporter:1"}, zookeeper]},
            },
            "volumeClaimTemplates": [{"metadata": {"name": "data"}}],
        },
        "status": {"observedGeneration": 1, "updateRevision": "zk-a"},
    }


@dataclass
class Container:
    """The files of a running container below `root`, and what its server answers. It allows only `srvr`."""

    root: Path
    srvr: str = ""
    sessions: HostPort | None = None
    environment: dict[str, str] = field(default_factory=dict)

    @property
    def zoo_cfg(self) -> Path:
        return self.root / "conf/zoo.cfg"

    def write(self, path: str, text: str) -> Path:
        file = self.root / path
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
        return file

    def install(self, my_id: int, lines: list[str]) -> None:
        settings = [f"dataDir={self.root}/data", "tickTime=2000", "initLimit=10", "syncLimit=5"]
        self.write("conf/zoo.cfg", "\n".join([*settings, "admin.enableServer=false", *lines, ""]))
        self.write("data/myid", f"{my_id}\n")
        for name, text in (("acceptedEpoch", "1"), ("currentEpoch", "1"), ("snapshot.0", "s"), ("log.100000001", "l")):
            os.utime(self.write(f"data/version-2/{name}", text), (LONG_AGO_S, LONG_AGO_S))
        self.write("resolv.conf", f"search {NAMESPACE}.svc.cluster.local svc.cluster.local\n")
        self.start(str(self.zoo_cfg))

    def start(self, *arguments: str, flags: tuple[str, ...] = (), ago_s: int = -3600) -> None:
        """Gives it a process. By default, that starts after all files that a test writes."""
        self.write("proc/7/comm", "java\n")
        self.write("proc/7/cmdline", "\0".join(("java", *flags, MAIN, *arguments, "")))
        self.start_thread(7, after_s=0)
        self.write("proc/stat", f"cpu 1\nbtime {int(time.time()) - ago_s}\n")

    def start_thread(self, number: int, *, after_s: int) -> None:
        """`after_s`: since the start of the process."""
        self.write(f"proc/7/task/{number}/stat", f"{number} (java) S" + " 0" * 18 + f" {100 + 100 * after_s} 0 0\n")

    def run(self, command: list[str]) -> subprocess.CompletedProcess[bytes]:
        """Runs zkprov's script, which sees this folder's processes in place of this machine's."""
        environment = self.write(
            "environ", "".join(f"{key}={value}\0" for key, value in self.environment.items()) + "A=b\0"
        )
        shell, option, script, *arguments = command
        script = script.replace("/proc/$$/environ", str(environment)).replace("/proc/", f"{self.root}/proc/")
        resolver = f"say file /etc/resolv.conf; cat {self.root}/resolv.conf"
        script = script.replace("fetch /etc/resolv.conf", resolver)
        return subprocess.run([shell, option, script, *arguments], capture_output=True, check=False, cwd=self.root)


class FakeStatefulSet:
    def __init__(self, cluster: FakeKubernetes, stubs: Stubs, folder: Path, replicas: int = 3) -> None:
        """Its last pod leads."""
        self.cluster = cluster
        self.document = cluster.add("statefulsets", statefulset(replicas))
        self.containers: dict[str, Container] = {}
        self._stubs = stubs
        self._folder = folder
        cluster.on_exec = self._execute
        cluster.on_forward = self._forward
        for ordinal in range(replicas):
            self.start_pod(ordinal, replicas, leads=ordinal == replicas - 1)

    @property
    def template(self) -> Document:
        """The container of ZooKeeper in the template."""
        return self.document["spec"]["template"]["spec"]["containers"][1]

    def apply(self, replicas: int, members: int | None = None) -> None:
        self.document["spec"] = statefulset(replicas, members)["spec"]
        self.document["status"]["updateRevision"] += "+"

    def pod(self, name: str) -> Document:
        return self.cluster.objects["pods", name]

    def add_pod(self, ordinal: int, status: Document) -> Document:
        """A pod of the present template."""
        name = f"zk-{ordinal}"
        revision = self.document["status"]["updateRevision"]
        spec = copy.deepcopy(self.document["spec"]["template"]["spec"])
        claim = {"name": "data", "persistentVolumeClaim": {"claimName": f"data-{name}"}}
        spec |= {"hostname": name, "subdomain": "zk", "nodeName": "node", "volumes": [claim, *spec.get("volumes", ())]}
        labels = {"app": "zk", "controller-revision-hash": revision}
        metadata = {"name": name, "namespace": NAMESPACE, "uid": f"{name}@{revision}", "labels": labels}
        self.containers.pop(name, None)
        return self.cluster.add("pods", {"metadata": metadata, "spec": spec, "status": status})

    def start_pod(self, ordinal: int, members: int, *, leads: bool = False, has_data: bool = True) -> Container:
        running = {"name": "server", "state": {"running": {}}}
        ready = {"type": "Ready", "status": "True"}
        self.add_pod(ordinal, {"containerStatuses": [running], "conditions": [ready], "startTime": STARTED})
        lines = server_lines(members, own_id=ordinal + 1)
        in_memory = [line.replace(";", ":participant;") for line in lines]
        nodes = {"/zookeeper/config": "\n".join([*in_memory, "version=0"]).encode()}
        if has_data:
            nodes["/app"] = b""
        container = Container(
            root=self._folder / f"zk-{ordinal}",
            srvr=SRVR.format(mode="leader" if leads else "follower", zxid=0x100000005),
            sessions=self._stubs.listen(tree(nodes)),
        )
        container.install(ordinal + 1, lines)
        self.containers[f"zk-{ordinal}"] = container
        return container

    def delete_pod(self, name: str) -> None:
        del self.cluster.objects["pods", name]
        self.containers.pop(name, None)

    def _execute(self, channels: Channels) -> None:
        container = self.containers.get(channels.pod)
        if container is None or channels.query["container"] != ["server"]:
            channels.fail_to_start("container not found")
            return
        # as if its data folder were mounted at /data
        data = f"{container.root}/data"
        done = container.run([re.sub("^/data", data, word) for word in channels.query["command"]])
        channels.send(1, done.stdout.replace(data.encode(), b"/data"))
        channels.send(2, done.stderr)
        channels.exit_with(done.returncode)

    def _forward(self, channels: Channels) -> None:
        container = self.containers.get(channels.pod)
        if container is None or container.sessions is None or channels.query["ports"] != ["2181"]:
            channels.refuse_connection()
            return
        first = channels.receive()
        if not first.isalpha():
            _carry(channels, first, container.sessions)
            return
        not_allowed = f"{first.decode()} is not executed because it is not in the whitelist.\n"
        channels.send(0, (container.srvr if first == b"srvr" else not_allowed).encode())
        channels.end()


def _carry(channels: Channels, first: bytes, at: HostPort) -> None:
    with socket.create_connection((at.host, at.port)) as server:

        def from_server() -> None:
            with contextlib.suppress(OSError):
                while data := server.recv(65536):
                    channels.send(0, data)
                channels.hang_up()

        threading.Thread(target=from_server, daemon=True).start()
        data = first
        while data:
            server.sendall(data)
            data = channels.receive()
        server.shutdown(socket.SHUT_RDWR)
