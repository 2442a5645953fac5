"""The end of a pool waits for its calls, but Ctrl-C must not wait for a slow host."""

from __future__ import annotations

import threading
import time

import pytest

from zkprov.system.tasks import THREADS


def test_ctrl_c_does_not_wait_for_a_call():
    answer = threading.Event()
    try:
        with THREADS.pool(1) as pool:
            slow = pool.submit(answer.wait, 30)
            queued = pool.submit(answer.wait, 30)
            while not slow.running():
                time.sleep(0.01)
            raise KeyboardInterrupt
    except KeyboardInterrupt:
        assert slow.running()
        assert queued.cancelled()
    finally:
        answer.set()


def test_an_error_waits_for_the_calls():
    calls = []

    def fail() -> None:
        with THREADS.pool(1) as pool:
            calls.append(pool.submit(time.sleep, 0.1))
            raise ValueError("failed")

    with pytest.raises(ValueError, match="failed"):
        fail()
    assert calls[0].done()
