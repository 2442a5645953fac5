"""What a run does about clients: those of the operator, its own session, and the canary.

The world has no client sessions and no canary, so the tests give them.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.simulation.edges.client import SimulatedClient
from tests.simulation.edges.servers import SimulatedServers
from tests.simulation.support.journal import PATH
from tests.simulation.support.scene import Scene
from tests.simulation.support.step_views import events, steps_in_records
from tests.support.clients import look, state, system
from zkprov.checks.verdict import Verdict
from zkprov.ensemble.canary.numbers import Account
from zkprov.ensemble.canary.pauses import WritePause
from zkprov.model.cluster.server import HostPort
from zkprov.model.inventory.dependents import Watch
from zkprov.model.survey.client_look import ClientSurvey
from zkprov.model.survey.facts import ClientSession, Fact, FactOutcome
from zkprov.observe.dependents import Found
from zkprov.plan.run_state import State

QUICK = "--step-timeout 5s --settle 1s"
JOINER_FAILS = (f"add zk4 {QUICK}", "before step 3: crash zk4")

# -- the operator's clients

KAFKA = system("kafka", Watch.STOP)
BROKER = look({1: "zk1"}, (KAFKA, state({"/brokers/ids/1": 1})))
BROKER_LOST = look({}, (KAFKA, state()), expired=1)
OTHER_CLIENT = look({1: "zk1"})


class Clients:
    """The clients are as in `first`, until `become` says otherwise."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, first: ClientSurvey) -> None:
        self._now = first
        found = Fact("dependents", FactOutcome.OK, Found(tuple(dependent for dependent, _ in first.systems)))
        monkeypatch.setattr(SimulatedServers, "find_dependents", lambda *_: found)
        monkeypatch.setattr(SimulatedServers, "look_at_clients", lambda *_: self._now)

    def become(self, later: ClientSurvey) -> Callable[[], None]:
        return lambda: setattr(self, "_now", later)


