"""Reads the passwords in an inventory's variables. Ansible is asked each time, and they are never stored."""

from __future__ import annotations

from typing import Any, NamedTuple

from zkprov.inventory.ansible import VAULTED, UncachedAnswer, decrypt
from zkprov.inventory.templated_values import check_not_masked, holds_template, rendered_secrets, without_final_breaks
from zkprov.inventory.variable_names import PASSWORD, QUORUM_SASL, SASL, SASL_USERS, SECRETS
from zkprov.model.errors import BadInput


class SaslPasswords(NamedTuple):
    """The SASL passwords of one host. `by_user`: those in `zkprov_sasl_users`."""

    by_variable: dict[str, str]
    by_user: dict[str, str]


def password(path: str, host: str) -> str | None:
    """`zkprov_super_password` of one host."""
    secrets = _HostSecrets(path, host)
    return secrets.password(PASSWORD, secrets.values.get(PASSWORD))


def sasl_passwords(path: str, host: str) -> SaslPasswords:
    secrets = _HostSecrets(path, host)
    by_variable = {}
    for variable in (QUORUM_SASL, SASL):
        if text := secrets.password(variable, secrets.values.get(variable)):
            by_variable[variable] = text

    by_user = {}
    users = secrets.render(SASL_USERS, secrets.values.get(SASL_USERS))
    if isinstance(users, dict):
        for user, value in users.items():
            if text := secrets.password(f"{SASL_USERS}: {user}", value):
                by_user[str(user)] = text
    return SaslPasswords(by_variable, by_user)


class _HostSecrets:
    """One host's variables, as Ansible has just reported them."""

    def __init__(self, path: str, host: str) -> None:
        self._path = path
        self._host = host
        self._answer = UncachedAnswer(path, host)
        self.values = self._answer.variables_of(host)

    def render(self, variable: str, value: Any) -> Any:
        if not holds_template(value):
            return value
        rendered = rendered_secrets(self._answer.without_secrets(), {self._host: [variable]}, self._path)
        return without_final_breaks(rendered[self._host][variable], value)

    def password(self, name: str, value: Any) -> str | None:
        """`value` as one line of text, never empty; None if it is not set.

        Raises `BadInput`, whose text does not contain the value.
        """
        if isinstance(value, dict) and isinstance(value.get(VAULTED), str):
            value = decrypt(value[VAULTED], self._path)
        if name in SECRETS:
            value = self.render(name, value)
        if value is None:
            return None
        if not isinstance(value, str) or not value.isprintable() or not value or "{{" in value:
            remedy = "write one line of text, which may be vaulted"
            # INI files and YAML turn a password of digits into a number
            what = "a number, not a password: put it in quotes" if type(value) in (int, float) else "not a password"
            raise BadInput(f"{name} is {what}", place=f"{self._path}: {self._host}", remedy=remedy)
        check_not_masked({name: value}, f"{self._path}: {self._host}")
        return value
