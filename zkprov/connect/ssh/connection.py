"""Opens a connection to one sshd as `ssh` does: connect, check the host key, log in."""

from __future__ import annotations

import contextlib
import logging
import os
import shlex
import socket
import subprocess
import sys
import tempfile
import threading
from typing import IO, TYPE_CHECKING

from zkprov.connect.ssh.auth import log_in
from zkprov.connect.ssh.config import BIND_INTERFACE, PROXY_USE_FDPASS, SshTarget
from zkprov.connect.ssh.errors import printable, unreachable
from zkprov.connect.ssh.host_keys import HostKeys
from zkprov.connect.ssh.run_program import last_line
from zkprov.model.cluster.server import HostPort
from zkprov.model.errors import SshObstacle, UnreachableError
from zkprov.model.survey.facts import FactOutcome
from zkprov.system.environment import for_others
from zkprov.system.subprocesses import ends_within
from zkprov.system.waiting import Deadline

if TYPE_CHECKING:
    import paramiko

    from zkprov.connect.ssh.transport import Transport
    from zkprov.connect.ssh.worker import Worker

KEEPALIVE_S = 15
_USER_TIMEOUT_MS = 20_000
_importing = threading.Lock()


def import_paramiko() -> None:
    """Import paramiko without `invoke`, which is needed only for `Match exec`, and takes half of the import's time."""
    with _importing:
        log = logging.getLogger("paramiko")
        if not any(isinstance(handler, logging.NullHandler) for handler in log.handlers):
            # errors are reported as exceptions; without a handler, paramiko's tracebacks would reach the terminal
            log.addHandler(logging.NullHandler())
        if "paramiko" in sys.modules:
            return
        hides_invoke = "invoke" not in sys.modules
        if hides_invoke:
            sys.modules["invoke"] = None  # type: ignore[assignment]
        try:
            import paramiko  # noqa: F401
        finally:
            if hides_invoke:
                del sys.modules["invoke"]


class SshConnection:
    """An open, authenticated connection.

    `users`: the number of questions, tunnels and connections `via` it that use it. Once it is given up, its last user closes it.
    """

    def __init__(
        self, target: SshTarget, transport: paramiko.Transport, carrier: Carrier, via: SshConnection | None
    ) -> None:
        self.target = target
        self.transport = transport
        self._carrier = carrier
        self.via = via
        self.users = 0
        self.given_up = False
        self.workers: dict[str, Worker | None] = {}
        """Command → the worker that it has started; None if the host does not run that command."""
        self.starting_worker = threading.Lock()
        self._opening = threading.Lock()

    @property
    def alive(self) -> bool:
        return not self.given_up and self.transport.is_active()

    def channel(self, to: HostPort | None, deadline: Deadline) -> paramiko.Channel:
        """A channel for a command, or to the endpoint `to`. Raises `ChannelException` if the sshd refuses.

        Only one is opened at a time, because paramiko keeps a single failure reason for all of them.
        """
        import paramiko

        if not self._opening.acquire(timeout=max(0.01, deadline.left_s)):
            raise paramiko.SSHException("Timeout opening channel.")
        try:
            left_s = max(0.01, deadline.left_s)
            if to is None:
                return self.transport.open_session(timeout=left_s)
            return self.transport.open_channel("direct-tcpip", (to.host, to.port), ("127.0.0.1", 0), timeout=left_s)
        finally:
            self._opening.release()

    def answers(self) -> bool:
        """Whether the other end still answers. This takes a second if it does not."""
        import paramiko

        try:
            self.transport.open_session(timeout=1.0).close()
        except paramiko.ChannelException:
            return True
        except (paramiko.SSHException, EOFError, OSError):
            return False
        return True

    def close(self) -> None:
        self.given_up = True
        self._carrier.close()
        self.transport.close()


class Carrier:
    """Carries the bytes of a connection: a TCP socket, a channel of a jump host, or a command."""

    def __init__(
        self,
        sock: socket.socket | paramiko.Channel,
        command: subprocess.Popen[bytes] | None = None,
        stderr: IO[bytes] | None = None,
    ) -> None:
        self.sock = sock
        self._command = command
        self._stderr = stderr

    def close(self) -> None:
        # after a close alone, the thread that reads it would notice only 0.1 s later
        with contextlib.suppress(OSError, EOFError):
            self.sock.shutdown(socket.SHUT_RDWR)
        # closing a channel sends a message over the jump host's connection, which may be gone
        with contextlib.suppress(OSError, EOFError):
            self.sock.close()
        if self._command is not None:
            self._command.terminate()
            if not ends_within(self._command, 1.0):
                self._command.kill()
                self._command.wait()
        if self._stderr is not None:
            self._stderr.close()

    def last_error_line(self) -> str:
        """The last line that the command wrote to stderr."""
        if self._command is None or self._stderr is None:
            return ""
        ends_within(self._command, 0.2)
        with contextlib.suppress(OSError, ValueError):
            self._stderr.seek(0)
            return last_line(self._stderr.read(10_000))
        return ""


