"""A connection that a host makes, carried here over SSH. It reaches ports that listen only on that host."""

from __future__ import annotations

import contextlib
import socket
import threading
from collections.abc import Callable
from typing import TYPE_CHECKING

from zkprov.connect.ssh.errors import changed, printable, unreachable
from zkprov.model.errors import UnreachableError
from zkprov.model.survey.facts import FactOutcome

if TYPE_CHECKING:
    import paramiko

AT_ONCE = 65536
# Reason codes of an sshd that opens no channel (RFC 4254, 5.1).
_FORBIDDEN = 1
_NOT_CONNECTED = 2


def as_socket(channel: paramiko.Channel, ended: Callable[[], None]) -> socket.socket:
    """Our end of `channel`, as an ordinary socket that the caller closes. `ended` is called once it is over.

    Two threads carry the bytes, because a channel has no descriptor that an event loop could wait for (see
    `run_program.py` on paramiko's pipe).
    """
    ours, theirs = socket.socketpair()
    channel.settimeout(None)

    def there() -> None:
        with contextlib.suppress(OSError, EOFError):
            while data := theirs.recv(AT_ONCE):
                channel.sendall(data)
        with contextlib.suppress(OSError, EOFError):
            channel.close()

    def here() -> None:
        with contextlib.suppress(OSError, EOFError):
            while data := channel.recv(AT_ONCE):
                theirs.sendall(data)
        with contextlib.suppress(OSError):
            theirs.shutdown(socket.SHUT_RDWR)
        sending.join()
        theirs.close()
        ended()

    sending = threading.Thread(target=there, daemon=True, name="zkprov-there")
    sending.start()
    threading.Thread(target=here, daemon=True, name="zkprov-here").start()
    return ours


def not_forwarded(place: str, error: paramiko.ChannelException) -> UnreachableError:
    """Why an sshd opened no connection to a port. REFUSED means only that nothing listens there."""
    if error.code == _FORBIDDEN:
        remedy = "allow it with AllowTcpForwarding and PermitOpen in its sshd_config"
        return unreachable(place, FactOutcome.DENIED, "its sshd does not allow connections to this port", remedy)
    if error.code == _NOT_CONNECTED:
        return unreachable(place, FactOutcome.REFUSED, "connection refused")
    return unreachable(place, FactOutcome.TRUNCATED, f"not forwarded: {printable(error.text)}", "try again")


def host_unreachable(problem: UnreachableError) -> UnreachableError:
    """The problem of the host itself. It is never REFUSED, because the port may have a listener."""
    return changed(problem, outcome=FactOutcome.TRUNCATED) if problem.outcome == FactOutcome.REFUSED else problem
