"""A command, a run and the advice get their answer about the first quorum from one rule (R5)."""

from __future__ import annotations

from typing import Any

import pytest

from tests.support.surveys import VERSION, FakeSurvey, disk_of, ensemble, healthy, members
from zkprov.checks.blocker import Blocker
from zkprov.checks.start.advice import ways_to_quorum
from zkprov.checks.start.first_quorum import Occasion
from zkprov.checks.start.rule import Start, start_blocker
from zkprov.model.host.disk_facts import History
from zkprov.model.survey.facts import Fact, FactOutcome

WRITTEN_S = 1000.0
"""When each disk was last written."""
FORBIDDEN = Fact("disk", FactOutcome.DENIED, has_forbidden_part=True)


def data(zxid: int = 50, epoch: int = 7, **more: Any) -> History:
    return History(epoch, epoch, (1,), (2,), last=zxid, newest_s=WRITTEN_S, **more)


def empty(epoch: int = 0) -> History:
    return History(epoch, epoch, (0,))


def down(made: FakeSurvey, server_id: int, history: History) -> FakeSurvey:
    return made.down(server_id).having(server_id, disk=disk_of(server_id, made.live, active=False, history=history))


def waiting(made: FakeSurvey, server_id: int, history: History, **disk: Any) -> FakeSurvey:
    return made.looking(server_id).having(server_id, disk=disk_of(server_id, made.live, history=history, **disk))


def hanging(made: FakeSurvey, server_id: int, history: History) -> FakeSurvey:
    return made.paused(server_id).having(server_id, disk=disk_of(server_id, made.live, history=history))


def start_of_zk2(made: FakeSurvey, occasion: Occasion, later: frozenset[int] = frozenset()) -> Blocker | None:
    server = made.live.get(2)
    assert server is not None
    return start_blocker(made.topology.survey, Start("zk2", server, made.live, occasion, later=later))


THREE = down(healthy(3), 2, data())
FIVE = down(healthy(5), 2, data())
RESTARTED = data(loaded_s=WRITTEN_S + 1)
DAMAGED = data(60, doubt="its data is damaged", is_damaged=True, loaded_s=WRITTEN_S + 1)
TWO_OF_FIVE_WAIT = waiting(waiting(FIVE, 1, RESTARTED), 4, RESTARTED)

NEWER = "newer data is on zk3, which would stay down"
IN_DOUBT = "the data on zk1 may be incomplete"
CASES = {
    "equal data": (down(waiting(THREE, 1, data()), 3, data()), "", ""),
    "an old disk": (down(waiting(THREE, 1, RESTARTED), 3, data(51)), NEWER, NEWER),
    "an old disk that is still loading": (down(hanging(THREE, 1, RESTARTED), 3, data(51)), NEWER, NEWER),
    "the newest data hangs": (hanging(waiting(THREE, 1, RESTARTED), 3, data(51)), NEWER, NEWER),
    "both others hang": (hanging(hanging(THREE, 1, RESTARTED), 3, data(51)), NEWER, NEWER),
    "only the newest data may join": (hanging(down(THREE, 1, data()), 3, data(51)), "", ""),
    "no quorum yet": (down(down(THREE, 1, data()), 3, data(51)), "", ""),
    "an empty voter beside a hanging one": (
        hanging(waiting(THREE, 1, empty()), 3, data()),
        *["a server without data would complete the quorum"] * 2,
    ),
    "an empty voter that does not answer yet": (
        down(hanging(THREE, 1, empty()), 3, data()),
        *["a server without data would complete the quorum"] * 2,
    ),
    "an empty voter with a later epoch": (
        down(waiting(TWO_OF_FIVE_WAIT, 3, empty(8)), 5, data()),
        *["a server without data would win the election"] * 2,
    ),
    "a wiped voter with a later epoch": (
        down(waiting(waiting(waiting(FIVE, 3, data()), 4, data()), 1, data(3, epoch=8), wiped=True), 5, data()),
        IN_DOUBT,
        IN_DOUBT,
    ),
    "an unread voter hides no newer data": (
        down(TWO_OF_FIVE_WAIT, 3, data(51)).looking(5).having(5, disk=FORBIDDEN),
        NEWER,
        NEWER,
    ),
    "a needed voter is unread": (down(THREE, 3, data()).looking(1).having(1, disk=FORBIDDEN), IN_DOUBT, IN_DOUBT),
    "a needed voter is damaged and ahead": (down(waiting(THREE, 1, DAMAGED), 3, data()), IN_DOUBT, IN_DOUBT),
    "a needed voter may lack newer data": (
        down(waiting(THREE, 1, data(doubt="unreadable")), 3, data(51)),
        IN_DOUBT,
        IN_DOUBT,
    ),
    # a run can start no other member, and has no --accept
    "a crashed leader is ahead": (down(waiting(THREE, 1, data(loaded_s=1.0)), 3, data(51)), NEWER, ""),
    "two intact disks are equal": (down(waiting(THREE, 1, data(doubt="unreadable")), 3, data()), IN_DOUBT, ""),
    "one of two voters is unread": (down(healthy(2), 2, data()).looking(1).having(1, disk=FORBIDDEN), IN_DOUBT, ""),
}


