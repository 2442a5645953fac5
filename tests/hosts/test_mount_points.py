"""The data folders of an adopted ensemble are mount points. Each repair names, and finds again, what it has moved aside."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.hosts.operator import QUICK
from tests.hosts.test_bad_week import Week, split_off_member
from tests.hosts.vendor_layouts import CONFLUENT
from tests.hosts.years import MakeMachines
from tests.real.driver import Load

pytestmark = [pytest.mark.real, pytest.mark.timeout(1800)]


def test_moved_data_is_found_within_mount_points(make_machines: MakeMachines, tmp_path: Path) -> None:
    week = Week(make_machines, tmp_path, CONFLUENT)
    week.old.made.variables["zkprov_admin_port"] = 8080  # a short newcomer period needs its digests
    week.old.made.of(3)
    for machine in week.machines:
        machine.shell(f"mkdir -p {CONFLUENT.data_dir} && mount --bind {CONFLUENT.data_dir} {CONFLUENT.data_dir}")
    week.zkprov("sync", *QUICK).expect(0)

    with Load([week.host("zk1")], per_s=10):
        split_off_member(week)
        week.zkprov("salvage", "from", "last", "-o", str(tmp_path / "stranded")).expect(0, "/zkprov-aside.heal-")

        name = week.zkprov("backup", "create", "--output", "json").expect(0).json["backups"][0]["name"]
        restored = week.change_members("backup", "restore", name).expect(0, "add-node")

    (missing,) = (number for number in "123" if f"add-node zk{number} --wait" in restored.said)
    machine = week.machines[f"zk{missing}"]
    folder = machine.shell(f"ls -d {CONFLUENT.data_dir}/zkprov-aside.recovered-*").strip()
    attest = ("retired", "attest", missing, "--wiped", "--reason", "deleted")
    week.zkprov(*attest).expect(2, f"rm -r {folder}")
    week.zkprov("retired", "list").expect(0, folder)
    machine.shell(f"rm -r {folder}")
    week.zkprov(*attest).expect(0, "found no data")
