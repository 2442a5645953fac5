"""The fence: a file on the host that names the run and the attempt that may change the host."""

from __future__ import annotations

from zkprov.hosts.acts.files import BorrowFence, ReadFence, ReleaseFence, TakeFence
from zkprov.hosts.transport import NO_HOLDER, FenceHolder, Transport


class HostFence:
    def __init__(self, transport: Transport) -> None:
        self._transport = transport

    def take(self, holder: FenceHolder) -> bool:
        """Take the fence, also from an earlier attempt. Returns whether an attempt at this run had it before."""
        had_it = self._transport.perform(TakeFence(holder))
        self._transport.holder = holder
        return had_it

    def borrow(self, run: str) -> bool:
        """Act as the next attempt at `run`, which keeps the fence. Returns False if that run has disabled the server."""
        attempt = self._transport.perform(BorrowFence(run))
        if attempt is not None:
            self._transport.holder = FenceHolder(run, attempt)
        return attempt is not None

    def release(self, holder: FenceHolder) -> None:
        """Remove the fence, unless a later attempt has it."""
        self._transport.perform(ReleaseFence(holder))
        self._transport.holder = NO_HOLDER

    def held_by(self) -> str | None:
        """The run that has the fence."""
        return self._transport.perform(ReadFence())
