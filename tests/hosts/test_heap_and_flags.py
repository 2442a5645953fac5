"""The inventory's heap and flags reach an adopted server, however its unit starts Java."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.hosts.layouts import DEBIAN, MAIN, TARBALL, UNIT, Layout, write
from tests.hosts.machine import Machine
from tests.hosts.operator import BRIEF, QUICK
from tests.hosts.test_adopted_start import ALONE
from tests.hosts.test_in_sync import expect_in_sync
from tests.hosts.vendor_layouts import CONFLUENT
from tests.hosts.years import ADOPT, MakeMachines, Years
from zkprov.remote.files.start_paths import flags_drop_in_path

pytestmark = [pytest.mark.real, pytest.mark.timeout(1800)]
SYNC = ("sync", "--no-backup", *QUICK, *ALONE)


class DirectLayout(Layout):
    """The unit starts Java itself."""

    def install(self, machine: Machine) -> None:
        super().install(machine)
        start = f"/usr/bin/java -Xmx256m {BRIEF} -cp {self.config_dir}:{self.home}/lib/* {MAIN} {self.zoo_cfg}"
        write(machine, "/etc/systemd/system/zookeeper.service", re.sub("(?<=ExecStart=).*", start, UNIT))


DIRECT = DirectLayout(*TARBALL._replace(name="java in the unit", owner="zookeeper"))


def heap_of(machine: Machine) -> int:
    """In MB, as Java itself has reported it at its last start."""
    return int(re.findall(r"os\.memory\.max=(\d+)MB", machine.shell("cat /var/log/zookeeper/*.log"))[-1])


@pytest.mark.parametrize("layout", [DIRECT, TARBALL, DEBIAN, CONFLUENT], ids=str)
def test_the_heap_of_an_adopted_server_follows_the_inventory(
    make_machines: MakeMachines, tmp_path: Path, layout: Layout
) -> None:
    old = Years(make_machines, tmp_path, layout._replace(has_names=False), 1)
    (machine,) = old.machines
    variables = old.made.variables
    old.change(*ADOPT, *ALONE, timeout_s=900).expect(0)
    expect_in_sync(old, 1)
    before = heap_of(machine)
    # the scripts are read as they run, so no plan shows a flag as lost
    assert not re.search(r"(?m)^- ", old.zkprov("plan", "restart", *ALONE).expect(0).out)

    # Confluent's script also has an -Xms, which is above this heap
    flags = [flag for flag in variables.get("zkprov_jvm_flags", []) if not flag.startswith("-Xms")]
    variables |= {"zkprov_heap": "96m", "zkprov_jvm_flags": [*flags, "-Duser.name=of%inventory"]}
    old.zkprov = old.made.of(1)
    print(
        old.change(*SYNC).expect(0, "zookeeper-java.conf -Xmx"), machine.shell(f"cat {flags_drop_in_path(layout.unit)}")
    )
    print("heap in MB:", before, heap_of(machine))
    assert 90 <= heap_of(machine) <= 96 < before
    assert "user.name=of%inventory" in machine.shell("cat /var/log/zookeeper/*.log")
    expect_in_sync(old, 1)
    if layout is not DIRECT:
        return

    variables["zkprov_jvm_flags"] = [*flags, "-XX:ThreadStackSize=many"]
    old.made.of(1)(*SYNC).expect(4, "would not start again", "ThreadStackSize")

    # no trial has an agent, so only the start shows that this one fails
    written = machine.shell(f"cat {flags_drop_in_path(layout.unit)}")
    variables["zkprov_jvm_flags"] = [*flags, "-agentlib:missing"]
    failed = old.made.of(1)(*SYNC, timeout_s=400)
    print(failed)
    assert failed.code and machine.shell(f"cat {flags_drop_in_path(layout.unit)}") == written
    old.wait_until_all_serve()
