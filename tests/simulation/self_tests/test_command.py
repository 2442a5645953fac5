"""The real command line runs in a simulated process as it does in a real one."""

from __future__ import annotations

import socket
import subprocess
import threading
import time
from copy import deepcopy

import pytest

from tests.simulation.support.command import SimulatedCommand, run
from tests.simulation.support.journal import JournalFile, SimulatedJournal
from tests.simulation.support.process import Killed, Process
from tests.simulation.world import build, faults
from zkprov.model.errors import BadInput, BusyError
from zkprov.plan.run_state import State

ADD = "add-node zk4 --yes --settle 1s"


@pytest.fixture
def world():
    made = build.healthy(3)
    build.add_spare(made, 4)
    return made


def killed_at(world, point):
    process = Process(world)
    process.watchers.append(lambda name: name == point and process.kill())
    return process


def recorded_runs(world, file):
    journal = SimulatedJournal(file, Process(world))
    return [journal.with_actual_state(one) for one in journal.runs()]


def test_the_outcome_has_the_values_and_the_text_of_a_change(world):
    outcome = run(Process(world), JournalFile(), ADD)
    assert (outcome.exit_code, outcome.result.state, outcome.step) == (0, State.DONE, len(outcome.plan.steps))
    assert outcome.text.index(outcome.plan.id) < outcome.text.index("write pause") < outcome.text.index("Done: ")


def test_json_gives_the_same_values(world):
    outcome = run(Process(world), JournalFile(), f"{ADD} --output json")
    assert outcome.result.run == outcome.plan.id
    assert f'"run": "{outcome.plan.id}"' in outcome.text


def test_uses_no_thread_socket_program_or_sleep(world, monkeypatch):
    used = []
    for owner, name in [(threading.Thread, "start"), (socket, "socket"), (subprocess, "Popen"), (time, "sleep")]:
        monkeypatch.setattr(owner, name, lambda *_, name=name, **__: used.append(name))
    assert [run(Process(world), JournalFile(), line).exit_code for line in (ADD, "status")] == [0, 0]
    assert not used


def test_a_copy_of_a_world_repeats_the_run(world):
    first, second = (run(Process(one), JournalFile(), ADD) for one in (deepcopy(world), world))
    assert (first.events, first.text) == (second.events, second.text)


def test_an_error_has_its_exit_code_and_message(world):
    outcome = run(Process(world), JournalFile(), "add-node zk4")
    assert outcome.exit_code == 2
    assert isinstance(outcome.error, BadInput)
    assert f"error: {outcome.error}" in outcome.text


def test_the_outcome_names_the_suggested_commands(world):
    faults.crash(world, world.machines["zk1"])
    outcome = run(Process(world), JournalFile(), "status")
    assert outcome.verdict.lower() == "degraded"
    assert outcome.commands and all(f"zkprov {command}" in outcome.text for command in outcome.commands)


def test_an_unexpected_exception_is_raised(world):
    process = Process(world)
    process.watchers.append(lambda name: name == "before journal begin" and 1 / 0)
    with pytest.raises(ZeroDivisionError):
        run(process, JournalFile(), ADD)


@pytest.mark.parametrize("line", ["-v lab up", "status --limit=zk", "restart --all"])
def test_refuses_a_command_that_would_leave_the_simulation(world, line):
    with pytest.raises(ValueError, match="the simulation has no"):
        SimulatedCommand(Process(world), JournalFile(), line)


def test_ctrl_c_before_the_run_changes_nothing(world):
    file = JournalFile()
    command = SimulatedCommand(Process(world), file, ADD)
    command.interrupt()
    assert command.run().exit_code == 7
    assert not recorded_runs(world, file)


@pytest.mark.parametrize(("point", "states"), [("before journal begin", []), ("after journal begin", [State.STOPPED])])
def test_the_journal_has_what_was_recorded_before_the_kill(world, point, states):
    file = JournalFile()
    assert run(killed_at(world, point), file, ADD).killed
    assert [one.state for one in recorded_runs(world, file)] == states


def test_a_copy_of_a_journal_is_independent(world):
    file = JournalFile()
    run(killed_at(world, "after journal advance"), file, ADD)
    copied = deepcopy(file)
    world.advance(10)
    assert run(Process(world), file, "resume").exit_code == 0
    assert [recorded_runs(world, one)[0].state for one in (file, copied)] == [State.DONE, State.STOPPED]


def test_a_lock_ends_with_its_process(world):
    file = JournalFile()
    first = Process(world)
    held, wanted = (SimulatedJournal(file, one).process_lock() for one in (first, Process(world)))
    held.take("4f1c00", 0, "ann")
    with pytest.raises(BusyError):
        wanted.take("4f1c00", 0, "bob")
    first.kill()
    with pytest.raises(Killed):
        held.close()
    assert wanted.is_abandoned("4f1c00", 0)
    wanted.take("4f1c00", 0, "bob")
