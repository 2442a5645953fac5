"""Two standalone JobManagers of Flink, from Maven Central, which elect their leader in ZooKeeper. They run no job."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from pathlib import Path

import yaml

from tests.dependents.system import MEMBERS, System, ask_http, connect_string
from tests.real.driver import client
from tests.real.maven_jars import SMALL_JVM, listed_classpath
from zkprov.lab.provision import java
from zkprov.model.inventory.hosts import InventoryHost

MAIN = "org.apache.flink.runtime.entrypoint.StandaloneSessionClusterEntrypoint"
LATCH = "/flink/default/leader/latch"


class Flink(System):
    """The first JobManager follows the server lines, which is Flink's default. The second keeps its connect string."""

    preset = "flink"

    def prepare(self, ports: Iterator[int]) -> None:
        self._jars = listed_classpath(Path(__file__).with_name("flink_jars.txt"))
        self._ports = {member: (next(ports), next(ports), next(ports)) for member in MEMBERS}
        self._servers: dict[int, Sequence[InventoryHost]] = {}
        self._znodes: dict[int, str] = {}

    def name_of(self, member: int) -> str:
        return self._znodes.get(member, f"JobManager {member}")

    def name_of_client(self, member: int) -> str:
        return "flink (127.0.0.1)"

    def launch(self, member: int, servers: Sequence[InventoryHost]) -> None:
        folder = self.folder / f"manager{member}"
        folder.mkdir(exist_ok=True)
        rest_port, rpc_port, blob_port = self._ports[member]
        settings = {
            "high-availability.type": "zookeeper",
            "high-availability.storageDir": (self.folder / "storage").as_uri(),
            "high-availability.jobmanager.port": rpc_port,
            "high-availability.zookeeper.quorum": connect_string(servers),
            "high-availability.zookeeper.client.session-timeout": f"{self.session_s} s",
            "high-availability.zookeeper.client.ensemble-tracker": member == 1,
            "jobmanager.rpc.address": "127.0.0.1",
            "jobmanager.bind-host": "127.0.0.1",
            "rest.address": "127.0.0.1",
            "rest.bind-address": "127.0.0.1",
            "rest.port": rest_port,
            "blob.server.port": blob_port,
        }
        (folder / "config.yaml").write_text(yaml.safe_dump(settings))
        self._servers[member] = servers
        flags = (*SMALL_JVM, f"-Djava.io.tmpdir={folder}")
        self.spawn(member, [java(), *flags, "-cp", self._jars, MAIN, "--configDir", str(folder)])

    def is_up(self, member: int) -> bool:
        with client(*self._servers[member]) as session:
            znodes = session.get_children(LATCH) if session.exists(LATCH) else []
        for znode in set(znodes) - set(self._znodes.values()):
            self._znodes[member] = znode
        return member in self._znodes

    def works(self) -> bool:
        """Whether both reach the leader, whose address is in ZooKeeper."""
        return all(ask_http(self._ports[member][0], "/overview") for member in MEMBERS)
