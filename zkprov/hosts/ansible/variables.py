"""The variables of a host for playbooks, and the Python for Ansible's modules there."""

from __future__ import annotations

from typing import Any

from zkprov.hosts.ansible.supported_pythons import supported_pythons
from zkprov.hosts.ansible.transport import ProgramRunner
from zkprov.model.errors import NotHealthyError
from zkprov.model.inventory.hosts import PYTHON, InventoryHost
from zkprov.model.release.release import Release
from zkprov.resources import program

LEAST_JAVA = 11
"""The oldest Java with which zkprov installs any release."""
_GIVEN = (
    "address",
    "client_port",
    "quorum_port",
    "election_port",
    "config_dir",
    "config_file",
    "data_dir",
    "data_log_dir",
    "log_dir",
    "install_dir",
    "java",
    "classpath",
    "archive",
    "archive_sha512",
    "unit",
    "user",
    "heap",
    "start_command",
    "stop_command",
    "is_active_command",
)


class Interpreter:
    """Finds the Python for Ansible's modules on one host."""

    def __init__(self, host: InventoryHost, connections: ProgramRunner) -> None:
        self._host = host
        self._connections = connections
        self._found = ""

    def check(self) -> None:
        """Raises `NotHealthyError` if the host has no Python that is new enough for Ansible's modules."""
        known = self._host.access.python if self._host.access else PYTHON
        if self.path(known) != known or known == PYTHON:
            return
        own = self._ask()["own"]
        if tuple(map(int, own.split("."))) < supported_pythons().oldest:
            raise self._none(known, own)

    def path(self, known: str) -> str:
        """The interpreter in the inventory, otherwise one on the host that is new enough."""
        if known != PYTHON or self._found:
            return self._found or known
        answer = self._ask()
        if answer["python"] is None:
            raise self._none(PYTHON, answer["own"])
        self._found = str(answer["python"])
        return self._found

    def _ask(self) -> Any:
        oldest, newest = supported_pythons()
        return self._connections.run(self._host, program("interpreter"), {"minimum": oldest, "newest": newest})

    def _none(self, known: str, own: str) -> NotHealthyError:
        oldest = ".".join(map(str, supported_pythons().oldest))
        return NotHealthyError(
            f"no Python {oldest} or later there, which Ansible needs: {known} is {own}",
            place=self._host.name,
            remedy="install one there (RHEL 8: dnf install python3.11), or name it with ansible_python_interpreter",
        )


def variables_of(host: InventoryHost, control: str, interpreter: Interpreter) -> dict[str, Any]:
    """Variables for playbooks, without secrets. They override those that Ansible itself reads from the inventory."""
    found = {
        **{f"zkprov_{field}": getattr(host, field) for field in _GIVEN},
        "zkprov_releases": {name: {"archive": s.archive, "sha512": s.sha512} for name, s in host.releases.items()},
        "zkprov_control": control,
    }
    if host.release:
        found["zkprov_release"] = host.release
    if release := Release.read(host.release or ""):
        found["zkprov_least_java"] = max(LEAST_JAVA, release.java)
    if host.access:
        # Ansible would search for one, which takes longer than a task
        found["ansible_python_interpreter"] = interpreter.path(host.access.python)
    return found
