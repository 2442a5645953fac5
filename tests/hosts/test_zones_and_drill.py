"""Two operators of an adopted ensemble keep it spread over zones, and rehearse a restore as docs/repair/backup.md says."""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
import yaml

from tests.hosts.layouts import ROLE
from tests.hosts.machines import Machine
from tests.hosts.operator import PASSWORD, QUICK
from tests.hosts.years import ADOPT, Years
from tests.real.driver import COMMAND, Done, client, epoch, live_config, wait_for
from zkprov.inventory.read import read_inventory
from zkprov.system.user_folders import cache_home

pytestmark = [pytest.mark.real, pytest.mark.timeout(1800)]

ROOT = Path(__file__).parents[2]
ZONES = {"zk1": "eu-a", "zk2": "eu-b", "zk3": "eu-c", "zk4": " EU-A ", "zk5": "eu-c"}


class Laptop:
    """An operator's machine, with a home and a journal of its own."""

    def __init__(self, home: Path) -> None:
        self.home = home
        home.mkdir()
        shared = {name: value for name, value in os.environ.items() if not name.startswith(("XDG_", "ZKPROV_JOURNAL"))}
        self.environment = shared | {"HOME": str(home), "ZKPROV_TRACEBACK": "1"}

    def __call__(self, line: str, *more: object) -> Done:
        words = (*shlex.split(line.removeprefix("zkprov ")), *map(str, more))
        ended = subprocess.run(
            (*COMMAND, *words),
            cwd=self.home,
            env=self.environment,
            input="",
            capture_output=True,
            text=True,
            check=False,
        )
        print(f"$ zkprov {shlex.join(words)}\n{ended.stdout}{ended.stderr}exit {ended.returncode}\n")
        assert PASSWORD not in ended.stdout + ended.stderr
        return Done(words, ended.returncode, ended.stdout, ended.stderr, 0.0)


def documented_drill() -> tuple[list[str], str]:
    """The commands for a spare host, and the one that starts a lab."""
    section = (ROOT / "docs/repair/backup.md").read_text().partition("## Restore drill")[2].partition("\n## ")[0]
    return section.split("```")[1].strip().splitlines(), re.findall(r"`(zkprov lab up .*?)`", section)[0]


@contextmanager
def no_connection_to(machines: list[Machine], outsiders: list[str]) -> Iterator[None]:
    """Fails if one of these addresses tries to open a connection to any port of the machines."""

    def nft(machine: Machine, *words: str) -> str:
        return subprocess.check_output(["nsenter", f"--net=/run/netns/{machine.namespace}", "nft", *words], text=True)

    rule = f"ip saddr {{ {', '.join(outsiders)} }} tcp flags & (syn | ack) == syn counter"
    for machine in machines:
        nft(machine, f"table inet drill {{ chain arriving {{ type filter hook input priority raw; {rule}; }}; }}")
    yield
    for machine in machines:
        assert "packets 0 " in nft(machine, "list table inet drill"), f"the drill has contacted {machine.name}"
        nft(machine, "delete table inet drill")


def keep_zones(old: Years, first: Laptop, second: Laptop) -> None:
    """Replaces zk3 by zk5. The zones come from variables such as a cloud's inventory plugin sets."""

    def write_inventory(zones: dict[str, str], **variables: str) -> None:
        found = old.made.variables["host_vars"]
        host_vars = {name: found.get(name, {}) | {"placement": {"zone": zone}} for name, zone in zones.items()}
        old.made.of(5, host_vars=found | host_vars, **variables)

    assert "zone" not in first("status --timeout 20").expect(0).out

    # mistakes: a host without the plugin's variable, then without a zone, then in the wrong zone
    without_zk5 = {name: zone for name, zone in ZONES.items() if name != "zk5"}
    write_inventory(without_zk5, zkprov_zone="{{ placement.zone }}")
    first("status").expect(2, "zk5", "zkprov_zone", "placement")
    write_inventory(without_zk5, zkprov_zone="{{ placement.zone | default('') }}")
    first("replace-node zk3 zk5 --dry-run --timeout 20").expect(3, "R4", "set zkprov_zone for zk5")
    write_inventory(ZONES, zkprov_zone="{{ placement.zone }}")
    first("replace-node zk3 zk4 --dry-run --timeout 20").expect(3, "R4", "voters in eu-a then: zk1, zk4")

    second("status --timeout 20").expect(0, "survives the loss of any zone (eu-a, eu-b, eu-c)")
    plan = first.home / "plan.json"
    planned = first("plan replace-node zk3 zk5 --timeout 20 --out", plan, *QUICK[1:])
    planned.expect(0, "the loss of zone eu-c can stop writes in steps")
    write_inventory(ZONES | {"zk5": "eu-b"}, zkprov_zone="{{ placement.zone }}")
    second("apply --yes --timeout 20", plan).expect(6, "zkprov_zone")
    write_inventory(ZONES, zkprov_zone="{{ placement.zone }}")
    second("apply --yes --timeout 20", plan).expect(0)

    old.machines[4].shell("systemctl stop zookeeper")
    first("status --timeout 20").expect(0, "writes stop if zone eu-a (zk1) or eu-b (zk2) fails")
    old.machines[4].shell("systemctl start zookeeper")
    wait_for(lambda: first("status --timeout 20").code == 0, 120, "a healthy status")
    zones = first("status --timeout 20 -o json").json["ensemble"]["zones"]
    assert zones["survives_loss"] and zones["voters"] == {"eu-a": ["zk1"], "eu-b": ["zk2"], "eu-c": ["zk5"]}


