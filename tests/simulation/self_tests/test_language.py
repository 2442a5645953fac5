"""The lines of a scenario are read as documented, and a wrong one is named."""

from __future__ import annotations

import pytest

from tests.simulation.language import simulated_stage
from tests.simulation.language.options import with_usual_options
from tests.simulation.language.script import (
    FAULTS,
    Application,
    Command,
    Fault,
    Operator,
    ScriptError,
    Setup,
    Signal,
    Wait,
    When,
    parse,
)
from tests.simulation.world.build import inventory_of
from tests.simulation.world.clients import Kind


def test_reads_the_set_up():
    lines = ["healthy 3 observers 1", "spare zk5, zk6", "leader zk2", "release 3.8.6", "seed 7"]
    assert parse(lines).setup == Setup(3, 1, False, ("zk5", "zk6"), "zk2", "3.8.6", 7)
    assert parse(["static 5"]).setup == Setup(5, static=True)


@pytest.mark.parametrize(
    ("line", "action"),
    [
        ("add zk4, zk5 --wait", Command(("add-node", "zk4", "zk5", "--wait"))),
        ("zkprov pause --reason 'a: b'", Command(("pause", "--reason", "a: b"))),
        ("elsewhere follow", Command(None, Operator.ELSEWHERE)),
        ("back up zk1, leader", Fault("back up", ("zk1", "leader"))),
        ("slow sync zk4 2m", Fault("slow sync", ("zk4",), 120)),
        ("mend", Fault("mend")),
        ("wait 16m", Wait(960)),
        ("client app ends", Fault("client", application=Application("app"))),
        (
            "client app knows zk2, zk1 kind=curator count=5 timeout=6s",
            Fault("client", ("zk2", "zk1"), application=Application("app", Kind.CURATOR, 5, 6)),
        ),
        (
            "hook before-remove: client app knows zk4",
            Fault("hook", hook="before-remove", effect=Fault("client", ("zk4",), application=Application("app"))),
        ),
    ],
)
def test_reads_an_action(line, action):
    assert parse(["healthy 3", line]).actions == [action]


def test_triggers_belong_to_the_command_above_them():
    lines = ["healthy 3", "status", "restart", "at after stop zk1 #2: kill; abort; here resume", "after 3s: mend"]
    status, restart = parse(lines).actions
    at_point, in_time = restart.triggers
    assert not status.triggers
    assert (at_point.when, at_point.at, at_point.count) == (When.POINT, "after stop zk1", 2)
    assert at_point.actions == (Signal.KILL, Command(("abort",), Operator.ELSEWHERE), Command(("resume",)))
    assert (in_time.when, in_time.at) == (When.TIME, 3)


@pytest.mark.parametrize(
    "line",
    [
        *("spare zk4", "kill", "explode zk1", "crash", "crash 2", "mend zk1", "wait long", "before step 1: kill"),
        *("zkprov", "client app", "client app knows zk1 kind=go", "hook soon"),
    ],
)
def test_a_wrong_line_is_quoted(line):
    with pytest.raises(ScriptError, match=f"^'{line}': "):
        parse(["healthy 3", "crash zk1", line])


@pytest.mark.parametrize(
    ("typed", "added"),
    [
        ("add-node zk4", "--yes --settle 1s"),
        ("add-node zk4 -y --settle=5s", ""),
        ("plan add-node zk4", "--settle 1s"),
        ("-i hosts.yml resume", "--yes"),
        ("status", ""),
        ("no-such-command", ""),
    ],
)
def test_adds_only_usual_options_that_the_command_has(typed, added):
    words = with_usual_options(typed.split())
    assert sorted(words) == sorted([*typed.split(), *added.split()])


TWO_SERVERS = {"outage": "zk4, zk5", "clone": "zk1, zk4"}


@pytest.mark.parametrize("verb", [x for x in FAULTS if x not in ("compose", "template", "withhold", "passwords")])
def test_the_simulation_causes_every_fault(verb):
    arguments = FAULTS[verb].replace("SERVERS", TWO_SERVERS.get(verb, "zk1")).replace("DURATION", "9s")
    arguments = arguments.replace("VARIABLES", "password=new" if verb in ("super user", "digest") else "role=observer")
    script = parse(["healthy 3", "spare zk4, zk5", "back up zk1", f"{verb} {arguments}"])
    stage = simulated_stage.SimulatedStage(script.setup)
    if verb == "present":
        stage.cause(Fault("absent", ("zk1",)))
    before = stage.world.changes, inventory_of(stage.world)
    for fault in script.actions:
        stage.cause(fault)
    assert (stage.world.changes, inventory_of(stage.world)) != before or stage.world.mishap or verb == "back up"


def test_only_a_host_with_a_container_has_a_compose_file():
    script = parse(["healthy 3", "compose zk1 tag=3.8.6"])
    with pytest.raises(ScriptError, match="write `in containers`"):
        simulated_stage.SimulatedStage(script.setup).cause(*script.actions)
