"""A survey waits for a slow host while its server shows that the host is alive."""

from __future__ import annotations

import threading
import time

import pytest

from tests.support.peers import Stubs, deaf, stubs
from tests.unit.observe.test_absent_hosts import first_of
from zkprov.model.host.disk_facts import Disk
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.observe import disk_readings
from zkprov.observe.sessions import Sessions
from zkprov.observe.survey import take_survey
from zkprov.observe.target import Target

__all__ = ["stubs"]  # the fixture

ROUND_S = 1.0


class SlowDisk:
    """Is read when `ready` is set."""

    def __init__(self) -> None:
        self.ready = threading.Event()
        self.readings = 0

    def __call__(self) -> Fact[Disk]:
        self.readings += 1
        self.ready.wait(120)
        return Fact("disk@zk1", FactOutcome.OK, Disk(1, {}))


@pytest.fixture
def disk():
    slow = SlowDisk()
    yield slow
    slow.ready.set()


def survey_of(at, disk, sessions=None, rounds=None):
    """`rounds`: gets an entry for each round of questions."""

    def clock() -> float:
        if rounds is not None:
            rounds.append(time.time())
        return time.time()

    target = Target("zk1", at, disk=disk)
    options = {"want_sessions": False, "discover": False, "sessions": sessions, "clock": clock}
    return take_survey([target], ensemble="main", timeout_s=ROUND_S, **options)


def test_a_slow_disk_is_read_once_and_the_server_is_asked_after_it(stubs: Stubs, disk: SlowDisk) -> None:
    ready_at = []

    def read_late():
        time.sleep(2.5 * ROUND_S)
        disk.ready.set()
        ready_at.append(time.time())
        return disk()

    survey = survey_of(stubs.listen(first_of(1)), read_late)
    assert (survey.disk("zk1").my_id, disk.readings) == (1, 1)
    assert survey.began >= ready_at[0]


def test_a_dead_host_gets_one_round(stubs: Stubs, disk: SlowDisk) -> None:
    rounds = []
    (facts,) = survey_of(stubs.listen(deaf), disk, rounds=rounds).servers
    assert (facts.disk.outcome, facts.is_disk_unanswered, len(rounds)) == (FactOutcome.TIMEOUT, False, 1)


def test_a_host_that_hangs_gets_patience_only_until_it_has_used_it_up(
    stubs: Stubs, disk: SlowDisk, monkeypatch
) -> None:
    monkeypatch.setattr(disk_readings, "SLOW_HOST_S", 2 * ROUND_S)
    at = stubs.listen(first_of(1))
    with Sessions() as sessions:
        (facts,) = survey_of(at, disk, sessions).servers
        assert facts.is_disk_unanswered and sessions.stalled_hosts == {"zk1"}

        rounds = []
        survey_of(at, disk, sessions, rounds)
        assert len(rounds) == 1

        disk.ready.set()
        assert survey_of(at, disk, sessions).disk("zk1") and not sessions.stalled_hosts
