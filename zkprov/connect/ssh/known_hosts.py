"""Looks up host keys in the files that `ssh` uses.

No key is ever added to them, because a person must compare it first.
"""

from __future__ import annotations

import base64
import binascii
import hashlib
import hmac
import re
from collections import defaultdict
from collections.abc import Iterator, Sequence
from fnmatch import fnmatchcase

import msgspec

from zkprov.limited_read import read_text
from zkprov.model.limits import KNOWN_HOSTS
from zkprov.model.text.shell import shell_command

_HASHED = "|1|"


class KnownKey(msgspec.Struct, frozen=True):
    """One key that a file has for a host. `kind`: such as `ssh-rsa`. `place`: `file:line`."""

    kind: str
    key: bytes
    place: str


class KnownHost(msgspec.Struct, frozen=True):
    """`authorities`: `@cert-authority` lines that would apply, but that zkprov does not follow."""

    names: tuple[str, ...]
    files: tuple[str, ...]
    keys: tuple[KnownKey, ...] = ()
    revoked: tuple[KnownKey, ...] = ()
    authorities: tuple[KnownKey, ...] = ()

    def refusal(self, kind: str, key: bytes, at: str) -> tuple[str, str] | None:
        """Why a host that shows this key is refused, and what to do; None if the key is known."""
        shown = f"{kind} {fingerprint(key)}"
        revoked = next((k for k in self.revoked if k.key == key), None)
        if revoked is not None:
            return f"its host key ({shown}) is revoked: {revoked.place}", "do not log in; give the host a new key"
        if any(k.key == key for k in self.keys):
            return None
        file = next((f for f in self.files if f != "/dev/null"), "~/.ssh/known_hosts")
        show = shell_command("ssh-keygen -lf /etc/ssh/ssh_host_{}_key.pub", short(kind))
        compare = f"compare it with `{show}` on the host"
        add = f"then add what `{_scan_command(self.names[0])}` prints to {file}"
        other = next((k for k in self.keys if k.kind == kind), None)
        if other is not None:
            what = f"its host key has changed: it is {shown}, and {other.place} has {fingerprint(other.key)}"
            remove = shell_command("ssh-keygen -f {} -R {}", other.place.rpartition(":")[0], self.names[0])
            return what, f"another machine may answer at {at}; {compare}; if it is the same, `{remove}`, {add}"
        if self.keys:
            kinds = ", ".join(dict.fromkeys(k.kind for k in self.keys))
            what = f"its host key ({shown}) is unknown: {self.keys[0].place} has only keys of another type ({kinds})"
        elif self.authorities:
            line = self.authorities[0].place
            what = f"its host key ({shown}) is unknown, and zkprov does not support @cert-authority ({line})"
        else:
            what = f"its host key ({shown}) is unknown for {self.names[0]} in {' and '.join(self.files) or 'all files'}"
        return what, f"{compare}; {add}"


def known_host(name: str, port: int, files: Sequence[str], *, alias: bool = False) -> KnownHost:
    """What `files` say about a host. Files that cannot be read are skipped. `alias`: `name` is a HostKeyAlias."""
    plain = name.lower()
    names = (plain,) if alias or port == 22 else (f"[{plain}]:{port}", plain)
    found = defaultdict[str, list[KnownKey]](list)
    for file in files:
        for marker, patterns, key in _lines(file):
            first = _matches(patterns, names[0])
            if first or _matches(patterns, names[-1]):
                special = marker in ("@revoked", "@cert-authority")
                found[marker if special else "" if first else "without port"].append(key)
    keys = found[""]
    authorities = found["@cert-authority"]
    # like ssh, use a key without the port only if no key is known with it
    usable = tuple(keys or found["without port"])
    return KnownHost(names, tuple(files), usable, tuple(found["@revoked"]), () if keys else tuple(authorities))


def fingerprint(key: bytes) -> str:
    """The fingerprint as `ssh-keygen -l` prints it."""
    return "SHA256:" + base64.b64encode(hashlib.sha256(key).digest()).decode().rstrip("=")


def short(kind: str) -> str:
    """`ed25519` from `ssh-ed25519`, as in the names of sshd's key files."""
    return "ecdsa" if kind.startswith("ecdsa") else "rsa" if "rsa" in kind else kind.removeprefix("ssh-")


def _scan_command(name: str) -> str:
    match = re.fullmatch(r"\[(.+)\]:(\d+)", name)
    if match:
        return shell_command("ssh-keyscan -p {} {}", match[2], match[1])
    return shell_command("ssh-keyscan {}", name)


def _lines(file: str) -> Iterator[tuple[str, str, KnownKey]]:
    try:
        text = read_text(file, KNOWN_HOSTS, pipe=True, errors="replace")
    except (OSError, ValueError):
        return
    for number, line in enumerate(text.splitlines(), start=1):
        words = line.split()
        marker = words.pop(0) if words and words[0].startswith("@") else ""
        if len(words) < 3 or words[0].startswith("#"):
            continue
        try:
            blob = base64.b64decode(words[2], validate=True)
        except (binascii.Error, ValueError):
            continue
        yield marker, words[0], KnownKey(words[1], blob, f"{file}:{number}")


def _matches(patterns: str, name: str) -> bool:
    found = False
    for pattern in patterns.split(","):
        if pattern.startswith(_HASHED):
            found = found or _is_hash_of(pattern, name)
        elif pattern.startswith("!"):
            if _wild(pattern[1:], name):
                return False
        else:
            found = found or _wild(pattern, name)
    return found


def _wild(pattern: str, name: str) -> bool:
    pattern = pattern.lower()
    if "*" not in pattern and "?" not in pattern:
        return pattern == name
    # fnmatch would take the bracket of [host]:port for the beginning of a set of letters
    return fnmatchcase(name, pattern.replace("[", "[[]"))


def _is_hash_of(hashed: str, name: str) -> bool:
    salt, _, digest = hashed.removeprefix(_HASHED).partition("|")
    try:
        given = base64.b64decode(digest)
        return hmac.compare_digest(hmac.digest(base64.b64decode(salt), name.encode(), "sha1"), given)
    except (binascii.Error, ValueError):
        return False
