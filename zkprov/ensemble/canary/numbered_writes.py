"""Writes numbers through each member, settles those that failed, and verifies that every member has each one exactly once.

Each member gets a session of its own. Before a session writes, it creates a znode, its fence, and each of its writes is applied only
while that exists. If the outcome of a write is unknown, the fence is deleted first, so the write cannot be applied later. Then the
number is looked for, and written again only if it is missing.

A member that the operator has not listed gets no password. The canary only reads it.
"""

from __future__ import annotations

import asyncio
import contextlib
import random
import secrets
import zlib
from collections.abc import Coroutine, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from zkprov.checks.cluster.time_limits import QUICK_S
from zkprov.checks.cluster.time_limits import patience_s as time_for_surveys_s
from zkprov.checks.topology.server_reports import client_of
from zkprov.checks.topology.topology import Topology, topology_of
from zkprov.ensemble.acls import LEDGER
from zkprov.ensemble.canary.member_session import FAILURES, CanaryMember, MemberSession
from zkprov.ensemble.canary.numbers import Account, Numbers, delay_s, interval_s, number_of
from zkprov.ensemble.canary.pending_writes import (
    CanaryFile,
    FailedWrite,
    Leftover,
    Origin,
    Settled,
    take_leftovers,
)
from zkprov.ensemble.view import EnsembleView
from zkprov.inventory.source_files import absolute_sources
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort
from zkprov.model.errors import NotHealthyError, ZkprovError
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.inventory.sources import joined_sources
from zkprov.model.inventory.statefulset_source import statefulset_of
from zkprov.model.survey.facts import FactOutcome, Survey
from zkprov.model.survey.server_settings import leads_without_clients
from zkprov.observe.session import NO_NODE, ZooKeeperError
from zkprov.observe.sessions import Loop
from zkprov.system.waiting import Deadline

CANARY = f"{LEDGER}/canary"
EVERY_S = 1.0
"""Time between two writes through a member; longer if there are more than `MOST_S` writes a second in all."""
MOST_S = 5
START_S = 30.0
ANSWER_S = 5.0
"""After this time without an answer, the outcome of a write is unknown."""
VERIFY_S = 10.0
POLL_S = 0.05
BRIEF_S = 1.0
"""How long the canary of a failed run waits for a member at the end."""
END_OF_RUN_SURVEYS = 6
"""At a distance, the end of a run takes about as long as so many surveys. It changes no member."""


class _Writer(NamedTuple):
    member: CanaryMember
    session: MemberSession


