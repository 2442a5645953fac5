"""`status` names why a member is out, and gives one way on."""

from __future__ import annotations

import msgspec
import pytest
from msgspec.structs import replace

from tests.simulation.edges import host_software, machines
from tests.simulation.edges.tasks import SequentialTasks
from tests.simulation.support.parts import Parts
from tests.simulation.support.scene import Scene
from tests.support.surveys import healthy
from zkprov.checks.causes.cause import Answers
from zkprov.checks.causes.explain import cause_of
from zkprov.checks.gates.damaged_data import damage_of
from zkprov.checks.topology.topology import topology_of
from zkprov.ensemble.surveys.watch import Watcher
from zkprov.model.host.disk_facts import DiskSpace, History
from zkprov.model.host.server_failure import FailureKind, ServerFailure
from zkprov.model.host.server_state import ProcessState, ServerState, ServiceState
from zkprov.model.host.start_facts import ROUTINE, DataFacts, DataFault, DataFaultKind, Listener, Supervision
from zkprov.model.suggestion import suggestion_lines
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.notify.origin import Origin
from zkprov.remote.read.server_error import first_cause
from zkprov.remote.read.service_state import state_in
from zkprov.reports.status.changes import Notification
from zkprov.reports.status.document import status_document
from zkprov.reports.status.monitoring import nagios
from zkprov.reports.status.notifications import watch_message

START = "restart --only zk2"
STOPPED = ServiceState(is_stopped=True)
DAMAGE = DataFault(DataFaultKind.DAMAGED, "currentEpoch does not contain a number")


def causes(scene: Scene) -> dict[str, str]:
    return {server.name: server.cause.kind for server in scene.last.status.servers if server.cause}


def repairs(scene: Scene) -> list[str]:
    return [command for command in scene.last.commands if not command.endswith(" NEW")]


def give_data(monkeypatch, *faults: DataFault) -> None:
    """All data of zk2 was read, and has these faults."""
    read = host_software.next_start

    def next_start(machine, change):
        return replace(read(machine, change), data=DataFacts(faults if machine.name == "zk2" else (), largest=100))

    monkeypatch.setattr(host_software, "next_start", next_start)


@pytest.mark.parametrize(
    ("fault", "kind", "commands"),
    [
        ("crash zk2", "stopped", [START]),
        ("crash zk2|lose java zk2", "cannot-start", ["status"]),
        ("crash zk2|read only zk2", "cannot-start", ["status"]),
        ("crash zk2|wipe zk2", "empty-disk", ["replace-node zk2 --same-host"]),
        ("crash zk2|lose myid zk2", "configuration", ["status"]),
        ("freeze zk2", "frozen", []),
        ("partition zk2", "network", []),
    ],
)
def test_names_the_cause_and_does_not_guess(fault, kind, commands):
    scene = Scene("healthy 3", *fault.split("|"), "wait 30s", "status")
    assert (causes(scene), repairs(scene)) == ({"zk2": kind}, commands)
    for guess in ("if its host runs", "if its host is lost", "may hang", "read the server log"):
        assert guess not in str(scene.last.status.next)


@pytest.mark.parametrize(
    ("state", "kind"),
    [
        (ServerState(), "unknown"),
        (ServerState(service=STOPPED, logged=ServerFailure("Cannot open channel to 3")), "stopped"),
        (ServerState(service=STOPPED, logged=ServerFailure("never seen", is_fatal=True)), "logged-error"),
        (ServerState(service=ServiceState(failure="was killed by SIGKILL")), "crashed"),
        (ServerState(service=ServiceState(is_out_of_memory=True)), "crashed"),
        (ServerState(ProcessState(7, 1.0), ServiceState(is_restarting=True)), "crashed"),
        (ServerState(ProcessState(7, 1.0)), "starting"),
        (ServerState(ProcessState(7, 900.0, is_reading=True)), "starting"),
        (ServerState(ProcessState(7, 900.0, is_reading=True, answers=True)), "unknown"),
        (ServerState(ProcessState(7, 900.0)), "hangs"),
        (ServerState(ProcessState(7, 900.0, answers=True)), "unknown"),
        (ServerState(ProcessState(7, 900.0, serves_at="port 2181")), "network"),
        (ServerState(listeners=(Listener("::", 2181),)), "port-taken"),
        (ServerState(service=STOPPED, listeners=(Listener("::", 8080), Listener("::", 2888))), "stopped"),
    ],
)
def test_judges_what_the_host_says(monkeypatch, state, kind):
    monkeypatch.setattr(machines, "_state_of", lambda _: state)
    assert causes(Scene("healthy 3", "crash zk2", "status")) == {"zk2": kind}


