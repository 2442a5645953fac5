"""Describes a scenario: one known way in which an ensemble becomes two, or loses or corrupts its data."""

from __future__ import annotations

from collections.abc import Callable, Mapping

import msgspec

from zkprov.lab.shapes.scene import Scene


class LabNeeds(msgspec.Struct, frozen=True):
    """The lab that a scenario needs."""

    servers: int = 3
    """The exact number of first servers."""
    spares: int = 0
    """The least number of spare hosts."""
    static: bool | None = False
    """Whether the configuration is static. With None, either will do, and a new lab gets a static one."""
    release: str | None = None
    """With None, any release will do, and a new lab gets the default."""
    settings: Mapping[str, str | None] = {}
    """Settings of zoo.cfg. A setting with the value None must not be set."""
    uses_host_names: bool = False
    """Whether the `server.N` lines have names, which each server resolves by a file of its own."""


class Scenario(msgspec.Struct, frozen=True):
    """A scenario of `zkprov lab break`."""

    name: str
    what: str
    """What is done to the ensemble, for the operator."""
    why: str
    """Why that breaks the ensemble, for the operator."""
    make: Callable[[Scene], None]
    """Causes the incident. It waits for facts, never for a fixed time."""
    needs: LabNeeds = LabNeeds()
