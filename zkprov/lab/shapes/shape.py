"""Describes a scenario: one known way in which an ensemble becomes two, or loses or corrupts its data."""

from __future__ import annotations

from collections.abc import Callable, Mapping

import msgspec

from zkprov.lab.shapes.scene import Scene


class Needs(msgspec.Struct, frozen=True):
    """The lab that a scenario needs.

    `servers`: exactly that many first servers. `spares`: at least that many. `static`: whether the
    configuration is static. None: either will do, and a new lab gets a static one. `release`: None:
    any, and a new lab gets the default. `settings`: of zoo.cfg; None: not set. `names`: whether
    `server.N` lines have names that each server resolves by a file of its own.
    """

    servers: int = 3
    spares: int = 0
    static: bool | None = False
    release: str | None = None
    settings: Mapping[str, str | None] = {}
    names: bool = False


class Aftermath(msgspec.Struct, frozen=True):
    """What is true after the incident, so that tests can ask the servers for it.

    `leaders`: how many servers report that they lead or are standalone; None if that changes.
    `lost`: acknowledged creates of the old side are missing on the side that serves. `differ`:
    servers with the same leader have different trees. `logged`: a regular expression that a server
    of a side without a leader logs again and again. `commits`: whether each leader can commit.
    """

    leaders: int | None = 2
    lost: bool = False
    differ: bool = False
    logged: str = ""
    commits: bool = True


class Shape(msgspec.Struct, frozen=True):
    """`make`: causes it, and waits for facts, never for a fixed time."""

    name: str
    what: str
    why: str
    make: Callable[[Scene], None]
    needs: Needs = Needs()
    after: Aftermath = Aftermath()
