"""The plans for adopted servers name what these lose, and a new server keeps what it can."""

from __future__ import annotations

import re
from collections.abc import Sequence
from pathlib import Path

import pytest

from tests.hosts.layouts import TARBALL, Layout
from tests.hosts.machine import Machine
from tests.hosts.operator import QUICK
from tests.hosts.test_adopted_start import ALONE
from tests.hosts.test_in_sync import expect_in_sync
from tests.hosts.test_like_members import OPEN_JMX
from tests.hosts.years import ADOPT, MakeMachines, Years

pytestmark = [pytest.mark.real, pytest.mark.timeout(1800)]
GC_LOG = "/var/log/zookeeper/gc.log"
AGAIN = ("-Xloggc:" + GC_LOG, *OPEN_JMX.split())


class WatchedLayout(Layout):
    """With a patched library, and an AdminServer at the host's own address."""

    def found(self, machines: Sequence[Machine]) -> None:
        for machine in machines:
            Layout.found(self._replace(settings=f"admin.serverAddress={machine.address}\n"), [machine])

    def install(self, machine: Machine) -> None:
        super().install(machine)
        machine.shell(f"cd {self.home}/lib; mv snappy-java-*.jar snappy-java-1.1.10.99.jar")


def test_plans_name_the_losses_and_a_new_server_keeps_the_rest(make_machines: MakeMachines, tmp_path: Path) -> None:
    layout = WatchedLayout(*TARBALL._replace(owner="zookeeper", has_names=False, flags=AGAIN))
    old = Years(make_machines, tmp_path, layout, 1, spares=1)
    first, new = old.machines
    assert OPEN_JMX in re.sub(r"\s*\n#?\s*", " ", (tmp_path / "discovered.yml").read_text())
    old.made.of(1)(*ADOPT, "--keep-unit", *ALONE, timeout_s=900).expect(0)
    expect_in_sync(old, 1)

    add = ("add-node", new.name, "--role", "observer")
    planned = old.made.of(2)("plan", *add, timeout_s=300)
    print(planned)
    planned.expect(0, f"- JMX: {OPEN_JMX}", "library snappy-java: 1.1.10.99 → 1.1.10.5, which is older")
    assert len(re.findall(r"(?m)^[-~] ", planned.out)) == 2

    old.made.variables["zkprov_jvm_flags"] += OPEN_JMX.split()
    old.made.variables["host_vars"][new.name] = {"zkprov_address": new.address, "zkprov_role": "observer"}
    added = old.made.of(2)(*add, *QUICK, timeout_s=900)
    print(added)
    assert "JMX" not in added.expect(0).said
    ports = new.shell("ss -ltn")
    assert re.search(rf"{new.address}\]?:8080 ", ports) and ":9999 " in ports
    assert new.shell(f"cat {GC_LOG}")
    assert "AdminServer" not in old.made.of(2)("status", "--timeout", "20").said
    expect_in_sync(old, 2)

    plan = ("plan", "restart", first.name, *ALONE)
    assert not re.search(r"(?m)^- ", old.made.of(2)(*plan, timeout_s=300).expect(0).out)
    first.shell(f"sed -i /Xloggc/d {layout.config_dir}/java.env")
    old.made.of(2)(*plan, timeout_s=300).expect(0, f"- GC log: -Xloggc:{GC_LOG}")