class NumberedWrites:
    """The canary's writes, on a thread of their own. It follows the members in the last survey of `ensemble`.

    `acl`: for new folders. `folder`: where the file of pending writes is.
    No method raises an exception for what a server or a disk does. Whatever goes wrong makes the account unknown.
    """

    def __init__(self, ensemble: EnsembleView, acl: Sequence[Any], folder: Path) -> None:
        self._ensemble = ensemble
        self._acl = acl
        self._keyring = ensemble.credentials.for_changes()
        self._answer_s = ANSWER_S
        name = secrets.token_hex(6)
        self.folder = f"{CANARY}/{name}"
        self.problem = ""
        """Why the canary stopped by itself, such as a full disk."""
        self._numbers = Numbers()
        self._members: dict[str, CanaryMember] = {}
        self._failed_writes: dict[int, FailedWrite] = {}
        self._leftovers: list[Leftover] = []
        self._notes: list[str] = []
        self._unread: list[str] = []
        self._fences = 0
        self._made_ledger = False
        self._read_at_end = False
        self._ending = asyncio.Event()
        self._survey: Survey | None = None
        self._survey_outdated = Deadline(QUICK_S)
        self._tasks: list[asyncio.Task[None]] = []
        self._loop: Loop | None = None
        known_as = _unique_name(ensemble.inventory)
        try:
            self._leftovers = take_leftovers(folder, known_as)
            self._file: CanaryFile | None = CanaryFile(folder, Origin(known_as, self.folder), name)
        except NotHealthyError as error:
            self._file = None
            self.problem = str(error)

    @property
    def begun(self) -> bool:
        """Whether a number was acknowledged."""
        return self._numbers.total > 0

    def start(self) -> None:
        """A second call does nothing."""
        if self._loop is None and not self.problem:
            self._loop = Loop()
            try:
                self._loop.run(self._begin(), START_S)
            except TimeoutError:
                self.problem = "the canary did not start in time"

    def account(self) -> Account:
        """What is known now."""
        if self._loop is not None:
            with contextlib.suppress(TimeoutError):
                return self._loop.run(self._account(), ANSWER_S)
        return self._present_account()

    async def _account(self) -> Account:
        return self._present_account()

    def _present_account(self) -> Account:
        unsettled = [f"{leftover.path}: writes of an earlier canary are not settled" for leftover in self._leftovers]
        problems = [self.problem] if self.problem else [*self._unread, *self._notes, *unsettled]
        only_read = [member.name for member in list(self._members.values()) if member.only_read]
        return self._numbers.account(problems=problems, only_read=only_read)

    def finish(self, patience_s: float) -> Account:
        """Settle and verify all writes, delete the canary's znodes, and end its sessions. A second call does nothing.

        `patience_s`: how long to wait for a member, from its last answer.
        """
        if self._loop is not None:
            if patience_s > BRIEF_S and self._survey_outdated.is_over:
                with contextlib.suppress(ZkprovError):
                    self._ensemble.surveys.take_once(clients=False)  # a change may have added or removed a member
            with contextlib.suppress(TimeoutError):
                self._loop.run(self._guarded(self._finish(patience_s)), 2 * patience_s + 2 * ANSWER_S)
            self._loop.close(self._close())
            self._loop = None
            if not self._read_at_end and not self._unread:
                self._notes.append("no member could be read at the end")
            if self._file is not None:
                self._file.close(remove=False)
        for leftover in self._leftovers:
            leftover.close()
        return self.account()

    # On the loop's thread -------------------------------------------------------------------------------------------

    async def _begin(self) -> None:
        for work in (self._follow_members(), self._settle_all(), self._settle_leftovers()):
            self._tasks.append(asyncio.create_task(self._guarded(work)))
        self._verifying = asyncio.create_task(self._guarded(self._verify_often()))

    async def _guarded(self, work: Coroutine[Any, Any, None]) -> None:
        """An unexpected exception must not look like a success."""
        try:
            await work
        except Exception as error:
            self.problem = self.problem or f"the canary stopped: {type(error).__name__}: {str(error)[:200]}"

    async def _follow_members(self) -> None:
        while True:
            self._use_last_survey()
            await asyncio.sleep(0.1)

    def _use_last_survey(self) -> None:
        survey = self._ensemble.surveys.for_canary
        if survey is None or survey is self._survey:
            return
        self._survey = survey
        self._survey_outdated = Deadline(time_for_surveys_s(survey, QUICK_S, END_OF_RUN_SURVEYS))
        topology = topology_of(survey)
        if topology.live is None:
            return

        addresses = _client_addresses(topology, topology.live)
        for name, member in list(self._members.items()):
            if name not in addresses or addresses[name] != member.at:
                self._remove_member(member)
        for name, at in addresses.items():
            if name not in self._members:
                self._add_member(name, at)

    def _add_member(self, name: str, at: HostPort | None) -> None:
        only_read = at is not None and self._keyring.withholds_from(at)
        member = CanaryMember(name, at, only_read=only_read)
        self._members[name] = member
        member.task = asyncio.create_task(self._guarded(self._write_through(member)))

    def _remove_member(self, member: CanaryMember) -> None:
        if member.task is not None:
            member.task.cancel()
        del self._members[member.name]

    async def _write_through(self, member: CanaryMember) -> None:
        """Keep a session to the member, and write numbers through it."""
        attempt = 0
        try:
            while member.at is not None:
                try:
                    await self._write_and_read(member, member.at)
                    member.why = ""
                    attempt = 0
                    await self._pause(self._next_interval_s())
                except FAILURES as error:
                    member.drop(error)
                    attempt += 1
                    await self._pause(_retry_delay_s(attempt))
        finally:
            if member.session is not None:
                await member.session.close()

    async def _write_and_read(self, member: CanaryMember, at: HostPort) -> None:
        """At the end, and after a problem, this only keeps the session open."""
        session = member.live
        if session is None:
            session = await self._open(at, with_fence=not member.only_read)
            member.session = session
        if self._ending.is_set() or self.problem:
            return

        if not member.only_read:
            await self._write(member, session)
        await self._read_changes(member, session)
        member.answered = asyncio.get_running_loop().time()

    def _next_interval_s(self) -> float:
        usual_s = max(EVERY_S, len(self._members) / MOST_S)
        spread = random.uniform(0.8, 1.2)  # noqa: S311
        return interval_s(usual_s, len(self._numbers.unverified)) * spread

    async def _pause(self, wait_s: float) -> None:
        """Wait. At the end, every member is asked at once, and then often."""
        if self._ending.is_set():
            await asyncio.sleep(POLL_S)
            return
        with contextlib.suppress(TimeoutError):
            async with asyncio.timeout(wait_s):
                await self._ending.wait()

    async def _open(self, at: HostPort, *, with_fence: bool) -> MemberSession:
        session = await self._ensemble.sessions.open_separate(MemberSession, at, self._keyring, self._answer_s)
        if not with_fence:
            return session
        try:
            self._fences += 1
            session.fence = f"{self.folder}/fence-{self._fences}"
            async with asyncio.timeout(self._answer_s):
                await self._create_fence(session)
        except BaseException as error:
            if isinstance(error, ZooKeeperError) and error.outcome is FactOutcome.DENIED:
                self.problem = f"{CANARY}: zkprov may not write there; use -i, or set ZKPROV_SUPER_PASSWORD"
            session.cut()
            raise
        return session

    async def _create_fence(self, session: MemberSession) -> None:
        """The first session also creates the folders above its fence."""
        try:
            await session.create(session.fence)
        except ZooKeeperError as error:
            if error.code != NO_NODE:
                raise
            if await session.create(LEDGER, self._acl):
                self._made_ledger = True
            for path in (CANARY, self.folder):
                await session.create(path, self._acl)
            await session.create(session.fence)

    async def _write(self, member: CanaryMember, session: MemberSession, *, number: int = 0) -> None:
        """Write the next number, or `number`, which failed before. If the outcome is unknown, it is stored."""
        again = bool(number)
        number = number or self._numbers.draw()
        try:
            async with asyncio.timeout(self._answer_s):
                await session.write_number(self.folder, number)
        except BaseException as error:
            session.cut()
            self._store(FailedWrite(number, member.name, session.fence, str(error)[:200] or type(error).__name__))
            raise
        self._numbers.acknowledge(number, delayed=again)

    async def _read_changes(self, member: CanaryMember, session: MemberSession) -> None:
        """Read how many changes of the folder the member has applied, as any client would read."""
        async with asyncio.timeout(self._answer_s):
            stat = await session.stat(self.folder)
        self._numbers.note_read(member.name, -1 if stat is None else stat.cversion)

    # Writes that failed ---------------------------------------------------------------------------------------------

    def _store(self, write: FailedWrite) -> None:
        self._failed_writes[write.number] = write
        self._record(write)

    def _record(self, record: FailedWrite | Settled) -> None:
        if self._file is not None and not self.problem:
            try:
                self._file.append(record)
            except NotHealthyError as error:
                self.problem = str(error)

    def _any_writer(self, preferred: str = "") -> _Writer | None:
        """A member with a session that may write, if possible the one named `preferred`."""
        writers = {}
        for member in self._members.values():
            session = member.live
            if session is not None and not member.only_read:
                writers[member.name] = _Writer(member, session)
        return writers.get(preferred) or next(iter(writers.values()), None)

    async def _settle_all(self) -> None:
        attempts: dict[int, int] = {}
        while True:
            for number, write in list(self._failed_writes.items()):
                writer = self._any_writer(write.member)
                if writer is None:
                    break
                member, session = writer
                try:
                    await self._settle(write, member, session)
                    attempts.pop(number, None)
                except FAILURES as error:
                    member.drop(error)
                    attempts[number] = attempts.get(number, 0) + 1
                    await asyncio.sleep(_retry_delay_s(attempts[number]))
            await asyncio.sleep(POLL_S)

    async def _settle(self, write: FailedWrite, member: CanaryMember, session: MemberSession) -> None:
        if await self._arrived(write, session):
            self._numbers.acknowledge(write.number, delayed=True)
        else:
            await self._write(member, session, number=write.number)
        del self._failed_writes[write.number]
        self._record(Settled(write.number))

    async def _arrived(self, write: FailedWrite, session: MemberSession) -> bool:
        """Whether a write of unknown outcome was applied. If not, it never will be."""
        async with asyncio.timeout(self._answer_s):
            await session.delete(write.fence)
            names = await session.children(write.folder) or ()
            return any(number_of(name) == write.number for name in names)

    async def _settle_leftovers(self) -> None:
        """Finish what earlier canaries could not: write their numbers as new ones, and delete their znodes."""
        attempt = 0
        while self._leftovers:
            leftover = self._leftovers[0]
            unsettled = list(leftover.writes)
            while True:
                writer = await self._wait_for_writer()
                try:
                    await self._settle_leftover(leftover, unsettled, writer)
                    break
                except FAILURES as error:
                    writer.member.drop(error)
                    attempt += 1
                    await asyncio.sleep(_retry_delay_s(attempt))

            if note := leftover.remove():
                self._notes.append(note)
            del self._leftovers[0]

    async def _wait_for_writer(self) -> _Writer:
        while (writer := self._any_writer()) is None:
            await asyncio.sleep(POLL_S)
        return writer

    async def _settle_leftover(self, leftover: Leftover, unsettled: list[FailedWrite], writer: _Writer) -> None:
        """Each write is removed from `unsettled` once its outcome is known, so another attempt continues after it."""
        while unsettled:
            has_arrived = await self._arrived(unsettled[0], writer.session)
            del unsettled[0]
            self._numbers.replayed += 1
            if not has_arrived:
                await self._write(writer.member, writer.session)  # if it fails, it is a failed write of this canary
        for folder in leftover.folders:
            await self._delete_folder(folder, writer.session)

    async def _delete_folder(self, folder: str, session: MemberSession) -> None:
        async with asyncio.timeout(self._answer_s):
            while names := await session.children(folder):  # a session that is opened now adds its fence
                await session.delete_all(folder, names)
            await session.delete(folder)

    # Verification ---------------------------------------------------------------------------------------------------

    async def _verify_often(self) -> None:
        while True:
            await asyncio.sleep(VERIFY_S)
            if self._members and all(member.live for member in self._members.values()):
                await self._verify()

    async def _verify(self) -> bool:
        """Look for all acknowledged numbers on every member. Returns whether every member was read."""
        due = self._numbers.unverified
        members = list(self._members.values())
        listings: dict[str, list[str]] = {}
        marks: list[int] = []
        await asyncio.gather(*(self._read(member, listings, marks) for member in members if not member.only_read))
        if marks:
            await asyncio.gather(*(self._read(member, listings, marks) for member in members if member.only_read))

        unread = [member for member in members if member.name not in listings]
        self._unread = [member.name + ": " + (member.why or "no session") for member in unread]
        complete = bool(members) and not self._unread
        names = self._numbers.judge(due, listings, complete=complete)
        if names and not self._ending.is_set():  # at the end, the whole folder is deleted
            await self._delete_verified(names)
        return complete

    async def _delete_verified(self, names: Sequence[str]) -> None:
        """If this fails, the next verification tries again."""
        writer = self._any_writer()
        if writer is None:
            return
        try:
            async with asyncio.timeout(self._answer_s):
                await writer.session.delete_all(self.folder, names)
            self._numbers.deleted(names)
        except FAILURES as error:
            writer.member.drop(error)

    async def _read(self, member: CanaryMember, listings: dict[str, list[str]], marks: list[int]) -> None:
        """Add the names of the numbers that the member has now to `listings`, if it can be read.

        It is read after a write that it must have applied. `marks` collects the zxids of those writes, for the members
        through which the canary cannot write.
        """
        if (session := member.live) is None:
            return
        try:
            async with asyncio.timeout(self._answer_s):
                if member.only_read:
                    await session.wait_for_mark(self.folder, min(marks))
                else:
                    marks.append(await session.mark(self.folder, b"%d" % self._numbers.highest))
                listings[member.name] = await session.children(self.folder) or []
        except FAILURES as error:
            member.drop(error)

    # The end --------------------------------------------------------------------------------------------------------

    async def _finish(self, patience_s: float) -> None:
        self._answer_s = min(ANSWER_S, patience_s)
        self._ending.set()
        began = asyncio.get_running_loop().time()
        self._verifying.cancel()
        self._use_last_survey()
        while True:
            leftovers_are_done = bool(self.problem) or not self._leftovers
            is_settled = not self._numbers.open and leftovers_are_done
            self._read_at_end = await self._verify()
            if self._read_at_end and is_settled:
                break
            if not self._is_worth_waiting(began, patience_s):
                break
            await asyncio.sleep(POLL_S)

        writer = self._any_writer()
        if not self._numbers.open and writer is not None:
            await self._clean_up(writer.session)

    def _is_worth_waiting(self, began: float, patience_s: float) -> bool:
        """Not after `patience_s`, and not for members whose last answer is older than that."""
        now = asyncio.get_running_loop().time()
        waited_s = now - began
        limit_s = BRIEF_S if self._ensemble.stop.is_set() else patience_s
        if waited_s > limit_s:
            return False
        if waited_s < BRIEF_S:
            return True
        silent = [member for member in self._members.values() if member.live is None]
        return not silent or any(now - member.answered < patience_s for member in silent)

    async def _clean_up(self, session: MemberSession) -> None:
        """Delete the canary's znodes and its file."""
        with contextlib.suppress(*FAILURES):
            await self._delete_folder(self.folder, session)
            if self._file is not None:
                self._file.close(remove=True)
            if self._made_ledger:
                for path in (CANARY, LEDGER):  # a run may have made a ledger there, which stays
                    await session.delete(path)

    async def _close(self) -> None:
        """Each task closes its session. If a task outlived its session, it would open another, which would expire."""
        writing = [member.task for member in self._members.values() if member.task is not None]
        for task in writing:
            task.cancel()
        await asyncio.gather(*writing, return_exceptions=True)


def _unique_name(inventory: Inventory) -> str:
    """The ensemble's name with a checksum of its inventory's path, because several inventories may use one name."""
    sources = inventory.path if statefulset_of(inventory.path) else joined_sources(absolute_sources(inventory.path))
    return f"{inventory.ensemble}-{zlib.crc32(sources.encode()):08x}"


def _client_addresses(topology: Topology, live: Members) -> dict[str, HostPort | None]:
    """Member → where it serves clients; None if that is unknown. A leader that accepts no clients is left out."""
    addresses = {}
    for server in live.servers:
        facts = topology.member(server.id)
        if facts is None or not leads_without_clients(facts):
            addresses[topology.name_of(server.id)] = facts.client if facts else client_of(server)
    return addresses


def _retry_delay_s(attempt: int) -> float:
    return delay_s(attempt, chance=random.random())  # noqa: S311
