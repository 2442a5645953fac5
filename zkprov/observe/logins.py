"""Finds out which logins a running server accepts, also without credentials.

A SASL request with an empty token tells the mechanisms apart (`ZooKeeperServer.processSasl`). A server without SASL
answers without a token. With DIGEST-MD5, it sends its challenge. With Kerberos, it rejects the token and closes the
connection, unless `allowSaslFailedClients` makes it answer like a server without SASL.
"""

from __future__ import annotations

import contextlib
import struct

from kazoo.protocol import serialization as wire

from zkprov.connect.dial import Dialer, QuestionFailed
from zkprov.connect.digest_md5 import NOT_KNOWN
from zkprov.connect.keyring import NO_KEYS
from zkprov.model.cluster.server import HostPort
from zkprov.model.host.logins import AcceptedLogins, Mechanism
from zkprov.model.survey.facts import FactOutcome
from zkprov.observe.session import Session, ZooKeeperError
from zkprov.observe.sessions import Sessions


class _Probe(Session):
    async def mechanism(self) -> Mechanism:
        try:
            challenge, _ = wire.SASL.deserialize(await self._call(wire.SASL(b"")), 0)
        except ZooKeeperError as error:
            if error.code not in NOT_KNOWN:
                raise
            return Mechanism.KERBEROS
        except QuestionFailed as reason:
            if reason.outcome is not FactOutcome.TRUNCATED:
                raise
            return Mechanism.KERBEROS  # older releases close the connection without an answer
        except (struct.error, ValueError, IndexError):
            raise QuestionFailed(FactOutcome.JUNK, "its answer to a SASL request is invalid") from None
        return Mechanism.DIGEST_MD5 if challenge else Mechanism.NONE


async def accepted_logins(sessions: Sessions, at: HostPort, dialer: Dialer, timeout_s: float) -> AcceptedLogins:
    """Raises `QuestionFailed`, also if the server refuses zkprov's credentials. Call it on the loop's thread only."""
    own = await sessions.open_another(at, dialer)
    await own.close()

    probe = await sessions.open_separate(_Probe, at, NO_KEYS, timeout_s)
    try:
        mechanism = await probe.mechanism()
    finally:
        probe.cut()
    # the server closes only the connection, and a session that expires would look like a lost client
    probe.was_closed = False
    with contextlib.suppress(QuestionFailed):
        await sessions.close_cut(at, dialer)
    return AcceptedLogins(mechanism, accepts_zkprov=own.is_logged_in)
