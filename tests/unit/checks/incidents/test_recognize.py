"""Incidents: never of an ensemble that is merely weak or in an election, each in the page, and what only a watch can see."""

from __future__ import annotations

import re
from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.support.surveys import ZXID, FakeSurvey, ensemble, healthy, members, outage, woken
from zkprov.checks.health import Condition
from zkprov.checks.incidents import stuck_leader
from zkprov.checks.incidents.incident import Shape
from zkprov.checks.verdict import Purpose, Verdict
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys import watch
from zkprov.ensemble.surveys.watch import Watcher
from zkprov.model.cluster.server import HostPort
from zkprov.model.host.disk_facts import History
from zkprov.model.survey.facts import FactOutcome, HistoryIdentity, Survey

PAGE = (Path(__file__).parents[4] / "docs/repair/troubleshooting.md").read_text()


def with_history(made: FakeSurvey, server_id: int, **given: Any) -> FakeSurvey:
    disk = next(s for s in made.servers if s.name == f"zk{server_id}").disk.value
    assert disk is not None
    return made.having(server_id, disk=msgspec.structs.replace(disk, history=History(**given)))


@given(st.data())
def test_weak_servers_and_elections_are_no_incidents(data: st.DataObject) -> None:
    """Down, silent, looking, behind; with what disks have after elections that led to the leader of now, or to one of an older epoch."""
    count = data.draw(st.integers(3, 7))
    made = healthy(count)
    others = list(range(1, count))
    for server_id in data.draw(st.lists(st.sampled_from(others), unique=True)):
        match data.draw(st.sampled_from(["down", "disk", "paused", "looking", "behind", "history"])):
            case "down":
                made = made.down(server_id)
            case "disk":
                made = made.down(server_id, disk=True)
            case "paused":
                made = made.paused(server_id)
            case "looking":
                made = made.looking(server_id)
            case "behind":
                made = made.reading(server_id, zxid=ZXID - data.draw(st.integers(0, 900)))
            case _:
                epoch = data.draw(st.integers(1, 7))
                made = with_history(
                    made.down(server_id, disk=True) if data.draw(st.booleans()) else made,
                    server_id,
                    accepted=epoch,
                    current=epoch,
                    snapshots=(0, data.draw(st.integers(0, ZXID))),
                    logs=(1, data.draw(st.integers(1, ZXID))),
                    last=data.draw(st.one_of(st.none(), st.integers(1, ZXID))),
                )
    health = made.health(earlier=data.draw(st.sampled_from([None, made.survey])))
    assert health.incidents == () and health.condition is not Condition.UNSAFE


@pytest.mark.parametrize("doubted", [0.0, 1.2, 11.9])
def test_a_deposed_leader_is_waited_for(doubted: float) -> None:
    health = woken().health(doubted_s=doubted)
    assert health.incidents == () and f"for {doubted:.1f} s, limit 12 s" in health.headline


def test_the_manual_lists_every_incident() -> None:
    rows = re.findall(r"^\| (`[^|]+) \|", PAGE.partition("## Incidents")[2].partition("\n## ")[0], re.MULTILINE)
    assert {name for row in rows for name in re.findall(r"`([\w-]+)`", row)} == {str(shape) for shape in Shape}


def test_a_run_continues_only_without_an_incident() -> None:
    gate = outage().health(Purpose.CHANGE).gate("no incident")
    assert (gate.verdict, gate.unsafe, gate.stops) == (Verdict.FAIL, True, True)
    loop = with_history(healthy(3).looking(1), 1, accepted=9)
    assert loop.health(Purpose.CHANGE).gate("no incident").verdict is Verdict.UNKNOWN
    assert loop.health(Purpose.CHANGE, earlier=loop.survey).gate("no incident").verdict is Verdict.FAIL
    assert healthy(3).health(Purpose.CHANGE).gate("no incident").verdict is Verdict.PASS


def test_an_election_between_the_leaders_answer_and_the_disk_is_none() -> None:
    """At the next look the leader is of the epoch that was accepted."""
    before = with_history(healthy(3).looking(1), 1, accepted=8, current=7)
    assert before.health().suspected and before.health().incidents == ()
    after = 0x800000000
    now = with_history(healthy(3).looking(1), 1, accepted=8, current=7)
    for i in (2, 3):
        now = now.reading(i, zxid=after)
    assert now.health(earlier=before.survey).incidents == ()


def test_a_snapshot_of_what_was_written_meanwhile_is_no_doubt() -> None:
    """A follower under load takes one after the leader was asked; with many writes each look meets one, and nothing could be changed."""
    before = with_history(healthy(3), 1, snapshots=(0, ZXID - 50))
    now = with_history(healthy(3), 1, snapshots=(0, ZXID - 50, ZXID + 7))
    assert now.health().suspected, "one look cannot tell"
    assert not now.health(earlier=before.survey).suspected
    lost = now.health(earlier=now.survey)
    assert [i.shape for i in lost.incidents] == [Shape.WIPED], "the leader is still not past it"
    # of another epoch it is not the leader's; nor is it, where the server came up, or went down, since then
    later = with_history(healthy(3), 1, snapshots=(0, ZXID + (1 << 32)))
    assert later.health(earlier=before.survey).suspected
    assert now.health(earlier=with_history(before.down(1, disk=True), 1, snapshots=(0,)).survey).suspected
    down = with_history(healthy(3).down(1, disk=True), 1, snapshots=(0, ZXID + 7))
    assert down.health(earlier=before.survey).suspected