def open_connection(
    target: SshTarget, via: SshConnection | None, deadline: Deadline, greeting: list[paramiko.Transport]
) -> SshConnection:
    """Connect and log in. Raises `UnreachableError`.

    `greeting` contains the transport until the login has succeeded or failed.
    """
    import_paramiko()
    from zkprov.connect.ssh.transport import Transport

    carrier = _open_carrier(target, via, deadline)
    transport = None
    try:
        transport = Transport(carrier.sock)
        greeting.append(transport)
        _check_host_key(target, carrier, transport, deadline)
        log_in(transport, target, deadline)
        transport.set_keepalive(KEEPALIVE_S)
        return SshConnection(target, transport, carrier, via)
    except BaseException:
        if transport is not None:
            transport.close()
        carrier.close()
        raise
    finally:
        if transport is not None:
            greeting.remove(transport)


def _open_carrier(target: SshTarget, via: SshConnection | None, deadline: Deadline) -> Carrier:
    if via is not None:
        return _connect_through(target, via, deadline)
    if target.proxy_command:
        return _connect_by_command(target)
    return _connect_directly(target, deadline)


def _connect_directly(target: SshTarget, deadline: Deadline) -> Carrier:
    try:
        entries = socket.getaddrinfo(target.host, target.port, target.family, socket.SOCK_STREAM)
    except (socket.gaierror, UnicodeError) as error:
        why = error.strerror if isinstance(error, socket.gaierror) else error
        raise unreachable(
            target,
            FactOutcome.REFUSED,
            f"the name {target.host} does not resolve: {why}",
            "correct ansible_host, or HostName in ~/.ssh/config",
        ) from None
    source = f" (BindAddress {target.bind_address})" if target.bind_address else ""
    if BIND_INTERFACE in target.unfollowed:
        source = f" (zkprov does not follow {BIND_INTERFACE})"
    timed_out: UnreachableError | None = None
    refused: UnreachableError | None = None
    unbound: UnreachableError | None = None
    for number, (family, kind, protocol, _, address) in enumerate(entries):
        sock = socket.socket(family, kind, protocol)
        try:
            # an address that does not answer must leave time for the next one
            remaining = len(entries) - number
            sock.settimeout(max(0.01, deadline.left_s / remaining))
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, _USER_TIMEOUT_MS)
            if why := _bind(sock, target.bind_address):
                sock.close()
                # this says nothing about the host, so it must not look like a dead one
                unbound = unreachable(target, FactOutcome.DENIED, why, "name an address that this machine has")
                continue
            sock.connect(address)
            return Carrier(sock)
        except TimeoutError:
            sock.close()
            timed_out = unreachable(
                target,
                FactOutcome.TIMEOUT,
                f"no answer from {address[0]} port {target.port}{source}",
                "check that the host is up, and that its port is open",
            )
        except OSError as error:
            sock.close()
            remedy = "check that sshd runs there, on that port; if ufw limits SSH, wait for 30 s"
            refused = unreachable(
                target,
                FactOutcome.REFUSED,
                f"{address[0]} port {target.port}{source}: {error.strerror or error}",
                remedy,
            )
    raise timed_out or refused or unbound or unreachable(target, FactOutcome.REFUSED, f"{target.host} has no address")


def _bind(sock: socket.socket, address: str) -> str:
    """Gives the socket its source address, if there is one. Returns why that has failed, or an empty string."""
    if address:
        try:
            sock.bind((address, 0))
        except OSError as error:
            return f"BindAddress {address}: {error.strerror}"
    return ""


def _connect_through(target: SshTarget, via: SshConnection, deadline: Deadline) -> Carrier:
    import paramiko
    from paramiko.common import OPEN_FAILED_ADMINISTRATIVELY_PROHIBITED

    def jump_host_error(outcome: FactOutcome, what: str, remedy: str = "") -> UnreachableError:
        return unreachable(target, outcome, f"jump host {via.target} {what}", remedy, obstacle=SshObstacle.JUMP_HOST)

    try:
        channel = via.transport.open_channel(
            "direct-tcpip", (target.host, target.port), ("127.0.0.1", 0), timeout=max(0.01, deadline.left_s)
        )
    except paramiko.ChannelException as error:
        if error.code == OPEN_FAILED_ADMINISTRATIVELY_PROHIBITED:
            remedy = "allow them with AllowTcpForwarding and PermitOpen in the jump host's sshd_config"
            raise jump_host_error(FactOutcome.REFUSED, "does not allow connections to it", remedy) from None
        raise jump_host_error(FactOutcome.REFUSED, f"does not reach it: {printable(error.text)}") from None
    except (paramiko.SSHException, EOFError, OSError) as error:
        if deadline.is_over:
            raise jump_host_error(FactOutcome.TIMEOUT, "did not reach it in time") from None
        if isinstance(error, paramiko.SSHException) and via.transport.is_active():
            # if two channels fail at once, paramiko gives only one of them the reason
            raise jump_host_error(FactOutcome.REFUSED, "does not reach it") from None
        reason = printable(str(error)) or "closed"
        raise jump_host_error(FactOutcome.TRUNCATED, f"was lost: {reason}") from None
    return Carrier(channel)


