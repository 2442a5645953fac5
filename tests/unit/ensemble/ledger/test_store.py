"""The run's entry in the ledger works as a fence, even if ZooKeeper loses answers.

A real server cannot be made to lose an answer, so the client here is the smallest stand-in: one tree with versions, and a
script of what becomes of each write. Real servers that die in the middle of a request are in tests/faults.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from typing import Any

import msgspec
import pytest
from kazoo.exceptions import BadVersionError, ConnectionLoss, NodeExistsError, NoNodeError

from tests.support.plans import plan
from zkprov.ensemble.ledger import requests as ledger_requests
from zkprov.ensemble.ledger.store import MAX_RUN_BYTES, RUN, Ledger, RunDocument
from zkprov.model.errors import BusyError, InterruptedRun, NotHealthyError, ZkprovError
from zkprov.model.survey.ledger_entries import LedgerEntries, LedgerMember, OpenRun
from zkprov.plan.plan import FORMAT
from zkprov.plan.run_state import OPEN_STATES, State


class Answer:
    def __init__(self, value: Any) -> None:
        self.value = value

    def ready(self) -> bool:
        return self.value is not ...

    def wait(self, timeout: float) -> None: ...

    def get(self, block: bool = True) -> Any:
        if isinstance(self.value, Exception):
            raise self.value
        return self.value


class Stat(msgspec.Struct):
    version: int
    mtime: int = 0


class Tree:
    """Znodes with versions.

    `fate`, of each write in turn: `ok`, `lost before` (it never arrived), `lost after` (done, and the answer lost), `hangs`.
    """

    def __init__(self, *fate: str) -> None:
        self.nodes: dict[str, tuple[bytes, int]] = {}
        self.fate = list(fate)

    def _write(self, work: Callable[[], Any]) -> Answer:
        fate = self.fate.pop(0) if self.fate else "ok"
        if fate == "hangs":
            return Answer(...)
        if fate == "lost before":
            return Answer(ConnectionLoss())
        try:
            value = work()
        except Exception as error:
            value = error
        return Answer(ConnectionLoss() if fate == "lost after" else value)

    def create_async(self, path: str, data: bytes, acl: Any = None, makepath: bool = False) -> Answer:
        def create() -> str:
            if path in self.nodes:
                raise NodeExistsError
            self.nodes[path] = (data, 0)
            return path

        return self._write(create)

    def set_async(self, path: str, data: bytes, version: int = -1) -> Answer:
        def put() -> Stat:
            if path not in self.nodes:
                raise NoNodeError
            at = self.nodes[path][1]
            if version not in (-1, at):
                raise BadVersionError
            self.nodes[path] = (data, at + 1)
            return Stat(at + 1)

        return self._write(put)

    def get_async(self, path: str) -> Answer:
        if path not in self.nodes:
            return Answer(NoNodeError())
        data, version = self.nodes[path]
        return Answer((data, Stat(version)))


def document(head: int = 1, **changed: Any) -> RunDocument:
    return RunDocument(
        **{"run": "4f1c00", "state": State.RUNNING, "head": head, "attempt": 0, "who": "you", "plan": plan(), **changed}
    )


def ledger(tree: Tree, stop: threading.Event | None = None) -> Ledger:
    return Ledger(tree, has_identity=False, stop=stop)  # type: ignore[arg-type]


def test_before_3_5_the_live_configuration_is_the_fixed_one() -> None:
    tree = Tree()
    live = plan().base
    fixed = Ledger(tree, has_identity=False, fixed=live)  # type: ignore[arg-type]
    assert fixed.live() == live
    with pytest.raises(NotHealthyError):
        ledger(tree).live()
    tree.nodes["/zookeeper/config"] = ("\n".join(live.without(1).lines).encode() + b"\nversion=0", 1)
    assert fixed.live().ids == live.ids - {1}


@pytest.mark.parametrize("state", list(State))
def test_status_knows_an_unfinished_run_by_how_its_document_begins(state: State) -> None:
    """A survey reads no more of it than that (`observe.znodes`)."""
    text = msgspec.json.encode(RunDocument("4f1c00", state, 12, 1, "op@host", plan())).decode()[:200]
    found = LedgerEntries(run=text).open_run
    assert found == (OpenRun("4f1c00", 12, "op@host") if state in OPEN_STATES else None)
    cut_off = LedgerEntries(run=text[: text.index("op@host") + 2], lock_holder="op@host").open_run
    assert cut_off == (OpenRun("4f1c00", 12, running=True) if state in OPEN_STATES else None)


def test_a_run_that_is_written_is_read() -> None:
    tree = Tree()
    ledger(tree).claim(document(2))
    found = ledger(tree).read_run()
    assert found is not None and msgspec.structs.replace(found, holder="") == document(2)


def test_a_run_can_begin_after_the_entry_was_deleted_between_two_reads() -> None:
    tree = Tree()
    ledger(tree).claim(document())
    mine = ledger(tree)
    assert mine.read_run() is not None
    del tree.nodes[RUN]
    assert mine.read_run() is None
    mine.claim(document(2))
    assert msgspec.json.decode(tree.nodes[RUN][0], type=RunDocument).head == 2


def test_an_older_zkprov_refuses_a_run_in_a_newer_format(monkeypatch: pytest.MonkeyPatch) -> None:
    tree = Tree()
    ledger(tree).claim(document(plan=plan(format=FORMAT)))
    assert ledger(tree).read_run()
    monkeypatch.setattr("zkprov.ensemble.ledger.store.FORMAT", FORMAT - 1)
    with pytest.raises(ZkprovError, match=f"format {FORMAT}; this zkprov reads formats up to {FORMAT - 1}"):
        ledger(tree).read_run()


@pytest.mark.parametrize("fates", [("lost before",), ("lost after",), ("lost after", "lost before", "lost after")])
def test_after_a_lost_answer_the_own_write_is_not_mistaken_for_another_run(fates: tuple[str, ...]) -> None:
    tree = Tree("ok", *fates)
    mine = ledger(tree)
    for head in (1, 2, 3, 4):
        mine.advance(document(head))
        assert msgspec.json.decode(tree.nodes[RUN][0], type=RunDocument).head == head


@pytest.mark.parametrize("fate", ["ok", "lost before", "lost after"])
@pytest.mark.parametrize("begun", [False, True])
def test_a_run_that_was_taken_over_is_interrupted_and_changes_nothing(fate: str, begun: bool) -> None:
    tree = Tree()
    mine = ledger(tree)
    if begun:
        mine.claim(document(1))
    else:
        mine.read_run()
    other = ledger(tree)
    other.read_run()
    other.claim(document(1, attempt=1))
    stands = tree.nodes[RUN]
    tree.fate = [fate]
    with pytest.raises(InterruptedRun, match="taken over"):
        mine.advance(document(2))
    assert tree.nodes[RUN] == stands


def test_only_one_of_two_processes_can_claim_the_same_run() -> None:
    tree = Tree()
    ledger(tree).claim(document(state=State.STOPPED))
    one = ledger(tree)
    other = ledger(tree)
    assert one.read_run() == other.read_run()
    one.claim(document(attempt=1))
    with pytest.raises(BusyError):
        other.claim(document(attempt=1))


def test_a_request_without_an_answer_ends_at_the_time_limit(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ledger_requests, "PATIENCE_S", 0.1)
    with pytest.raises(NotHealthyError, match="did not answer in time"):
        ledger(Tree("hangs")).claim(document())


def test_a_signal_shortens_the_time_limit_of_all_later_requests(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ledger_requests, "STOPPING_S", 0.1)
    stop = threading.Event()
    stop.set()
    mine = ledger(Tree("hangs", "hangs", "hangs"), stop)
    for _ in range(3):
        with pytest.raises(NotHealthyError):
            mine.update_member(4, LedgerMember(0))


def test_a_newer_format_names_the_zkprov_that_is_needed() -> None:
    tree = Tree()
    data = {**msgspec.to_builtins(document()), "format": FORMAT + 1, "zkprov": "9.9.9"}
    tree.nodes[RUN] = (msgspec.json.encode(data), 0)
    with pytest.raises(ZkprovError, match=r"zkprov 9\.9\.9") as caught:
        ledger(tree).read_run()
    assert "zkprov 9.9.9" in caught.value.remedy


@pytest.mark.parametrize("data", [b"{", b"[]", b"null", b'{"run": "x"}', b'{"format": "x"}', b"\xff"])
def test_an_entry_that_cannot_be_read_stops_everything(data: bytes) -> None:
    tree = Tree()
    tree.nodes[RUN] = (data, 7)
    with pytest.raises(ZkprovError, match="cannot be read") as caught:
        ledger(tree).read_run()
    assert caught.value.place == RUN and tree.nodes[RUN] == (data, 7)


def test_no_text_of_another_client_reaches_a_terminal_as_it_is() -> None:
    tree = Tree()
    tree.nodes["/zkprov/paused"] = (b"\x1b[2J" + b"x" * 100_000, 0)
    tree.nodes[RUN] = (msgspec.json.encode(document(who="ann\x1b]0;\n")), 0)
    reason = ledger(tree).paused()
    run = ledger(tree).read_run()
    assert reason is not None and reason.startswith("?[2J") and len(reason) < 1000
    assert run is not None and run.who == "ann?]0; "


@pytest.mark.parametrize(
    "data",
    [b"[" * 100_000, b'{"format": []}', msgspec.json.encode(document(attempt=2**62))],
    ids=["nested", "no number", "attempts"],
)
def test_a_malicious_entry_is_an_error_with_a_remedy(data: bytes) -> None:
    tree = Tree()
    tree.nodes[RUN] = (data, 0)
    with pytest.raises(ZkprovError, match="cannot be read") as caught:
        ledger(tree).read_run()
    assert f"deleteall {RUN}" in caught.value.remedy


def test_a_missing_or_empty_entry_is_no_run() -> None:
    tree = Tree()
    assert ledger(tree).read_run() is None
    tree.nodes[RUN] = (b"", 3)
    assert ledger(tree).read_run() is None


def test_a_run_can_begin_after_the_entry_was_emptied() -> None:
    tree = Tree()
    tree.nodes[RUN] = (b"", 3)
    ours = ledger(tree)
    assert ours.read_run() is None

    ours.claim(document())

    recorded = ledger(tree).read_run()
    assert recorded is not None and recorded.run == document().run


def test_a_plan_that_the_ledger_cannot_hold_is_refused_before_anything_is_written() -> None:
    tree = Tree()
    with pytest.raises(ZkprovError, match="a znode holds"):
        ledger(tree).claim(document(plan=plan(notes=("x" * MAX_RUN_BYTES,))))
    assert not tree.nodes


def test_an_older_zkprov_ignores_fields_that_a_newer_one_added() -> None:
    tree = Tree()
    tree.nodes[RUN] = (msgspec.json.encode({**msgspec.to_builtins(document()), "added_later": [1]}), 0)
    assert ledger(tree).read_run() == document()


def test_the_whole_plan_fits_for_a_large_ensemble() -> None:
    """Sixteen steps and their lists take a fraction of what a znode may hold."""
    assert len(msgspec.json.encode(document(plan=plan(steps=plan().steps * 4)))) < MAX_RUN_BYTES / 10
