"""Sessions, and what is read through them, against servers whose replies are odd, and trees that are made up.

Stubs, because no ZooKeeper sends broken replies on request; what real servers say is in tests/real/test_survey.py.
"""

from __future__ import annotations

import asyncio
import contextlib
import gc
import struct
import warnings
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any

import pytest
from kazoo.protocol import serialization as wire

from tests.support.pace import paced
from tests.support.peers import AMPLE_S, TIMEOUT_S, WORDS, Stubs, config, frame, one, opened, request, stubs, tree
from zkprov.connect.dial import Dialer
from zkprov.connect.own_xids import OWN_XIDS
from zkprov.model.cluster.server import HostPort
from zkprov.model.inventory.kafka import RegisteredBroker
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.observe import znodes
from zkprov.observe.session import AUTHENTICATION_REQUIRED, NO_AUTH, ZooKeeperError
from zkprov.observe.sessions import Sessions
from zkprov.observe.survey import take_survey
from zkprov.observe.target import Target

__all__ = ["stubs"]  # the fixture


REPLIES: dict[str, tuple[Callable[[int], bytes], FactOutcome]] = {
    "junk": (lambda xid: frame(struct.pack("!iqi", xid, 1, 0) + b"\x7f\xff\xff\xff"), FactOutcome.JUNK),
    "no header": (lambda xid: frame(b"\0"), FactOutcome.JUNK),
    "a negative length": (lambda xid: b"\xff\xff\xff\xff", FactOutcome.JUNK),
    "2 GB": (lambda xid: b"\x7f\x00\x00\x00", FactOutcome.TOO_LARGE),
    "an unknown error": (lambda xid: frame(struct.pack("!iqi", xid, 1, -9999)), FactOutcome.JUNK),
    "no right": (lambda xid: frame(struct.pack("!iqi", xid, 1, -102)), FactOutcome.DENIED),
    "another request's": (lambda xid: frame(struct.pack("!iqi", xid + 1000, 1, 0)), FactOutcome.TIMEOUT),
    "no such znode": (lambda xid: frame(struct.pack("!iqi", xid, 1, -101)), FactOutcome.ABSENT),
}


