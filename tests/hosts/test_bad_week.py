"""One failure after another hits an adopted ensemble, while clients write. The operator types the manual's commands."""

from __future__ import annotations

import re
import signal
import time
from pathlib import Path

import pytest

from tests.hosts.layouts import DEBIAN, Layout
from tests.hosts.machine import Machine
from tests.hosts.operator import QUICK
from tests.hosts.vendor_layouts import CONFLUENT
from tests.hosts.years import ADOPT, MakeMachines, Years
from tests.real.driver import Done, Load, client, mode, wait_for
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(3000)]
LONG_S = 600
PERIOD_S = 40
CONFIRMED = ("--yes",)


class Week:
    """zk1 to zk3 are members, and zk4 is spare. All four machines come from one image."""

    def __init__(self, make_machines: MakeMachines, folder: Path, layout: Layout) -> None:
        self.layout = layout
        self.changed_at = 0.0
        self.machines = make_machines(4, packages=layout.packages)
        for machine in self.machines:
            machine.power_off()
            machine.keep_disk("image")
            machine.power_on()
        known = ("3.8.6" if layout.packages else layout.release, "3.9.7", "3.10.0")
        self.old = Years(lambda *_, **__: self.machines, folder, layout, spares=1, known=known)
        self.old.made.of(3)
        self.zkprov(*ADOPT).expect(0)

    def zkprov(self, *words: str) -> Done:
        return self.old.zkprov(*words, timeout_s=LONG_S)

    def change_members(self, *words: str) -> Done:
        """Waits first until the last change is a newcomer period ago, as on another day."""
        time.sleep(max(0.0, self.changed_at + PERIOD_S - time.monotonic()))
        done = self.zkprov(*words, *QUICK, "--season", f"{PERIOD_S}s", "--reason", "a day passes in seconds")
        if done.code == 0:
            self.changed_at = time.monotonic()
        return done

    def kill_restart(self, name: str) -> None:
        """zkprov dies while the server is down."""
        running = self.old.zkprov.start("restart", name, *QUICK)
        try:
            wait_for(lambda: not mode(self.host(name)), 180, "the stop of the server")
        finally:
            running.signal(signal.SIGKILL)
            running.wait()
        self.await_status(0, "zkprov resume", "zkprov abort")

    def host(self, name: str) -> InventoryHost:
        return next(host for host in self.old.hosts if host.name == name)

    def await_status(self, code: int, *texts: str) -> Done:
        seen = []

        def fits() -> bool:
            seen.append(self.zkprov("status"))
            return seen[-1].code == code and all(text in " ".join(seen[-1].said.split()) for text in texts)

        try:
            wait_for(fits, 60, "that status")
        finally:
            seen[-1].expect(code, *texts)
        return seen[-1]

    def reinstall(self, machine: Machine) -> None:
        """Debian's package starts a standalone server at once."""
        machine.bring_back("image")
        if self.layout.packages:
            wait_for(lambda: mode(self.host(machine.name)) == "standalone", 90, "the server of the package")
        else:
            self.layout.install(machine)

    def replace_disk(self, name: str) -> None:
        """The unit is started on the empty disk, as after a boot."""
        self.machines[name].shell(f"""
            systemctl stop {self.layout.unit}
            find {self.layout.data_dir} -mindepth 1 -delete
            systemctl start {self.layout.unit} || true
        """)


def crash_process(week: Week) -> None:
    week.machines["zk1"].shell("pkill -KILL java")
    week.await_status(0, "DEGRADED", "restart --only zk1")
    week.zkprov("restart", "zk1", *QUICK).expect(0)


def lose_quorum(week: Week) -> None:
    for name in ("zk2", "zk3"):
        week.machines[name].shell("pkill -KILL java")
    week.await_status(4, "quorum lost", "restart --only zk2,zk3")
    week.zkprov("restart", "zk2", "zk3", *QUICK).expect(0)


def resume_killed_run(week: Week) -> None:
    week.kill_restart("zk2")
    week.zkprov("resume").expect(0, "Done")


def abort_killed_run(week: Week) -> None:
    week.kill_restart("zk3")
    week.zkprov("abort", *CONFIRMED).expect(0)


def split_off_member(week: Week) -> None:
    """A wrong runbook deletes the other servers from the configuration of zk3."""
    week.machines["zk3"].shell(f"""
        systemctl stop {week.layout.unit}
        sed -i '/^server.[12]=/d' "$(sed -n 's/^dynamicConfigFile=//p' {week.layout.zoo_cfg})"
        systemctl start {week.layout.unit}
    """)
    week.await_status(3, "UNSAFE", "heal --plan")
    week.zkprov("heal", "--dry-run").expect(2, "favours no side", "heal --keep zk1,zk2")
    week.change_members("heal", "--keep", "zk1").expect(0, "{1,2,3}")


def lose_disk(week: Week) -> None:
    week.replace_disk("zk2")
    status = week.await_status(0, "DEGRADED", "its disk is empty", "replace-node zk2 --same-host")
    assert "myid" not in status.said and "correct these lines" not in status.said
    week.change_members("replace-node", "zk2", "--same-host").expect(0)