def rehearse_restore(old: Years, laptop: Laptop, name: str) -> None:
    (bootstrap, restore, status), lab_up = documented_drill()
    restore = restore.replace("NAME", name).replace("/srv/zk-backups", "fetched")
    machines = old.made.machines
    *production, spare = old.machines

    def write_inventory(host: Machine, **variables: object) -> None:
        release = old.made.variables["zkprov_releases"]["3.9.7"]
        variables |= {"zkprov_archive": release["archive"], "zkprov_archive_sha512": release["sha512"]}
        variables |= {"zkprov_release": "3.9.7", "zkprov_super_password": "of-the-drill", "zkprov_heap": "128m"}
        path = machines.inventory(laptop.home / "drill.yml", hosts=[host], **variables)
        path.write_text(yaml.safe_dump({"drill": yaml.safe_load(path.read_text())["all"]["children"]["kafka"]}))

    def has_orders(inventory: Path) -> bool:
        with client(read_inventory(str(inventory)).hosts[0]) as session:
            return session.get("/orders")[0] == b"saved"

    # mistakes: production's inventory is the default, a former member as the spare host, no bootstrap, no zkprov_lab
    laptop(restore.replace("-i drill.yml", ""), "--yes").expect(2, "drill")
    laptop(restore.replace("-i drill.yml -E drill", ""), "--yes").expect(2, "of kafka itself", "restore-drill")
    write_inventory(old.machines[3], zkprov_lab=True)
    laptop(restore, "--yes").expect(3, "zk4 is or was a member of kafka")
    write_inventory(spare, zkprov_lab=True)
    laptop(restore, "--yes").expect(4, "zkprov bootstrap")
    with no_connection_to(production, [spare.address, machines.gateway]):
        laptop(bootstrap, "--yes").expect(0)
    write_inventory(spare)
    laptop(restore, "--yes").expect(3, "restore-drill")

    write_inventory(spare, zkprov_lab=True)
    with no_connection_to(production, [spare.address, machines.gateway]):
        for _ in range(2):  # the second time, the spare host has production's history already
            laptop(restore, "--yes").expect(0, "this is a drill")
            laptop(status, "--timeout", "20").expect(0, "SAFE")
        assert has_orders(laptop.home / "drill.yml")

    laptop.environment["XDG_CACHE_HOME"] = str(cache_home().parent)  # has the lab's downloads
    try:
        with no_connection_to(production, [spare.address, machines.gateway]):
            started = laptop(lab_up).expect(0)
            (lab,) = json.loads(laptop("lab list -o json").out)["labs"]
            assert Path(lab["inventory"]).name in started.out
            laptop(restore.replace("drill.yml", lab["inventory"]), "--yes").expect(0, "this is a drill")
            laptop(status.replace("drill.yml", lab["inventory"]), "--timeout", "20").expect(0, "SAFE")
            assert has_orders(Path(lab["inventory"]))
    finally:
        laptop("lab down --all")


def adopted(old: Years, folder: Path, listed: int) -> tuple[Laptop, Laptop]:
    old.made.of(listed)(*ADOPT, timeout_s=600).expect(0)
    laptops = Laptop(folder / "first"), Laptop(folder / "second")
    for laptop in laptops:
        laptop.environment["ZKPROV_INVENTORY"] = str(old.made.inventory)
    return laptops


def test_a_replacement_keeps_the_zones(make_machines, tmp_path):
    old = Years(make_machines, tmp_path, ROLE, 3, spares=2)
    keep_zones(old, *adopted(old, tmp_path, listed=5))


def test_a_drill_restores_the_backup_of_a_runbook_and_leaves_production_alone(make_machines, tmp_path):
    old = Years(make_machines, tmp_path, ROLE, 4, spares=1)
    first, second = adopted(old, tmp_path, listed=4)
    first("remove-node zk4 --no-backup --timeout 20", *QUICK).expect(0)
    old.made.of(3)

    with client(old.hosts[0]) as application:
        application.create("/orders", b"saved")
        runbook = ROOT / "runbooks/nightly-backup.yml"
        first("runbook run --set folder=fetched --outside-window --reason test", runbook).expect(0, "backup-fetch")
        (fetched,) = (first.home / "fetched").iterdir()
        shutil.copytree(fetched.parent, second.home / "fetched")
        application.set("/orders", b"later")
        before = (application.client_id, epoch(old.hosts[0]), live_config(old.hosts[0]))

        rehearse_restore(old, second, fetched.name)

        assert application.get("/orders")[0] == b"later"
        assert (application.client_id, epoch(old.hosts[0]), live_config(old.hosts[0])) == before
    second("status --timeout 20").expect(0, "SAFE")
