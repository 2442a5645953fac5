"""Deadlines and waits, on a clock that moves only when it is waited on."""

import threading

import pytest

from zkprov.system.waiting import Deadline, attempts, wait_until


class SteppedClock:
    def __init__(self):
        self.time = 0.0

    def monotonic(self):
        return self.time

    def wait(self, stop, seconds):
        self.time += seconds
        return stop.is_set()


@pytest.fixture
def clock():
    return SteppedClock()


@pytest.mark.parametrize(("time", "left_s", "is_over"), [(1, 2, False), (3, 0, False), (4, 0, True)])
def test_a_deadline_is_over_only_after_its_instant(clock, time, left_s, is_over):
    deadline = Deadline(3, clock)
    clock.time = time
    assert (deadline.left_s, deadline.is_over) == (left_s, is_over)


def test_a_deadline_at_an_instant_does_not_depend_on_the_present(clock):
    clock.time = 2
    assert Deadline.at(3, clock).left_s == 1


def test_the_last_attempt_is_the_first_that_ends_after_the_deadline(clock):
    assert [clock.time for _ in attempts(Deadline(2, clock), every_s=1)] == [0, 1, 2, 3]


def test_one_attempt_is_made_even_if_the_deadline_is_over(clock):
    assert [clock.time for _ in attempts(Deadline(-1, clock), every_s=1)] == [0]


def test_a_stop_during_an_attempt_ends_the_loop_without_a_pause(clock):
    stop = threading.Event()
    for _ in attempts(Deadline(9, clock), every_s=1, stop=stop):
        stop.set()
    assert clock.time == 0


def test_a_stop_during_a_pause_ends_the_loop_without_another_attempt(clock):
    clock.wait = lambda stop, seconds: True
    assert len(list(attempts(Deadline(9, clock), every_s=1))) == 1


def test_an_exception_of_the_pause_function_ends_the_wait(clock):
    def pause(seconds):
        raise InterruptedError(seconds)

    with pytest.raises(InterruptedError, match="7"):
        wait_until(lambda: False, Deadline(9, clock), every_s=7, pause=pause)
    assert clock.time == 0


def test_a_wait_ends_as_soon_as_its_condition_is_true(clock):
    assert wait_until(lambda: clock.time >= 2, Deadline(9, clock), every_s=1)
    assert clock.time == 2


def test_a_wait_returns_false_if_its_condition_is_never_true(clock):
    assert not wait_until(lambda: False, Deadline(2, clock), every_s=1)