@pytest.mark.parametrize("is_warning", [True, False])
def test_a_warning_of_the_log_is_not_quoted_as_the_cause_of_an_end(monkeypatch, is_warning):
    state = ServerState(logged=ServerFailure("Unhandled scenario for peer sid: 3", is_warning=is_warning))
    monkeypatch.setattr(machines, "_state_of", lambda _: state)
    assert ("Unhandled" in Scene("healthy 3", "crash zk2", "status").last.text) is not is_warning


@pytest.mark.parametrize("kind", FailureKind)
def test_no_log_makes_sound_data_damaged(monkeypatch, kind):
    logged = ServerFailure("Unable to load database", kind, while_loading=True, is_fatal=True)
    monkeypatch.setattr(machines, "_state_of", lambda _: ServerState(logged=logged))
    give_data(monkeypatch)
    scene = Scene("healthy 3", "crash zk2", "status")
    assert causes(scene) == {"zk2": "logged-error"}
    assert "--same-host" not in str(scene.last.status.next)


@pytest.mark.parametrize(
    ("situation", "commands"),
    [
        ("crash zk2", ["replace-node zk2 --same-host"]),
        ("crash zk2|read only zk2", ["status"]),
        ("crash zk1, zk2", ["restart --only zk1"]),
    ],
)
def test_new_data_needs_a_quorum_and_a_sound_host(monkeypatch, situation, commands):
    give_data(monkeypatch, DAMAGE)
    assert repairs(Scene("healthy 3", *situation.split("|"), "wait 30s", "status")) == commands


def test_a_server_that_cannot_write_is_not_starting(monkeypatch):
    monkeypatch.setattr(machines, "_state_of", lambda _: ServerState(ProcessState(7, 900.0, is_reading=True)))
    assert causes(Scene("healthy 3", "crash zk2", "read only zk2", "status")) == {"zk2": "cannot-start"}


def test_a_failed_start_names_the_same_cause(monkeypatch):
    monkeypatch.setattr(machines.SimulatedMachines, "first_failure", lambda *_: None)
    monkeypatch.setattr(machines, "_state_of", lambda _: ServerState(listeners=(Listener("::", 2181, program="nc"),)))
    scene = Scene("healthy 3", "crash zk2", "break start zk2", "restart zk2")
    assert "nc has its client port 2181" in " ".join(scene.last.text.split())


@pytest.mark.parametrize("ensemble", ["healthy 3", "static 3"])
@pytest.mark.parametrize("asked", ["status", "restart zk2"])
def test_one_command_cures_damaged_data(ensemble, asked):
    scene = Scene(ensemble, "crash zk2", "damage log zk2", asked)
    command = next(step.text for step in scene.last.suggestions if step.text)
    scene.play(command)
    assert scene.play("status").status.ensemble.verdict == "safe"


def test_a_hidden_server_is_not_another_program(monkeypatch):
    monkeypatch.setattr(machines, "_state_of", lambda _: ServerState(listeners=(Listener("::", 2181),)))
    assert causes(Scene("healthy 3", "partition zk2", "wait 30s", "status")) == {"zk2": "network"}


