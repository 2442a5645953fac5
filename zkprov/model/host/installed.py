"""What is installed on one host for its server: files, systemd unit, releases.

Secrets are sealed (`model.config.secrets`): they can be compared, but not read.
"""

from __future__ import annotations

import msgspec

RELEASE_DROP_IN = "zkprov-release.conf"
OWN_DROP_INS = (RELEASE_DROP_IN, "zkprov-retired.conf", "zkprov-stop.conf")
"""The drop-ins that zkprov itself writes."""
JAVA_DROP_IN = "zookeeper-java.conf"
"""Gives a unit of the operator the inventory's heap and flags. Among the files of a step, its text is one flag on each line."""


class InstalledUnit(msgspec.Struct, frozen=True):
    """A systemd unit.

    `path`: its file; empty if there is none
    `text`: None if the file could not be read
    `drop_ins`: files that override parts of it
    `stale`: whether the files have changed since systemd read them
    `named_files`: the server's files that it names, also in the sealed parts of `text`
    """

    path: str = ""
    text: str | None = None
    drop_ins: tuple[str, ...] = ()
    stale: bool = False
    problem: str = ""
    named_files: tuple[str, ...] = ()

    @property
    def manual_drop_ins(self) -> tuple[str, ...]:
        return tuple(path for path in self.drop_ins if path.rpartition("/")[2] not in (*OWN_DROP_INS, JAVA_DROP_IN))

    @property
    def has_release_drop_in(self) -> bool:
        return any(path.rpartition("/")[2] == RELEASE_DROP_IN for path in self.drop_ins)

    def names(self, file: str) -> bool:
        return file in self.named_files or file in (self.text or "")


class RunningDifferences(msgspec.Struct, frozen=True):
    """How the process of a server differs from the inventory.

    `flags`: those of the inventory that it lacks or overrides; print them through `public_flag`
    `heap`: its own `-Xmx`; empty if it has none
    `values`: field of `InventoryHost` → what it has instead
    `unread`: a source of its flags that is unknown, so that they were not compared
    """

    flags: tuple[str, ...] = ()
    heap: str = ""
    values: dict[str, str] = {}
    unread: str = ""


class UnitFlags(msgspec.Struct, frozen=True):
    """What a new `JAVA_DROP_IN` would change at the next start. Print the flags through `public_flag`.

    `old`, `new`: the flags that differ. `given`: those of the inventory that this start would have
    """

    old: tuple[str, ...] = ()
    new: tuple[str, ...] = ()
    given: tuple[str, ...] = ()


class Installed(msgspec.Struct, frozen=True):
    """What a host has for its server.

    `files`: name → text, with secrets sealed
    `unread`: name → why an existing file was not read
    `unit`: None if the host has no systemd, or is this machine
    `current`: the release that the link `current` points to; empty if there is none
    `releases`: all installed releases
    `java`: path of the program that `zkprov_java` names
    `memory_kb`, `systemd_version`: 0 if unknown
    `flags_of_process`: whether jvm_flags is missing, and `files` has the flags of the running
        server instead
    `running`: None if the process was not compared, as when zkprov itself starts Java
    `zoo_cfg`: the path from which zoo.cfg was read; empty if unknown
    """

    files: dict[str, str]
    unread: dict[str, str] = {}
    unit: InstalledUnit | None = None
    current: str = ""
    releases: tuple[str, ...] = ()
    java: str = ""
    memory_kb: int = 0
    flags_of_process: bool = False
    systemd_version: int = 0
    running: RunningDifferences | None = None
    zoo_cfg: str = ""
    unit_flags: UnitFlags = UnitFlags()
