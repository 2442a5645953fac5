"""Where a run may rest, and when it is too late to begin with the next server."""

from __future__ import annotations

import msgspec
import pytest

from tests.support.plans import plan
from zkprov.plan.plan import Plan
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind
from zkprov.plan.time_window import leaves_server_unfinished, may_rest_before, takes_s, too_late, until_rest


def rolling(*kinds: tuple[StepKind, int]) -> Plan:
    made = plan()
    steps = tuple(
        Step(
            number, kind, server, f"zk{server}", made.base, made.base, 1, wait_s=60.0 if kind is StepKind.SETTLE else 0
        )
        for number, (kind, server) in enumerate(kinds, 1)
    )
    return msgspec.structs.replace(made, kind="restart", steps=steps)


ADD = plan()
ROLL = rolling(
    (StepKind.BACKUP, 2), (StepKind.RESTART, 1), (StepKind.SETTLE, 1), (StepKind.RESTART, 2), (StepKind.RESTART, 3)
)


def test_a_run_does_not_rest_while_a_joiner_is_half_added() -> None:
    assert [may_rest_before(ADD, s.number) for s in ADD.steps] == [True, False, False, True]


def test_a_run_does_not_rest_while_a_removed_server_runs() -> None:
    leaving = rolling(
        (StepKind.HAND_OVER, 3), (StepKind.REMOVE, 3), (StepKind.RETIRE, 3), (StepKind.REMOVE, 2), (StepKind.RETIRE, 2)
    )
    assert [may_rest_before(leaving, s.number) for s in leaving.steps] == [True, False, False, True, False]


def test_a_run_may_rest_between_two_servers_and_before_a_wait() -> None:
    assert all(may_rest_before(ROLL, s.number) for s in ROLL.steps)


def test_an_adoption_of_a_static_configuration_runs_to_its_end() -> None:
    """A member that was not restarted cannot follow a restarted leader.

    If one of three members is down, an election during the pause would leave no quorum.
    """
    adopting = rolling(
        (StepKind.BACKUP, 2),
        (StepKind.FLAG, 3),
        (StepKind.RESTART, 1),
        (StepKind.SETTLE, 1),
        (StepKind.RESTART, 2),
        (StepKind.RESTART, 3),
        (StepKind.ADOPT, 3),
    )
    assert [may_rest_before(adopting, s.number) for s in adopting.steps] == [True, True, *[False] * 5]
    assert takes_s(adopting, 2, {"flag": 1.0, "restart": 10.0, "adopt": 2.0}) == 1 + 10 + 60 + 10 + 10 + 2


@pytest.mark.parametrize(
    ("plan", "number", "begun", "amid"),
    [
        (ADD, 1, False, False),
        (ADD, 1, True, True),
        (ADD, 2, False, True),
        (ADD, 4, True, False),
        (ROLL, 1, True, False),
        (ROLL, 2, True, False),
        (ROLL.with_begun(2), 2, False, True),
    ],
)
def test_a_killed_run_knows_whether_it_left_a_server_half_done(
    plan: Plan, number: int, begun: bool, amid: bool
) -> None:
    assert leaves_server_unfinished(plan, number, begun=begun) is amid


def test_the_estimate_adds_the_longest_time_of_each_step_up_to_the_next_rest() -> None:
    assert [s.number for s in until_rest(ADD, 1)] == [1, 2, 3]
    assert (
        takes_s(ADD, 1, {"start": 5.0, "admit": 1.0}) == 5 + 1 + 60
    )  # a promotion was never measured: its whole limit
    assert takes_s(ROLL, 3, {"settle": 1.0}) == 60  # a wait is as long as it is


def test_a_reboot_is_measured_by_reboots() -> None:
    steps = (msgspec.structs.replace(ROLL.steps[1], number=1, reboots=True),)
    patching = msgspec.structs.replace(ROLL, steps=steps)
    assert takes_s(patching, 1, {"restart": 5.0}) == patching.options.reboot_timeout_s == 600
    assert takes_s(patching, 1, {"restart": 5.0, "reboot": 90.0}) == 90


@pytest.mark.parametrize(
    ("number", "left", "measured", "told"),
    [
        (2, 10.0, {"restart": 9.5}, ""),
        (2, 9.0, {"restart": 9.5}, "step 2 (restart zk1) can take 9.5 s, as before, but only 9 s remain"),
        (2, 59.0, {}, "step 2 (restart zk1) may take 60 s, but only 59 s remain"),
        (2, -5.0, {"restart": 9.5}, "step 2 (restart zk1) can take 9.5 s, as before, but only 0 s remain"),
        (3, 61.0, {}, ""),
    ],
)
def test_a_step_that_would_end_too_late_is_not_begun(
    number: int, left: float, measured: dict[str, float], told: str
) -> None:
    assert too_late(ROLL, number, now=1000.0, until=1000.0 + left, measured=measured) == told


def test_a_change_of_a_server_that_has_begun_continues_however_late() -> None:
    assert too_late(ADD, 1, now=0.0, until=-1.0, measured={}) != ""
    assert (
        too_late(ADD, 2, now=0.0, until=-1.0, measured={}) == too_late(ADD, 3, now=0.0, until=-1.0, measured={}) == ""
    )
