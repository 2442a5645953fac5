"""Calls ZooKeeper's `reconfig` for one server at a time.

`from_config` prevents conflicting changes. If the outcome is unknown, the result says so: the next
leader may still apply the change of a client that was killed (measured). A new configuration takes
effect with the next real write, not with `sync`.
"""

from __future__ import annotations

import threading
from enum import StrEnum
from typing import TYPE_CHECKING

import msgspec

from zkprov.debug_log import Exchange, Shown
from zkprov.ensemble.lock import lost_connection_errors, request_errors
from zkprov.model.cluster.members import Members, Seat
from zkprov.model.cluster.server import Server
from zkprov.system.clock import SYSTEM_CLOCK, Clock

if TYPE_CHECKING:
    from kazoo.client import KazooClient

NEVER_A_VERSION = 1
"""No configuration has this version: it is 0, or the zxid of a reconfig, which is at least 2^32."""


ASKED_S = 15.0
"""Time limit for an answer about rights. A busy ensemble that answers late has not refused anything."""


class Answer(StrEnum):
    APPLIED = "applied"
    REFUSED = "refused"
    UNKNOWN = "unknown"  # connection lost, or no answer: read every server to find out (R9)


class Outcome(msgspec.Struct, frozen=True):
    """ZooKeeper's answer. `why` names its error."""

    answer: Answer
    why: str = ""


REFUSALS = {
    "BadVersionError": "the configuration has changed since it was checked",
    "NewConfigNoQuorumError": "no quorum of the new configuration is connected and in sync",
    "ReconfigInProcessError": "another reconfig is in progress",
    "NoAuthError": "no right to reconfig: zkprov is not the super user, and the ACL of /zookeeper/config does not allow it",
    "BadArgumentsError": "ZooKeeper rejects the arguments (a duplicate address, all members removed, or groups)",
    "UnimplementedError": "the server runs standalone, or does not support reconfig",
    "AuthFailedError": "authentication failed",
    "ReconfigDisabledError": "reconfigEnabled is false",
}
NO_RIGHT, DISABLED, NOT_AUTHENTICATED = (
    REFUSALS[name] for name in ("NoAuthError", "ReconfigDisabledError", "AuthFailedError")
)


def join(
    client: KazooClient,
    want: Server,
    live: Members,
    *,
    seat: Seat | None = None,
    patience_s: float = 30.0,
    stop: threading.Event | None = None,
    clock: Clock = SYSTEM_CLOCK,
) -> Outcome:
    """Add `want`, or change its role, address or `seat`. The reconfig is valid only from the version of `live` (R3).

    If there is no answer within `patience_s` seconds, or if `stop` is set, the outcome is unknown. The request is never
    sent twice.
    """
    if live.hierarchical or want.client is None:
        return replace(client, live, live.with_server(want, seat), want.id, patience_s, stop, clock)
    return _ask(client, (want.line, None, None), live.version, patience_s, stop, clock)


def leave(
    client: KazooClient,
    server_id: int,
    live: Members,
    *,
    stop: threading.Event | None = None,
    clock: Clock = SYSTEM_CLOCK,
) -> Outcome:
    """Remove a server from the configuration. See `join`."""
    if live.hierarchical:
        return replace(client, live, live.without(server_id), server_id, stop=stop, clock=clock)
    return _ask(client, (None, str(server_id), None), live.version, 30.0, stop, clock)


def replace(
    client: KazooClient,
    before: Members,
    after: Members,
    about: int,
    patience_s: float = 30.0,
    stop: threading.Event | None = None,
    clock: Clock = SYSTEM_CLOCK,
) -> Outcome:
    """Send a complete configuration.

    ZooKeeper refuses incremental changes of a configuration with groups, and of a server without a client part (its
    error mentions "3 ports"). Only the server `about`, its group and its weight may differ from `before` (R3).
    """
    changed = sorted(i for i in before.ids | after.ids if before.get(i) != after.get(i))
    if before.without(about) != after.without(about).at_version(before.version):
        raise ValueError(f"more or less than one server would change: {changed}")
    if before.same_list(after):
        raise ValueError(f"nothing would change for {about}")
    return _ask(client, (None, None, "\n".join(after.lines)), before.version, patience_s, stop, clock)


def why_no_reconfig(client: KazooClient, server: Server, clock: Clock = SYSTEM_CLOCK) -> str:
    """Why ZooKeeper would refuse any reconfig; empty if it would not. Nothing is changed.

    Two requests that must fail show this: a reconfig, and a write to /zookeeper/config, both from an impossible
    version. ACLs are checked before versions.
    """
    ways = (None, None, server.line) if server.client is None else (server.line, None, None)
    said = _ask(client, ways, NEVER_A_VERSION, ASKED_S, None, clock)
    if said.answer is Answer.REFUSED and REFUSALS["BadVersionError"] not in said.why:
        return said.why
    return why_no_right(client)


def why_no_right(client: KazooClient) -> str:
    """Why this client may not write the configuration, whether reconfig is enabled or not; empty if it may."""
    from kazoo.exceptions import BadVersionError, NoAuthError

    try:
        client.set_async("/zookeeper/config", b"", version=0x7FFFFFFF).get(timeout=ASKED_S)
    except BadVersionError:
        return ""
    except NoAuthError:
        return NO_RIGHT
    except request_errors() as error:
        return f"cannot check the right to reconfig: {type(error).__name__}"
    return "cannot check the right to reconfig"


def _ask(
    client: KazooClient,
    ways: tuple[str | None, str | None, str | None],
    from_config: int,
    patience_s: float,
    stop: threading.Event | None,
    clock: Clock,
) -> Outcome:
    """`ways`: joining, leaving, or the complete configuration; only one of them is set."""
    joining, leaving, complete = ways
    change = f"joining {joining}" if joining else f"leaving {leaving}" if leaving else f"to {complete}"
    is_test = from_config == NEVER_A_VERSION
    question = (
        "test of rights: a reconfig that must fail" if is_test else f"reconfig from config {from_config:x} {change}"
    )
    with Exchange("leader", question, Shown.ALWAYS if is_test else Shown.TWICE) as logged:
        outcome = _send(client, ways, from_config, patience_s, stop, clock)
        logged.answer(outcome.answer, outcome.why)
    return outcome


def _send(
    client: KazooClient,
    ways: tuple[str | None, str | None, str | None],
    from_config: int,
    patience_s: float,
    stop: threading.Event | None,
    clock: Clock,
) -> Outcome:
    from kazoo.exceptions import KazooException

    if from_config <= 0:
        raise ValueError("a reconfig needs a known version")
    try:
        reply = client.reconfig_async(*ways, from_config)
        deadline = clock.monotonic() + patience_s
        while not reply.ready():
            if clock.monotonic() > deadline or (stop is not None and stop.is_set()):
                return Outcome(Answer.UNKNOWN, "no answer yet")
            reply.wait(0.02)
        reply.get(block=False)
    except lost_connection_errors() as error:
        return Outcome(Answer.UNKNOWN, type(error).__name__)
    except KazooException as error:
        name = type(error).__name__
        return Outcome(Answer.REFUSED, f"{REFUSALS.get(name, 'ZooKeeper refused')} ({name})")
    except RuntimeError as error:
        # kazoo has no class for the code -123, and reports only its number
        disabled = "-123" in str(error)
        return Outcome(Answer.REFUSED, "reconfigEnabled is false" if disabled else f"ZooKeeper refused: {error}")
    return Outcome(Answer.APPLIED)