def test_frozen_voters_need_only_to_continue():
    scene = Scene("healthy 3", "freeze zk1, zk2", "wait 30s", "status")
    assert [step.text.split()[:2] for step in scene.last.suggestions] == [["kill", "-CONT"]] * 2


def test_a_server_that_waits_for_a_quorum_has_no_cause():
    assert causes(Scene("healthy 3", "crash zk1", "power off zk2", "wait 30s", "status")) == {"zk1": "stopped"}


def test_emptied_disks_lead_to_a_restore():
    scene = Scene("healthy 3", *(f"{fault} zk1, zk2, zk3" for fault in ("crash", "wipe", "lose myid")), "status")
    assert scene.last.commands == ("backup restore --dry-run",)


def test_each_output_has_the_cause_without_secrets():
    scene = Scene("healthy 3", "crash zk2")
    scene.set_variables("zk2", settings={"ssl.keyStore.password": "very-secret"})
    scene["zk2"].last_failure = 'For input string: "very-secret" \x1b[2J'
    status = scene.play("status").status
    message = watch_message(Notification("verdict", "main", "", "degraded", "", [], status), tuple, Origin("", ""))
    for output in (scene.last.text, scene.play("zkprov check").text, nagios(status)[0], repr(message)):
        assert "zk2: its log says: For input string" in output
        assert "very-secret" not in output
        assert "\x1b" not in output


def test_status_points_to_check_if_the_answer_is_late(monkeypatch):
    scene = Scene("healthy 3", "crash zk2")
    monkeypatch.setattr(SequentialTasks, "start", lambda _, work, name, wait_s=0: name == "cause" or work())
    scene.play("status")
    assert (causes(scene), scene.last.commands) == ({"zk2": "pending"}, ("check", START))


def test_a_watch_asks_only_about_members_that_are_out_and_only_after_a_change(monkeypatch):
    asked = []
    read = machines._state_of
    monkeypatch.setattr(machines, "_state_of", lambda machine: asked.append(machine.name) or read(machine))
    scene = Scene("healthy 3")
    watcher = Watcher(Parts(scene).ensemble, starts=ROUTINE)
    for change, kinds, questions in [
        ("wait 2s", [], 0),
        ("freeze zk2", ["frozen"], 1),
        ("crash zk2", ["stopped"], 2),
        ("wait 60s", ["stopped"], 2),
        ("start zk2|wait 10s", [], 2),
    ]:
        scene.play(*change.split("|"))
        assert [cause.kind for cause in watcher.once().causes.values()] == kinds
        assert asked == ["zk2"] * questions


def topology_with(scene: Scene, **of_disk):
    """With these fields in the disk of zk2."""
    survey = Parts(scene).ensemble.survey()
    facts = survey.by_name("zk2")
    changed = replace(facts, disk=replace(facts.disk, value=replace(facts.disk.value, **of_disk)))
    return topology_of(replace(survey, servers=tuple(changed if one is facts else one for one in survey.servers)))


@pytest.mark.parametrize(
    "of_disk",
    [
        {},
        {"my_id": None},
        {"data_elsewhere": "zoo.cfg has another dataDir"},
        {"spaces": (DiskSpace("/data", free=0, size=10**9),)},
        {"settings": {"snapshot.trust.empty": "true"}},
    ],
)
def test_a_missing_snapshot_is_damage_only_without_another_explanation(of_disk):
    topology = topology_with(Scene("healthy 3", "crash zk2"), **of_disk)
    damage = damage_of(topology, "zk2", DataFacts((DataFault(DataFaultKind.NO_SNAPSHOT, "no snapshot"),)))
    assert (damage is None) == bool(of_disk)


def test_a_server_that_refuses_the_leaders_epoch_does_not_hang():
    scene = Scene("healthy 3", "crash zk2")
    topology = topology_with(scene, active=True, history=History(accepted=99))
    assert cause_of(topology, topology.member(2), Answers(scene["zk2"].host)).kind == "later-epoch"


