"""A real machine is restarted under load with a new unit and zoo.cfg, gets new ports, and is stopped after a hook."""

from __future__ import annotations

import contextlib
import shlex
import signal
from types import SimpleNamespace
from typing import Any, cast

import pytest
import yaml

from tests.hosts.hooks import Waiting
from tests.hosts.leaving import pids
from tests.hosts.operator import QUICK, Operator
from tests.real.driver import Load, Sampler, epoch, events_in, mode, wait_for, word

pytestmark = pytest.mark.real
ROLL = ("--yes", "--samples", "2", "--sample-interval", "0.2")
SLOW_STOP = """#!/bin/sh
until grep -qs -e wait_for_partner -e fifo_open /proc/$(pgrep -f [Q]uorumPeerMain)/task/*/wchan; do sleep 0.1; done
systemctl stop zookeeper
rm {data}/currentEpoch.tmp
# only some syncs have written newer data by then
printf 0 >{data}/currentEpoch
"""


@pytest.mark.timeout(900)
def test_a_machine_gets_other_files_is_rolled_back_and_gets_other_ports(prepared: Operator) -> None:
    """Only the leader gets other files. `test_reboot.py` and `tests/hosts/test_upgrade.py` go through all members."""
    hosts = prepared.hosts()
    leader = next(h for h in hosts if mode(h) == "leader")
    was = epoch(hosts[0])
    changed = {leader.name: {"zkprov_heap": "96m", "zkprov_settings": {"maxClientCnxns": "77"}}}
    zkprov = prepared.of(3, host_vars=changed)
    zkprov("plan", "restart", "--config", "--detailed-exitcode").expect(
        10, "zoo.cfg", "unit", "hand over leadership, restart"
    )
    events = prepared.folder / "roll.jsonl"
    with Load(hosts, per_s=50) as load, Sampler(SimpleNamespace(hosts=hosts)) as sampler:
        wait_for(lambda: len(load.acknowledged) > 20)
        zkprov("restart", "--config", *ROLL, "--events", str(events), timeout_s=300).expect(0)
    order = [e["evidence"]["step"] for e in events_in(events) if e["kind"] == "step.done"]
    assert order == [f"restart {leader.name.removeprefix('zk')}"]
    # handed over: a leader more, and none without the other's end
    assert [epoch(h) for h in hosts] == [was + 1] * 3
    assert not any(load.missing(h) for h in hosts)
    sampler.one_leader()
    assert "maxClientCnxns=77" in word(leader, "conf")
    machine = prepared.machines[leader.name]
    assert "-Xmx96m" in machine.shell("cat /proc/$(pgrep -f [Q]uorumPeerMain)/cmdline | tr '\\0' ' '")
    assert machine.shell("stat -c '%U %a' /etc/zookeeper/zoo.cfg").split() == ["zookeeper", "640"]
    assert machine.shell("stat -c '%U %a' /etc/systemd/system/zookeeper.service").split() == ["root", "644"]
    zkprov("plan", "configure", "--detailed-exitcode").expect(0, "no drift")
    zkprov("restart", "--config", *ROLL).expect(0, "nothing to do")

    # a flag with which no server starts: the trial finds it, and without the trial the first server is rolled back
    broken = prepared.of(3, host_vars=changed, zkprov_jvm_flags=["-XX:+NoSuchFlag"])
    broken("restart", "--config", *ROLL).expect(4, "fails in a trial start", "NoSuchFlag")
    before = pids(prepared.listed_machines())
    done = broken("restart", "--config", *ROLL, "--accept", "next-start", "--step-timeout", "15", timeout_s=300)
    done.expect(4, "undone", "has its former files and serves again")
    after = pids(prepared.listed_machines())
    assert sum(old != new for old, new in zip(before, after, strict=True)) == 1, "no other server is touched"
    zkprov = prepared.of(3, host_vars=changed)
    zkprov("plan", "configure", "--detailed-exitcode").expect(0, "no drift")
    zkprov("check").expect(0)

    # other ports, without a restart; first one that only root may use, then one that another program has
    host = next(h for h in prepared.hosts() if mode(h) == "follower")
    machine = prepared.machines[host.name]
    document = yaml.safe_load(prepared.inventory.read_text())
    _variables(document, host.name).update(zkprov_client_port=2291, zkprov_quorum_port=2998, zkprov_election_port=22)
    prepared.inventory.write_text(yaml.safe_dump(document))
    zkprov("set-address", host.name, *QUICK).expect(4, f"could not listen on {host.name}", ":22: ")
    machine.shell("systemd-run python3 -m http.server 3999; until ss -Hltn sport 3999 | grep -q .; do sleep 0.1; done")
    _variables(document, host.name).update(zkprov_election_port=3999)
    prepared.inventory.write_text(yaml.safe_dump(document))
    zkprov("set-address", host.name, *QUICK).expect(4, f"{host.name} cannot listen at", ":3999: address already in use")
    _variables(document, host.name).update(zkprov_election_port=3998)
    prepared.inventory.write_text(yaml.safe_dump(document))
    pid = machine.shell("pgrep -f [Q]uorumPeerMain")
    zkprov("set-address", host.name, *QUICK).expect(0, "has the members {1,2,3}", ":2998:3998")
    moved = next(h for h in prepared.hosts() if h.name == host.name)
    assert mode(moved) == "follower" and not mode(host) and machine.shell("pgrep -f [Q]uorumPeerMain") == pid
    zkprov("check").expect(0)


