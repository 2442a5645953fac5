"""Hosts of an adopted ensemble stay broken, and clients write. The operator types only what zkprov prints."""

from __future__ import annotations

import shlex
import signal
from pathlib import Path

import pytest

from tests.hosts.hooks import Waiting
from tests.hosts.layouts import DEBIAN
from tests.hosts.operator import QUICK, Operator
from tests.hosts.years import ADOPT, MakeMachines, Years
from tests.real.driver import Done, Load, Zkprov, mode, wait_for
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.stored.advice import read_suggestion

pytestmark = [pytest.mark.real, pytest.mark.timeout(2400)]
LONG_S = 600
SHORT_PERIOD = ("--season", "45s", "--reason", "a test")
NO_SOAK = ("--soak", "0s")


def follow(zkprov: Zkprov, beginning: str, *options: str, new: str = "") -> Done:
    """Runs the command with this beginning, once `status` suggests it."""
    found = []

    def is_suggested() -> bool:
        commands = (read_suggestion(line).text for line in zkprov("status", "-o", "json").json["next"])
        found[:] = [command for command in commands if f" {beginning}" in command]
        return bool(found)

    wait_for(is_suggested, 120, f"the advice {beginning}")
    words = shlex.split(found[0].replace("NEW", new))
    return zkprov(*words[words.index(beginning.split(maxsplit=1)[0]) :], *options, timeout_s=LONG_S)


def stopped_member(old: Years, names: list[str]) -> str:
    return next(host.name for host in old.hosts if host.name in names and not mode(host))


def lose_runner_and_quorum(old: Years, members: list[str], folder: Path) -> None:
    runner = Zkprov(old.zkprov.lab, folder / "runner", old.zkprov.inventory, old.zkprov.secrets)
    hook = Waiting(folder / "hooks", "after-stop")
    running = runner.start("restart", *QUICK, *hook.options)
    with hook.held(running):
        running.signal(signal.SIGKILL)
        running.wait()
    other = next(name for name in members if name != stopped_member(old, members))
    old.made.machines[other].shell("systemctl stop zookeeper")
    wait_for(lambda: not any(map(mode, old.hosts)), 60, "the loss of the quorum")

    follow(old.zkprov, "restart --only", "--yes").expect(0, "has left there")
    follow(old.zkprov, "abort", "--yes").expect(0)


def lose_ssh(made: Operator, hosts: list[InventoryHost], members: list[str], new: str) -> None:
    followers = [host.name for host in hosts if mode(host) == "follower"]
    silent, stopped = (made.machines[name] for name in followers)
    has_tunnel = made.host(1).tunnel
    silent.shell("systemctl stop ssh.socket ssh || true; pkill sshd || true")
    stopped.shell("systemctl stop zookeeper")
    follow(made.zkprov, f"restart --only {stopped.name}", *QUICK).expect(0)

    if has_tunnel:
        # zkprov asks the servers over SSH, so only the leader shows that this one serves
        made.zkprov("replace-node", silent.name, new, *QUICK).expect(4, f"whether {silent.name} is down")
        follow(made.zkprov, f"ok-to-stop {silent.name}").expect(0)
        silent.power_cut()
        follow(made.zkprov, f"replace-node {silent.name}", *QUICK, new=new).expect(0)
    else:
        replaced = follow(made.zkprov, f"replace-node {silent.name}", *QUICK, *SHORT_PERIOD, new=new)
        replaced.expect(0, "keeps running", f"switch {silent.name} off")
        silent.power_cut()
    members[members.index(silent.name)] = new


def lose_host_in_upgrade(old: Years, members: list[str], dead: str, new: str, folder: Path) -> None:
    hook = Waiting(folder / "hooks", "after-restart")
    running = old.zkprov.start("upgrade", "--to", "3.9.7", *NO_SOAK, *QUICK, "--step-timeout", "30", *hook.options)
    with hook.held(running):
        old.made.machines[dead].power_cut()
    running.wait(LONG_S).expect(7, f"replace-node {dead} NEW")

    assert "Aborted" in follow(old.zkprov, "abort", "--yes").said
    follow(old.zkprov, f"replace-node {dead}", *QUICK, new=new).expect(0)
    members[members.index(dead)] = new
    follow(old.zkprov, "upgrade", *NO_SOAK, *QUICK).expect(0, "all run 3.9.7")


def lose_leader_of_two(old: Years) -> None:
    """The leader serves, but zkprov reaches neither its server nor its host."""
    leader = old.made.machines[next(host.name for host in old.hosts if mode(host) == "leader")]
    leader.partition(old.made.machines.gateway)
    old.zkprov("status", timeout_s=LONG_S).expect(4, f"switch {leader.name} off: writes then stop")
    leader.power_cut()
    wait_for(lambda: not any(map(mode, old.hosts)), 90, "the loss of the quorum")
    follow(old.zkprov, "recover", "--dead", f"{leader.name}=switched off", *QUICK).expect(0, "is rebuilt")


def test_one_of_two_voters_is_given_up(make_machines: MakeMachines, tmp_path: Path) -> None:
    old = Years(make_machines, tmp_path, DEBIAN._replace(has_names=False))
    old.zkprov(*ADOPT, timeout_s=LONG_S).expect(0)
    old.zkprov("remove-node", "zk3", "--override", "R4", "--reason", "a test", *QUICK, timeout_s=LONG_S).expect(0)
    (follower,) = (host for host in old.hosts if mode(host) == "follower")
    with Load([follower], per_s=10) as load:
        lose_leader_of_two(old)
    assert load.acknowledged and not load.missing(follower)


def test_the_advice_leads_out(make_machines: MakeMachines, tmp_path: Path) -> None:
    old = Years(make_machines, tmp_path, DEBIAN, spares=2)
    *members, first_spare, second_spare = (machine.name for machine in old.machines)
    old.zkprov(*ADOPT, timeout_s=LONG_S).expect(0)
    with Load(old.hosts, per_s=10) as load:
        lose_runner_and_quorum(old, members, tmp_path / "restart")
        lose_ssh(old.made, old.hosts, members, first_spare)
        # any other replacement would have to wait for this newcomer
        lose_host_in_upgrade(old, members, first_spare, second_spare, tmp_path / "upgrade")
    old.zkprov("status").expect(0, "SAFE", "3 of 3")
    assert load.acknowledged and not any(load.missing(host) for host in old.hosts if host.name in members)
