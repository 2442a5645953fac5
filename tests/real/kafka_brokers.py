"""Real Kafka brokers for tests."""

from __future__ import annotations

import contextlib
import socket
import subprocess
from collections.abc import Iterable, Mapping
from pathlib import Path

from tests.real.driver import wait_for
from tests.real.maven_jars import SMALL_JVM, classpath_of
from tests.support.pace import paced
from zkprov.lab.provision import java
from zkprov.model.inventory.hosts import InventoryHost

RELEASE = "3.9.1"
WANTED = (f"org.apache.kafka:kafka_2.13:{RELEASE}", "org.slf4j:slf4j-reload4j:1.7.36")
START_S = 60.0


def classpath() -> str:
    """The jars of Kafka."""
    return classpath_of(f"kafka-{RELEASE}", WANTED)


class KafkaBroker:
    """A broker or a KRaft controller in its own process. A broker is ready some seconds after `start`.

    `settings`: of server.properties; an empty one is left out
    """

    def __init__(self, folder: Path, number: int, port: int, jars: str, **settings: str) -> None:
        self.folder = folder
        self.number = number
        self.port = port
        self.jars = jars
        self.settings: Mapping[str, str] = settings
        self.process: subprocess.Popen[bytes] | None = None
        folder.mkdir()

    def __str__(self) -> str:
        return f"127.0.0.1:{self.port}"

    def start(self, hosts: Iterable[InventoryHost] | str, kraft_cluster: str = "") -> None:
        """`kraft_cluster`: the id with which an empty disk is formatted, as a process in KRaft mode needs it."""
        connect = hosts if isinstance(hosts, str) else ",".join(str(h.client) for h in hosts) + "/kafka"
        settings = {
            "broker.id": str(self.number),
            "listeners": f"PLAINTEXT://127.0.0.1:{self.port}",
            "log.dirs": str(self.folder / "data"),
            "zookeeper.connect": connect,
            "zookeeper.session.timeout.ms": str(round(paced(3000))),
            "controlled.shutdown.max.retries": "1",
            "log.cleaner.enable": "false",
            "num.network.threads": "1",
            "num.io.threads": "2",
            **self.settings,
        }
        properties = self.folder / "server.properties"
        properties.write_text("".join(f"{name}={value}\n" for name, value in settings.items() if value))
        log = self.folder / "log4j.properties"
        log.write_text(
            "log4j.rootLogger=INFO, out\nlog4j.appender.out=org.apache.log4j.ConsoleAppender\n"
            "log4j.appender.out.layout=org.apache.log4j.PatternLayout\n"
            "log4j.appender.out.layout.ConversionPattern=%d %p %m (%c)%n\n"
        )
        flags = (*SMALL_JVM, f"-Dlog4j.configuration=file:{log}")
        if kraft_cluster:
            storage = ["kafka.tools.StorageTool", "format", "--ignore-formatted", "-t", kraft_cluster, "-c"]
            subprocess.run([java(), *flags, "-cp", self.jars, *storage, properties], check=True, capture_output=True)
        with (self.folder / "out").open("ab") as out:
            self.process = subprocess.Popen(
                [java(), *flags, "-cp", self.jars, "kafka.Kafka", str(properties)],
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=out,
            )

    def is_ready(self) -> bool:
        """Whether a broker in ZooKeeper mode has finished its start, the last step of which opens its port.

        Its znode does not show that. It registers earlier, and exits if its session expires in between.
        """
        assert self.process is not None
        assert self.process.poll() is None, f"broker {self.number} has exited:\n{self.log[-4000:]}"
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", self.port)) == 0

    def await_ready(self) -> None:
        wait_for(self.is_ready, START_S, f"broker {self.number} is ready")

    @property
    def log(self) -> str:
        return (self.folder / "out").read_text(errors="replace")

    def stop(self, timeout_s: float = 0.0) -> None:
        """End it, in order if `timeout_s` allows that."""
        if self.process is None:
            return
        if timeout_s:
            self.process.terminate()
            with contextlib.suppress(subprocess.TimeoutExpired):
                self.process.wait(timeout_s)
        self.process.kill()
        self.process.wait()
        self.process = None