@pytest.mark.parametrize("reply", sorted(REPLIES))
def test_each_odd_reply_of_a_session_has_its_outcome(stubs: Stubs, reply: str) -> None:
    make, expected = REPLIES[reply]

    async def handler(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if await opened(reader, writer):
            while True:
                xid, _, _ = await request(reader)
                writer.write(make(xid))

    timeout_s = paced(1.0) if expected is FactOutcome.TIMEOUT else AMPLE_S
    server = one(client=stubs.listen(handler), timeout_s=timeout_s)
    assert server.config.outcome is expected, server.config
    assert server.ledger.outcome is expected, server.ledger


def test_a_demand_for_a_login_is_seen_although_a_reset_has_lost_it(stubs: Stubs) -> None:
    """The stub resets each session in which a second request arrives before the first is answered."""

    async def handler(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if not await opened(reader, writer):
            return
        xid, _, _ = await request(reader)
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(reader.read(1), 0.2)
            writer.transport.abort()
            return
        writer.write(frame(struct.pack("!iqi", xid, 1, AUTHENTICATION_REQUIRED)))
        await reader.read()

    assert one(client=stubs.listen(handler)).config.outcome is FactOutcome.DENIED


def test_a_survey_sends_only_reading_operations(stubs: Stubs) -> None:
    seen: set[int] = set()

    async def handler(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        if await opened(reader, writer):
            while True:
                xid, operation, _ = await request(reader)
                seen.add(operation)
                writer.write(frame(struct.pack("!iqi", xid, 1, 0 if operation == -11 else -101)))

    one(client=stubs.listen(handler))
    assert seen <= {wire.Exists.type, wire.GetData.type, wire.GetChildren.type, wire.GetACL.type, wire.Close.type}
    assert wire.Close.type in seen


def test_identity_is_the_ledgers_else_the_brokers_else_the_first_permanent_znode(stubs: Stubs) -> None:
    def identity(*paths: str, ephemeral: tuple[str, ...] = ()) -> str | FactOutcome:
        fact = one(client=stubs.listen(tree(dict.fromkeys(paths, b""), frozenset(ephemeral)))).identity
        return fact.value.path if fact.value else fact.outcome

    assert identity("/a", "/cluster/id", "/zkprov/ensemble") == "/zkprov/ensemble"
    assert identity("/a", "/cluster/id") == "/cluster/id"
    assert identity("/zookeeper", "/c", "/b", "/a", ephemeral=("/a",)) == "/b"
    assert identity("/zookeeper", "/a", ephemeral=("/a",)) is FactOutcome.ABSENT


def test_the_ledger_is_read_and_a_broken_entry_is_named(stubs: Stubs) -> None:
    member = znodes.MemberDocument(disk="d", confirmed=0x100000007, seasoned=True)
    retired = znodes.RetiredDocument(id=9, host="zk9", client=HostPort("zk9", 2181), fate="wiped")
    nodes = {
        "/zkprov": b"",
        "/zkprov/ensemble": znodes.EnsembleDocument(uuid="u-1").encode(),
        "/zkprov/members/4": member.encode(),
        "/zkprov/members/5": b"{",
        "/zkprov/members/six": member.encode(),
        "/zkprov/retired/9": retired.encode(),
        "/zkprov/lock/a__lock__0000000009": b"late",
        "/zkprov/lock/b__lock__0000000002": b"ann\n@host",
        "/zkprov/paused": b"",
    }
    ledger = one(client=stubs.listen(tree(nodes, frozenset(p for p in nodes if "/lock/" in p)))).ledger
    assert ledger.value is not None
    assert ledger.value.uuid == "u-1"
    assert ledger.value.members == {4: member.member(3)}
    assert ledger.value.retired == (retired.retired(6),)
    assert ledger.value.lock_holder == "ann @host", "on one line"
    assert ledger.value.paused
    assert ledger.value.now_ms == 9
    assert "/zkprov/members/5" in ledger.detail
    assert "/zkprov/members/six" in ledger.detail
    assert ledger.value.invalid == ("/zkprov/members/5", "/zkprov/members/six")


def test_the_znodes_that_any_client_can_write_are_named(stubs: Stubs) -> None:
    nodes = {"/zkprov": b"", "/zkprov/ensemble": znodes.EnsembleDocument(uuid="u-1").encode(), "/zkprov/lock": b""}
    for opened_to_all in (frozenset[str](), frozenset({"/zkprov", "/zkprov/lock"})):
        ledger = one(client=stubs.listen(tree(nodes, frozenset(), opened_to_all))).ledger.value
        assert ledger is not None and ledger.open is not None and set(ledger.open) == opened_to_all


def test_a_retired_entry_under_another_id_is_left_out(stubs: Stubs) -> None:
    """Each entry is an address that later looks ask: a client could else name a thousand."""
    entry = znodes.RetiredDocument(id=9, host="zk9", client=HostPort("zk9", 2181)).encode()
    nodes = {"/zkprov": b"", "/zkprov/retired/9": entry, "/zkprov/retired/10": entry, "/zkprov/retired/x": entry}
    ledger = one(client=stubs.listen(tree(nodes))).ledger
    assert ledger.value is not None and [r.id for r in ledger.value.retired] == [9]
    assert "/zkprov/retired/10" in ledger.detail


def test_brokers_that_must_restart_are_read_and_no_other_znodes(stubs: Stubs) -> None:
    """Every survey reads the clusters that the entry names."""
    for path, read in (("/kafka/brokers/ids/1", True), ("/brokers/ids/2", True), ("/secret", False)):
        entry = znodes.BrokersDocument(brokers=(RegisteredBroker(path, "k1:9092"),)).encode()
        ledger = one(client=stubs.listen(tree({"/zkprov": b"", "/zkprov/brokers": entry}))).ledger
        assert ledger.value is not None and bool(ledger.value.moved.brokers) == read
        assert ("not the znode of a broker" in ledger.detail) != read


def test_a_ledger_of_a_newer_zkprov_is_not_guessed_at(stubs: Stubs) -> None:
    nodes = {"/zkprov": b"", "/zkprov/ensemble": b'{"format": 2, "zkprov": "9.1", "uuid": {"new": "shape"}}'}
    ledger = one(client=stubs.listen(tree(nodes))).ledger
    assert ledger.value is None
    assert "zkprov 9.1" in ledger.detail


def test_sessions_are_kept_between_surveys_and_lost_ones_opened_again(stubs: Stubs) -> None:
    opened_sessions = 0
    writers: list[asyncio.StreamWriter] = []

    async def handler(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        nonlocal opened_sessions
        head = await reader.readexactly(4)
        if head.decode("latin-1") in WORDS:
            return
        opened_sessions += 1
        writers.append(writer)
        inner = asyncio.StreamReader()
        inner.feed_data(head)

        async def pump() -> None:
            while part := await reader.read(4096):
                inner.feed_data(part)
            inner.feed_eof()

        await asyncio.gather(pump(), tree(config("server.1=127.0.0.1:1:2:participant"))(inner, writer))

    target = Target("a", stubs.listen(handler))
    with Sessions() as sessions:
        for _ in range(3):
            (server,) = take_survey(
                [target], ensemble="t", timeout_s=TIMEOUT_S, sessions=sessions, discover=False
            ).servers
            assert server.config.value is not None
        assert opened_sessions == 1
        writers[0].transport.abort()
        (server,) = take_survey([target], ensemble="t", timeout_s=TIMEOUT_S, sessions=sessions, discover=False).servers
        assert server.config.value is not None
        assert opened_sessions == 2
    assert sessions.own_ids == {f"{target.client.port << 24:#x}"}


@pytest.mark.parametrize(("code", "is_forbidden"), [(NO_AUTH, True), (AUTHENTICATION_REQUIRED, False)])
def test_a_ledger_entry_is_forbidden_only_if_its_acl_denies_it(code: int, is_forbidden: bool) -> None:
    async def nothing(_: str) -> None:
        return None

    async def stat(path: str) -> Any:
        return SimpleNamespace() if path == "/zkprov" else None

    async def data(path: str) -> None:
        if path == "/zkprov/ensemble":
            raise ZooKeeperError(code, path)

    async def fact(source: str, question: Any) -> Fact[Any]:
        return Fact(source, FactOutcome.OK, await question())

    session: Any = SimpleNamespace(at="zk1:2181", stat=stat, data=data, children=nothing, acl=nothing)
    dialer: Any = SimpleNamespace(fact=fact)
    ledger = asyncio.run(znodes.read_ledger_fact(session, dialer))
    assert ledger.detail
    assert ledger.has_forbidden_part is is_forbidden


def test_a_ledger_whose_reading_is_cancelled_before_it_begins_prints_no_warning(
    recwarn: pytest.WarningsRecorder,
) -> None:
    async def nothing(_: str) -> None:
        return None

    async def cancelled() -> None:
        session: Any = SimpleNamespace(stat=nothing, data=nothing, children=nothing)
        reading = asyncio.ensure_future(znodes.read_ledger(session, []))
        asyncio.get_running_loop().call_soon(reading.cancel)
        with contextlib.suppress(asyncio.CancelledError):
            await reading

    asyncio.run(cancelled())
    gc.collect()
    assert not [said for warning in recwarn if "read_ledger" in (said := str(warning.message))]


def test_a_survey_with_sessions_that_are_closed_leaves_no_coroutine() -> None:
    with Sessions() as sessions:
        pass
    with warnings.catch_warnings(record=True) as told:
        warnings.simplefilter("always")
        with pytest.raises(RuntimeError, match="closed"):
            take_survey([], ensemble="t", sessions=sessions)
        gc.collect()
    assert not told


def test_a_question_that_is_cancelled_before_it_begins_leaves_no_coroutine() -> None:
    async def question() -> int:
        return 1

    async def cancelled() -> None:
        task = asyncio.ensure_future(Dialer(1.0).fact("srvr", question))
        task.cancel()
        await asyncio.gather(task, return_exceptions=True)

    with warnings.catch_warnings(record=True) as told:
        warnings.simplefilter("always")
        asyncio.run(cancelled())
        gc.collect()
    assert not told


def test_replies_find_their_requests_although_the_numbers_repeat(stubs: Stubs) -> None:
    nodes = {f"/{number}": b"%d" % number for number in range(3 * len(OWN_XIDS))}
    at = stubs.listen(tree(nodes))

    async def read_all(sessions: Sessions) -> list[bytes]:
        session = await sessions.session(at, sessions.dialer(AMPLE_S))
        cancelled, *reads = (asyncio.create_task(session.data(path)) for path in nodes)
        await asyncio.sleep(0)  # all are sent
        cancelled.cancel()
        return [found[0] for found in await asyncio.gather(*reads) if found]

    with Sessions() as sessions:
        assert sessions.run(read_all(sessions), AMPLE_S) == list(nodes.values())[1:]
