"""A run that waits for the lock names its holder, and never waits for itself."""

from __future__ import annotations

import threading
from typing import Any

import pytest
from kazoo.exceptions import ConnectionLoss

from tests.support.pace import patient
from zkprov.ensemble.lock import _is_first, take

OURS = "0a1b__lock__"
OTHERS = "9c8d__lock__"


class WaitingLock:
    """kazoo's lock, which is acquired as soon as `asked` is set."""

    prefix = OURS

    def __init__(self) -> None:
        self.asked = threading.Event()

    def acquire(self, timeout: float) -> bool:
        return self.asked.wait(patient(10))

    def contenders(self) -> list[str]:
        return []


class LockClient:
    """kazoo's client. `children`: the znodes of the lock; None if its server is down."""

    def __init__(self, children: list[str] | None) -> None:
        self._children = children
        self.lock = WaitingLock()

    def Lock(self, path: str, who: str) -> WaitingLock:
        return self.lock

    def get_children(self, path: str) -> list[str]:
        self.lock.asked.set()
        if self._children is None:
            raise ConnectionLoss
        return self._children


@pytest.mark.parametrize(
    ("standing", "first"),
    [
        ([], True),
        ([f"{OURS}0000000007"], True),
        ([f"{OTHERS}0000000008", f"{OURS}0000000007"], True),
        ([f"{OTHERS}0000000006", f"{OURS}0000000007"], False),
        ([f"{OTHERS}0000000006"], False),
    ],
)
def test_a_lock_is_first_if_no_other_has_a_lower_sequence_number(standing: list[str], first: bool) -> None:
    client: Any = LockClient(standing)
    assert _is_first(client, client.lock, "/zkprov/lock", threading.Event()) is first


def test_the_server_that_is_asked_may_be_restarted_while_the_lock_is_waited_for(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    """By the very run that has the lock: its holder is not told then, and the waiting goes on."""
    monkeypatch.setattr("zkprov.ensemble.lock.ASIDE_S", 0.01)
    client: Any = LockClient(None)
    assert take(client, "/zkprov/lock", "you", 60, threading.Event()) is client.lock
    assert client.lock.asked.is_set()
