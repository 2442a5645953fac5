"""The parts of the measurement in docs/reference/measurements.md, with clients made for the purpose."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import pytest
from kazoo.exceptions import ConnectionLoss, NodeExistsError
from kazoo.retry import RetryFailedError

from tests.unit.project.repository import ROOT
from tools.docs_generator import losses


class Answer(NamedTuple):
    get: Callable[[], Any]


class Queue:
    """Holds the records. The answer to the first delete of each is lost, before or after it was carried out."""

    def __init__(self, records: dict[str, int], carried_out: bool) -> None:
        self.records = records
        self._carried_out = carried_out
        self._asked = set[str]()

    def get_children(self, _folder: str) -> list[str]:
        return list(self.records)

    def get_async(self, path: str) -> Answer:
        return Answer(lambda: (str(self.records[path.rpartition("/")[2]]).encode(), None))

    def delete_async(self, path: str) -> Answer:
        name = path.rpartition("/")[2]
        lost = name not in self._asked
        self._asked.add(name)
        if not lost or self._carried_out:
            del self.records[name]
        return Answer(no_answer if lost else bool)


def no_answer() -> None:
    raise ConnectionLoss


@pytest.mark.parametrize(("carried_out", "plain"), [(False, 6), (True, 3)])
def test_an_idempotent_consumer_applies_each_record_once(tmp_path: Path, carried_out: bool, plain: int) -> None:
    queue = Queue({"0": 7, "1": 7, "2": 8}, carried_out)  # the producer wrote record 7 twice
    consumer = losses.Consumer(queue, "/queue", tmp_path / "consumer.db")
    assert consumer.finish() == (plain, 2, {7, 8})


def test_a_record_whose_retries_failed_is_kept(tmp_path: Path) -> None:
    def write(record: int) -> None:
        if record == 2:
            raise RetryFailedError("Exceeded retry deadline")

    letters = tmp_path / "letters"
    service = losses.Service(losses.with_dead_letters(write, letters))
    for record in range(4):
        service.offer(record)
    service.finish()
    assert [json.loads(line)["record"] for line in letters.read_text().splitlines()] == [2]
    assert [*service.failed] == [2]


def test_the_page_has_the_place_for_the_table() -> None:
    found = losses.PLACE.search(losses.PAGE.read_text())
    assert found and "| retries with back-off |" in found[0]


class Orders:
    """Creates the znode, but its first answer is lost."""

    def __init__(self, connected: bool) -> None:
        self.connected = connected
        self.znodes = dict[str, bytes]()

    def create(self, path: str, data: bytes) -> None:
        if path in self.znodes:
            raise NodeExistsError
        self.znodes[path] = data
        raise ConnectionLoss


def test_the_example_repeats_without_harm_and_gives_up_in_the_end() -> None:
    example: dict[str, Any] = {}
    exec((ROOT / "examples/retry.py").read_text().replace("deadline=60", "deadline=0.3"), example)
    there = Orders(connected=True)
    gone = Orders(connected=False)
    example["save"](there, 7, b"one")
    assert there.znodes == {"/orders/7": b"one"}
    with pytest.raises(RetryFailedError):
        example["save"](gone, 7, b"one")
