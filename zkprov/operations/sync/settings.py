"""Decides which members get new files in a sync."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import NamedTuple

import msgspec

from zkprov.checks.blocker import Blocker
from zkprov.checks.cluster.likeness import EQUAL
from zkprov.checks.security.weakening import ProtectionChange
from zkprov.checks.topology.topology import Topology
from zkprov.model.config.zoo_cfg import OF_VOTERS
from zkprov.model.host.jvm import MAX_BUFFER
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.operations.configure.diff import JAAS, RELEASE, STORES, ZOO_CFG, FileDrift
from zkprov.operations.configure.differences import differences_in
from zkprov.operations.configure.plan import Drift, HostDrift, files_to_write, remaining_differences
from zkprov.operations.restart.cut_off import refuse_cut_off
from zkprov.operations.restart.member_change import member_changes, protection_changes
from zkprov.operations.restart.security_rounds import Round, rounds_of
from zkprov.operations.sync.comparison import Comparison
from zkprov.operations.sync.traits import COMMAND
from zkprov.plan.difference import Difference

_ABOUT_SECURITY = re.compile(
    r"(ssl|secureClient|portUnification|quorum\.auth|authProvider|enforce\.auth|fips-mode|skipACL).*|.*\.super\w+"
)
"""The settings for TLS, SASL and the super user."""
_ALSO_EQUAL = (*EQUAL, MAX_BUFFER.rstrip("="))


class NewFiles(NamedTuple):
    """The files that restarts must write."""

    rounds: tuple[Round, ...] = ()
    differences: tuple[Difference, ...] = ()
    protections: Mapping[str, ProtectionChange] = {}
    remaining: tuple[str, ...] = ()
    """The differences that no restart corrects, a line for each host."""
    changes_security: bool = False
    """Whether TLS or SASL changes. A new server cannot join before all members have that change."""


def new_files(topology: Topology, drift: Drift, comparison: Comparison, *, with_leavers: bool) -> NewFiles | Blocker:
    """The files for the members in `drift`.

    `with_leavers`: whether the members that leave are still there during the restarts. Even then, such a member
    gets new files only if it would otherwise not fit to the others.
    """
    leaving = {member.host.name for member in comparison.leaving}
    needed = [host for host in drift.hosts if host.host not in leaving or (with_leavers and _must_be_equal(host))]
    listed = {member.host.name: member.host for member in comparison.members}
    hosts = [_to_correct(host, listed[host.host], keeps_release=comparison.release is None) for host in needed]
    drift = msgspec.structs.replace(drift, hosts=tuple(hosts))

    files = files_to_write(drift, again=COMMAND)
    if isinstance(files, Blocker):
        return files
    if not files:
        return NewFiles()
    members = member_changes(topology, drift)
    if refusal := refuse_cut_off(members, COMMAND):
        return refusal
    return NewFiles(
        rounds=rounds_of(members, files),
        differences=differences_in(drift, files),
        protections=protection_changes(topology, members),
        remaining=remaining_differences(drift),
        changes_security=any(_changes_security(file) for host in hosts for file in host.files),
    )


def _to_correct(host: HostDrift, listed: InventoryHost, *, keeps_release: bool) -> HostDrift:
    """The host with the differences that its files must correct. Each needs a restart, because only a restart writes files."""
    files = tuple(file for file in host.files if file.file != RELEASE or keeps_release)
    if all(_only_follows_role(file, listed) for file in files):
        files = ()
    order = (host.order or 1) if files else None
    return msgspec.structs.replace(host, files=files, order=order)


def _only_follows_role(file: FileDrift, listed: InventoryHost) -> bool:
    """Whether the file differs only in the defaults that depend on the role. They are not worth a restart of their own."""
    keys = {setting.key for setting in file.settings}
    return file.file == ZOO_CFG and bool(keys) and keys <= OF_VOTERS.keys() - listed.settings.keys()


def _must_be_equal(host: HostDrift) -> bool:
    """Whether the host differs in something that must be the same on all members."""
    keys = {setting.key for file in host.files for setting in file.settings}
    return any(map(_changes_security, host.files)) or not keys.isdisjoint(_ALSO_EQUAL)


def _changes_security(file: FileDrift) -> bool:
    return file.file in (JAAS, STORES) or any(_ABOUT_SECURITY.fullmatch(setting.key) for setting in file.settings)