@pytest.mark.parametrize(("made", "for_command", "for_run"), CASES.values(), ids=CASES)
def test_the_first_quorum_has_every_write(made: FakeSurvey, for_command: str, for_run: str) -> None:
    blockers = [start_of_zk2(made, occasion) for occasion in (Occasion.COMMAND, Occasion.RUN)]
    assert [blocker.what if blocker else "" for blocker in blockers] == [for_command, for_run]


@pytest.mark.parametrize("made", [made for made, _, for_run in CASES.values() if for_run])
def test_a_run_says_what_to_do_without_a_command_that_starts_its_own_member(made: FakeSurvey) -> None:
    blocker = start_of_zk2(made, Occasion.RUN)
    assert blocker is not None and blocker.next
    assert not any("zk2" in suggestion.text for suggestion in blocker.next)


@pytest.mark.parametrize("occasion", [Occasion.COMMAND, Occasion.RUN])
def test_a_member_without_data_stays_down_although_no_quorum_would_form(occasion: Occasion) -> None:
    made = down(down(down(healthy(3), 1, data()), 2, empty()), 3, data())
    assert start_of_zk2(made, occasion) is not None


def test_a_member_waits_for_a_later_one_with_newer_data() -> None:
    blocker = start_of_zk2(down(waiting(THREE, 1, data()), 3, data(51)), Occasion.COMMAND, later=frozenset({3}))
    assert blocker is not None and "before the newest data runs" in blocker.what


def test_the_advice_first_stops_a_damaged_voter_that_would_win() -> None:
    first, *_ = ways_to_quorum(down(waiting(THREE, 1, DAMAGED), 3, data()).topology)
    assert first.purpose.startswith("first stop the server on zk1")


@pytest.mark.parametrize("occasion", [Occasion.RUN, Occasion.COMMAND])
@pytest.mark.parametrize(
    ("version", "of_voters", "of_observer", "is_refused"),
    [
        pytest.param(VERSION, 1, 2, False, id="the proposals of a leader that has handed over"),
        pytest.param(VERSION, 0, 2000, False, id="as many as can be open"),
        pytest.param(VERSION, 1, 2001, True, id="more than can be open"),
        pytest.param(VERSION, -1, 2, True, id="the voters lack the reconfig"),
        pytest.param(7 << 32, 50, 51, True, id="an observer of the first configuration"),
    ],
)
def test_only_committed_writes_of_an_observer_stop_a_start(occasion, version, of_voters, of_observer, is_refused):
    made = ensemble(members((1, 2), (3,), version=version), 1)
    made = waiting(down(made, 2, data(version + of_voters)), 1, data(version + of_voters))
    blocker = start_of_zk2(waiting(made, 3, data(version + of_observer)), occasion)
    assert (blocker.what if blocker else None) == ("zk1 would lead, but lacks committed writes" if is_refused else None)


@pytest.mark.parametrize("occasion", [Occasion.RUN, Occasion.COMMAND])
@pytest.mark.parametrize(
    ("committed", "log", "is_refused"),
    [
        pytest.param(VERSION - 1, VERSION, False, id="just after the reconfig"),
        pytest.param(VERSION, 2, True, id="a minute after the reconfig"),
        pytest.param(None, VERSION + 1, True, id="in a later log"),
    ],
)
def test_an_observer_that_has_gone_on_shows_that_the_only_voter_has_an_old_disk(occasion, committed, log, is_refused):
    made = down(ensemble(members((2,), (3,), version=VERSION), 2), 2, data(VERSION + 1))
    of_observer = History(7, 7, (1,), (log,), last=VERSION + 2, newest_s=WRITTEN_S, committed=committed)
    blocker = start_of_zk2(waiting(made, 3, of_observer), occasion)
    assert (blocker.what if blocker else None) == ("zk2 would lead, but lacks committed writes" if is_refused else None)
