"""Servers in containers, as operators set them up: with Docker Compose, or with podman under a systemd unit."""

from __future__ import annotations

import shlex
import shutil
from abc import ABC, abstractmethod
from collections.abc import Sequence
from typing import Any, ClassVar

import yaml

from tests.hosts.archive import LOGBACK
from tests.hosts.machine import Machine
from tests.hosts.operator import BRIEF, DIGEST
from tests.images.build import Kind
from tests.images.layer import Image

HOME = "/srv/zk"
CONTAINER = "zookeeper"
FOLDERS = ("conf", "data", "datalog")
SERVER_UID = 1000
"""The user `zookeeper` in the image."""


class Layout(ABC):
    """The container of one machine. `folders`: those that are mounted from the host."""

    runtime: ClassVar[str]
    definition: ClassVar[str]
    """The operator's file that defines the container."""
    source: ClassVar[str]
    """How zkprov names that file."""
    image_kind: ClassVar[Kind] = "official"

    def __init__(self, machine: Machine, folders: Sequence[str] = FOLDERS) -> None:
        self.machine = machine
        self.folders = folders
        self.environment: dict[str, str] = {}
        self.image = ""
        self._written: dict[str, str] = {}

    @property
    def variables(self) -> dict[str, str]:
        """The inventory's variables for the host."""
        config = {"zkprov_config_dir": f"{HOME}/conf"} if "conf" in self.folders else {}
        return {
            "zkprov_container": CONTAINER,
            "zkprov_container_runtime": self.runtime,
            **config,
            "zkprov_data_dir": f"{HOME}/data",
            "zkprov_data_log_dir": f"{HOME}/datalog",
        }

    @property
    def mounts(self) -> list[str]:
        return [f"{HOME}/{folder}:/{folder}" for folder in self.folders]

    def load(self, image: Image) -> None:
        """Puts an image on the machine, which reaches no registry."""
        copy = self.machine.root / "image.tar"
        shutil.copyfile(image.archive, copy)
        self.machine.shell(f"{self.runtime} load -q -i /image.tar", timeout_s=180)
        copy.unlink()

    def set_up(self, image: Image, number: int, members: Sequence[Machine]) -> None:
        """The image, the folders and the definition; nothing is started."""
        self.environment = self.environment_for(number, members)
        self.load(image)
        for folder in self.folders:
            self.machine.shell(f"install -d -o {SERVER_UID} -g {SERVER_UID} {HOME}/{folder}")
        if "conf" in self.folders:
            # the mount hides the image's file, and without one the server logs at DEBUG
            (self.machine.root / f"{HOME[1:]}/conf/logback.xml").write_text(LOGBACK)
        self.define(image.name)

    def environment_for(self, number: int, members: Sequence[Machine]) -> dict[str, str]:
        lines = [f"server.{n}={member.address}:2888:3888;2181" for n, member in enumerate(members, 1)]
        return {
            "ZOO_MY_ID": str(number),
            "ZOO_SERVERS": " ".join(lines),
            "ZOO_STANDALONE_ENABLED": "false",
            "ZOO_ADMINSERVER_ENABLED": "false",
            "ZOO_INIT_LIMIT": "10",
            "ZOO_SYNC_LIMIT": "5",
            "ZOO_4LW_COMMANDS_WHITELIST": "srvr,mntr,conf,cons,isro",
            "ZOO_CFG_EXTRA": "reconfigEnabled=true quorumListenOnAllIPs=true",
            "JVMFLAGS": f"-Xmx128m {BRIEF} -Dzookeeper.DigestAuthenticationProvider.superDigest=super:{DIGEST}",
        }

    def define(self, image: str = "", **environment: str) -> None:
        """Edits the definition, as an operator does. The container stays as it is."""
        self.image = image or self.image
        self.environment |= environment
        self._write_definition()

    def inspect(self, template: str) -> str:
        """A field of the container; empty if there is no container."""
        command = f"{self.runtime} container inspect --format {shlex.quote(template)} {CONTAINER} 2>/dev/null || true"
        return self.machine.shell(command).strip()

    @property
    def is_running(self) -> bool:
        return self.inspect("{{.State.Running}}") == "true"

    @property
    def is_as_written(self) -> bool:
        """Whether the operator's files still have the operator's text."""
        return all((self.machine.root / path[1:]).read_text() == text for path, text in self._written.items())

    def _write(self, path: str, text: str) -> None:
        self._written[path] = text
        (self.machine.root / path[1:]).write_text(text)

    @abstractmethod
    def _write_definition(self) -> None: ...

    @abstractmethod
    def start(self) -> None:
        """Starts the server without zkprov."""

    @abstractmethod
    def stop(self) -> None: ...


class Compose(Layout):
    """A service with published ports. It depends on another service, which zkprov must never start."""

    runtime = "docker"
    definition = f"{HOME}/compose.yml"
    source = definition
    program = "docker-compose"

    @property
    def variables(self) -> dict[str, str]:
        return super().variables | {"zkprov_compose_file": self.definition, "zkprov_compose_service": "zookeeper"}

    def service(self) -> dict[str, Any]:
        return {
            "image": self.image,
            "container_name": CONTAINER,
            "hostname": self.machine.name,
            "restart": "always",
            "ports": [f"{port}:{port}" for port in (2181, 2888, 3888)],
            "environment": self.environment,
            "volumes": self.mounts,
            "depends_on": ["other"],
        }

    def _write_definition(self) -> None:
        other = {"image": self.image, "container_name": "other", "entrypoint": ["sleep", "infinity"]}
        document = {"services": {"zookeeper": self.service(), "other": other}}
        self._write(self.definition, yaml.safe_dump(document, sort_keys=False, width=1000))

    def start(self) -> None:
        self.machine.shell(f"cd {HOME}; {self.program} -f compose.yml up -d --no-deps zookeeper", timeout_s=120)

    def stop(self) -> None:
        self.machine.shell(f"{self.runtime} stop -t 0 {CONTAINER}")


UNIT = """\
[Unit]
Description=ZooKeeper in podman
After=network-online.target

[Service]
ExecStart=/usr/bin/podman run --rm --replace --name {name} --network host --cgroups=disabled \\
  --env-file {home}/zookeeper.env \\
  {mounts} \\
  {image}
ExecStop=/usr/bin/podman stop --ignore -t 10 {name}
Restart=always

[Install]
WantedBy=multi-user.target
"""


class PodmanUnit(Layout):
    """A unit that makes a new container at every start, in the host's network."""

    runtime = "podman"
    definition = "/etc/systemd/system/zk.service"
    source = "zk.service"

    @property
    def variables(self) -> dict[str, str]:
        return super().variables | {"zkprov_unit": "zk"}

    def _write_definition(self) -> None:
        self._write(f"{HOME}/zookeeper.env", "".join(f"{name}={value}\n" for name, value in self.environment.items()))
        self._write_unit()
        self.machine.shell("systemctl daemon-reload")

    def _write_unit(self) -> None:
        mounts = " ".join(f"-v {mount}" for mount in self.mounts)
        self._write(self.definition, UNIT.format(name=CONTAINER, home=HOME, mounts=mounts, image=self.image))

    def start(self) -> None:
        self.machine.shell("systemctl enable --quiet --now zk")

    def stop(self) -> None:
        self.machine.shell("systemctl stop zk")
