"""A new server runs like adopted members that have Kafka's file, and that bind their client port."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

import pytest

from tests.hosts.layouts import Layout, write
from tests.hosts.machine import Machine
from tests.hosts.operator import QUICK
from tests.hosts.test_in_sync import expect_in_sync
from tests.hosts.vendor_layouts import CONFLUENT
from tests.hosts.years import ADOPT, MakeMachines, Years
from tests.real.driver import word
from zkprov.remote.files.start_paths import flags_drop_in_path

pytestmark = [pytest.mark.real, pytest.mark.timeout(1800)]


class BoundLayout(type(CONFLUENT)):
    """Without tickTime, and with the client port at the address of the server line."""

    def found(self: Layout, machines: Sequence[Machine]) -> None:
        super().found(machines)
        for machine in machines:
            machine.shell(f"""
                sed -i /^tickTime=/d {self.zoo_cfg}
                echo clientPortAddress={machine.address} >>{self.zoo_cfg}
                systemctl restart {self.unit}
            """)


def test_a_new_server_has_the_tick_the_heap_and_the_binding_of_the_members(
    make_machines: MakeMachines, tmp_path: Path
) -> None:
    layout = BoundLayout(*CONFLUENT._replace(has_names=False, flags=("-Xmx160m",)))
    old = Years(make_machines, tmp_path, layout, 3, spares=1)
    first, *_, new = old.machines
    del old.made.variables["zkprov_heap"]
    old.made.of(3)
    old.change(*ADOPT, timeout_s=900).expect(0)

    old.made.variables["host_vars"][new.name] = {"zkprov_address": new.address}
    old.made.of(4)
    old.change("add-node", new.name, *QUICK, timeout_s=900).expect(0)
    for machine, host in ((first, old.hosts[0]), (new, old.hosts[3])):
        (listening,) = re.findall(r"(\S+):2181 ", machine.shell("ss -ltn"))
        assert machine.address in listening
        assert {"tickTime=3000", "maxSessionTimeout=60000"} <= set(word(host, "conf").split())
        assert re.findall(r"-Xmx\w+", machine.shell("pgrep -a java"))[-1] == "-Xmx160m"
    expect_in_sync(old, 4)
    assert "other members" not in old.zkprov("check", "--timeout", "20").expect(0).said


DROP_IN = f"/etc/systemd/system/{CONFLUENT.unit}.service.d/own.conf"
OF_MEMBERS = "-Xmx200m -Djute.maxbuffer=2097152 -Djdk.tls.ephemeralDHKeySize=2048 -XX:MaxGCPauseMillis=40"
JMX = "-Dcom.sun.management.jmxremote"
OPEN_JMX = f"{JMX}.port=9999 {JMX}.authenticate=false {JMX}.ssl=false"


class TunedLayout(type(CONFLUENT)):
    """Without tickTime. Only a drop-in has the heap and the flags, so a freshly installed package lacks them."""

    def found(self: Layout, machines: Sequence[Machine]) -> None:
        super().found(machines)
        for machine in machines:
            add_drop_in(machine, f'Environment="KAFKA_OPTS={OF_MEMBERS}"')
            machine.shell(f"sed -i /^tickTime=/d {self.zoo_cfg}; systemctl restart {self.unit}")


def add_drop_in(machine: Machine, *lines: str) -> None:
    machine.shell(f"mkdir -p {DROP_IN.rpartition('/')[0]}")
    write(machine, DROP_IN, "\n".join(["[Service]", *lines, ""]))
    machine.shell("systemctl daemon-reload")


def test_the_unit_of_a_vendor_starts_a_new_server_like_the_members_or_it_gets_no_vote(
    make_machines: MakeMachines, tmp_path: Path
) -> None:
    old = Years(make_machines, tmp_path, TunedLayout(*CONFLUENT._replace(flags=())), 3, spares=2, prepared=True)
    *_, fresh, odd = old.machines
    old.made.of(3)
    old.change(*ADOPT, timeout_s=900).expect(0)
    variables = old.made.variables["host_vars"]
    for machine in (fresh, odd):
        machine.shell(f"chown cp-kafka {CONFLUENT.config_dir}")  # otherwise zkprov replaces the unit
        variables[machine.name] = {"zkprov_config_file": CONFLUENT.zoo_cfg, "zkprov_unit": CONFLUENT.unit}

    old.made.of(4)
    added = old.change("add-node", fresh.name, *QUICK, timeout_s=900)
    print(added)
    added.expect(0, flags_drop_in_path(CONFLUENT.unit), "the members have no autopurge")
    assert "-Dkafka.logs.dir" in fresh.shell("pgrep -a java"), "the vendor's script starts it"
    assert "tickTime=3000" in word(old.hosts[3], "conf").split()
    in_force = fresh.shell(f"journalctl -u {CONFLUENT.unit} | grep 'Picked up _JAVA_OPTIONS'")
    assert set(OF_MEMBERS.split()) <= set(in_force.split())
    assert "os.memory.max=200MB" in fresh.shell("cat /var/log/zookeeper/*.log")
    expect_in_sync(old, 4)
    checked = old.zkprov("check", "--timeout", "20").expect(0)
    assert "other members" not in checked.said and "voters differ" not in checked.said

    # no plan can foresee what a command of the unit does
    rewrite = f"ExecStartPre=/bin/sh -c 'echo maxSessionTimeout=9000 >>{CONFLUENT.zoo_cfg}'"
    add_drop_in(odd, f'Environment="KAFKA_OPTS={OPEN_JMX}"', rewrite)
    old.made.of(5)
    add = ("add-node", odd.name, "--role", "observer", *QUICK)
    failed = old.zkprov(*add, timeout_s=900)
    print(failed)
    assert failed.code and "9999; members: none" in failed.said
    assert "maxSessionTimeout is 9000, but 60000 on the members" in failed.said
    assert not word(old.hosts[4]) and "server.5" not in word(old.hosts[0], "conf")

    add_drop_in(odd)
    again = old.zkprov(*add, timeout_s=900)
    print(again, odd.shell("pgrep -a java"))
    again.expect(0)
    assert "other members" not in old.zkprov("check", "--timeout", "20").expect(0).said
