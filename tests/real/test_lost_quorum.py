"""Without a quorum, the commands that zkprov advises work when they are pasted."""

from __future__ import annotations

import re
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.real.conftest import MakeLab
from tests.real.driver import QUICK, Zkprov, client, mode, wait_for
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.outage import kill

pytestmark = pytest.mark.real


def advised(zkprov: Zkprov, command: str) -> list[str]:
    """The arguments of the one command of this name that `status` advises."""
    following = zkprov("status", "--output", "json").expect(4).json["next"]
    (found,) = (step for step in following if step.startswith(f"zkprov {command}"))
    return shlex.split(found.partition("  ")[0])[1:]


def test_members_are_started_with_the_newest_data_first(make_lab: MakeLab, tmp_path: Path) -> None:
    """zk1 has missed a write, the disk of zk2 was restored to a time before it, and zk3 has a log that a crash left."""
    lab = make_lab(3, spares=0, tick_ms=1000)
    zkprov = Zkprov(lab, tmp_path / "runs")
    hosts = lab.founders
    kill(lab, 1)
    wait_for(lambda: "leader" in map(mode, hosts[1:]), what="a leader")
    folders = {Path(hosts[1].data_dir), Path(hosts[1].data_log_dir)}
    for folder in folders:
        shutil.copytree(folder, tmp_path / folder.name)
    with client(*hosts[1:]) as session:
        session.create("/acknowledged")
    kill(lab, 2)
    kill(lab, 3)
    for folder in folders:
        shutil.rmtree(folder)
        shutil.copytree(tmp_path / folder.name, folder)
    torn = Path(hosts[2].data_log_dir) / "version-2" / "log.fff00000000"
    torn.write_bytes(b"ZKLG")

    zkprov("restart", "--only", "zk1,zk2", *QUICK).expect(3, "newer data is on zk3", "--accept older-data")
    zkprov("restart", *QUICK).expect(4, "has no quorum", "zkprov restart --only zk1,zk2,zk3")
    zkprov("check").expect(4, torn.name, "move that file out of version-2 on zk3")
    start = ("restart", "--only", "zk1,zk2,zk3")
    failed = zkprov(*start, *QUICK).expect(4, "zk3: the server exited", "transaction log without content", str(torn))
    assert not any(LocalHost(host).service.is_active() for host in hosts)
    (move,) = re.findall(r"mv \S+ \S+", failed.said)
    subprocess.run(shlex.split(move), check=True)

    assert tuple(advised(zkprov, "restart")[:3]) == start
    zkprov("restart", "--only", "zk3", *QUICK).expect(4, "start zk3 with its data", "still has no quorum")
    zkprov(*start, *QUICK).expect(0, "3 of 3 members serve; zk3 leads")
    with client(hosts[0]) as session:
        assert session.exists("/acknowledged")
    assert all(LocalHost(host).fence.held_by() is None for host in hosts)
    zkprov("history", "--kind", "restart").expect(0, "start", "done", "aborted")