class SteppedClock:
    """Its time passes only when the test or the watcher sleeps."""

    def __init__(self) -> None:
        self._now = 0.0

    def monotonic(self) -> float:
        return self._now

    def sleep(self, seconds: float) -> None:
        self._now += seconds

    def wait(self, stop: object, seconds: float) -> bool:
        self.sleep(seconds)
        return False


class FakeWorld:
    """Shows one survey after the other; the last for ever."""

    def __init__(self, *made: FakeSurvey, opens: bool | None = True) -> None:
        self._surveys = [m.survey for m in made]
        self.opens = opens
        self.asked = 0
        self.clock = SteppedClock()
        self.credentials = SimpleNamespace(are_configured=True)
        self.surveys = SimpleNamespace(targets=SimpleNamespace(), take=self.survey)
        self.probes = SimpleNamespace(opens_session=self.opens_session)

    def survey(self, **_: object) -> Survey:
        # each survey is another object: the same one again is not compared with itself
        return self._surveys.pop(0) if len(self._surveys) > 1 else msgspec.structs.replace(self._surveys[0])

    def opens_session(self, _: HostPort) -> bool | None:
        self.asked += 1
        return self.opens

    def close(self) -> None:
        pass


def watcher(world: FakeWorld) -> Watcher:
    return Watcher(cast(Ensemble, world), clients=False)


class TestAWatch:
    def test_a_watch_sees_a_history_that_began_again(self) -> None:
        look = watcher(FakeWorld(healthy(3), ensemble(members((1, 2, 3)), 3, zxid=0x100000009)))
        assert look.once().incidents == ()
        (incident,) = look.once().incidents
        assert incident.shape is Shape.WIPED and "the ensemble was at 0x7000004a1 before" in str(incident.evidence)

    def test_sees_a_znode_that_nobody_deletes_made_anew(self) -> None:
        other = HistoryIdentity("/zkprov/ensemble", 0x700000300, 1_790_000_000_000)
        look = watcher(FakeWorld(healthy(3), ensemble(members((1, 2, 3)), 3, identity=other)))
        look.once()
        assert [i.shape for i in look.once().incidents] == [Shape.WIPED]

    def test_a_ledger_that_was_taken_away_is_none(self) -> None:
        bare = ensemble(members((1, 2, 3)), 3, identity=FactOutcome.ABSENT)
        look = watcher(FakeWorld(healthy(3), bare))
        look.once()
        assert look.once().incidents == ()

    def test_what_was_seen_in_doubt_is_not_gone_by(self) -> None:
        look = watcher(FakeWorld(outage(), ensemble(members((1, 2, 3)), 3, zxid=0x100000002)))
        look.once()
        assert look.once().incidents == ()

    def test_asks_a_leader_that_writes_nothing_for_a_session(self) -> None:
        world = FakeWorld(healthy(3), opens=False)
        look = watcher(world)
        assert look.once().incidents == () and world.asked == 0, "nothing to compare with yet"
        world.clock.sleep(watch.STILL_S)
        assert look.once().incidents == (), "a machine under load is slow as well"
        world.clock.sleep(stuck_leader.SHUT_S)
        (incident,) = look.once().incidents
        assert world.asked == 2 and incident.shape is Shape.CANNOT_COMMIT
        world.opens = True
        assert look.once().incidents == ()
        world.opens = None
        assert look.once().incidents == (), "what went wrong otherwise proves nothing"

    @pytest.mark.parametrize(("frozen", "shapes"), [((1, 2), []), ((1,), [Shape.CANNOT_COMMIT])])
    def test_a_leader_is_to_blame_only_if_a_quorum_answers(self, frozen: tuple[int, ...], shapes: list[Shape]) -> None:
        world = FakeWorld(healthy(3).paused(*frozen), opens=False)
        look = watcher(world)
        for seconds in (watch.STILL_S, stuck_leader.SHUT_S):
            assert look.once().incidents == ()
            world.clock.sleep(seconds)
        assert [incident.shape for incident in look.once().incidents] == shapes

    def test_a_watch_does_not_probe_a_leader_that_writes(self, monkeypatch: pytest.MonkeyPatch) -> None:
        world = FakeWorld(*(healthy(3).reading(3, zxid=ZXID + n) for n in range(5)), opens=False)
        look = watcher(world)
        for _ in range(5):
            assert look.once().incidents == ()
        assert world.asked == 0

    def test_a_watch_surveys_again_if_something_is_suspected(self) -> None:
        loop = with_history(healthy(3).looking(1), 1, accepted=9)
        assert [i.shape for i in watcher(FakeWorld(loop)).watch_until_clear().incidents] == [Shape.EPOCH_LOOP]
        assert watcher(FakeWorld(loop, healthy(3))).watch_until_clear().condition is Condition.SAFE