ENDINGS = {
    "killed": {"ActiveState": "failed", "Result": "signal", "ExecMainStatus": "9"},
    "killed in a script": {"ActiveState": "failed", "Result": "exit-code", "ExecMainStatus": "137"},
    "unnoticed": {"ActiveState": "active"},
    "stopped": {"ActiveState": "inactive"},
    "failed": {"ActiveState": "failed", "Result": "exit-code", "ExecMainStatus": "1"},
}
SERVED = "INFO Peer state changed: following - broadcast"
STARTED = "INFO Reading configuration from: zoo.cfg"


@pytest.mark.parametrize(
    ("entries", "quoted_after"),
    [
        ((SERVED, "WARN Unexpected exception\njava.io.IOException: QUOTE"), ()),
        ((STARTED, "WARN Cannot open channel to 3\njava.net.ConnectException: QUOTE"), ()),
        ((SERVED, "ERROR QUOTE"), ("failed",)),
        (("INFO Purge task started", "ERROR Purge\njava.io.IOException: QUOTE (Permission denied)"), ("failed",)),
        ((SERVED, "WARN Accept\njava.io.IOException: QUOTE Too many open files"), ("failed",)),
        ((SERVED, "ERROR QUOTE", "ERROR Exiting JVM with code 1"), ("failed", "unnoticed")),
        ((SERVED, "ERROR Thread died\njava.lang.OutOfMemoryError: QUOTE"), ENDINGS),
        ((SERVED, "INFO LOOKING", "WARN Sync\njava.io.IOException: Unreasonable length QUOTE"), ENDINGS),
        ((STARTED, "ERROR QUOTE, exiting abnormally"), ENDINGS),
    ],
)
def test_quotes_no_error_that_the_server_has_survived(monkeypatch, tmp_path, entries, quoted_after):
    log = "".join(f"2026-01-01 10:00:00,000 {entry}\n" for entry in entries)
    logged = first_cause(str(tmp_path), "", 60, output=log, starts=1)
    scene = Scene("healthy 3", "crash zk2")
    for ending, shown in ENDINGS.items():
        state = msgspec.convert({"service": state_in(shown), "logged": logged}, ServerState)
        monkeypatch.setattr(machines, "_state_of", lambda _, state=state: state)
        assert ("QUOTE" in repr(scene.play("status"))) == (ending in quoted_after), ending


@pytest.mark.parametrize("names", ["zk2", "zk2, zk3"])
@pytest.mark.parametrize(("ssh", "tunnel"), [("refused", "truncated"), ("denied", "denied"), ("junk", "junk")])
def test_a_member_behind_a_failed_tunnel_is_not_called_stopped(names, ssh, tunnel):
    made = healthy(3)
    for number in (int(name[-1]) for name in names.split(", ")):
        unanswered = Fact("srvr", FactOutcome(tunnel))
        made = made.down(number).having(number, srvr=unanswered, disk=Fact("disk", FactOutcome(ssh)))
    advice = str(status_document(made.health()).next)
    assert f"make {names} reachable" in advice and "start ZooKeeper" not in advice


@pytest.mark.parametrize("command", ["status", "zkprov check"])
def test_a_warning_about_the_start_does_not_repeat_the_cure(monkeypatch, command):
    give_data(monkeypatch, DataFault(DataFaultKind.GAP, "version-2 lacks transactions"))
    read = host_software.next_start
    no_restart = Supervision(unit="zookeeper.service", restarts=False)
    monkeypatch.setattr(host_software, "next_start", lambda *args: replace(read(*args), supervision=no_restart))
    scene = Scene("healthy 3", "crash zk2", "wait 30s", command)
    assert any("Restart=no" in line for line in suggestion_lines(scene.last.status.next))
    assert sum("--same-host" in line for line in suggestion_lines(scene.last.status.next)) == 1
