"""A command that only looks starts Java only where its answer needs a trial."""

from __future__ import annotations

import pytest

from tests.simulation.edges import host_software, machines
from tests.simulation.support.scene import Scene
from zkprov.model.host.server_state import ProcessState, ServerState, ServiceState

ALL = "zk1 zk2 zk3 zk4 zk5"
FOLLOWER = "zk1"
LEADER = "zk5"


@pytest.mark.parametrize(
    ("lines", "read", "tried"),
    [
        ("status", ALL, ""),
        ("crash zk2|status", ALL, ""),
        ("zkprov check", ALL, ALL),
        (f"zkprov ok-to-stop {FOLLOWER}", FOLLOWER, FOLLOWER),
        ("zkprov ok-to-stop 1 zk2", "zk1 zk2", "zk1 zk2"),
        (f"zkprov ok-to-stop {LEADER}", ALL, LEADER),
        (f"zkprov ok-to-remove {FOLLOWER}", "", ""),
        (f"zkprov ok-to-remove {LEADER}", ALL, ""),
    ],
)
def test_reads_and_tries_only_the_starts_that_it_needs(monkeypatch, lines, read, tried):
    scene = Scene("healthy 5")
    asked = []
    next_start = host_software.next_start

    def noted(machine, change):
        asked.append((machine.name, change.is_tried))
        return next_start(machine, change)

    monkeypatch.setattr(host_software, "next_start", noted)
    scene.play(*lines.split("|"))
    assert {name for name, _ in asked} == set(read.split())
    assert {name for name, is_tried in asked if is_tried} == set(tried.split())


def test_status_does_not_claim_a_trial():
    summaries = {gate.gate: gate.summary for gate in Scene("healthy 3", "status").last.status.gates}
    assert summaries["next start"].endswith("no start was tried")


@pytest.mark.parametrize(
    ("state", "suggests_check"),
    [
        (ServerState(service=ServiceState(failure="has ended with exit code 1")), True),
        (ServerState(service=ServiceState(is_restarting=True)), True),
        (ServerState(), True),
        (ServerState(ProcessState(7, 900.0)), True),
        (ServerState(ProcessState(7, 900.0, answers=True)), True),
        (ServerState(service=ServiceState(failure="was killed by SIGKILL", is_killed=True)), False),
        (ServerState(service=ServiceState(is_stopped=True)), False),
    ],
)
def test_status_suggests_the_trial_for_a_server_that_fails_by_itself(monkeypatch, state, suggests_check):
    monkeypatch.setattr(machines, "_state_of", lambda _: state)
    scene = Scene("healthy 3", "crash zk2", "status")
    assert (scene.last.commands[0] == "check") is suggests_check
    assert "check" not in scene.play("zkprov check").commands
