"""Another program writes the static zoo.cfg of long ago again, and restarts some or all members. `adopt` repairs that."""

from __future__ import annotations

import re
import subprocess
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from tests.real.driver import Load, Sampler, Zkprov, client, lists_on_disk, live_config, mode, version_of, wait_for
from tests.real.test_adopt import QUICK, stopped
from tests.real.test_restart import pids
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.lab import Lab
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(400)]
Hosts = Sequence[InventoryHost]
TAKEN = re.compile(r"(?m)^(dynamicConfigFile|reconfigEnabled|standaloneEnabled|db\.auto|4lw|Digest|clientPort).*\n")


def adopted(make_lab: Any, tmp_path: Path, count: int) -> tuple[Lab, list[InventoryHost], Zkprov]:
    lab = make_lab(count)
    zkprov = Zkprov(lab, tmp_path / "runs", stopped(lab, tmp_path / "i.yml"))
    zkprov("adopt", *QUICK).expect(0)
    return lab, list(lab.founders), zkprov


def overwrite(hosts: Hosts, listed: Hosts, more: str = "") -> None:
    """As a role does it: server lines of `listed`, and none of the lines that zkprov needs."""
    for host in hosts:
        zoo_cfg = Path(host.zoo_cfg)
        servers = "".join(f"server.{h.id}={h.server_address}\n" for h in listed)
        zoo_cfg.write_text(f"{TAKEN.sub('', zoo_cfg.read_text())}clientPort={host.client_port}\n{servers}{more}")


def restart_at_once(hosts: Hosts) -> None:
    for host in hosts:
        LocalHost(host).service.stop(0)
    for host in hosts:
        LocalHost(host).service.start()


def await_leader(hosts: Hosts) -> None:
    wait_for(lambda: all(map(mode, hosts)) and "leader" in map(mode, hosts), 60, "a leader")


def is_named(zkprov: Zkprov) -> None:
    assert "zkprov adopt" in zkprov("status").said
    checked = zkprov("check")
    assert checked.code and "zkprov adopt" in checked.said, checked


def is_repaired(zkprov: Zkprov, hosts: Hosts) -> None:
    zkprov("check").expect(0, "in memory and on disk")
    config = live_config(*hosts)
    assert config.count("server.") == len(hosts)
    assert {lists_on_disk(h)[-1] for h in hosts} == {version_of(config)}
    assert all("superDigest" in Path(h.zoo_cfg).read_text() for h in hosts)
    assert not any((Path(f"{h.config_dir}.zkprov") / "run").exists() for h in hosts), "a fence is left"
    zkprov("adopt", *QUICK).expect(0, "nothing to do")


def repair_outdated_files_under_the_dynamic_leader(lab: Lab, hosts: Hosts, zkprov: Zkprov) -> None:
    """Two of the three could elect a second leader. Only the member that was restarted meanwhile restarts."""
    follower = next(h for h in hosts[:3] if mode(h) == "follower")
    overwrite(hosts[:3], hosts[:3], "DigestAuthenticationProvider.superDigest=super:b3RoZXI=\n")
    restart_at_once([follower])
    zkprov("check").expect(3, "zkprov adopt")
    before = pids(lab)
    with Load([h for h in hosts if h != follower], per_s=50) as load, Sampler(lab) as sampler:
        zkprov("adopt", *QUICK).expect(0, "repair zoo.cfg of zk1, zk2, zk3", "zoo.cfg is repaired")
    assert {name for name, pid in pids(lab).items() if pid != before[name]} == {follower.name}
    assert len(sampler.epochs) == 1 and not any(load.missing(h) for h in hosts)
    assert not any("b3RoZXI" in Path(h.zoo_cfg).read_text() for h in hosts)
    is_repaired(zkprov, hosts)


def repair_a_static_ensemble_with_all_members(lab: Lab, hosts: Hosts, zkprov: Zkprov) -> None:
    overwrite(hosts, hosts)
    restart_at_once(hosts)
    await_leader(hosts)
    is_named(zkprov)
    with Load(hosts, per_s=50) as load, Sampler(lab) as sampler:
        zkprov("adopt", *QUICK).expect(0, "the leader restarts last", "zoo.cfg is repaired")
    assert all(len(names) <= 1 for names in sampler.leaders)
    assert load.acknowledged and not any(load.missing(h) for h in hosts)
    is_repaired(zkprov, hosts)


