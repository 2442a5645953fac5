"""Without a quorum, the commands that zkprov advises work when they are pasted."""

from __future__ import annotations

import re
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest

from tests.real.conftest import MakeLab
from tests.real.driver import QUICK, Zkprov, client, mode, wait_for, word
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.outage import kill, wipe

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
    start = advised(zkprov, "restart")
    failed = zkprov(*start, *QUICK).expect(4, "zk3: the server exited", "transaction log without content", str(torn))
    assert not any(LocalHost(host).service.is_active() for host in hosts)
    (move,) = re.findall(r"mv \S+ \S+", failed.said)
    subprocess.run(shlex.split(move), check=True)

    zkprov("restart", "--only", "zk3", *QUICK).expect(4, "start zk3 with its data", "still has no quorum")
    zkprov(*start, *QUICK).expect(0, "3 of 3 members serve; zk3 leads")
    with client(hosts[0]) as session:
        assert session.exists("/acknowledged")
    assert all(LocalHost(host).fence.held_by() is None for host in hosts)
    zkprov("history", "--kind", "restart").expect(0, "start", "done", "aborted")


@pytest.mark.matrix(keep=1, of="two empty disks", among="heals")
def test_two_empty_disks_lead_to_recover(make_lab: MakeLab, tmp_path: Path) -> None:
    """zk2 was started on its empty disk, as systemd would do after a reboot."""
    lab = make_lab(3, spares=0, tick_ms=1000)
    zkprov = Zkprov(lab, tmp_path / "runs")
    wipe(lab, 2)
    wipe(lab, 3)
    LocalHost(lab.host(2)).service.start()
    wait_for(lambda: word(lab.host(2)) and not mode(lab.host(1)), what="zk2 runs, and the quorum is lost")

    zkprov("restart", "--only", "zk3", *QUICK).expect(3, "zk3 is down and has no data", "zkprov recover")
    zkprov(*advised(zkprov, "recover")).expect(3, "--wiped zk2=WHY --wiped zk3=WHY")
    zkprov("recover", "--wiped", "zk2=WHY", "--wiped", "zk3=WHY", *QUICK).expect(2, "WHY is a placeholder")
    recover = ("recover", "--wiped", "zk2=new disk", "--wiped", "zk3=new disk", *QUICK)
    in_the_way = Path(lab.host(1).backups)
    in_the_way.parent.mkdir(parents=True, exist_ok=True)
    in_the_way.write_text("a file, so that the backup fails")
    zkprov(*recover)
    zkprov("restart", "--only", "zk1", *QUICK).expect(5, "its recovery is unfinished", "zkprov abort")
    zkprov("abort").expect(0, "Aborted recovery")
    assert all(LocalHost(host).fence.held_by() is None for host in lab.founders)
    in_the_way.unlink()

    done = zkprov(*recover)
    done.expect(0, "4 add zk2", "not added: zk3", "zkprov add-node zk3 --wait")
    assert "add zk3," not in done.said
    run, aborted = zkprov("history", "--kind", "recover", "--output", "json").expect(0).json
    assert (run["state"], aborted["state"]) == ("done", "aborted")
    zkprov("report", run["id"]).expect(0, "Done: recover", "zk3: wiped: new disk", "zk1: data moved to")
