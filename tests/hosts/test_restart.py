"""Rolling restarts of real machines under load, with a new unit and zoo.cfg. A server that does not start is rolled
back.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from types import SimpleNamespace
from typing import Any, cast

import pytest
import yaml

from tests.hosts.hooks import Waiting
from tests.hosts.operator import QUICK, Operator
from tests.real.driver import Load, Sampler, epoch, events_in, mode, wait_for, word

pytestmark = pytest.mark.real
ROLL = ("--yes", "--samples", "2", "--sample-interval", "0.2")


@pytest.mark.timeout(600)
def test_machines_are_restarted_with_other_files(operator: Callable[[int], Operator]) -> None:
    made = operator(3)
    made.of(3)("bootstrap", *QUICK, timeout_s=300).expect(0, "has the members {1,2,3}")
    hosts = made.hosts()
    leader = next(h for h in hosts if mode(h) == "leader")
    was = epoch(hosts[0])
    settings = {"maxClientCnxns": "77"}
    zkprov = made.of(3, zkprov_heap="96m", zkprov_settings=settings)
    zkprov("plan", "restart", "--config", "--detailed-exitcode").expect(
        10, "zoo.cfg", "unit", "hand over leadership, restart"
    )
    events = made.folder / "roll.jsonl"
    with Load(hosts, per_s=50) as load, Sampler(SimpleNamespace(hosts=hosts)) as sampler:
        wait_for(lambda: len(load.acknowledged) > 20)
        zkprov("restart", "--config", *ROLL, "--events", str(events), timeout_s=300).expect(0)
    order = [e["evidence"]["step"] for e in events_in(events) if e["kind"] == "step.done"]
    assert len(order) == 3 and order[-1] == f"restart {leader.name.removeprefix('zk')}"
    # handed over: a leader more, and none without the other's end
    assert [epoch(h) for h in hosts] == [was + 1] * 3
    assert not any(load.missing(h) for h in hosts)
    sampler.one_leader()
    assert all("maxClientCnxns=77" in word(h, "conf") for h in hosts)
    for machine in made.machines:
        assert "-Xmx96m" in machine.shell("cat /proc/$(pgrep -f [Q]uorumPeerMain)/cmdline | tr '\\0' ' '")
        assert machine.shell("stat -c '%U %a' /etc/zookeeper/zoo.cfg").split() == ["zookeeper", "640"]
        assert machine.shell("stat -c '%U %a' /etc/systemd/system/zookeeper.service").split() == ["root", "644"]
    zkprov("plan", "configure", "--detailed-exitcode").expect(0, "no drift")
    zkprov("restart", "--config", *ROLL).expect(0, "nothing to do")

    # a unit by which no server starts
    broken = made.of(3, zkprov_heap="96m", zkprov_settings=settings, zkprov_jvm_flags=["-XX:+NoSuchFlag"])
    before = {m.name: m.shell("pgrep -f [Q]uorumPeerMain") for m in made.machines}
    broken("restart", "--config", *ROLL).expect(4, "fails in a trial start", "NoSuchFlag")
    done = broken("restart", "--config", *ROLL, "--accept", "next-start", "--step-timeout", "15", timeout_s=300)
    done.expect(4, "undone", "has its former files and serves again")
    after = {m.name: m.shell("pgrep -f [Q]uorumPeerMain") for m in made.machines}
    assert sum(before[n] != after[n] for n in before) == 1, "nobody else is touched"
    zkprov = made.of(3, zkprov_heap="96m", zkprov_settings=settings)
    zkprov("plan", "configure", "--detailed-exitcode").expect(0, "no drift")
    zkprov("check").expect(0)

    # other ports, without a restart; first one that only root may use, then one that another program has
    host = next(h for h in made.hosts() if mode(h) == "follower")
    machine = made.machines[host.name]
    document = yaml.safe_load(made.inventory.read_text())
    _variables(document, host.name).update(zkprov_client_port=2291, zkprov_quorum_port=2998, zkprov_election_port=22)
    made.inventory.write_text(yaml.safe_dump(document))
    zkprov("set-address", host.name, *QUICK).expect(4, f"could not listen on {host.name}", ":22: ")
    machine.shell("systemd-run python3 -m http.server 3999; until ss -Hltn sport 3999 | grep -q .; do sleep 0.1; done")
    _variables(document, host.name).update(zkprov_election_port=3999)
    made.inventory.write_text(yaml.safe_dump(document))
    zkprov("set-address", host.name, *QUICK).expect(4, f"{host.name} cannot listen at", ":3999: address already in use")
    _variables(document, host.name).update(zkprov_election_port=3998)
    made.inventory.write_text(yaml.safe_dump(document))
    pid = machine.shell("pgrep -f [Q]uorumPeerMain")
    zkprov("set-address", host.name, *QUICK).expect(0, "has the members {1,2,3}", ":2998:3998")
    moved = next(h for h in made.hosts() if h.name == host.name)
    assert mode(moved) == "follower" and not mode(host) and machine.shell("pgrep -f [Q]uorumPeerMain") == pid
    zkprov("check").expect(0)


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
def test_no_server_is_stopped_if_another_died_during_the_hook(operator: Callable[[int], Operator]) -> None:
    """R4 holds at the stop, not at the look before the hook: nobody is stopped whom the rest needs by then."""
    made = operator(3)
    zkprov = made.of(3)
    zkprov("bootstrap", *QUICK, timeout_s=300).expect(0, "has the members {1,2,3}")
    first, other = (n for n in (1, 2, 3) if mode(made.host(n)) == "follower")
    hook = Waiting(made.folder / "playbooks", "before-stop")
    command = ("restart", "--only", f"zk{first}", *ROLL, "--settle", "0", "--step-timeout", "10", *hook.options)
    pid = made.machines[f"zk{first}"].shell("pgrep -f [Q]uorumPeerMain")
    running = zkprov.start(*command)
    with hook.held(running):
        made.machines[f"zk{other}"].power_cut()
    running.wait(120).expect(4, f"zk{other}", f"{first} serves")
    assert made.machines[f"zk{first}"].shell("pgrep -f [Q]uorumPeerMain") == pid, "it was stopped"
    assert mode(made.host(first)), "the ensemble has no quorum"
    assert hook.calls == 1
    made.machines[f"zk{other}"].power_on()
    wait_for(lambda: zkprov("check").code == 0, 60, "a healthy ensemble")
    # a hook may take the server out of service itself
    ends = {"name": "Drained", "ansible.builtin.systemd_service": {"name": "zookeeper", "state": "stopped"}}
    play = {"hosts": "{{ zkprov_host }}", "gather_facts": False, "become": True, "tasks": [ends]}
    (made.folder / "playbooks" / "before-stop.yml").write_text(yaml.safe_dump([play]))
    zkprov(*command, timeout_s=300).expect(0, "has the members {1,2,3}")
    assert made.machines[f"zk{first}"].shell("pgrep -f [Q]uorumPeerMain") != pid
    assert hook.calls == 2
