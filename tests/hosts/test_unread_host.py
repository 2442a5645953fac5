"""A member of an adopted ensemble was wiped and has lost its sshd, while clients write."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.hosts.layouts import DEBIAN, write
from tests.hosts.operator import QUICK
from tests.hosts.test_way_out import LONG_S, follow
from tests.hosts.years import ADOPT, MakeMachines, Years
from tests.real.driver import Load, mode, wait_for

pytestmark = [pytest.mark.real, pytest.mark.timeout(2400)]


def test_it_does_not_count_as_unchanged(make_machines: MakeMachines, tmp_path: Path) -> None:
    old = Years(make_machines, tmp_path, DEBIAN._replace(has_names=False), spares=2)
    old.zkprov(*ADOPT, timeout_s=LONG_S).expect(0)
    old.zkprov("add-node", "zk4", *QUICK, timeout_s=LONG_S).expect(0)
    old.made.variables["zkprov_tunnel"] = False
    zkprov = old.made.of(5)
    unread, stopped, *_ = (host for host in old.hosts if mode(host) == "follower")

    with Load(old.hosts, per_s=10) as load:
        old.made.machines[unread.name].shell(f"""
            systemctl stop zookeeper
            rm -r {DEBIAN.data_dir}/version-2
            systemctl start zookeeper
            systemctl stop ssh.socket ssh || true; pkill sshd || true
        """)
        wait_for(lambda: mode(unread), 120, "the wiped server to follow")
        replaced = zkprov("replace-node", unread.name, "zk5", *QUICK, timeout_s=LONG_S)
        replaced.expect(3, "Refused (R2)", f"{unread.name} counts as one")

        machine = old.made.machines[stopped.name]
        machine.shell("systemctl stop zookeeper")
        settings = machine.shell(f"grep -v dynamicConfigFile {DEBIAN.zoo_cfg}")
        first_three = "".join(f"server.{host.name[2:]}={host.address}:2888:3888\n" for host in old.hosts[:3])
        write(machine, DEBIAN.zoo_cfg, f"{settings}\n{first_three}")
        zkprov("restart", stopped.name, *QUICK, timeout_s=LONG_S).expect(4, "static members {1,2,3}", "zkprov adopt")
        assert not machine.shell("pgrep java || true").strip()
        assert "zoo.cfg is repaired" in follow(zkprov, "adopt", *QUICK).said

    assert load.acknowledged and not any(load.missing(host) for host in old.hosts[:4])
