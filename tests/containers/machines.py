"""Test machines with Docker, Compose and podman. Each has daemons, sockets and storage of its own."""

from __future__ import annotations

from pathlib import Path

from tests.hosts.machines import Machine, Machines

PACKAGES = (
    *("podman", "crun", "runc", "netavark", "aardvark-dns", "docker.io", "docker-compose", "podman-compose"),
    *("containernetworking-plugins", "iptables", "catatonit"),
)
# A test machine has no control groups to give away, and podman's overlay storage does not work in it.
PODMAN_FILES = {
    "storage.conf": '[storage]\ndriver="vfs"\nrunroot="/run/containers/storage"\ngraphroot="/var/lib/containers/storage"\n',
    "containers.conf": '[containers]\nkeyring=false\ncgroups="disabled"\n',
}


class ContainerMachines(Machines):
    def __init__(self, folder: Path, count: int) -> None:
        super().__init__(folder, count, packages=PACKAGES)

    def _prepare(self, machine: Machine) -> None:
        machine.allow_containers()
        for name, text in PODMAN_FILES.items():
            (machine.root / "etc/containers" / name).write_text(text)
