"""Sends one key or certificate to an sshd. It imports paramiko, so import it only after `import_paramiko`."""

from __future__ import annotations

import threading
from typing import Any

import paramiko
from paramiko.auth_handler import AuthHandler
from paramiko.common import cMSG_USERAUTH_REQUEST
from paramiko.pkey import PublicBlob

from zkprov.connect.ssh.key_format import CERTIFICATE, kind_of
from zkprov.connect.ssh.user_keys import Offer

_Handler: Any = AuthHandler  # the stubs leave out the methods that are needed here


class _OfferedKey(paramiko.PKey):
    """Shows exactly the bytes of the offer. paramiko's own classes would replace an RSA certificate by its key."""

    def __init__(self, offer: Offer) -> None:
        self.public_blob = PublicBlob(kind_of(offer.blob), offer.blob)
        self._signer = offer.signer

    def sign_ssh_data(self, data: bytes, algorithm: str | None = None) -> paramiko.Message:
        return self._signer.sign_ssh_data(data, algorithm and algorithm.removesuffix(CERTIFICATE))


class _AskingFirst(_Handler):  # type: ignore[misc]
    """Signs only if the host accepts the key (RFC 4252, section 7). An agent may ask the operator for each signature."""

    def _parse_service_accept(self, accepted: paramiko.Message) -> None:
        self._accepted = accepted
        kind, blob = self._get_key_type_and_bits(self.private_key)
        question = paramiko.Message()
        question.add_byte(cMSG_USERAUTH_REQUEST)
        has_signature = False
        question.add(self.username, "ssh-connection", "publickey", has_signature)
        question.add(self._finalize_pubkey_algorithm(kind), blob)
        self.transport._send_message(question)

    def _parse_userauth_info_request(self, _: paramiko.Message) -> None:
        """The answer `PK_OK` has the number of that message."""
        super()._parse_service_accept(self._accepted)


def send_offer(transport: paramiko.Transport, user: str, offer: Offer, *, asks_first: bool) -> list[str]:
    """Returns and raises like `Transport.auth_publickey`."""
    if not asks_first:
        return transport.auth_publickey(user, _OfferedKey(offer))
    handler = transport.auth_handler = _AskingFirst(transport)
    answered = threading.Event()
    handler.auth_publickey(user, _OfferedKey(offer), answered)
    return list(handler.wait_for_response(answered))
