"""One look at the clients of the ensemble: their sessions on each server, and the znodes of the dependents."""

from __future__ import annotations

from collections.abc import Collection

import msgspec

from zkprov.model.inventory.dependents import Dependent, DependentState


class Connected(msgspec.Struct, frozen=True):
    """A client's session on a server. `host`: the client's address, without its port. `is_secure`: see `ClosedPort`."""

    server: str
    host: str
    timeout_s: float
    is_secure: bool = False

    @property
    def kind(self) -> tuple[str, float]:
        """What stays the same if the client opens another session."""
        return self.host, self.timeout_s


class LeaverClients(msgspec.Struct, frozen=True):
    """What a run has found out about the clients of the servers that it removes.

    `servers`: those of them whose clients it has listed
    `sessions`: id → last connection, for the sessions that have not moved yet; and, without a server, for the others of
        their hosts
    `asked_to_move`: whether it has stopped because no member stays. `resume` then says that the clients are moved.
    `asked_after_hook`: whether the hook that should move them had run before that stop
    """

    servers: tuple[str, ...] = ()
    sessions: dict[int, Connected] = {}
    asked_to_move: bool = False
    asked_after_hook: bool = False


class ClientSurvey(msgspec.Struct, frozen=True):
    """The clients that are connected to each server at one moment.

    `sessions`: id → connection, without zkprov's own sessions.

    `unlisted`: server → why its sessions are unknown
    `unanswered`: the servers that have failed to list all their sessions, and have not refused to
    `one_port`: each server whose list may lack a second port → whether that is the port for TLS
    `systems`: each dependent with its state on one member
    `expired`: server → how many sessions it has expired since its start, if it reports that
    `leader`: the server that expires sessions now; empty if it is unknown
    `own_expired`: how many sessions of this zkprov have expired
    `has_local_sessions`: whether sessions without ephemeral znodes end with their server, and are then not counted
    `longest_session_s`: after this time without a server, every session has expired
    `tick_s`: the longest tickTime
    """

    sessions: dict[int, Connected] = {}
    unlisted: dict[str, str] = {}
    unanswered: frozenset[str] = frozenset()
    one_port: dict[str, bool] = {}
    systems: tuple[tuple[Dependent, DependentState], ...] = ()
    expired: dict[str, int] = {}
    leader: str = ""
    own_expired: int = 0
    has_local_sessions: bool = False
    longest_session_s: float = 40.0
    tick_s: float = 2.0

    def expiry_s(self, timeout_s: float) -> float:
        """After how many seconds without a server a session with this timeout has certainly expired."""
        return timeout_s + 2 * self.tick_s

    def why_incomplete(self, server: str, kinds: Collection[bool] = (False, True)) -> str:
        """Why the server may have clients that `sessions` lacks; empty if it has none. `kinds`: `is_secure` of the ports."""
        lacks_tls = self.one_port.get(server)
        if lacks_tls not in kinds:
            return self.unlisted.get(server, "")
        if server in self.unanswered:
            return "its AdminServer gave no answer"
        if lacks_tls:
            return (
                "for its TLS port, enable the AdminServer, or set zkprov_ca_file, zkprov_cert_file and zkprov_key_file"
            )
        return "for its plain port, enable the AdminServer"

    @property
    def lists_all(self) -> bool:
        """Whether a session that is not in `sessions` is on no server."""
        return not self.unlisted and not self.one_port

    @property
    def unlisted_members(self) -> frozenset[int]:
        """The sessions that hold a znode of a system, but are not in `sessions`."""
        return frozenset(session for _, state in self.systems for session in state.holders) - self.sessions.keys()

    @property
    def has_hidden_members(self) -> bool:
        """Whether a member may be connected where zkprov cannot see it. Only its expiry can show that it is lost."""
        return not self.lists_all and bool(self.unlisted_members)
