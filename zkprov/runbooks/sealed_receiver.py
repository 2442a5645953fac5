"""Encrypts receivers for the journal, because an address may contain a password or a token.

The key is a file next to the journal. A copy of the journal alone, as in a ticket or a CI artifact, reveals no address.
"""

from __future__ import annotations

import contextlib
import hmac
import os
import tempfile
from pathlib import Path

import msgspec

from zkprov.model.errors import BadInput
from zkprov.notify.receiver import Receiver
from zkprov.stored import migrations

KEY_BYTES = 44


def key_path(journal: Path) -> Path:
    return Path(f"{journal}.key")


def seal(to: Receiver, journal: Path) -> str:
    """The encrypted receiver. Creates the key if there is none. Raises `BadInput` if the key cannot be used."""
    from cryptography.fernet import Fernet

    path = key_path(journal)
    try:
        if not path.exists():
            _create_key(path, Fernet.generate_key())
        return Fernet(_read_key(path)).encrypt(msgspec.json.encode(to)).decode()
    except OSError as error:
        raise BadInput(f"{path} cannot be used: {error.strerror}") from None
    except ValueError:
        raise BadInput(f"{path} is damaged: remove it") from None


def unseal(sealed: str, journal: Path) -> Receiver | None:
    """None if the key is lost or has changed."""
    from cryptography.fernet import Fernet, InvalidToken

    try:
        return msgspec.json.decode(Fernet(_read_key(key_path(journal))).decrypt(sealed), type=Receiver)
    except (OSError, ValueError, InvalidToken, msgspec.MsgspecError):
        return None


def migrated(document: bytes, journal: Path) -> bytes:
    """A stored document that has a receiver, in today's form. Raises `BadInput` as `seal` does, and msgspec's errors."""
    stored = msgspec.json.decode(document, type=migrations.Json)
    today = migrations.with_sealed_receiver(stored, lambda to: seal(msgspec.convert(to, Receiver), journal))
    return document if today == stored else msgspec.json.encode(today)


def fingerprint(to: Receiver, journal: Path) -> str:
    """A short name for the receiver. Without the key, it does not help to guess the address."""
    try:
        key = _read_key(key_path(journal))
    except OSError:
        return "any"
    return hmac.new(key, msgspec.json.encode(to), "sha256").hexdigest()[:12]


def _read_key(path: Path) -> bytes:
    with path.open("rb") as file:
        return file.read(KEY_BYTES)


def _create_key(path: Path, key: bytes) -> None:
    """The file has mode 0600, and appears complete. If another process was faster, its key stays."""
    with tempfile.NamedTemporaryFile(dir=path.parent, prefix=f".{path.name}") as part:
        part.write(key)
        part.flush()
        os.fsync(part.fileno())
        with contextlib.suppress(FileExistsError):
            path.hardlink_to(part.name)
