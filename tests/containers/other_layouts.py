"""Further programs that start containers, and ensembles as the documentation of the public images sets them up."""

from __future__ import annotations

import os
import shutil
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from tests.containers.layouts import CONTAINER, HOME, Compose, PodmanUnit
from tests.hosts.machine import Machine
from tests.hosts.operator import BRIEF
from tests.support import conda
from tests.support.debian import run
from zkprov.system.user_folders import cache_home

# Later releases of Compose need a newer Docker than Debian's.
NEWER_PROGRAMS = ("docker-compose=2.40", "podman=5")
PODMAN_COMPOSE = "podman-compose==1.5.0"


def newer_programs() -> Path:
    """Raises `Missing`."""
    return conda.installed("containers", NEWER_PROGRAMS)


def podman_compose() -> Path:
    """Its only file, from PyPI. Raises `Missing`."""
    folder = cache_home().with_name("zkprov-tests") / "containers" / PODMAN_COMPOSE
    file = folder / "podman_compose.py"
    if not file.exists():
        install = [sys.executable, "-m", "pip", "install", "--quiet", "--no-deps", f"--target={folder}"]
        run([*install, PODMAN_COMPOSE], dict(os.environ))
    return file


def _copy_program(source: Path, target: Path) -> None:
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(source, target)


class ComposePlugin(Compose):
    """`docker compose`, beside the `docker-compose` of Debian."""

    program = "docker compose"

    def __init__(self, machine: Machine, folders: Sequence[str]) -> None:
        super().__init__(machine, folders)
        plugin = machine.root / "usr/local/lib/docker/cli-plugins/docker-compose"
        _copy_program(newer_programs() / "bin/docker-compose", plugin)


class PodmanCompose(Compose):
    """A newer release takes the place of Debian's, and uses the libraries of that."""

    runtime = "podman"
    program = "podman-compose"

    def __init__(self, machine: Machine, folders: Sequence[str]) -> None:
        super().__init__(machine, folders)
        _copy_program(podman_compose(), machine.root / "usr/lib/python3/dist-packages/podman_compose.py")

    def service(self) -> dict[str, Any]:
        service = super().service() | {"network_mode": "host"}
        del service["ports"], service["hostname"]
        return service


QUADLET = """\
[Container]
ContainerName={name}
Image={image}
Network=host
CgroupsMode=disabled
EnvironmentFile={home}/zookeeper.env
{mounts}

[Service]
Restart=always

[Install]
WantedBy=multi-user.target
"""
GENERATOR = '#!/bin/sh\nPODMAN=/usr/bin/podman exec /usr/libexec/podman/quadlet "$@"\n'


class Quadlet(PodmanUnit):
    """The generator of podman 5 makes the unit. Debian's podman has none."""

    definition = "/etc/containers/systemd/zk.container"

    def __init__(self, machine: Machine, folders: Sequence[str]) -> None:
        super().__init__(machine, folders)
        _copy_program(newer_programs() / "libexec/podman/quadlet", machine.root / "usr/libexec/podman/quadlet")
        machine.shell("mkdir -p /etc/containers/systemd")
        generator = machine.root / "usr/lib/systemd/system-generators/podman-system-generator"
        generator.write_text(GENERATOR)
        generator.chmod(0o755)

    def _write_unit(self) -> None:
        mounts = "\n".join(f"Volume={mount}" for mount in self.mounts)
        self._write(self.definition, QUADLET.format(name=CONTAINER, home=HOME, mounts=mounts, image=self.image))

    def start(self) -> None:
        self.machine.shell("systemctl start zk")


class StaticOfficial(Compose):
    """Only the id and the members are set. So there is no reconfig, and the server answers only `srvr`."""

    def environment_for(self, number: int, members: Sequence[Machine]) -> dict[str, str]:
        lines = [f"server.{n}={address}:2888:3888;2181" for n, address in enumerate(self._addresses(members), 1)]
        return {"ZOO_MY_ID": str(number), "ZOO_SERVERS": " ".join(lines), "JVMFLAGS": f"-Xmx128m {BRIEF}"}

    def _addresses(self, members: Sequence[Machine]) -> list[str]:
        """In a network of its own, a container cannot listen on the address of its host."""
        return ["0.0.0.0" if member is self.machine else member.address for member in members]


class StaticConfluent(StaticOfficial):
    image_kind = "confluent"

    @property
    def mounts(self) -> list[str]:
        return [f"{HOME}/data:/var/lib/zookeeper/data", f"{HOME}/datalog:/var/lib/zookeeper/log"]

    def environment_for(self, number: int, members: Sequence[Machine]) -> dict[str, str]:
        return {
            "ZOOKEEPER_SERVER_ID": str(number),
            "ZOOKEEPER_SERVERS": ";".join(f"{address}:2888:3888" for address in self._addresses(members)),
            "ZOOKEEPER_CLIENT_PORT": "2181",
            "ZOOKEEPER_TICK_TIME": "2000",
        }
