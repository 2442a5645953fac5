"""Logs in with keys and certificates, as `ssh` does."""

from __future__ import annotations

import contextlib
import socket
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING

from zkprov.connect.ssh.config import BIND_INTERFACE, SshTarget
from zkprov.connect.ssh.errors import unreachable
from zkprov.connect.ssh.key_format import CERTIFICATE, kind_of
from zkprov.connect.ssh.user_keys import UserKeys
from zkprov.model.errors import UnreachableError
from zkprov.model.survey.facts import FactOutcome
from zkprov.model.text.shell import shell_command
from zkprov.system.waiting import Deadline

if TYPE_CHECKING:
    import paramiko


def log_in(transport: paramiko.Transport, target: SshTarget, deadline: Deadline) -> None:
    """Raises `UnreachableError` with DENIED, TIMEOUT or TRUNCATED."""
    with _agent_keys(target, deadline) as agent_keys:
        _try_keys(transport, target, deadline, UserKeys(target, agent_keys))


def _try_keys(transport: paramiko.Transport, target: SshTarget, deadline: Deadline, keys: UserKeys) -> None:
    import paramiko

    from zkprov.connect.ssh.key_request import send_offer

    tried: list[str] = []
    accepted: list[str] = []
    for offer in keys.offers:
        label = offer.label
        asks_first = offer.is_in_agent and offer is not keys.offers[-1]
        transport.auth_timeout = max(0.01, deadline.left_s)
        try:
            further_methods = send_offer(transport, target.user, offer, asks_first=asks_first)
        except paramiko.BadAuthenticationType as refusal:
            kinds = ", ".join(refusal.allowed_types)
            remedy = "allow PubkeyAuthentication in its sshd_config"
            raise _denied(target, f"its sshd accepts no keys, only {kinds}", remedy) from None
        except (paramiko.SSHException, EOFError, OSError) as error:
            if deadline.is_over:
                raise unreachable(target, FactOutcome.TIMEOUT, "the login took too long") from None
            if not transport.is_active():
                raise _closed(target, [*accepted, *tried, label]) from None
            tried.append(label if isinstance(error, paramiko.AuthenticationException) else f"{label} ({error})")
            continue
        if not further_methods:
            return
        if "publickey" not in further_methods:
            raise _denied(target, f"{label} was accepted, but its sshd also requires {' and '.join(further_methods)}")
        accepted.append(label)
    if accepted:
        problem = "; ".join([f"its sshd has accepted {', '.join(accepted)}, but requires another key", *keys.notes])
        raise _denied(target, problem, "name that key with IdentityFile, or add it to an ssh agent")
    raise _no_key_accepted(target, keys, tried)


def _closed(target: SshTarget, offered: Sequence[str]) -> UnreachableError:
    if len(offered) == 1:
        return unreachable(target, FactOutcome.TRUNCATED, "the connection was lost during the login")
    problem = f"its sshd closed the connection after {len(offered)} keys ({', '.join(offered)})"
    return _denied(target, problem, "name the right key (ansible_ssh_private_key_file), and set IdentitiesOnly yes")


def _no_key_accepted(target: SshTarget, keys: UserKeys, tried: Sequence[str]) -> UnreachableError:
    labels = ", ".join(tried)
    summary = f"none of these keys was accepted: {labels}" if tried else "there is no key to log in with"
    notes = "; ".join([summary, *keys.notes])
    if target.unfollowed:
        problem = f"{notes}; zkprov does not follow {', '.join(target.unfollowed)}"
        if BIND_INTERFACE in target.unfollowed:
            return _denied(target, problem, "name the address of that interface with BindAddress")
        return _denied(target, problem, "add a key to an ssh agent; for a smart card: ssh-add -s LIBRARY")
    if keys.for_agent:
        return _denied(target, notes, shell_command("ssh-add {}", keys.for_agent[0]))
    if any(kind_of(offer.blob).endswith(CERTIFICATE) for offer in keys.offers):
        return _denied(target, notes, "renew the certificate; ssh-keygen -L shows its users and its end")
    remedy = (
        f"add the public key to ~{target.user}/.ssh/authorized_keys there, or name another key or user in the inventory"
    )
    return _denied(target, notes, remedy)


@contextlib.contextmanager
def _agent_keys(target: SshTarget, deadline: Deadline) -> Iterator[Sequence[paramiko.AgentKey] | None]:
    """The keys of the running agent, which sign over this connection; None if no agent answers."""
    import paramiko
    from paramiko.agent import AgentSSH

    agent = AgentSSH()
    answers = False
    with socket.socket(socket.AF_UNIX, socket.SOCK_STREAM) as sock:
        if target.agent:
            with contextlib.suppress(OSError, EOFError, ValueError, IndexError, paramiko.SSHException):
                sock.settimeout(max(0.01, deadline.left_s))
                sock.connect(target.agent)
                agent._connect(sock)  # type: ignore[attr-defined]  # the stubs leave it out
                answers = True
        for key in agent.get_keys():
            # otherwise the agent would be asked for the key within an RSA certificate
            key.inner_key = None  # type: ignore[attr-defined]
        yield agent.get_keys() if answers else None


def _denied(target: SshTarget, problem: str, remedy: str = "") -> UnreachableError:
    return unreachable(target, FactOutcome.DENIED, problem, remedy)