@pytest.mark.guard
def test_a_lost_broker_stops_the_run_before_the_next_restart(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene("healthy 3")
    lose = Clients(monkeypatch, BROKER).become(BROKER_LOST)
    result = scene.play(f"restart {QUICK}", at={"after restart zk1": lose}).result
    assert (result.state, scene.acts) == (State.STOPPED, ["restart zk1"])
    assert "/brokers/ids/1 is not registered" in result.headline
    assert result.evidence[-1] == "zkprov waited for 5 s (--step-timeout)"


def test_a_run_that_pauses_for_lack_of_time_reports_a_lost_broker_first(monkeypatch: pytest.MonkeyPatch) -> None:
    """`resume` would take the clients that it finds for all."""
    scene = Scene("healthy 3")
    lose = Clients(monkeypatch, BROKER).become(BROKER_LOST)
    outcome = scene.play(f"restart {QUICK} --until 1h", "after step 1: wait 1h", at={"after restart zk1": lose})
    assert "/brokers/ids/1 is not registered" in outcome.result.headline


def test_a_broker_that_is_lost_in_the_last_restart_keeps_the_run_open(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene("healthy 3")
    lose = Clients(monkeypatch, BROKER).become(BROKER_LOST)
    result = scene.play(f"restart --only zk1 {QUICK}", at={"after restart zk1": lose}).result
    assert result.headline.startswith("Stopped at step 2 of 2: ")
    assert steps_in_records(scene) == (2, 2)


@pytest.mark.parametrize("watch", [Watch.STOP, Watch.DETECTED])
@pytest.mark.parametrize("returns", [True, False])
def test_a_broker_that_the_hook_has_stopped_must_return_before_the_removal(
    monkeypatch: pytest.MonkeyPatch, watch: Watch, returns: bool
) -> None:
    kafka = system("kafka", watch)
    clients = Clients(monkeypatch, look({1: "zk2"}, (kafka, state({"/brokers/ids/1": 1}))))
    later = look({2: "zk3"}, (kafka, state({"/brokers/ids/1": 2}))) if returns else look({}, (kafka, state()))
    scene = Scene("healthy 4", checked=False)
    scene.world.hooks = {"before-remove"}
    result = scene.play(f"remove zk1 {QUICK}", at={"after hook before-remove zk1": clients.become(later)}).result
    assert (result.state, result.warnings) == (State.DONE if returns else State.STOPPED, ())
    assert ("before reconfig" in scene.stage.points) is returns


@pytest.mark.parametrize(
    ("lines", "servers"),
    [
        (("restart",), ("zk1", "zk2")),
        (("restart --only zk2",), ("zk2",)),
        (("release 3.8.6", "zkprov upgrade --to 3.9.5"), ("zk1", "zk2")),
        (("remove zk1",), ("zk1",)),
        (("remove zk3",), ()),
        (("new port zk1", "zkprov set-address zk1"), ("zk1",)),
        (("spare zk5", "absent zk1", "new setting", "sync"), ("zk1", "zk2")),
        (("spare zk5", "add zk5"), ()),
    ],
    ids=lambda value: " ".join(value[-1:]),
)
def test_a_plan_names_the_clients_of_each_server_that_it_stops(
    monkeypatch: pytest.MonkeyPatch, lines: tuple[str, ...], servers: tuple[str, ...]
) -> None:
    solr = state({"/live_nodes/solr0:8983_solr": 1})
    Clients(monkeypatch, look({1: "zk1", 2: "zk1", 3: "zk2"}, (system("solr"), solr)))
    clients = {"zk1": "solr (solr0:8983), 1 other session from 10.0.0.2", "zk2": "1 session from 10.0.0.3"}
    text = Scene("healthy 4", *lines[:-1], f"{lines[-1]} --dry-run").last.text
    named = [line.split(maxsplit=1)[1] for line in text.splitlines() if line.split()[1:3] == ["clients", "of"]]
    assert sorted(named) == [f"clients of {server}: {clients[server]}" for server in servers]


def test_another_lost_client_is_a_warning(monkeypatch: pytest.MonkeyPatch) -> None:
    scene = Scene("healthy 3")
    lose = Clients(monkeypatch, OTHER_CLIENT).become(look({}, expired=1))
    result = scene.play(f"restart --only zk1 {QUICK}", at={"after restart zk1": lose}).result
    (warning,) = result.warnings
    assert result.state is State.DONE
    assert warning.startswith("1 client session of zk1 did not appear on another member")
    assert events(scene, "run.ended")[0]["warnings"] == [warning]


def test_an_interrupted_run_says_that_it_has_not_seen_the_clients_return(monkeypatch: pytest.MonkeyPatch) -> None:
    Clients(monkeypatch, OTHER_CLIENT)
    scene = Scene("healthy 3", f"restart --only zk1 {QUICK}", "after step 1: interrupt")
    unchecked = scene.last.result.unchecked
    assert "whether the clients of zk1 have reconnected: the run ended before that" in unchecked
    assert events(scene, "run.ended")[0]["unchecked"] == list(unchecked)


def test_a_joiner_that_has_a_broker_as_client_is_not_added(monkeypatch: pytest.MonkeyPatch) -> None:
    Clients(monkeypatch, BROKER)
    scene = Scene("healthy 3", "spare zk4", checked=False)
    scene["zk4"].sessions = (ClientSession(HostPort("192.0.2.100", 40000), "0x1", 10_000),)
    result = scene.play(f"add zk4 {QUICK}").result
    assert result.headline.startswith("Stopped at step 2 of 4: zk4: is no member, but ")
    assert result.state is State.UNDONE and "before reconfig" not in scene.stage.points


# -- zkprov's own session


class OwnSession:
    """Notes where zkprov's session is, and where it would reconnect to."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch, scene: Scene) -> None:
        self._world = scene.world
        self._clients: list[SimulatedClient] = []
        self.server = ""
        self.alternatives: list[str] = []
        connect = SimulatedServers.connect

        def noting(*arguments: object) -> SimulatedClient:
            self._clients.append(connect(*arguments))
            return self._clients[-1]

        monkeypatch.setattr(SimulatedServers, "connect", noting)

    def note(self) -> None:
        session = self._clients[-1].session
        self.server = session.server.machine.name
        self.alternatives = sorted(self._world.machine_at(at.host).name for at in session.endpoints)


@pytest.mark.parametrize(
    ("command", "alternatives"),
    [
        ("restart --only zk1", ["zk2", "zk3", "zk4"]),
        ("remove zk1 --no-backup", ["zk2", "zk3", "zk4"]),
        ("replace zk1 zk5 --no-backup", ["zk1", "zk2", "zk3", "zk4"]),
    ],
    ids=["restarted", "removed", "removed later"],
)
def test_the_session_of_a_run_does_not_reconnect_to_the_server_that_a_step_takes_away(
    monkeypatch: pytest.MonkeyPatch, command: str, alternatives: list[str]
) -> None:
    scene = Scene("healthy 4", "spare zk5")
    session = OwnSession(monkeypatch, scene)
    scene.play(command, "before step 1: interrupt", at={"event step.begun": session.note})
    assert session.alternatives == alternatives


@pytest.mark.parametrize("name", ["zk1", "zk2", "zk3"])
def test_the_session_of_a_run_leaves_a_server_before_its_restart(monkeypatch: pytest.MonkeyPatch, name: str) -> None:
    scene = Scene("healthy 3")
    session = OwnSession(monkeypatch, scene)
    scene.play(f"restart --only {name}", "before step 1: interrupt", at={"event step.begun": session.note})
    assert session.server in {"zk1", "zk2", "zk3"} - {name}


# -- the canary


class Canary:
    """Reports the pauses that the test gives it."""

    not_measuring = contextlib.nullcontext

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.account: Account | None = None
        self.is_writing = False
        self._pauses: list[WritePause] = []

        def make(_servers, ensemble, client, acl, folder: Path) -> Canary:
            self.ensemble, self.client, self.acl, self.folder = ensemble, client, acl, folder
            return self

        monkeypatch.setattr(SimulatedServers, "canary", make)

    def pause_of(self, seconds: float) -> Callable[[], None]:
        return lambda: self._pauses.append(WritePause(0.0, seconds))

    def start(self) -> None:
        self.is_writing = True

    def finish(self, patience_s: float) -> Account | None:
        self.is_writing = False
        return self.account

    def take_pauses(self) -> tuple[WritePause, ...]:
        taken, self._pauses = tuple(self._pauses), []
        return taken


@pytest.fixture
def canary(monkeypatch: pytest.MonkeyPatch) -> Canary:
    return Canary(monkeypatch)


def course_of(scene: Scene) -> list[object]:
    """The ends of the steps and of the run, with the lengths of the write pauses in between."""
    ends = ("step.done", "step.failed", "run.stopped", "run.ended")
    told = (event for event in scene.last.events if event.kind in ends or "lasted_s" in event.evidence)
    return [event.evidence.get("lasted_s", event.kind) for event in told]


def test_the_canary_writes_to_the_members_with_the_rights_of_the_run(canary: Canary) -> None:
    scene = Scene("healthy 3")

    def write() -> None:
        assert canary.is_writing and canary.ensemble.inventory.host("zk1")
        canary.client.create_async("/zkprov/write", b"", acl=canary.acl).get()
        assert canary.acl == canary.client.get_acls_async("/zkprov/run").get()[0]

    assert scene.play(f"restart --only zk1 {QUICK}", at={"event step.begun": write}).exit_code == 0
    assert (canary.is_writing, canary.folder) == (False, PATH.with_name("canary"))


def test_a_step_reports_its_longest_write_pause(canary: Canary) -> None:
    scene = Scene("healthy 3")
    result = scene.play(f"restart --only zk1 {QUICK}", at={"after restart zk1": canary.pause_of(0.4)}).result
    assert [event["longest_pause_s"] for event in events(scene, "step.done")] == [0.4, 0.0]
    assert result.longest_pause_s == events(scene, "run.ended")[0]["longest_pause_s"] == 0.4


def test_the_write_pauses_of_a_failed_step_and_of_its_undo_are_told_apart(canary: Canary) -> None:
    scene = Scene("healthy 3", "spare zk4")
    scene.play(*JOINER_FAILS, at={"event gate": canary.pause_of(0.4), "after stop zk4": canary.pause_of(0.7)})
    assert course_of(scene)[-4:] == [0.4, "step.failed", 0.7, "run.ended"]


def test_an_interrupted_step_reports_its_write_pause(canary: Canary) -> None:
    scene = Scene("healthy 3")
    scene.play("restart", "at after restart zk1: interrupt", at={"after restart zk1": canary.pause_of(0.4)})
    assert course_of(scene) == [0.4, "run.stopped", "run.ended"]


def test_a_lost_write_of_the_canary_makes_a_finished_run_unsafe(canary: Canary) -> None:
    canary.account = Account(Verdict.FAIL, acknowledged=9, lost=1, reasons=("zk2 lacks number 7",))
    scene = Scene("healthy 3", f"restart --only zk1 {QUICK}", checked=False)
    result = scene.last.result
    assert (result.exit_code, result.evidence, result.writes) == (3, ("zk2 lacks number 7",), canary.account)
    assert scene.last.commands == ("check --trees",)
