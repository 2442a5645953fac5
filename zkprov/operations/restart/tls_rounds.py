"""Changes whether servers use TLS with each other, while they serve.

A server with TLS and one without cannot connect, unless `portUnification` lets them accept both. So each
member restarts up to three times: first all accept both, then all change, and at last all accept only the new
kind.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import NamedTuple

from zkprov.model.security.tls_mode import ACCEPT_BOTH, QUORUM_TLS
from zkprov.operations.configure.diff import ZOO_CFG, SettingDrift
from zkprov.operations.configure.plan import Drift, HostDrift


class Round(NamedTuple):
    """One rolling restart. `files`: host → the files that its restart writes. `settings`: lines that replace those in zoo.cfg."""

    files: Mapping[str, tuple[str, ...]]
    settings: tuple[str, ...] = ()


def rounds_of(drift: Drift, files: Mapping[str, tuple[str, ...]]) -> tuple[Round, ...]:
    """The rolling restarts that write `files`: only one, unless servers must change between plain text and TLS."""
    members = [h for h in drift.hosts if h.host in files]
    changing = {h.host: found for h in members if (found := _setting(h, QUORUM_TLS))}
    if not changing:
        return (Round(files),)
    wants_tls = any(_is_true(found.wanted) for found in changing.values())
    accepting = {h.host for h in members if (found := _setting(h, ACCEPT_BOTH)) and _is_true(found.there)}
    closed = [h.host for h in members if h.host not in accepting]
    # the files for TLS name the certificates, which a server needs to accept both
    both = (f"{QUORUM_TLS}=false",) * wants_tls + (f"{ACCEPT_BOTH}=true",)
    first = Round({host: files[host] if wants_tls else () for host in closed}, both)
    second = Round(dict.fromkeys(changing, ()), (f"{QUORUM_TLS}={str(wants_tls).lower()}",))
    return (*((first,) if closed else ()), second, Round(files))


def _setting(host: HostDrift, key: str) -> SettingDrift | None:
    return next((s for f in host.files if f.file == ZOO_CFG for s in f.settings if s.key == key), None)


def _is_true(value: str | None) -> bool:
    return (value or "").strip().lower() == "true"
