"""Taking and releasing the lock ends in time when the ensemble does not answer. kazoo alone would wait forever."""

from __future__ import annotations

import os
import signal
import threading
import time

import pytest

from tests.real.conftest import MakeLab
from tests.real.driver import client
from tests.support.pace import in_time
from zkprov.ensemble import lock
from zkprov.model.errors import BusyError, InterruptedRun


@pytest.mark.real
def test_the_lock_is_taken_and_released_in_bounded_time(make_lab: MakeLab, monkeypatch: pytest.MonkeyPatch) -> None:
    from kazoo.exceptions import OperationTimeoutError

    monkeypatch.setattr(lock, "PATIENCE_S", 1.0)
    lab = make_lab(1)
    (server,) = lab.processes()
    stop = threading.Event()
    path = "/lock"
    with client(*lab.founders) as session:
        held = lock.take(session, path, "me", 0.5, stop)
        with client(*lab.founders) as other, pytest.raises(BusyError, match="held by me"):
            lock.take(other, path, "you", 0.2, stop)
        os.kill(server.pid, signal.SIGSTOP)
        try:
            began = time.monotonic()
            lock.give_back(session, held)
            assert in_time(time.monotonic() - began, lock.GIVE_BACK_S + 1)
            with pytest.raises(OperationTimeoutError):
                lock.take(session, path, "me", 0.1, stop)
            stop.set()
            began = time.monotonic()
            with pytest.raises(InterruptedRun):
                lock.take(session, path, "me", 60, stop)
            assert in_time(time.monotonic() - began, 1)
        finally:
            os.kill(server.pid, signal.SIGCONT)
    with client(*lab.founders) as session:
        assert lock.take(session, path, "me", 30, threading.Event()).is_acquired, (
            "it ended with the session that had it"
        )
