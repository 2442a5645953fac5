"""Gives sudo its password on hosts where it asks for one.

A password is first tried with an empty program. With a wrong password, sudo would take the lines of a real program for
further attempts, and the host could lock the account. For the same reason, a refused password is never sent again.
"""

from __future__ import annotations

import threading
from collections.abc import Callable

from zkprov.connect.ssh.errors import changed, denied_by_sudo
from zkprov.connect.ssh.run_program import PROMPT, CommandOutput, last_line, refusal_without_terminal, suggest_allowing
from zkprov.model.errors import BadInput, UnreachableError
from zkprov.model.inventory.hosts import InventoryHost, SudoPassword

FindPassword = Callable[[InventoryHost], SudoPassword | None]
"""Returns the password for a host, or None if the operator gave none. Raises `BadInput`."""


class SudoLogins:
    """Remembers which hosts have accepted or refused their password. Threads may share it."""

    def __init__(self, find: FindPassword | None) -> None:
        self._find = find
        self._accepted: dict[str, str] = {}
        self._refused: dict[str, UnreachableError] = {}
        self._locks: dict[str, threading.Lock] = {}

    @property
    def in_progress(self) -> bool:
        """Whether a password is being read or tried now. That can take seconds."""
        return any(lock.locked() for lock in tuple(self._locks.values()))

    def accepted(self, host: InventoryHost) -> str | None:
        """The password that the host has accepted, if any. Raises `UnreachableError` if it has refused one."""
        if host.access is None or not host.access.sudo:
            return None
        if host.name in self._refused:
            raise changed(self._refused[host.name])
        return self._accepted.get(host.name)

    def has_refused(self, host: InventoryHost) -> bool:
        return host.name in self._refused

    def forget(self, host: InventoryHost) -> None:
        """The next program starts without a password, because sudo may no longer ask for one."""
        self._accepted.pop(host.name, None)

    def log_in(self, host: InventoryHost, attempt: Callable[[str], CommandOutput]) -> str | None:
        """The password, once sudo has accepted it; None if there is none. Raises `UnreachableError`.

        `attempt`: runs an empty program with a password.
        """
        with self._locks.setdefault(host.name, threading.Lock()):
            if known := self.accepted(host):
                return known
            password = self._password_of(host)
            if password is None:
                return None
            answer = attempt(password.text)
            if answer.is_refused_by_sudo:
                refusal = _refusal(host, answer, password)
                if answer.prompts:
                    self._refused[host.name] = refusal
                raise changed(refusal)
            self._accepted[host.name] = password.text
            return password.text

    def _password_of(self, host: InventoryHost) -> SudoPassword | None:
        try:
            return self._find(host) if self._find else None
        except BadInput as error:
            problem = f"sudo requires a password, which cannot be read: {error.problem}"
            raise denied_by_sudo(host.name, problem, error.next) from None


def _refusal(host: InventoryHost, answer: CommandOutput, password: SudoPassword) -> UnreachableError:
    if answer.prompts > 1:
        problem = f"sudo rejects the password from {password.source}"
        return denied_by_sudo(host.name, problem, f"correct the password in {password.source}")
    message = last_line(answer.error.replace(PROMPT.encode(), b""))
    if refusal := refusal_without_terminal(host, message):
        return refusal
    return denied_by_sudo(host.name, f"sudo refuses: {message or 'it gave no reason'}", suggest_allowing(host))
