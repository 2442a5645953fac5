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
    members = [member for member in drift.hosts if member.host in files]
    wanted_tls = {}
    for member in members:
        if setting := _differing_setting(member, QUORUM_TLS):
            wanted_tls[member.host] = _is_true(setting.wanted)
    if not wanted_tls:
        return (Round(files),)
    wants_tls = any(wanted_tls.values())

    rounds = []
    if hosts := [member.host for member in members if not _accepts_both(member)]:
        rounds.append(_accept_both(hosts, files, wants_tls=wants_tls))
    switch = f"{QUORUM_TLS}={str(wants_tls).lower()}"
    rounds.append(Round(dict.fromkeys(wanted_tls, ()), settings=(switch,)))
    rounds.append(Round(files))
    return tuple(rounds)


def _accept_both(hosts: list[str], files: Mapping[str, tuple[str, ...]], *, wants_tls: bool) -> Round:
    """The round after which these hosts accept connections with and without TLS."""
    accept_both = f"{ACCEPT_BOTH}=true"
    if not wants_tls:
        return Round(dict.fromkeys(hosts, ()), settings=(accept_both,))
    # the files for TLS name the certificates, which a server needs to accept both
    return Round({host: files[host] for host in hosts}, settings=(f"{QUORUM_TLS}=false", accept_both))


def _accepts_both(host: HostDrift) -> bool:
    setting = _differing_setting(host, ACCEPT_BOTH)
    return setting is not None and _is_true(setting.there)


def _differing_setting(host: HostDrift, key: str) -> SettingDrift | None:
    settings = [setting for file in host.files if file.file == ZOO_CFG for setting in file.settings]
    return next((setting for setting in settings if setting.key == key), None)


def _is_true(value: str | None) -> bool:
    return (value or "").strip().lower() == "true"
