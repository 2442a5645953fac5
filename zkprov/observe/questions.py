"""The questions to each server of a survey: four-letter words, AdminServer, a session and its disk."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Sequence
from functools import partial
from typing import Any

import msgspec

from zkprov import debug_log
from zkprov.connect.threads import in_thread
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort
from zkprov.model.host.start_facts import StartFacts
from zkprov.model.inventory.dependents import Dependent, DependentState
from zkprov.model.security.admin_access import AdminAccess
from zkprov.model.survey.facts import Fact, Mode, Outcome, ServerFacts
from zkprov.model.survey.own_line import with_own_addresses
from zkprov.observe import admin_server, four_letter_words, znodes
from zkprov.observe.admin_owner import own_answers
from zkprov.observe.aliases import merge_aliases, server_id_of
from zkprov.observe.answers import Answers, why_no_client_gets_in
from zkprov.observe.dependents import read_state
from zkprov.observe.discovery import Discovery
from zkprov.observe.mismatch_growth import mismatches_in
from zkprov.observe.sessions import Sessions
from zkprov.observe.target import Target, merge
from zkprov.observe.unlisted_servers import worth_telling

REFUSED_WITHIN_S = 0.01
"""A port without a listener refuses within this time. The other questions to the server wait for
that, and are skipped if it does.
"""
LIST_WITHIN_S = 0.25
SRVR_WITHIN_S = 0.75
COMMIT_WITHIN_S = 0.25
WORDS = ("mntr", "conf", "cons")
ASKED_WRONGLY = frozenset({Outcome.CLOSED, Outcome.JUNK, Outcome.TRUNCATED, Outcome.DENIED})
"""Outcomes of a question to an AdminServer that has another URL, or another protocol."""


class Questions:
    """Asks all servers of one survey at once."""

    def __init__(
        self,
        held: Sessions,
        timeout_s: float,
        *,
        sessions: bool,
        words: Collection[str],
        discover: bool,
        dependents: Sequence[Dependent] = (),
    ) -> None:
        self._sessions = held
        self._timeout_s = timeout_s
        self._want_sessions = sessions
        self._words_asked = [w for w in WORDS if w in words]
        self._discover = discover
        self._dependents = dependents
        self._answers = Answers()
        self._targets, self._facts = self._answers.targets, self._answers.facts
        self._discovery: Discovery | None = None
        self._first: dict[int, asyncio.Task[None]] = {}
        self._tasks: set[asyncio.Task[None]] = set()
        self._mistake: BaseException | None = None

    async def ask(self, targets: Sequence[Target]) -> tuple[tuple[ServerFacts, ...], frozenset[tuple[str, int]]]:
        self._dialer = self._sessions.dialer(self._timeout_s)
        for target in merge(targets):
            self._answers.add(target)
        if self._discover:
            self._discovery = Discovery(
                self._answers, self._dialer, self._sessions, self._ask_all, self._guess, self._start
            )
        try:
            # `srvr` of all servers first, then the details: there may be fewer file descriptors than questions
            for number in range(len(self._targets)):
                self._first[number] = self._start(self._srvr(number))
            # A port without a listener refuses at once, and the other questions are skipped. Do not wait
            # longer for `srvr`: that would double the time of slow servers.
            if self._first:
                await asyncio.wait(self._first.values(), timeout=REFUSED_WITHIN_S)
            asked = range(len(self._targets))
            self._sessions_asked = [self._start(self._session(number)) for number in asked]
            for ask in (self._admin, self._words):
                for number in asked:
                    self._start(ask(number))
            self._disks_asked = [self._start(self._disk(number)) for number in asked]
            while self._tasks and not self._mistake:
                await asyncio.wait(self._tasks, return_when=asyncio.FIRST_COMPLETED)
        finally:
            for task in self._tasks:
                task.cancel()
        if self._mistake:
            raise self._mistake
        return await self._known_servers(), frozenset(self._dialer.local_ends)

    def _start(self, work: Any) -> asyncio.Task[None]:
        task: asyncio.Task[None] = asyncio.get_running_loop().create_task(work)
        self._tasks.add(task)
        task.add_done_callback(self._done)
        return task

    def _done(self, task: asyncio.Task[None]) -> None:
        self._tasks.discard(task)
        if not task.cancelled():
            self._mistake = self._mistake or task.exception()  # a bug of ours: failures of servers are facts

    async def _srvr(self, number: int) -> None:
        target = self._targets[number]
        for address in filter(None, (target.client, target.admin)):
            debug_log.name_server(address, target.name)
        if target.client:
            self._facts[number]["srvr"] = await four_letter_words.ask(
                self._dialer, target.client, "srvr", four_letter_words.parse_srvr
            )

    async def _refused(self, number: int) -> Fact[Any] | None:
        """The `srvr` fact of a server whose port refuses connections, otherwise None."""
        first = self._first[number]
        if not first.done():
            await asyncio.wait({first}, timeout=REFUSED_WITHIN_S)
        srvr: Fact[Any] | None = self._facts[number].get("srvr")
        return srvr if first.done() and srvr and srvr.outcome is Outcome.REFUSED else None

    async def _session(self, number: int) -> None:
        target = self._targets[number]
        if target.client and self._want_sessions:
            if refused := await self._refused(number):
                at = target.client
                for key, source in (("config", znodes.CONFIG), ("identity", "identity"), ("ledger", znodes.LEDGER)):
                    detail = f"no session: {refused.detail}"
                    self._facts[number][key] = Fact(f"{source}@{at}", Outcome.REFUSED, at=refused.at, detail=detail)
                return
            config, identity, ledger = await znodes.read_facts(self._sessions, target.client, self._dialer)
            self._facts[number] |= {"config": config, "identity": identity, "ledger": ledger}
            self._facts[number]["session"] = self._opened_by(target.client, config)
            if config.value:
                self._start(self._begin_epoch(number, target.client))
            if config.value and self._discovery:
                await self._discovery.ask_listed_members(config.value, number)
            if self._dependents and (config.value or config.outcome is Outcome.ABSENT):
                read = partial(self._states, target.client)
                self._facts[number]["dependents"] = await self._dialer.fact(f"dependents@{target.client}", read)

    async def _begin_epoch(self, number: int, at: HostPort) -> None:
        """Cause the first transaction of a new leader, without which no later survey can tell who is in sync.

        The survey's own sessions do that too, but not with `localSessionsEnabled`.
        """
        await asyncio.wait({self._first[number]})
        srvr = self._facts[number]["srvr"].value
        if srvr is not None and srvr.mode is Mode.LEADER and srvr.zxid == srvr.epoch << 32:
            await self._dialer.fact(f"transaction@{at}", partial(self._commit_nothing, at))

    async def _commit_nothing(self, at: HostPort) -> bool:
        session = await self._sessions.session(at, self._dialer)
        async with asyncio.timeout(self._dialer.at_least(COMMIT_WITHIN_S)):
            await session.commit_nothing()
        return True

    async def _states(self, at: HostPort) -> tuple[DependentState, ...]:
        session = await self._sessions.session(at, self._dialer)
        return tuple(await asyncio.gather(*(read_state(session, dependent) for dependent in self._dependents)))

    def _opened_by(self, at: HostPort, config: Fact[Members]) -> Fact[int]:
        """The id of the server that opened the session, if it belongs to an ensemble."""
        held = self._sessions.id_at(at)
        server_id = server_id_of(held, config.value) if held is not None and config.value else None
        if server_id is None:
            outcome = Outcome.ABSENT if config.outcome is Outcome.OK else config.outcome
            return Fact(f"session@{at}", outcome, at=config.at, detail=config.detail)
        return Fact(f"session@{at}", Outcome.OK, server_id, at=config.at)

    async def _admin(self, number: int) -> None:
        admin = self._targets[number].admin
        if not admin:
            return
        facts = self._facts[number]
        async with self._sessions.admin(admin) as connection:
            for name, parse in admin_server.PARSERS.items():
                if name == "voting_view" and await self._has_list(number):
                    continue
                if name == "hash":
                    await self._await_srvr_of_all()
                fact = await connection.ask(self._dialer, name, parse)
                # the inventory first, because the disk may be slow
                declared = self._targets[number].admin_access
                if (
                    fact.outcome in ASKED_WRONGLY
                    and declared != AdminAccess()
                    and await connection.change_access(declared)
                ):
                    fact = await connection.ask(self._dialer, name, parse)
                if fact.outcome in ASKED_WRONGLY and await connection.change_access(await self._admin_access(number)):
                    fact = await connection.ask(self._dialer, name, parse)
                facts[name] = fact
                if fact.outcome is Outcome.REFUSED:
                    refused = {n: f"{n}@{admin}" for n in admin_server.PARSERS if n not in facts}
                    facts |= {n: Fact(at, Outcome.REFUSED, at=fact.at, detail=fact.detail) for n, at in refused.items()}
                    return
            await self._first[number]
            if why := why_no_client_gets_in(facts):
                srvr = await connection.ask(self._dialer, "monitor", admin_server.parse_monitor)
                facts["srvr"] = msgspec.structs.replace(srvr, detail=why) if srvr.value else facts["srvr"]

    async def _admin_access(self, number: int) -> AdminAccess:
        """How a server's AdminServer wants to be asked: by its files, otherwise by the inventory."""
        await asyncio.wait({self._disks_asked[number]})
        disk = self._facts[number].get("disk")
        if disk and disk.value and disk.value.settings:
            return AdminAccess.of(disk.value.effective)
        return self._targets[number].admin_access

    async def _await_srvr_of_all(self) -> None:
        """Wait a moment for `srvr` of the servers with an AdminServer.

        A digest that the leader has not logged by then cannot date from the sync of a server that has answered.
        """
        asked = [task for number, task in self._first.items() if self._targets[number].admin]
        await asyncio.wait(asked, timeout=min(SRVR_WITHIN_S, self._timeout_s / 4))

    async def _has_list(self, number: int) -> bool:
        """Whether the configuration was read, which makes `voting_view` unnecessary.

        If the session is still being read, wait a moment, because that costs the
        server less than the question.
        """
        session = self._sessions_asked[number]
        if not session.done():
            await asyncio.wait({session}, timeout=LIST_WITHIN_S)
        config: Fact[Members] | None = self._facts[number].get("config")
        return bool(config and config.value)

    async def _words(self, number: int) -> None:
        at = self._targets[number].client
        if at and (refused := await self._refused(number)):
            for word in self._words_asked:
                self._facts[number][word] = Fact(f"{word}@{at}", Outcome.REFUSED, at=refused.at, detail=refused.detail)
        elif at:
            parsers: dict[str, Callable[[str], object]] = {
                "mntr": four_letter_words.parse_mntr,
                "conf": partial(four_letter_words.parse_conf, place=f"conf of {at}"),
                "cons": four_letter_words.parse_cons,
            }
            found: dict[str, Fact[Any]] = {}
            if mntr := await self._recent_mntr(number, at):
                found["mntr"] = mntr
            words = [word for word in self._words_asked if word not in found]
            asked = [self._sessions.long_answers.ask(self._dialer, at, word, parsers[word]) for word in words]
            found |= zip(words, await asyncio.gather(*asked), strict=True)
            self._facts[number] |= found
            self._start(self._mismatches(number, at))
            conf = found.get("conf")
            if self._discovery:
                if conf and conf.value and conf.value.members:
                    await self._discovery.ask_listed_members(conf.value.members, number)
                await self._discovery.ask_callers()

    async def _mismatches(self, number: int, at: HostPort) -> None:
        facts = self._facts[number]
        if self._want_sessions and "mntr" in facts and (counted := mismatches_in(facts["mntr"].value or {})):
            facts["new_mismatches"] = await self._sessions.mismatch_growth.measure(self._dialer, at, counted)

    async def _recent_mntr(self, number: int, at: HostPort) -> Fact[dict[str, str]] | None:
        """A long `mntr` of the last seconds, if `srvr` still shows the same state."""
        text = self._sessions.long_answers.recent_mntr(at)
        if not text or "mntr" not in self._words_asked:
            return None
        await asyncio.wait({self._first[number]})
        srvr = self._facts[number]["srvr"]
        values = four_letter_words.parse_mntr(text)
        if srvr.value is None or srvr.value.mode != values["zk_server_state"]:
            return None
        return Fact(f"mntr@{at}", Outcome.OK, values, srvr.at)

    async def _disk(self, number: int) -> None:
        target = self._targets[number]
        if not target.disk:
            return
        source = f"disk@{target.name}"
        limits = self._dialer.limits
        reading = (
            partial(limits.here.read, target.disk)
            if target.disk_here
            else partial(in_thread, target.disk, limits.disks)
        )
        read = await self._dialer.fact(source, reading)
        # the reader returns a fact itself; the outer one only tells whether it was late or failed
        inner = read.value or Fact(source, read.outcome, at=read.at, detail=read.detail)
        self._facts[number]["disk"] = msgspec.structs.replace(inner, at=read.at)
        if target.start and inner.value is not None:
            self._start(self._next_start(number, partial(target.start, inner.value)))
        if self._discovery and inner.value is not None and inner.value.peers:
            await self._discovery.ask_connected(number, inner.value)

    async def _next_start(self, number: int, reader: Callable[[], Fact[StartFacts]]) -> None:
        """Asked after the disk, so that it cannot delay what the verdict needs."""
        source = f"next start@{self._targets[number].name}"
        read = await self._dialer.fact(source, partial(in_thread, reader, self._dialer.limits.disks))
        self._facts[number]["start"] = read.value or Fact("next start", read.outcome, detail=read.detail)

    def _ask_all(self, target: Target) -> None:
        number = self._answers.add(target)
        self._first[number] = self._start(self._srvr(number))
        for ask in (self._session, self._words):
            self._start(ask(number))

    def _guess(self, target: Target, within_s: float) -> None:
        self._start(self._ask_guess(self._answers.add(target), within_s))

    async def _ask_guess(self, number: int, within_s: float) -> None:
        """Ask a host that may have a server. The other questions follow only if one answers."""
        first = self._first[number] = self._start(self._srvr(number))
        await asyncio.wait({first}, timeout=self._dialer.at_least(within_s))
        if not first.done():
            first.cancel()
            return
        srvr: Fact[Any] | None = self._facts[number].get("srvr")
        if srvr is not None and srvr.outcome in (Outcome.OK, Outcome.NOT_SERVING, Outcome.CLOSED):
            for ask in (self._session, self._words):
                self._start(ask(number))

    async def _known_servers(self) -> tuple[ServerFacts, ...]:
        servers = await self._answers.with_ids(self._dialer)
        ours = {s.name: self._sessions.id_at(s.client) for s in servers if s.client}
        servers = own_answers(with_own_addresses(servers))
        self._sessions.silent.note(servers)
        servers = [s for s in servers if worth_telling(s)]
        return merge_aliases(servers, {name: number for name, number in ours.items() if number is not None})
