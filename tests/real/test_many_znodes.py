"""Servers write ten lines into `mntr` for each name under `/` that clients use: 6 MB for 25,000 names."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.real.conftest import MakeLab
from tests.real.driver import Zkprov, client, mode, word

pytestmark = pytest.mark.real
NAMES = 25_000


def batched(names: list[str]) -> Iterator[list[str]]:
    return (names[n : n + 1000] for n in range(0, len(names), 1000))


def test_a_server_is_added_although_the_answers_to_mntr_are_long(make_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_lab(3)
    names = [f"/app-{n}" for n in range(NAMES)]
    with client(*lab.founders) as session:
        for some in batched(names):
            creating = session.transaction()
            for name in some:
                creating.create(name, b"1")
            assert creating.commit() == some
    for host in lab.founders:  # each counts what its own clients read
        with client(host) as session:
            for some in batched(names):
                for answer in [session.get_async(name) for name in some]:
                    answer.get()
    leader = next(host for host in lab.founders if mode(host) == "leader")
    assert len(word(leader, "mntr", timeout_s=60)) > 1_000_000

    Zkprov(lab, tmp_path).add("zk4").expect(0)

    assert sorted(mode(host) for host in lab.hosts[:4]) == ["follower"] * 3 + ["leader"]
