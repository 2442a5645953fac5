"""The step that installs a release, with real threads: which hosts work at once, and what a failure says."""

from __future__ import annotations

import threading
from functools import partial
from types import SimpleNamespace
from typing import Any

import pytest

from tests.support.pace import patient
from zkprov.engine.journal.progress import UNREAD
from zkprov.hosts.transport import FenceHolder
from zkprov.model.errors import InterruptedRun, NotHealthyError, ZkprovError
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.operations.upgrade.steps import INSTALLS_AT_ONCE, install_releases
from zkprov.system.tasks import THREADS


class Installation:
    """The step on zk1 … `count`. `meet`: so many hosts wait for each other while they install."""

    def __init__(self, count: int, *, meet: int = 1) -> None:
        self.addresses = {f"zk{number}": f"10.0.0.{number}" for number in range(1, count + 1)}
        self.hooks: tuple[str, ...] = ()
        self.has_own_playbook = False
        self.errors: dict[str, ZkprovError] = {}
        self.log: list[str] = []
        self._meeting = threading.Barrier(meet)

    def run(self) -> None:
        hosts = SimpleNamespace(has_hook=self.hooks.__contains__)
        run: Any = SimpleNamespace(
            ensemble=SimpleNamespace(host=self._host, hosts=hosts, tasks=THREADS),
            gates=SimpleNamespace(wait_until_passed=lambda: None),
            holder=FenceHolder("4f1c"),
            plan=SimpleNamespace(steps=()),
            events=UNREAD.events,
            meters=UNREAD,
            raise_if_interrupted=lambda: None,
            confirm_ownership=lambda _: self.log.append("confirm"),
        )
        step: Any = SimpleNamespace(hosts=tuple(self.addresses), release="3.9.5")
        install_releases(run, step)

    def _host(self, name: str) -> SimpleNamespace:
        return SimpleNamespace(
            name=name,
            host=InventoryHost(name, self.addresses[name]),
            fence=SimpleNamespace(take=lambda _: self.log.append(f"fence {name}")),
            releases=SimpleNamespace(
                install=partial(self._install, name), has_own_playbook=lambda: self.has_own_playbook
            ),
        )

    def _install(self, name: str, release: str, holder: FenceHolder, *, any_unit: bool) -> None:
        self._meeting.wait(patient(10))
        if name in self.errors:
            raise self.errors[name]
        self.log.append(f"install {name}")


IN_TURN = ["fence zk1", "confirm", "install zk1", "fence zk2", "confirm", "install zk2"]


def test_all_hosts_install_at_once_after_their_fences() -> None:
    installation = Installation(3, meet=3)
    installation.run()
    assert installation.log[:6] == ["fence zk1", "confirm", "fence zk2", "confirm", "fence zk3", "confirm"]
    assert sorted(installation.log[6:]) == ["install zk1", "install zk2", "install zk3"]


def test_a_host_beyond_the_limit_waits_for_the_others() -> None:
    last = INSTALLS_AT_ONCE + 1
    installation = Installation(last)
    installation.run()
    assert installation.log[-3:] == [f"fence zk{last}", "confirm", f"install zk{last}"]


@pytest.mark.parametrize(
    "setting",
    [
        {"hooks": ("before-release",)},
        {"hooks": ("after-release",)},
        {"has_own_playbook": True},
        {"addresses": {"zk1": "10.0.0.1", "zk2": "10.0.0.1"}},
    ],
)
def test_the_files_of_the_operator_and_a_shared_machine_get_one_host_after_another(setting: dict[str, Any]) -> None:
    installation = Installation(2)
    vars(installation).update(setting)
    installation.run()
    assert installation.log == IN_TURN


def test_no_other_host_begins_after_a_hook_has_failed() -> None:
    installation = Installation(2)
    installation.hooks = ("before-release",)
    installation.errors = {"zk1": NotHealthyError("the hook failed", place="zk1")}
    with pytest.raises(NotHealthyError):
        installation.run()
    assert installation.log == ["fence zk1", "confirm"]


def test_each_host_that_fails_is_named_and_the_others_finish() -> None:
    installation = Installation(4, meet=4)
    installation.errors = {
        "zk1": NotHealthyError("no space", place="zk1", remedy="free disk space"),
        "zk2": NotHealthyError("no space", place="zk2", remedy="free disk space"),
        "zk4": NotHealthyError("gpgv is missing", place="zk4", remedy="install gpgv"),
    }
    with pytest.raises(NotHealthyError) as raised:
        installation.run()
    assert str(raised.value) == "zk1: no space; the same on zk2; zk4: gpgv is missing"
    assert raised.value.remedy.splitlines() == ["free disk space", "install gpgv"]
    assert installation.log[-1] == "install zk3"


def test_an_interruption_is_raised_instead_of_a_failure() -> None:
    installation = Installation(2, meet=2)
    installation.errors = {"zk1": NotHealthyError("no space"), "zk2": InterruptedRun("taken over")}
    with pytest.raises(InterruptedRun):
        installation.run()
