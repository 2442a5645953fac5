"""Measures for how long an ensemble of three lacks its spare voter: from `zkprov replace-node` until the new server votes.

The host of a follower is off, and its network drops all packets. zkprov has its default options. A bare script installs, starts and
reconfigures without any check. It needs root and Debian's packages, like the tests in `tests/hosts`.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from functools import partial
from pathlib import Path

from kazoo.client import KazooClient

from bench._clients import word
from bench._figures import in_turn, over, spread
from bench.hosts import NEW, mode_of, ssh_to
from tests.hosts.machines import Machine, Machines
from tests.hosts.operator import PASSWORD, Operator
from tests.hosts.test_upgrade import Old, sources

RATIO = 16.0
"""Limit for zkprov's time, divided by that of the script."""
LONGEST_S = 300.0
CHECKOUT = Path(__file__).parent.parent
INSTALL = """set -e
useradd --system zookeeper
mkdir -p /opt/zookeeper /etc/zookeeper /var/lib/zookeeper
tar xz --strip-components 1 -C /opt/zookeeper
echo 4 >/var/lib/zookeeper/myid
echo "{zoo_cfg}" >/etc/zookeeper/zoo.cfg
chown -R zookeeper /opt/zookeeper /etc/zookeeper /var/lib/zookeeper
systemd-run --quiet --unit zookeeper --uid zookeeper java -Xmx128m -cp "/opt/zookeeper/lib/*" \
  org.apache.zookeeper.server.quorum.QuorumPeerMain /etc/zookeeper/zoo.cfg
"""
SETTINGS = ("dataDir=/var/lib/zookeeper", "tickTime=2000", "initLimit=10", "syncLimit=5", "reconfigEnabled=true")


def wait_until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + LONGEST_S
    while not condition():
        if time.monotonic() > deadline:
            raise SystemExit(f"nothing has happened for {LONGEST_S:.0f} s")
        time.sleep(0.2)


def voting_followers(leader: Machine) -> int:
    lines = word(2181, b"mntr", leader.address).decode().splitlines()
    values = dict(line.split("\t", 1) for line in lines if "\t" in line)
    return int(values.get("zk_synced_followers", 0)) - int(values.get("zk_synced_non_voting_followers", 0))


def lose_follower(machines: Machines) -> tuple[Machine, Machine]:
    """Boots the same disks for each measurement. Returns the leader, and the follower whose host is dead."""
    for machine in machines:
        machine.power_cut()
    for machine in machines:
        machine.bring_back("ready", wait=False)
    for machine in machines:
        machine.wait_until_up()
    members = list(machines)[:3]
    wait_until(lambda: all(mode_of(machine.address) for machine in members))
    leader, dead, _ = sorted(members, key=lambda machine: mode_of(machine.address) != "leader")
    dead.power_cut()
    wait_until(lambda: voting_followers(leader) == 1)
    dead.partition()
    return leader, dead


def by_script(machines: Machines, leader: Machine, dead: Machine) -> float:
    began = time.monotonic()
    new = machines["zk4"]
    client = KazooClient(hosts=leader.address, auth_data=[("digest", f"super:{PASSWORD}")])
    client.start()
    config, _ = client.reconfig(None, dead.name.removeprefix("zk"), None)

    members = [line for line in config.decode().splitlines() if line.startswith("server.")]
    observer, voter = (f"server.4={new.address}:2888:3888:{role};2181" for role in ("observer", "participant"))
    install = INSTALL.format(zoo_cfg="\n".join([*SETTINGS, *members, observer]))
    with Path(sources(NEW)[NEW]["archive"]).open("rb") as archive:
        subprocess.run([*ssh_to(machines, new), f"sudo sh -c '{install}'"], stdin=archive, check=True)
    wait_until(lambda: mode_of(new.address))
    client.reconfig(voter, None, None)
    wait_until(lambda: voting_followers(leader) == 2)
    took_s = time.monotonic() - began

    client.stop()
    client.close()
    return took_s


def by_zkprov(source: Path, inventory: Path, leader: Machine, dead: Machine) -> float:
    """Runs the zkprov in the folder `source`, and interrupts its last wait."""
    command = [sys.executable, "-m", "zkprov", "-i", str(inventory), "replace-node", dead.name, "zk4", "--yes"]
    with tempfile.TemporaryDirectory() as state, tempfile.TemporaryFile("w+") as output:
        environment = {**os.environ, "XDG_STATE_HOME": state, "PYTHONPATH": str(source)}
        began = time.monotonic()
        with subprocess.Popen(command, cwd=source, env=environment, stdout=output, stderr=output) as zkprov:
            wait_until(lambda: zkprov.poll() is not None or voting_followers(leader) == 2)
            took_s = time.monotonic() - began
            if zkprov.returncode:
                output.seek(0)
                raise SystemExit(f"zkprov ended with {zkprov.returncode}:\n{output.read()}")
            zkprov.terminate()
    return took_s


def unpack(commit: str, folder: Path) -> Path:
    folder.mkdir()
    archive = subprocess.run(["git", "archive", commit], cwd=CHECKOUT, stdout=subprocess.PIPE, check=True).stdout
    subprocess.run(["tar", "x"], cwd=folder, input=archive, check=True)
    subprocess.run([sys.executable, "-m", "compileall", "-q", "zkprov"], cwd=folder, check=True)
    return folder


def main() -> int:
    """Prints least / median / greatest of each time."""
    parser = argparse.ArgumentParser(prog="python -m bench.replace", description=__doc__)
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--beside", metavar="COMMIT", help="also measures the zkprov of this commit")
    options = parser.parse_args()

    with tempfile.TemporaryDirectory() as name, Machines(Path(name) / "machines", 4) as machines:
        operator = Operator(machines, (Path(), ""), Path(name))
        Old(operator, NEW)
        operator.of(4)
        for machine in machines:
            machine.power_off()
            machine.keep_disk("ready")

        ways = {"zkprov": partial(by_zkprov, CHECKOUT, operator.inventory), "script": partial(by_script, machines)}
        if options.beside:
            ways[options.beside] = partial(by_zkprov, unpack(options.beside, Path(name) / "other"), operator.inventory)
        took: dict[str, list[float]] = {way: [] for way in ways}
        for number in range(options.rounds):
            for way in in_turn(ways, number):
                took[way].append(ways[way](*lose_follower(machines)))

    print("from the command until the new server votes, s")
    for way, times in took.items():
        ratio = "" if way == "zkprov" else f"; zkprov's ratio to it {over(took['zkprov'], times):.2f}"
        limit = f"   (limit {RATIO})" if way == "script" else ""
        print(f"  {way:10} {spread(times)}{ratio}{limit}")
    return int(over(took["zkprov"], took["script"]) > RATIO)


if __name__ == "__main__":
    sys.exit(main())
