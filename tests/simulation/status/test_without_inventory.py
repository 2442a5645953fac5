"""The promise for `--connect`: with all addresses, it says what the inventory says, as far as the servers' answers show it."""

from __future__ import annotations

from itertools import combinations_with_replacement

import pytest

from tests.simulation.support.outcome import CommandOutcome
from tests.simulation.support.scene import Scene
from zkprov.checks.cluster.quorum_state import QuorumState
from zkprov.checks.overall import Severity
from zkprov.reports.status.document import StatusDocument

LAYOUTS = ("healthy 3", "static 3", "adopted 3", "static 5", "healthy 3 observers 1", "static 3|in containers")
FAULTS = ("crash", "power off", "partition")


def connected(scene: Scene, command: str) -> CommandOutcome:
    addresses = ",".join(str(machine.host.client) for machine in scene.world.machines.values())
    return scene.play(f"zkprov {command} --connect {addresses}")


def modes(status: StatusDocument) -> list[tuple[str, str | None]]:
    return sorted((str(row.client), row.mode) for row in status.servers)


def check_promise(scene: Scene) -> None:
    expected = scene.play("status").status
    outcome = connected(scene, "status")
    head = outcome.status.ensemble
    assert modes(outcome.status) == modes(expected), outcome
    assert head.severity is expected.ensemble.severity, outcome
    assert not head.strangers and not head.rogues, outcome
    if head.members:
        assert [(row.id, row.role) for row in outcome.status.servers] == [(r.id, r.role) for r in expected.servers]
        assert (head.quorum, head.spare) == (expected.ensemble.quorum, expected.ensemble.spare), outcome
    elif not head.answered:
        # wrong addresses look the same
        assert head.quorum is QuorumState.UNREACHABLE, outcome
    elif head.quorum is not expected.ensemble.quorum:
        # without a quorum, no answer shows which server is an observer
        assert expected.ensemble.observers and head.quorum is QuorumState.UNREACHABLE, outcome
    if head.severity is not Severity.OK:
        assert any(command.startswith("discover --ssh-user") for command in outcome.commands), outcome
        assert "name the client port" not in outcome.text


@pytest.mark.parametrize("layout", LAYOUTS)
@pytest.mark.parametrize("faults", list(combinations_with_replacement(FAULTS, 2)), ids=", ".join)
def test_addresses_agree_with_the_inventory_while_one_server_after_another_fails(layout, faults) -> None:
    scene = Scene(*layout.split("|"), checked=False)
    check_promise(scene)
    for number, name in enumerate(scene.world.machines):
        scene.play(f"{faults[number % 2]} {name}", "wait 30s")
        check_promise(scene)


def test_a_lost_quorum_names_the_silent_servers() -> None:
    status = connected(Scene("static 3", "crash zk2, zk3", "wait 20s", checked=False), "status").status
    assert status.ensemble.headline == "quorum lost: no answer from 192.0.2.2:2181, 192.0.2.3:2181"


def test_no_answer_at_all_is_critical_for_nagios_and_prometheus(tmp_path) -> None:
    scene = Scene("static 3", "crash zk1, zk2, zk3", checked=False)
    assert connected(scene, f"check --output nagios --metrics-file {tmp_path}/zk.prom").exit_code == 2
    (quorum,) = (line for line in (tmp_path / "zk.prom").read_text().splitlines() if line.startswith("zkprov_quorum{"))
    assert quorum.endswith(" 0.0")


def test_a_host_is_enough_to_name_its_only_server() -> None:
    scene = Scene("static 3", checked=False)
    assert connected(scene, "ok-to-stop 192.0.2.1").exit_code == 0
    assert connected(scene, "ok-to-stop 192.0.2.1 --connect 192.0.2.1:2182").exit_code == 2
    scene.play("crash zk2", "wait 20s")
    assert connected(scene, "ok-to-stop 192.0.2.1").exit_code == 3


def test_a_member_that_the_first_run_has_started_is_no_newcomer() -> None:
    scene = Scene("static 3", "crash zk2", "wait 20s", checked=False)
    assert scene.play("restart zk2").exit_code == 0
    check_promise(scene)


def test_servers_that_name_no_members_lead_to_discover() -> None:
    hidden = (f"withhold {question} of zk1, zk2, zk3 failing" for question in ("config", "conf"))
    outcome = connected(Scene("static 3", *hidden, checked=False), "status")
    assert not outcome.status.ensemble.members and outcome.commands[-1].startswith("discover")
