"""The Java process of a server, as far as a new server should resemble it."""

from __future__ import annotations

import hashlib

import msgspec

MAX_BUFFER = "-Djute.maxbuffer="
"""The largest request and znode in bytes. As a line of zoo.cfg, the setting has no effect (measured with 3.9.5)."""


class Jvm(msgspec.Struct, frozen=True):
    """`remote/read/jvm.py` reads it.

    `flags`: those that suit other hosts too, without passwords (print them through `public_flag`);
        None if no server was seen. A heap of the default size is left out
    `memory_kb`: memory of the host; 0 if unknown
    `has_operator_unit`: whether the host has a unit that zkprov did not write, which decides the flags there
    `digests`: SHA-256 of all flags without passwords, also of those that suit only this host
    `logins`: the flags about logins, with their secrets hidden. `flags` has none of them
    `properties`: name → value of ZooKeeper's own system properties, without passwords. `flags` has none of them either
    `has_default_heap`: whether it runs with the heap that zkprov's unit would give it
    `listeners`: address and port of each socket on which it listens; empty if unknown, and in a container
    `first_random_port`: from this number on, its host gives ports to programs that ask for any
    `own_java`: its program, unless that is the `java` of its host's PATH
    `shown`: all flags, with their secrets hidden
    `libraries`: name → version of those that ZooKeeper's releases bring too; empty in a container
    `later_libraries`: the names of those that were written after ZooKeeper's own jar
    """

    flags: tuple[str, ...] | None = None
    memory_kb: int = 0
    has_operator_unit: bool = False
    digests: tuple[str, ...] = ()
    logins: tuple[str, ...] = ()
    properties: dict[str, str] = {}
    has_default_heap: bool = False
    listeners: tuple[tuple[str, int], ...] = ()
    first_random_port: int = 0
    own_java: str = ""
    shown: tuple[str, ...] = ()
    libraries: dict[str, str] = {}
    later_libraries: tuple[str, ...] = ()

    def runs_with(self, flag: str) -> bool:
        """Whether the server is known to have this flag."""
        return flag in (*(self.flags or ()), *self.logins) or hashlib.sha256(flag.encode()).hexdigest() in self.digests

    @property
    def named_heap(self) -> str:
        """The value of its last `-Xmx`; empty if `flags` has none."""
        return next((flag.removeprefix("-Xmx") for flag in reversed(self.flags or ()) if flag.startswith("-Xmx")), "")

    @property
    def was_read(self) -> bool:
        """Whether the host answered. Every host that answers reports its memory."""
        return bool(self.memory_kb)
