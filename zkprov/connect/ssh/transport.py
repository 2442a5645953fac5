"""paramiko's transport, adapted to hardened hosts. It imports paramiko, so import it only after `import_paramiko`."""

from __future__ import annotations

import socket
from typing import Any, NamedTuple

import paramiko

_Transport: Any = paramiko.Transport  # the stubs leave out the methods that are needed here
_CURVE = "curve25519-sha256"
_CURVE_IN_PARAMIKO = "curve25519-sha256@libssh.org"
"""The former name of the same key exchange (RFC 8731)."""


class Algorithms(NamedTuple):
    """The algorithms of one kind on both sides. `option`: their keyword in sshd_config."""

    option: str
    ours: tuple[str, ...]
    theirs: list[str]


class Transport(_Transport):  # type: ignore[misc]
    """`mismatch`: the first kind of algorithms of which both sides have none in common."""

    def __init__(self, sock: socket.socket | paramiko.Channel) -> None:
        super().__init__(sock)
        self.mismatch: Algorithms | None = None
        exchanges = _Transport._kex_info
        if _CURVE_IN_PARAMIKO in exchanges and _CURVE not in exchanges:
            self._kex_info = {**exchanges, _CURVE: exchanges[_CURVE_IN_PARAMIKO]}
            self.get_security_options().kex += (_CURVE,)

    def _really_parse_kex_init(self, *arguments: Any, **options: Any) -> Any:
        offer = super()._really_parse_kex_init(*arguments, **options)
        kinds = (
            Algorithms("KexAlgorithms", self.preferred_kex, offer["kex_algo_list"]),
            Algorithms("HostKeyAlgorithms", self.preferred_keys, offer["server_key_algo_list"]),
            Algorithms("Ciphers", self.preferred_ciphers, offer["client_encrypt_algo_list"]),
            Algorithms("MACs", self.preferred_macs, offer["client_mac_algo_list"]),
        )
        self.mismatch = next((kind for kind in kinds if set(kind.ours).isdisjoint(kind.theirs)), None)
        return offer
