"""What zkprov says about a host that never answers, while its server serves."""

from __future__ import annotations

import pytest

from tests.simulation.support.scene import Scene

UNKNOWN_START = "cannot determine whether zk1 would start again"


@pytest.mark.parametrize(
    ("line", "exit_code", "words"),
    [
        ("status", 4, ("UNKNOWN", "zk1: /etc/zookeeper: no answer in time")),
        ("ok-to-stop zk1", 4, ("NOT OK", UNKNOWN_START)),
        ("ok-to-stop zk1 --accept next-start", 0, (f"accepted: {UNKNOWN_START}",)),
    ],
)
def test_the_missing_answer_is_named(line: str, exit_code: int, words: tuple[str, ...]) -> None:
    outcome = Scene("healthy 3", "withhold host of zk1 lost").play(f"zkprov {line}")
    said = " ".join(outcome.text.split())
    assert outcome.exit_code == exit_code and all(word in said for word in words), outcome.text
