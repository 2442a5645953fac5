"""Which JVM flags and settings decide the logins that a server accepts.

The rule itself is in `remote/logins/names.py`, because programs on hosts need it too. It does no I/O.
"""

from __future__ import annotations

from zkprov.remote.logins.names import (
    LOGIN_CONFIG,
    is_login_flag,
    is_login_setting,
    is_plain_value,
    jaas_path,
    login_properties,
    properties_in,
    setting_of,
)

__all__ = [
    "LOGIN_CONFIG",
    "is_login_flag",
    "is_login_setting",
    "is_plain_value",
    "jaas_path",
    "login_properties",
    "properties_in",
    "setting_of",
]
