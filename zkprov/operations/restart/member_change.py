"""The settings of each member before and after a restart that writes its files."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from zkprov.checks.security.weakening import ProtectionChange, protections_of_members
from zkprov.checks.topology.topology import Topology
from zkprov.model.config.jaas import LOGIN_CONFIG
from zkprov.model.config.jvm_flags import PREFIX, Flags, flags_of
from zkprov.model.host.installed import JAVA_DROP_IN
from zkprov.model.release.release import Release
from zkprov.model.survey.facts import ServerFacts
from zkprov.operations.configure.diff import FLAGS, ZOO_CFG, FileDrift, SettingDrift
from zkprov.operations.configure.plan import Drift

LOGIN_FLAG = f"-D{LOGIN_CONFIG}"


class MemberChange(NamedTuple):
    """`present`, `wanted`: the settings of zoo.cfg and the flags. They are equal if the member gets no files.

    `drift`: how its files differ; None if they were not compared
    `flags`: those of its running server; None if unknown
    """

    name: str
    id: int
    votes: bool
    serves: bool
    release: Release | None
    present: Mapping[str, str]
    wanted: Mapping[str, str]
    drift: tuple[FileDrift, ...] | None
    flags: Flags | None

    def differences_in(self, file: str) -> list[SettingDrift]:
        return _differences_in(self.drift or (), file)

    @property
    def login_flag(self) -> SettingDrift | None:
        """How the flag for the JAAS file changes; None if it does not."""
        return next((flag for flag in self.differences_in(FLAGS) if flag.key == LOGIN_FLAG), None)


def member_changes(topology: Topology, drift: Drift) -> list[MemberChange]:
    """The members whose disks were read, also those that `drift` does not have."""
    compared = {host.host: host.files for host in drift.hosts}
    changes = (_change_of(topology, facts, compared.get(facts.name)) for facts in topology.members)
    return [change for change in changes if change is not None]


def protection_changes(topology: Topology, members: Iterable[MemberChange]) -> dict[str, ProtectionChange]:
    """Name → the member's protection with its present files, and with its new ones."""
    present = protections_of_members(topology)
    changes = {}
    for member in members:
        # a member that is down has its flags only in its file
        in_file = {flag.key.removeprefix(PREFIX): flag.there for flag in member.differences_in(FLAGS) if flag.there}
        before = present[member.name]._replace(settings={**_effective(in_file), **member.present})
        after = before._replace(settings=member.wanted)
        if flag := member.login_flag:
            after = after._replace(lacks_jaas=flag.wanted is None)
        changes[member.name] = ProtectionChange(before, after)
    return changes


def _change_of(topology: Topology, facts: ServerFacts, drift: tuple[FileDrift, ...] | None) -> MemberChange | None:
    disk = facts.disk.value
    if disk is None:
        return None
    of_flags = [(flag.key.removeprefix(PREFIX), flag.wanted) for flag in _differences_in(drift or (), FLAGS)]
    of_file = [(setting.key, setting.wanted) for setting in _differences_in(drift or (), ZOO_CFG)]
    wanted_flags = _with_values(disk.flags.settings if disk.flags else {}, of_flags)
    server_id = topology.member_id(facts)
    return MemberChange(
        name=facts.name,
        id=server_id,
        votes=server_id in topology.live_voters,
        serves=facts.serving,
        release=Release.read(facts.srvr.value.release) if facts.srvr.value else None,
        present=disk.effective,
        wanted=_effective(wanted_flags) | _with_values(disk.settings, of_file),
        drift=drift,
        flags=disk.flags,
    )


def _differences_in(drift: Iterable[FileDrift], file: str) -> list[SettingDrift]:
    files = (FLAGS, JAVA_DROP_IN) if file == FLAGS else (file,)
    return [setting for differing in drift if differing.file in files for setting in differing.settings]


def _with_values(settings: Mapping[str, str], values: Iterable[tuple[str, str | None]]) -> dict[str, str]:
    """None removes a setting."""
    changed = {**settings, **dict(values)}
    return {key: value for key, value in changed.items() if value is not None}


def _effective(flags: Mapping[str, str]) -> dict[str, str]:
    """Without the settings that have no effect as a flag."""
    return flags_of([f"{PREFIX}{key}={value}" for key, value in flags.items() if not key.startswith("-")]).settings