def lose_machine(week: Week) -> None:
    week.machines["zk3"].power_cut()
    week.await_status(0, "DEGRADED", "replace-node zk3 NEW")
    week.reinstall(week.machines["zk4"])
    week.old.made.of(4)
    if week.layout.packages:
        advice = "stop ZooKeeper, and move /var/lib/zookeeper and /etc/zookeeper/conf aside on zk4"
        week.change_members("replace-node", "zk3", "zk4").expect(3, advice)
        week.machines["zk4"].shell("""
            systemctl stop zookeeper
            for folder in /var/lib/zookeeper /etc/zookeeper/conf; do mv $folder $folder.aside; done
        """)
    week.change_members("replace-node", "zk3", "zk4").expect(0, "{1,2,4}")


def let_machine_return(week: Week) -> None:
    week.machines["zk3"].power_on()
    wait_for(lambda: mode(week.host("zk3")), 90, "the removed server to follow")
    week.await_status(0, "remove-node zk3")
    week.zkprov("remove-node", "zk3", *QUICK).expect(0)
    assert not mode(week.host("zk3"))


def reinstall_machine(week: Week) -> None:
    machines = week.machines
    week.reinstall(machines["zk2"])
    new_line = machines.renew_host_key(machines["zk2"])
    assert "host key" in week.zkprov("status").said
    others = [line for line in machines.known_hosts.read_text().splitlines(keepends=True) if ",zk2 " not in line]
    machines.known_hosts.write_text("".join([*others, new_line]))

    files = week.layout.config_dir if week.layout.packages else week.layout.zoo_cfg
    advice = f"stop ZooKeeper there, and move {files} aside"
    if week.layout.packages:
        week.zkprov("heal", "--dry-run").expect(4, advice)
    else:
        week.zkprov("status").expect(3, advice)
    week.change_members("replace-node", "zk2", "--same-host").expect(3, advice)
    machines["zk2"].shell(f"systemctl stop {week.layout.unit}; mv {files} {files}.aside")
    week.change_members("replace-node", "zk2", "--same-host").expect(0)


def upgrade(week: Week) -> None:
    week.zkprov("upgrade", "--to", "3.10.0", "--soak", "0s", *QUICK).expect(0, "all run 3.10.0")
    week.old.made.variables["zkprov_release"] = "3.10.0"
    week.old.made.of(4)


def lose_two_machines(week: Week) -> None:
    week.replace_disk("zk1")
    wait_for(lambda: {mode(week.host("zk2")), mode(week.host("zk4"))} == {"leader", "follower"}, 90, "a leader")
    week.machines["zk4"].power_cut()
    week.await_status(4, "zkprov recover")
    week.change_members("recover", "--wiped", "zk1=new disk", "--dead", "zk4=burnt").expect(0)
    del week.old.made.variables["host_vars"]["zk3"]["zkprov_id"]
    week.old.made.of(3)
    week.change_members("add-node", "zk3", "--wait").expect(0)


def restore_backup(week: Week) -> None:
    name = re.search(r"\w+-by-hand-\w+", week.zkprov("backup", "create").expect(0).said)[0]
    with client(week.host("zk1")) as session:
        session.create("/damage")
    restored = week.change_members("backup", "restore", name).expect(0, "add-node")
    (missing,) = (name for name in ("zk1", "zk2", "zk3") if f"add-node {name} --wait" in restored.said)
    week.change_members("add-node", missing, "--wait").expect(0)
    with client(week.host("zk1")) as session:
        assert not session.exists("/damage")


DAYS = (
    crash_process,
    lose_quorum,
    resume_killed_run,
    abort_killed_run,
    split_off_member,
    lose_disk,
    lose_machine,
    let_machine_return,
    reinstall_machine,
    upgrade,
)
"""zk1 keeps its data on these days."""


@pytest.mark.parametrize("layout", [DEBIAN._replace(has_names=False), CONFLUENT], ids=str)
def test_the_manual_leads_through_a_bad_week(make_machines: MakeMachines, tmp_path: Path, layout: Layout) -> None:
    week = Week(make_machines, tmp_path, layout)
    week.zkprov("sync", "--dry-run", "--detailed-exitcode").expect(0, "in sync")
    week.old.made.variables["zkprov_admin_port"] = 8080  # a short newcomer period needs its digests
    week.old.made.of(3)
    week.zkprov("sync", *QUICK).expect(0)
    # a client that reached the standalone server of a reinstalled package would write there
    with Load([week.host("zk1")], per_s=10) as load:
        for day in DAYS:
            written = len(load.acknowledged)
            day(week)
            week.await_status(0, "SAFE", "3 of 3")
            wait_for(lambda written=written: len(load.acknowledged) > written, 120, "another write")
    with Load(week.old.hosts, per_s=10) as later_load:
        lose_two_machines(week)
    with Load(week.old.hosts, per_s=10):
        restore_backup(week)

    week.await_status(0, "SAFE", "3 of 3")
    for host in week.old.hosts[:3]:
        assert not load.missing(host) and not later_load.missing(host)