def repair_single_lines(hosts: Hosts, zkprov: Zkprov) -> None:
    """The program has left `dynamicConfigFile`, but removed `reconfigEnabled` and changed the digest."""
    for zoo_cfg in (Path(h.zoo_cfg) for h in hosts):
        text = zoo_cfg.read_text().replace("reconfigEnabled=true\n", "")
        zoo_cfg.write_text(re.sub(r"(?<=superDigest=).*", "super:b3RoZXI=", text))
    restart_at_once(hosts)
    await_leader(hosts)
    with Load(hosts, per_s=50) as load:
        zkprov("adopt", *QUICK).expect(0, "zoo.cfg is repaired")
    assert load.acknowledged and not any(load.missing(h) for h in hosts)
    is_repaired(zkprov, hosts)


def repair_an_ensemble_that_left_members_out(lab: Lab, hosts: Hosts, zkprov: Zkprov) -> None:
    """zk4 and zk5 would be a quorum with any of the three, also with one that lacks their last writes."""
    overwrite(hosts[:3], hosts[:3])
    restart_at_once(hosts[:3])
    await_leader(hosts[:3])
    wait_for(lambda: not any(map(mode, hosts[3:])), 60, "that the other two give up")
    is_named(zkprov)
    with Load(hosts[:3], per_s=50) as load, Sampler(lab) as sampler:
        zkprov("adopt", *QUICK).expect(0, "stop and disable zk4, zk5", "writes pause", "zoo.cfg is repaired")
    assert all(len(names) <= 1 for names in sampler.leaders)
    assert load.acknowledged and not any(load.missing(h) for h in hosts)
    is_repaired(zkprov, hosts)


def test_the_files_of_all_members_are_repaired(make_lab: Any, tmp_path: Path) -> None:
    lab, hosts, zkprov = adopted(make_lab, tmp_path, 3)
    repair_single_lines(hosts, zkprov)
    repair_a_static_ensemble_with_all_members(lab, hosts, zkprov)


def test_the_files_of_three_members_of_five_are_repaired(make_lab: Any, tmp_path: Path) -> None:
    lab, hosts, zkprov = adopted(make_lab, tmp_path, 5)
    repair_outdated_files_under_the_dynamic_leader(lab, hosts, zkprov)
    repair_an_ensemble_that_left_members_out(lab, hosts, zkprov)


def split(make_lab: Any, tmp_path: Path) -> tuple[list[InventoryHost], Zkprov]:
    """zk1 and zk2 serve as an ensemble of their own, and have acknowledged a write."""
    _, hosts, zkprov = adopted(make_lab, tmp_path, 5)
    overwrite(hosts[:2], hosts[:3])
    # the votes of a server with a newer configuration would disturb the election of the two
    LocalHost(hosts[2]).service.stop(0)
    restart_at_once(hosts[:2])
    await_leader(hosts[:2])
    LocalHost(hosts[2]).service.start()
    await_leader(hosts[2:])
    with client(*hosts[:2]) as session:
        session.create("/only-here")
    return hosts, zkprov


def test_the_writes_of_a_stopped_second_ensemble_are_kept(make_lab: Any, tmp_path: Path) -> None:
    """While it serves, it is left to `heal`. Then the commands of the refusal move its data aside, and find its writes."""
    hosts, zkprov = split(make_lab, tmp_path)
    files = [Path(h.zoo_cfg).read_text() for h in hosts]
    assert "zkprov adopt" not in zkprov("check").expect(3, "zkprov heal").said
    zkprov("adopt", *QUICK).expect(3, "zkprov heal")

    for host in hosts[:2]:
        LocalHost(host).service.stop(0)
    refused = zkprov("adopt", *QUICK).expect(3, "a member has writes that the others lack")
    assert [Path(h.zoo_cfg).read_text() for h in hosts] == files

    for move in re.findall(r"mkdir \S+ && mv \S+ \S+", refused.err):
        subprocess.run(["sh", "-ec", move], check=True)
    zkprov("adopt", *QUICK).expect(0, "zk1 has no data", "zoo.cfg is repaired")
    is_repaired(zkprov, hosts)
    sources = re.findall(r"zk\d:/\S+", refused.err)
    stranded = str(tmp_path / "stranded")
    zkprov("salvage", "from", *sources, "--out", stranded)
    zkprov("salvage", "show", stranded, inventory=False).expect(0, "/only-here")
