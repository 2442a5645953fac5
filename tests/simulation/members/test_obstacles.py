"""One refusal names all obstacles of all new hosts."""

from __future__ import annotations

import pytest

from tests.simulation.edges import machines
from tests.simulation.support.scene import Scene
from zkprov.checks.blocker import Blocker
from zkprov.model.errors import SshObstacle
from zkprov.model.inventory.hosts import Access
from zkprov.model.rules import Rule
from zkprov.model.suggestion import manual_step
from zkprov.model.survey.facts import Fact, FactOutcome, NoAccess
from zkprov.operations.add_node import new_places

HOSTS = ("healthy 3", "spare zk4 zk5")
COMMANDS = ["zkprov plan add-node zk4 zk5", "zkprov plan sync"]
CURE = manual_step("cure it")


def deny(scene: Scene, monkeypatch: pytest.MonkeyPatch, name: str, obstacle: SshObstacle) -> None:
    """With `SUDO`, programs of the login user still run."""
    read_disk = machines.read_disk
    scene.set_variables(name, access=Access(name, sudo=True))

    def read(world, host):
        if host.name != name or (obstacle is SshObstacle.SUDO and not host.access.sudo):
            return read_disk(world, host)
        return Fact(f"disk@{name}", FactOutcome.DENIED, no_access=NoAccess(obstacle, "denied", (CURE,)))

    monkeypatch.setattr(machines, "read_disk", read)


@pytest.mark.parametrize("command", COMMANDS)
def test_all_hosts_are_examined(command):
    refusal = Scene(*HOSTS, "lose java zk4", "lose java zk5", "clock ahead zk5 10m").play(command).refusal
    clock, first, second = refusal.evidence
    assert "its clock is 600 s ahead" in clock and "zk4 is not ready" in first and "zk5 is not ready" in second
    assert [purpose[:3] for _, purpose in refusal.next[:-1]] == ["(1)", "(2)", "(3)"]


@pytest.mark.parametrize("command", COMMANDS)
def test_a_failed_login_hides_only_its_own_host(command, monkeypatch):
    scene = Scene(*HOSTS, "lose java zk4", "lose java zk5")
    deny(scene, monkeypatch, "zk4", SshObstacle.LOGIN)
    refusal = scene.play(command).refusal
    login, java, unexamined = refusal.evidence
    assert (refusal.rule, refusal.exit_code) == ("R5", 4)
    assert "cannot log in to zk4" in login and "zk5 is not ready" in java
    assert unexamined.startswith("not examined yet") and unexamined.endswith("on zk4")
    assert refusal.next[0] == ("", "(1) zk4: cure it")


@pytest.mark.guard
@pytest.mark.parametrize("command", ["zkprov plan add-node zk4", "zkprov plan replace-node zk1 zk4"])
def test_without_sudo_the_login_user_looks(command, monkeypatch):
    scene = Scene("healthy 3", "spare zk4", "lose java zk4")
    deny(scene, monkeypatch, "zk4", SshObstacle.SUDO)
    sudo, java, unexamined = scene.play(command).refusal.evidence
    assert "cannot become root on zk4" in sudo and "no executable" in java and "only root" in unexamined


def test_a_host_with_a_used_id_is_examined_too():
    scene = Scene("healthy 4", "remove zk4", "lose java zk4", "edit zk4 id=4")
    used_id, *_, java = scene.play("zkprov plan add-node zk4").refusal.evidence
    assert "a removed server had id 4" in used_id and "no executable" in java


def test_the_space_for_the_data_is_in_the_same_refusal(monkeypatch):
    too_small = Blocker(Rule.DATA_FITS, "the disk of zk4 cannot hold the data")
    monkeypatch.setattr(new_places, "check_capacity", lambda *_: too_small)
    java, space = Scene("healthy 3", "spare zk4", "lose java zk4").play("zkprov plan add-node zk4").refusal.evidence
    assert "no executable" in java and too_small.what in space
