"""Logs in with keys, in the order of `ssh`: configured keys that the agent has, its other keys, then files."""

from __future__ import annotations

import base64
import binascii
import contextlib
import os
import socket
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from zkprov.connect.ssh.config import SshTarget
from zkprov.connect.ssh.errors import unreachable
from zkprov.limited_read import check_file, read_bytes
from zkprov.model.errors import UnreachableError
from zkprov.model.limits import KEY_FILE, TooLarge
from zkprov.model.survey.facts import FactOutcome
from zkprov.system.waiting import Deadline

if TYPE_CHECKING:
    import paramiko

_MAGIC = b"openssh-key-v1\x00"
# The files that ssh tries by default. It is normal that some do not exist.
_DEFAULT_FILES = {
    "id_rsa",
    "id_ecdsa",
    "id_ecdsa_sk",
    "id_ed25519",
    "id_ed25519_sk",
    "id_xmss",
    "id_dsa",
    "id_mldsa44_ed25519",
}


class _Keys(NamedTuple):
    """The keys to try with their labels, why others are not tried, and files with a passphrase."""

    offered: list[tuple[str, paramiko.PKey]]
    notes: list[str]
    encrypted: list[str]


def log_in(transport: paramiko.Transport, target: SshTarget, deadline: Deadline) -> None:
    """Raises `UnreachableError` with DENIED, TIMEOUT or TRUNCATED."""
    with _agent_keys(target, deadline) as agent_keys:
        _try_keys(transport, target, deadline, _collect_keys(target, agent_keys))


def _try_keys(transport: paramiko.Transport, target: SshTarget, deadline: Deadline, keys: _Keys) -> None:
    import paramiko

    tried: list[str] = []
    for label, key in keys.offered:
        transport.auth_timeout = max(0.01, deadline.left_s)
        try:
            further_methods = transport.auth_publickey(target.user, key)
        except paramiko.BadAuthenticationType as refusal:
            kinds = ", ".join(refusal.allowed_types)
            remedy = "allow PubkeyAuthentication in its sshd_config"
            raise _denied(target, f"its sshd accepts no keys, only {kinds}", remedy) from None
        except (paramiko.SSHException, EOFError, OSError) as error:
            if deadline.is_over:
                raise unreachable(target, FactOutcome.TIMEOUT, "the login took too long") from None
            if not transport.is_active():
                if not tried:
                    raise unreachable(
                        target, FactOutcome.TRUNCATED, "the connection was lost during the login"
                    ) from None
                raise _denied(
                    target,
                    f"its sshd closed the connection after {len(tried) + 1} keys ({', '.join([*tried, label])})",
                    "name the right key (ansible_ssh_private_key_file), and set IdentitiesOnly yes",
                ) from None
            tried.append(label if isinstance(error, paramiko.AuthenticationException) else f"{label} ({error})")
            continue
        if further_methods:
            raise _denied(target, f"{label} was accepted, but its sshd also requires {' and '.join(further_methods)}")
        return
    raise _no_key_accepted(target, keys, tried)


def _no_key_accepted(target: SshTarget, keys: _Keys, tried: Sequence[str]) -> UnreachableError:
    labels = ", ".join(tried)
    summary = f"none of these keys was accepted: {labels}" if tried else "there is no key to log in with"
    notes = "; ".join([summary, *keys.notes])
    if keys.encrypted:
        return _denied(target, notes, f"ssh-add {keys.encrypted[0]}")
    remedy = (
        f"add the public key to ~{target.user}/.ssh/authorized_keys there, or name another key or user in the inventory"
    )
    return _denied(target, notes, remedy)


def _collect_keys(target: SshTarget, agent: Sequence[paramiko.AgentKey] | None) -> _Keys:
    keys = _Keys(offered=[], notes=[], encrypted=[])
    in_agent = {key.blob: key for key in agent or ()}
    if agent is None and target.agent:
        keys.notes.append(f"no ssh agent answers at {target.agent}")
    from_files: list[tuple[str, paramiko.PKey]] = []
    for file in target.identity_files:
        public = _public_half(file)
        key = in_agent.pop(public, None) if public is not None else None
        if key is not None:
            keys.offered.append((f"{file} (agent)", key))
        elif Path(file).exists():
            loaded = _load_key(file, keys)
            if loaded is not None:
                from_files.append((file, loaded))
        elif Path(file).name not in _DEFAULT_FILES:
            keys.notes.append(f"{file} does not exist")
    if not target.identities_only:
        keys.offered.extend((key.comment or key.get_name(), key) for key in in_agent.values())
    keys.offered.extend(from_files)
    return keys


def _load_key(file: str, keys: _Keys) -> paramiko.PKey | None:
    """The private key in `file`. If it is not usable, the reason is added to `keys`, and the result is None."""
    import paramiko
    from paramiko.pkey import UnknownKeyType

    try:
        status = Path(file).stat()
        if status.st_mode & 0o077 and status.st_uid == os.getuid():
            keys.notes.append(f"{file} can be read by others, so it is not used (chmod 600)")
            return None
        check_file(file, KEY_FILE)
        key: paramiko.PKey = paramiko.PKey.from_path(file)
        return key
    except TooLarge as error:
        keys.notes.append(str(error))
        return None
    except (paramiko.PasswordRequiredException, TypeError):
        pass  # the key has a passphrase
    except OSError as error:
        keys.notes.append(f"{file}: {error.strerror}")
        return None
    except (ValueError, paramiko.SSHException, UnknownKeyType) as error:
        encrypted = "password" in str(error) or "encrypted" in str(error)
        if not encrypted:
            keys.notes.append(f"{file} is not a usable private key")
            return None
    keys.encrypted.append(file)
    keys.notes.append(f"{file} has a passphrase, and no ssh agent has the key")
    return None


def _public_half(file: str) -> bytes | None:
    """The public key of a private key file, from the `.pub` file or the file itself, without the passphrase."""
    try:
        words = read_bytes(f"{file}.pub", KEY_FILE).split()
        return base64.b64decode(words[1], validate=True)
    except (OSError, IndexError, binascii.Error, ValueError, TooLarge):
        pass
    try:
        text = read_bytes(file, KEY_FILE)
        raw = base64.b64decode(b"".join(line for line in text.splitlines() if not line.startswith(b"-----")))
    except (OSError, binascii.Error, ValueError, TooLarge):
        return None
    if not raw.startswith(_MAGIC):
        return None
    rest = raw[len(_MAGIC) :]
    for _ in range(3):  # cipher, key derivation and its options
        length = int.from_bytes(rest[:4], "big")
        rest = rest[4 + length :]
    length = int.from_bytes(rest[4:8], "big")
    return rest[8 : 8 + length] or None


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
        yield agent.get_keys() if answers else None


def _denied(target: SshTarget, problem: str, remedy: str = "") -> UnreachableError:
    return unreachable(target, FactOutcome.DENIED, problem, remedy)
