"""Real machines are patched and rebooted one at a time under load. Each reboots once."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from tests.hosts.machines import Machine
from tests.hosts.operator import Operator
from tests.real.driver import Load, Sampler, epoch, events_in, mode, wait_for, word
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = pytest.mark.real
ROLL = ("--yes", "--samples", "2", "--sample-interval", "0.2", "--reboot")
COUNTED = """cat >/etc/systemd/system/boots.service <<EOF
[Service]
Type=oneshot
ExecStart=/bin/sh -c 'cat /proc/sys/kernel/random/boot_id >>/root/boots'
[Install]
WantedBy=multi-user.target
EOF
systemctl enable --quiet --now boots"""


def boots(machines: list[Machine]) -> dict[str, list[str]]:
    """Machine → the id of each boot that it was in, as it wrote them down itself."""
    return {m.name: m.shell("cat /root/boots").split() for m in machines}


def patching(folder: Path) -> tuple[str, ...]:
    """A hook that stands for the package manager: it tells in which boot it ran, and fails where a server runs meanwhile."""
    folder.mkdir(exist_ok=True)
    hook = "! pgrep -f [Q]uorumPeerMain && cat /proc/sys/kernel/random/boot_id >>/root/patched"
    task = {"name": "Patched", "ansible.builtin.shell": hook}
    play = {"hosts": "{{ zkprov_host }}", "gather_facts": False, "become": True, "tasks": [task]}
    (folder / "before-reboot.yml").write_text(yaml.safe_dump([play]))
    return "--playbooks", str(folder)


class Down:
    """Asks every server again and again for a word; remembers who said none at once. One that hands over says that it does not serve."""

    def __init__(self, hosts: list[InventoryHost]) -> None:
        self._hosts = hosts
        self._stop = threading.Event()
        self._thread = threading.Thread(target=self._look)
        self.together: set[tuple[str, ...]] = set()

    @contextmanager
    def watched(self) -> Iterator[None]:
        self._thread.start()
        try:
            yield
        finally:
            self._stop.set()
            self._thread.join(30)

    def _look(self) -> None:
        while not self._stop.wait(0.1):
            self.together.add(tuple(h.name for h in self._hosts if not word(h)))


@pytest.mark.timeout(600)
def test_machines_are_patched_and_rebooted(prepared: Operator) -> None:
    zkprov = prepared.zkprov
    machines = prepared.listed_machines()
    for machine in machines:
        machine.shell(COUNTED)
    hosts = prepared.hosts()
    before = boots(machines)
    leader = next(h for h in hosts if mode(h) == "leader")
    was = epoch(hosts[0])
    playbooks = patching(prepared.folder / "playbooks")
    events = prepared.folder / "roll.jsonl"
    down = Down(hosts)
    command = ("restart", *ROLL, *playbooks)
    with Load(hosts, per_s=50) as load, Sampler(SimpleNamespace(hosts=hosts)) as sampler, down.watched():
        wait_for(lambda: len(load.acknowledged) > 20)
        zkprov(*command, "--events", str(events), timeout_s=300).expect(0, "has the members {1,2,3}")
    told = events_in(events)
    order = [e["evidence"]["step"] for e in told if e["kind"] == "step.done"]
    assert len(order) == 3 and order[-1] == f"reboot {leader.name.removeprefix('zk')}", order
    after = boots(machines)
    assert all(after[n][:-1] == before[n] and after[n][-1] not in before[n] for n in after), "each once"
    patched = {m.name: m.shell("cat /root/patched").split() for m in machines}
    assert all(set(patched[n]) == set(before[n]) for n in before), "patched before its reboot"
    assert all(len(names) <= 1 for names in down.together), f"two down at once: {down.together}"
    said = {e["evidence"]["host"]: e["evidence"] for e in told if e["kind"] == "rebooted"}
    assert {n: e["was"].split()[0] for n, e in said.items()} == {n: b[-1] for n, b in before.items()}
    assert {n: e["boot"].split()[0] for n, e in said.items()} == {n: b[-1] for n, b in after.items()}
    report = zkprov("report", "last").expect(0).said
    assert all(f"{n} in " in report.partition("reboots ")[2] for n in before), "when each host was away"
    # handed over: a leader more, and none without the other's end
    assert [epoch(h) for h in hosts] == [was + 1] * 3 and [len(p) for p in patched.values()] == [1] * 3
    sampler.one_leader()
    assert not any(load.missing(h) for h in hosts) and len(load.acknowledged) > 100
    zkprov("check").expect(0)
