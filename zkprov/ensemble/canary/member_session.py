"""A session of the canary to one member, for writing and for reading what that member has."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from typing import Any

from kazoo.protocol import serialization as wire
from kazoo.security import READ_ACL_UNSAFE

from zkprov.connect.dial import QuestionFailed
from zkprov.model.cluster.server import HostPort
from zkprov.model.survey.facts import FactOutcome
from zkprov.observe.session import NO_NODE, Session, ZooKeeperError

NODE_EXISTS = -110  # KeeperException.Code
SEQUENCE = 2
ERROR_RESULT = -1
"""The kind of every result in the answer to a transaction that failed."""
FAILURES = (QuestionFailed, OSError, TimeoutError, EOFError)
"""What the methods of a session raise."""
AT_ONCE = 500
"""How many znodes are deleted in one transaction; its request must stay far below 1 MB."""
POLL_S = 0.05
READ_ONLY = READ_ACL_UNSAFE
"""The ACL of numbers and fences. They never change, and the ACL of their folder decides which clients may delete them.

For each znode that the super user creates with the scheme `auth`, the leader would log an error (`PrepRequestProcessor.fixupACL`).
"""


class MemberSession(Session):
    """All methods raise what those of `Session` do."""

    fence = ""
    """The znode that every write of this session needs."""

    async def create(self, path: str, acl: Sequence[Any] = READ_ONLY) -> bool:
        """Create the znode. Returns False if it exists."""
        try:
            await self._call(wire.Create(path, b"", acl, 0))
        except ZooKeeperError as error:
            if error.code != NODE_EXISTS:
                raise
            return False
        return True

    async def write_number(self, folder: str, number: int) -> None:
        """Create `<number>-<suffix>` in the folder, if this session's fence still exists.

        ZooKeeper appends the suffix, so a write that is applied twice leaves two znodes.
        """
        await self._multi(
            wire.CheckVersion(self.fence, -1),
            wire.Create(f"{folder}/{number}-", b"", READ_ONLY, SEQUENCE),
            path=self.fence,
        )

    async def mark(self, folder: str, data: bytes) -> int:
        """Write the folder's data, and return the zxid of that write.

        When the answer arrives, this member has applied every write that was acknowledged before, by whatever member. `sync` does not
        prove that: a leader that was deposed, and does not know it, answers it too.
        """
        stat = await self._ask(wire.SetData(folder, data, -1))
        if stat is None:
            raise QuestionFailed(FactOutcome.ABSENT, f"{folder} was deleted")
        return int(stat.mzxid)

    async def wait_for_mark(self, folder: str, zxid: int) -> None:
        """Returns when this member has applied the `mark` with this zxid, and so every earlier write. It only reads."""
        while (stat := await self.stat(folder)) is None or stat.mzxid < zxid:
            await asyncio.sleep(POLL_S)

    async def delete(self, path: str) -> None:
        """Delete the znode, if it exists. Like `mark`, this proves that the member has applied every earlier write."""
        try:
            await self._call(wire.Delete(path, -1))
        except ZooKeeperError as error:
            if error.code != NO_NODE:
                raise

    async def delete_all(self, folder: str, names: Sequence[str]) -> None:
        """Delete these znodes, many in one transaction, unless another client has deleted one of them."""
        for first in range(0, len(names), AT_ONCE):
            paths = [f"{folder}/{name}" for name in names[first : first + AT_ONCE]]
            try:
                await self._multi(*(wire.Delete(path, -1) for path in paths), path=folder)
            except ZooKeeperError as error:
                if error.code != NO_NODE:
                    raise
                for path in paths:
                    await self.delete(path)

    async def _multi(self, *operations: Any, path: str) -> None:
        """Apply all operations or none. Raises the first error, with `path`."""
        answer = await self._call(wire.Transaction(operations))
        offset = 0
        for _ in operations:
            kind, _, code = wire.multiheader_struct.unpack_from(answer, offset)
            if kind != ERROR_RESULT:
                return
            if code:
                raise ZooKeeperError(code, path)
            offset += wire.multiheader_struct.size + wire.int_struct.size


class CanaryMember:
    """A member, the canary's session to it, and why that does not work.

    `only_read`: the operator has not listed it, so it gets no password, and the canary cannot write through it.
    """

    def __init__(self, name: str, at: HostPort | None, *, only_read: bool = False) -> None:
        self.name = name
        self.at = at
        self.only_read = only_read
        self.session: MemberSession | None = None
        self.why = "" if at else "its client address is unknown"
        self.answered = asyncio.get_running_loop().time()
        self.task: asyncio.Task[None] | None = None

    @property
    def live(self) -> MemberSession | None:
        return self.session if self.session is not None and self.session.alive else None

    def drop(self, why: Exception) -> None:
        """Close the session after a failure: it cannot be known what became of its requests."""
        self.why = str(why) or "does not answer"
        if self.only_read and isinstance(why, QuestionFailed) and why.outcome is FactOutcome.DENIED:
            self.why += "; it gets the password only if the inventory or --connect lists it"
        if self.session is not None:
            self.session.cut()
