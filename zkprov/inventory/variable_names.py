"""Which variables of an inventory zkprov reads, and which of them are secret."""

from __future__ import annotations

import re

from zkprov.inventory.ssh_access import VARIABLES as ACCESS

ZOOKEEPER = re.compile(r"(?i)zookeeper|(?<![a-z])(zk|zoo)(?!prov)")
"""In the name of one of the operator's groups or variables."""
ENSEMBLE = "zkprov_ensemble"
PASSWORD = "zkprov_super_password"  # noqa: S105 — the variable's name
QUORUM_SASL = "zkprov_quorum_sasl_password"
SASL = "zkprov_sasl_password"
SASL_USERS = "zkprov_sasl_users"
BECOME_PASSWORDS = ("ansible_become_password", "ansible_become_pass", "ansible_sudo_pass")
"""The variables with the password for sudo. The last one that is set counts, as in Ansible."""
SECRETS = (PASSWORD, QUORUM_SASL, SASL, SASL_USERS, *BECOME_PASSWORDS)


def is_read(variable: str) -> bool:
    return variable.startswith("zkprov_") or variable in ACCESS or variable in BECOME_PASSWORDS


def may_name_id(variable: str) -> bool:
    """Whether a number in this variable of the operator may be a server's id."""
    if not variable.isidentifier() or variable.lower().startswith(("zkprov_", "ansible_")):
        return False
    return variable.lower().endswith("id") or bool(ZOOKEEPER.search(variable))
