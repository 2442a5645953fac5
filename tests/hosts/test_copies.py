"""A repair of adopted hosts sees every copy of the data, while clients write. The operator follows the printed advice."""

from __future__ import annotations

import re
import shlex
from pathlib import Path

import pytest

from tests.hosts.layouts import DEBIAN
from tests.hosts.operator import QUICK
from tests.hosts.test_way_out import LONG_S, follow
from tests.hosts.years import ADOPT, MakeMachines, Years
from tests.real.driver import Done, Load, mode, wait_for

pytestmark = [pytest.mark.real, pytest.mark.timeout(2400)]


@pytest.fixture
def adopted(make_machines: MakeMachines, tmp_path: Path) -> Years:
    """zk1 to zk3 have Debian's packages, and zk4 is spare."""
    old = Years(make_machines, tmp_path, DEBIAN._replace(has_names=False), spares=1)
    old.zkprov(*ADOPT, timeout_s=LONG_S).expect(0)
    return old


def run_advice(old: Years, done: Done, beginning: str) -> Done:
    """Runs the printed command with this beginning, with a reason for each WHY."""
    printed = re.search(rf"zkprov ({beginning}[^#\n]*)", done.out + done.err)
    assert printed, done
    return old.zkprov(*shlex.split(printed[1].replace("WHY", "seen")), *QUICK, timeout_s=LONG_S)


def await_writes(load: Load) -> None:
    written = len(load.acknowledged)
    wait_for(lambda: len(load.acknowledged) > written + 20, 120, "more writes")


def take_the_leader_for_dead(old: Years) -> None:
    """Only the way from zkprov to the leader and to one follower is broken."""
    machines = old.made.machines
    seen = next(host for host in old.hosts if mode(host) == "follower")
    unseen = [host.name for host in old.hosts[:3] if host != seen]
    backup = re.search(r"\w+-by-hand-\w+", old.zkprov("backup", "create", "--data-of", seen.name).expect(0).said)[0]
    dead = [f"--dead={name}=silent" for name in unseen]
    for name in unseen:
        machines[name].partition(machines.gateway)
    with Load([seen], per_s=10) as load:
        refused = old.zkprov("backup", "restore", backup, *dead, *QUICK, timeout_s=LONG_S)
        refused.expect(3, "zkprov cannot stop", f"make {', '.join(unseen)} reachable")
        await_writes(load)

    # now no server that zkprov reaches shows their life
    machines[seen.name].shell("systemctl stop zookeeper")
    old.zkprov("recover", *dead, *QUICK, timeout_s=LONG_S).expect(4, "election port accepts connections")
    for name in unseen:
        machines[name].heal()
    follow(old.zkprov, "restart --only", *QUICK).expect(0)
    assert not any(map(load.missing, old.hosts[:3]))


def keep_only_the_observer_up_to_date(old: Years) -> None:
    machines = old.made.machines
    observer = old.hosts[3]
    old.zkprov("add-node", "zk4", "--role", "observer", *QUICK, timeout_s=LONG_S).expect(0)
    machines["zk1"].shell("systemctl stop zookeeper")
    wait_for(lambda: "leader" in map(mode, old.hosts) and mode(observer), 90, "a leader")
    with Load([observer], per_s=10) as load:
        await_writes(load)
        machines["zk3"].power_cut()
        machines["zk2"].shell(f"systemctl stop zookeeper; find {old.layout.data_dir} -mindepth 1 -delete")
        wait_for(lambda: not mode(observer), 90, "the loss of the quorum")

        unconfirmed = follow(old.zkprov, "recover", *QUICK).expect(3)
        run_advice(old, unconfirmed, "recover --").expect(0, "start zk4 as the only member", "{1,4}")
        await_writes(load)
    assert not load.missing(observer) and not load.missing(old.hosts[0])


def let_the_dead_server_return(old: Years) -> None:
    old.made.machines["zk3"].power_on()
    wait_for(lambda: "was confirmed as destroyed" in old.zkprov("check").said, 120, "a warning")
    follow(old.zkprov, "remove-node zk3", *QUICK).expect(0)
    assert not mode(old.hosts[2])


def test_a_repair_believes_the_evidence_and_keeps_the_newest_copy(adopted: Years) -> None:
    take_the_leader_for_dead(adopted)
    keep_only_the_observer_up_to_date(adopted)
    let_the_dead_server_return(adopted)