def _connect_by_command(target: SshTarget) -> Carrier:
    if PROXY_USE_FDPASS in target.unfollowed:
        remedy = "use ProxyJump, or a ProxyCommand that relays the data itself"
        raise unreachable(target, FactOutcome.DENIED, f"zkprov does not follow {PROXY_USE_FDPASS}", remedy)
    ours, theirs = socket.socketpair()
    stderr = tempfile.TemporaryFile()  # noqa: SIM115  closed with the connection
    shell = os.environ.get("SHELL") or "/bin/sh"
    try:
        # run by the user's shell, as ssh does; a socket, unlike paramiko's own pipes, shows when the command has ended
        command = subprocess.Popen(
            [shell, "-c", f"exec {target.proxy_command}"],
            stdin=theirs.fileno(),
            stdout=theirs.fileno(),
            stderr=stderr,
            start_new_session=True,
            env=for_others(os.environ),
        )
    except OSError as error:
        ours.close()
        stderr.close()
        raise unreachable(target, FactOutcome.REFUSED, f"ProxyCommand: {shell}: {error.strerror}") from None
    finally:
        theirs.close()
    return Carrier(ours, command, stderr)


def _check_host_key(target: SshTarget, carrier: Carrier, transport: Transport, deadline: Deadline) -> None:
    host_keys = HostKeys(target, deadline)
    options = transport.get_security_options()
    options.key_types = host_keys.in_preferred_order(options.key_types)

    left_s = max(0.01, deadline.left_s)
    transport.banner_timeout = transport.handshake_timeout = transport.auth_timeout = left_s
    done = threading.Event()
    transport.start_client(event=done)
    done.wait(left_s)
    if not done.is_set() or not transport.is_active() or transport.host_key is None:
        raise _greeting_failed(target, carrier, transport, deadline)

    host_keys.check(transport.host_key)


def _greeting_failed(target: SshTarget, carrier: Carrier, transport: Transport, deadline: Deadline) -> UnreachableError:
    from paramiko.ssh_exception import IncompatiblePeer

    error = transport.get_exception()
    proxy_message = carrier.last_error_line()
    proxy_note = f" (ProxyCommand: {proxy_message})" if proxy_message else ""

    if deadline.is_over:
        problem = f"it accepted the connection, but sent no SSH greeting in time{proxy_note}"
        return unreachable(target, FactOutcome.TIMEOUT, problem)
    if isinstance(error, IncompatiblePeer):
        return _incompatible(target, transport, error)
    if transport.remote_version or "Indecipherable" in str(error):
        problem = printable(str(error)) if error and not isinstance(error, EOFError) else "the connection was closed"
        if "Indecipherable" in problem:  # paramiko has no exception class for this
            return unreachable(target, FactOutcome.JUNK, f"not an SSH server: {problem}{proxy_note}")
        return unreachable(target, FactOutcome.TRUNCATED, f"{problem}{proxy_note}")
    if target.proxy_command:
        program = shlex.split(target.proxy_command)[0]
        problem = f"`{program}` of ProxyCommand ended{proxy_note}"
        return unreachable(target, FactOutcome.REFUSED, problem, "run the command manually")
    remedy = "check that it is an sshd, and that MaxStartups allows more connections"
    return unreachable(target, FactOutcome.TRUNCATED, "it closed the connection without an SSH greeting", remedy)


def _incompatible(target: SshTarget, transport: Transport, error: Exception) -> UnreachableError:
    mismatch = transport.mismatch
    if mismatch is None:
        return unreachable(target, FactOutcome.JUNK, f"no common protocol: {printable(str(error))}")
    # such names only announce an extension of the protocol
    allowed = printable(
        ", ".join(name for name in mismatch.theirs if not name.startswith(("ext-info-", "kex-strict-")))
    )
    problem = f"zkprov has none of the {mismatch.option} that its sshd allows: {allowed}"
    remedy = f"add one of these to {mismatch.option} in its sshd_config: {', '.join(mismatch.ours[:3])}"
    return unreachable(target, FactOutcome.JUNK, problem, remedy)
