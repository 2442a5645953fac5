"""SASL users and passwords, from the environment, a private file or the inventory.

They are kept in memory only, and never shown.
"""

from __future__ import annotations

import os
from functools import lru_cache
from typing import TYPE_CHECKING

from zkprov.inventory.passwords import SaslPasswords, sasl_passwords
from zkprov.inventory.read import read_password
from zkprov.inventory.validators import PRINCIPAL, SASL_USER
from zkprov.inventory.variable_names import QUORUM_SASL, SASL, SASL_USERS
from zkprov.model.config.jaas import jaas, why_unusable
from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import QUORUM_SASL_PASSWORD, SASL_PASSWORD, Inventory, InventoryHost
from zkprov.model.security.sasl import Sasl

if TYPE_CHECKING:
    from zkprov.connect.kerberos import Kerberos

_ENVIRONMENT = {QUORUM_SASL: QUORUM_SASL_PASSWORD, SASL: SASL_PASSWORD}


def kerberos_of(inventory: Inventory) -> Kerberos | None:
    """zkprov's login by Kerberos; None if the inventory asks for none. Raises `BadInput`."""
    by_server = {host.client: host.kerberos_service for host in inventory.hosts if host.kerberos_service}
    if not by_server:
        return None
    from zkprov.connect.kerberos import Kerberos

    return Kerberos(next(iter(by_server.values())), by_server)


def kerberos_of_option(service: str) -> Kerberos:
    """The same without an inventory."""
    from zkprov.connect.kerberos import Kerberos

    try:
        return Kerberos(str(PRINCIPAL.read(service)))
    except ValueError as error:
        raise BadInput(str(error), place="--kerberos-service", remedy=PRINCIPAL.remedy) from None


def sasl_of(inventory: Inventory) -> Sasl | None:
    """zkprov's SASL user and password for the inventory's servers; None if they need none. Raises `BadInput`."""
    if not any(host.client_sasl for host in inventory.hosts):
        return None
    # equal on all hosts, which was checked when the inventory was read
    return Sasl(inventory.hosts[0].sasl_user, _password(inventory, SASL))


def sasl_of_options(user: str, password_file: str) -> Sasl:
    """zkprov's SASL credentials without an inventory. Raises `BadInput`.

    The password is `$ZKPROV_SASL_PASSWORD`, otherwise the single line of the file.
    """
    try:
        name = str(SASL_USER.read(user))
    except ValueError as error:
        raise BadInput(str(error), place="--sasl-user", remedy=SASL_USER.remedy) from None
    if from_environment := os.environ.get(SASL_PASSWORD):
        password = _check_password(from_environment, SASL_PASSWORD, "$" + SASL_PASSWORD)
    elif password_file:
        password = read_password(password_file, "--sasl-password-file")
    else:
        raise BadInput(
            f"the password of the SASL user {name} is missing",
            place="--sasl-user",
            remedy=f"set {SASL_PASSWORD} in the environment, or name a file of mode 0600 with --sasl-password-file",
        )
    return Sasl(name, password)


def jaas_of(inventory: Inventory, host: InventoryHost) -> str:
    """The JAAS file with all users and passwords for a host's server; empty without SASL. Raises `BadInput`."""
    if not host.has_sasl:
        return ""
    quorum = (host.quorum_sasl_user, _password(inventory, QUORUM_SASL)) if host.quorum_sasl else None
    users: dict[str, str] = {}
    if host.client_sasl:
        users = {**_users(inventory), host.sasl_user: _password(inventory, SASL)}
    return jaas(quorum, users)


def _password(inventory: Inventory, variable: str) -> str:
    environment = _ENVIRONMENT[variable]
    if from_environment := os.environ.get(environment):
        return _check_password(from_environment, environment, "$" + environment)
    if file := inventory.password_files.get(variable):
        return read_password(file, f"{variable}_file")
    if host := inventory.passwords.get(variable):
        password = _read_passwords(inventory.path, host, inventory.digest).by_variable.get(variable, "")
        return _check_password(password, variable, f"{inventory.path}: {host}")
    raise BadInput(
        f"{variable} is not set",
        place=inventory.path,
        remedy=f"set it (vaulted), or set {environment} in the environment, or name a file with {variable}_file",
    )


def _users(inventory: Inventory) -> dict[str, str]:
    host = inventory.passwords.get(SASL_USERS)
    if host is None:
        return {}
    users = _read_passwords(inventory.path, host, inventory.digest).by_user
    place = f"{inventory.path}: {host}"
    return {user: _check_password(password, f"{SASL_USERS}: {user}", place) for user, password in users.items()}


def _check_password(password: str, name: str, place: str) -> str:
    if why := why_unusable(password):
        raise BadInput(f"{name} cannot be used: {why}", place=place, remedy="choose another password")
    return password


@lru_cache(maxsize=4)
def _read_passwords(path: str, host: str, _digest: str) -> SaslPasswords:
    """`_digest` is only a part of the cache key: a changed inventory is read again."""
    return sasl_passwords(path, host)
