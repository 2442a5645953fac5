"""What the host of a standalone server says before the server becomes a member of an ensemble."""

from __future__ import annotations

import msgspec


class QuorumPorts(msgspec.Struct, frozen=True):
    """Whether a server can listen on its quorum and election port.

    `resolved`: the server's address, as its own host resolves it
    `taken`: the ports that another program holds
    `problem`: why the server cannot listen at that address; empty if it can
    """

    resolved: str = ""
    taken: tuple[int, ...] = ()
    problem: str = ""
