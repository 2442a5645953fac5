"""The password for sudo on a host, from the places where Ansible looks for it, and in the same order.

It is read only when a host asks for it, and is kept in memory only.
"""

from __future__ import annotations

import os
import threading

from zkprov.inventory.ansible import configured_become_password, listing
from zkprov.inventory.templated_values import check_not_masked, rendered_secrets
from zkprov.inventory.variable_names import BECOME_PASSWORDS
from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import BECOME_PASSWORD, Inventory, InventoryHost, SudoPassword


class SudoPasswords:
    """The passwords for the hosts of one inventory. Threads may share it; Ansible is asked once for all hosts."""

    def __init__(self, inventory: Inventory) -> None:
        self._inventory = inventory
        self._reading = threading.Lock()
        self._of_hosts: dict[str, SudoPassword] | None = None
        self._configured: str | None = None

    def find(self, host: InventoryHost) -> SudoPassword | None:
        """The host's variable, otherwise `-K`, otherwise Ansible's settings.

        Raises `BadInput`, which does not show a password.
        """
        with self._reading:
            password = self._in_inventory().get(host.found_beside or host.name) or _typed() or self._in_settings()
        if password and any(character in password.text for character in "\r\n\0"):
            raise BadInput(f"{password.source} has a line break", remedy="write the password in one line")
        return password

    def _in_inventory(self) -> dict[str, SudoPassword]:
        if self._of_hosts is None:
            self._of_hosts = _read_variables(self._inventory) if self._inventory.hosts else {}
        return self._of_hosts

    def _in_settings(self) -> SudoPassword | None:
        if self._configured is None:
            self._configured = configured_become_password()
        return SudoPassword(self._configured, "Ansible's settings") if self._configured else None


def _typed() -> SudoPassword | None:
    text = os.environ.get(BECOME_PASSWORD)
    return SudoPassword(text, f"-K or ${BECOME_PASSWORD}") if text else None


def _read_variables(inventory: Inventory) -> dict[str, SudoPassword]:
    """Host → its password, for the hosts that have one of the variables."""
    listed = listing(inventory.path, inventory.ensemble, as_last_read=True)
    asked = {}
    for host in inventory.hosts:
        variables = listed.variables.get(host.name, {})
        if names := [name for name in BECOME_PASSWORDS if variables.get(name) is not None]:
            asked[host.name] = names[-1:]  # the last one counts
    values = rendered_secrets(listed, asked, inventory.path) if asked else {}
    passwords = {}
    for name, (variable,) in asked.items():
        check_not_masked(values[name], f"{inventory.path}: {name}")
        value = values[name][variable]
        if value in (None, ""):
            continue
        if type(value) not in (str, int):
            raise BadInput(f"{variable} is not text", remedy="put it in quotes")
        # `echo … | ansible-vault encrypt_string` adds a line break
        passwords[name] = SudoPassword(str(value).removesuffix("\n"), variable)
    return passwords