@pytest.mark.timeout(600)
@pytest.mark.parametrize("is_killed", [False, True])
def test_a_leader_that_is_stopped_during_its_sync_starts_again(prepared: Operator, is_killed: bool) -> None:
    """A pipe in place of `currentEpoch.tmp` holds the former leader at the moment at which a slow stop can hit it."""
    hosts = prepared.hosts()
    leader = next(h for h in hosts if mode(h) == "leader")
    machine = prepared.machines[leader.name]
    data = f"{leader.data_dir}/version-2"
    script = SLOW_STOP.format(data=data)
    machine.shell(f"printf %s {shlex.quote(script)} >/usr/local/bin/slow-stop; chmod 755 /usr/local/bin/slow-stop")
    machine.shell(f"mkfifo -m 666 {data}/currentEpoch.tmp")
    commands = {
        "zkprov_start_command": "systemctl start zookeeper",
        "zkprov_stop_command": "/usr/local/bin/slow-stop",
        "zkprov_is_active_command": "systemctl is-active zookeeper",
    }
    zkprov = prepared.of(3, host_vars={leader.name: commands})

    events = prepared.folder / "roll.jsonl"
    with Load(hosts, per_s=50) as load:
        wait_for(lambda: len(load.acknowledged) > 20)
        command = ("restart", "--only", leader.name, *ROLL)
        if is_killed:
            machine.shell(f"cp -p {data}/currentEpoch /root/")
            hook = Waiting(prepared.folder / "hooks", "after-stop")
            running = zkprov.start(*command, *hook.options)
            with hook.held(running):
                running.signal(signal.SIGKILL)
                running.wait()
            # as if it had been killed between the stop and the repair, where no hook runs
            machine.shell(f"test ! -e {data}/currentEpoch && cp -p /root/currentEpoch {data}/")
            command = ("resume", "--yes", "--lock-timeout", "2m", *hook.options)
        zkprov(*command, "--events", str(events), timeout_s=300).expect(0)

    assert any("removed currentEpoch" in str(event["evidence"].get("what")) for event in events_in(events))
    assert machine.shell(f"cat {data}/currentEpoch").strip() == str(epoch(leader))
    assert not any(load.missing(h) for h in hosts)
    zkprov("check", "--trees").expect(0)


def _variables(document: Any, name: str) -> dict[str, Any]:
    """Of a host, wherever the inventory has it."""
    if isinstance(document, dict):
        hosts = document.get("hosts")
        if isinstance(hosts, dict) and name in hosts:
            hosts[name] = hosts[name] or {}
            return cast(dict[str, Any], hosts[name])
        for part in document.values():
            with contextlib.suppress(KeyError):
                return _variables(part, name)
    raise KeyError(name)


@pytest.mark.timeout(600)
def test_no_server_is_stopped_if_another_died_during_the_hook(prepared: Operator) -> None:
    """R4 holds at the stop, not at the look before the hook: nobody is stopped whom the rest needs by then."""
    zkprov = prepared.zkprov
    first, other = (n for n in (1, 2, 3) if mode(prepared.host(n)) == "follower")
    hook = Waiting(prepared.folder / "playbooks", "before-stop")
    command = ("restart", "--only", f"zk{first}", *ROLL, "--settle", "0", "--step-timeout", "10", *hook.options)
    pid = prepared.machines[f"zk{first}"].shell("pgrep -f [Q]uorumPeerMain")
    running = zkprov.start(*command)
    with hook.held(running):
        prepared.machines[f"zk{other}"].power_cut()
    running.wait(120).expect(4, f"zk{other}", f"{first} serves")
    assert prepared.machines[f"zk{first}"].shell("pgrep -f [Q]uorumPeerMain") == pid, "it was stopped"
    assert mode(prepared.host(first)), "the ensemble has no quorum"
    assert hook.calls == 1
    prepared.machines[f"zk{other}"].power_on()
    wait_for(lambda: zkprov("check").code == 0, 60, "a healthy ensemble")
    # a hook may take the server out of service itself
    ends = {"name": "Drained", "ansible.builtin.systemd_service": {"name": "zookeeper", "state": "stopped"}}
    play = {"hosts": "{{ zkprov_host }}", "gather_facts": False, "become": True, "tasks": [ends]}
    (prepared.folder / "playbooks" / "before-stop.yml").write_text(yaml.safe_dump([play]))
    zkprov(*command, timeout_s=300).expect(0, "has the members {1,2,3}")
    assert prepared.machines[f"zk{first}"].shell("pgrep -f [Q]uorumPeerMain") != pid
    assert hook.calls == 2
