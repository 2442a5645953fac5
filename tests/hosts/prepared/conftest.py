"""The tests of this folder share one bootstrap: each boots the machines from the disks that it has left.

A test may change the machines in any way. Only its own firewall rules outlast the disks, so it must delete them.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.hosts.conftest import _boot
from tests.hosts.machines import Machines
from tests.hosts.operator import BRIEF, Operator
from tests.real.driver import live_config, wait_for
from tests.real.watch import up_again


def boot_members(machines: Machines, disks: str, archive: tuple[Path, str], folder: Path) -> Operator:
    """Returns when the three members are healthy. They have started by themselves."""
    _boot(machines, disks)
    made = Operator(machines, archive, folder, BRIEF)
    zkprov = made.of(3)
    up_again(made.hosts())
    # a follower shows the new epoch only after a transaction, such as a new session
    assert len({live_config(host) for host in made.hosts()}) == 1
    wait_for(lambda: zkprov("status").code == 0, 60, "a healthy status")
    return made


@pytest.fixture
def prepared(
    machines_to_cut: Machines, three_members: str, zookeeper_archive: tuple[Path, str], tmp_path: Path
) -> Operator:
    """An operator with an empty journal, and the members zk1 to zk3 in the inventory. The machine zk4 is empty."""
    return boot_members(machines_to_cut, three_members, zookeeper_archive, tmp_path)
