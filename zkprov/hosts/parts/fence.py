"""The fence: a file on the host that names the run and the attempt that may change the host."""

from __future__ import annotations

from zkprov.hosts.transport import NO_HOLDER, FenceHolder, Transport, logged


class HostFence:
    """`holder`: the attempt for which this object acts. A start, a stop and a playbook check that it still has the fence."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self.holder = NO_HOLDER

    @property
    def path(self) -> str:
        """The file, which an operator can remove if the run has certainly ended."""
        return f"{self._transport.control}/run"

    @logged("take the fence")
    def take(self, holder: FenceHolder) -> bool:
        """Take the fence, also from an earlier attempt. Returns whether an attempt at this run had it before."""
        had_it = bool(self._transport.act("fence", holder))
        self.holder = holder
        return had_it

    @logged("release the fence")
    def release(self, holder: FenceHolder) -> None:
        """Remove the fence, unless a later attempt has it."""
        self._transport.act("unfence", holder)
        self.holder = NO_HOLDER

    def held_by(self) -> str | None:
        """The run that has the fence."""
        run = self._transport.act("fenced_by")
        return str(run) if run else None
