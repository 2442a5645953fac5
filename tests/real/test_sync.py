"""`sync` takes real servers from one inventory to the next, while a client writes."""

from __future__ import annotations

import re
import signal
from collections.abc import Mapping
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.real.conftest import MakeLab
from tests.real.driver import Load, Sampler, Zkprov, events_in, live_config, mode, wait_for, word
from tests.real.test_tls import speaks_tls
from tests.real.tour import FORMER, LATEST, kinds_of_runs
from zkprov.lab import certificates
from zkprov.lab.lab import Lab

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]

PACE = ("--settle", "0", "--samples", "1", "--sample-interval", "0.1", "--step-timeout", "60")
SHORT = ("--soak", "0", "--drain", "0", "--season", "1s", "--reason", "a test")
ABSENT = {"zkprov_state": "absent"}


class Repository:
    """The inventory of a lab as a team keeps it. It begins with the hosts in `names`."""

    def __init__(self, lab: Lab, folder: Path, *names: str) -> None:
        self._document = yaml.safe_load(lab.inventory_path.read_text())
        group = self._document["all"]["children"][lab.name]
        self.variables = group["vars"]
        self._all_hosts = group["hosts"]
        self._hosts = group["hosts"] = {}
        self.zkprov = Zkprov(lab, folder / "runs", folder / "hosts.yml")
        self.commit(**{name: {} for name in names})

    def commit(self, **hosts: Mapping[str, Any]) -> None:
        """Writes the inventory, with these hosts added or changed."""
        for name, variables in hosts.items():
            self._hosts.setdefault(name, self._all_hosts[name]).update(variables)
        self.zkprov.inventory.write_text(yaml.safe_dump(self._document, sort_keys=False))
        self.zkprov.inventory.chmod(0o600)

    def sync(self) -> list[dict[str, Any]]:
        """Returns the steps of the plan. Afterwards, nothing must differ."""
        done = self.zkprov("sync", "--yes", *PACE, *SHORT, "--output", "json", timeout_s=400).expect(0)
        self.zkprov("sync", "--detailed-exitcode").expect(0, "in sync")
        return done.json["plan"]["steps"]


def restarted(steps: list[dict[str, Any]]) -> list[str]:
    return sorted(step["host"] for step in steps if step["kind"] == "restart")


def voters(lab: Lab, *numbers: int) -> set[int]:
    config = live_config(*map(lab.host, numbers))
    return {int(server_id) for server_id in re.findall(r"^server\.(\d+)=.*:participant", config, re.MULTILINE)}


@pytest.mark.always
@pytest.mark.changes("create", "sync")
def test_a_saved_sync_is_killed_and_resumed_on_another_machine(make_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_lab(3, spares=1, start=False, release=FORMER, also=[LATEST])
    repository = Repository(lab, tmp_path, "zk1", "zk2", "zk3")
    zkprov = repository.zkprov
    zkprov("sync", "--detailed-exitcode").expect(10, "start zk1 as the first server")
    repository.sync()
    assert voters(lab, 1) == {1, 2, 3}

    repository.variables["zkprov_release"] = LATEST
    repository.variables["zkprov_settings"]["maxClientCnxns"] = 321
    repository.commit(zk1=ABSENT, zk4={})
    plan = tmp_path / "plan.json"
    zkprov("plan", "sync", *PACE, *SHORT, "--out", str(plan)).expect(0, f"{FORMER} → {LATEST}", "321")

    staying = [lab.host(number) for number in (2, 3, 4)]
    events = tmp_path / "events"
    with Load(staying[:2], per_s=10) as load, Sampler(lab) as sampled:
        running = zkprov.start("apply", str(plan), "--yes", "--events", str(events))
        wait_for(lambda: any(event.get("step") == 4 for event in events_in(events)), 240, "the second restart begins")
        running.signal(signal.SIGKILL)
        running.wait()
        elsewhere = Zkprov(lab, tmp_path / "another-machine", zkprov.inventory)
        elsewhere("resume", "--yes", "--lock-timeout", "2m", timeout_s=400).expect(0, "Done", f"all run {LATEST}")

    sampled.one_leader()
    assert load.acknowledged and not any(load.missing(host) for host in staying)
    assert voters(lab, 2) == {2, 3, 4} and not mode(lab.host(1))
    for host in staying:
        assert f"version: {LATEST}" in word(host)
        assert "maxClientCnxns=321" in word(host, "conf")
    elsewhere("sync").expect(0, "in sync")
    elsewhere("apply", str(plan), "--yes").expect(0, "has already been applied")
    assert kinds_of_runs(elsewhere) == {"sync"}


def test_all_members_move_and_one_becomes_an_observer(make_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_lab(4, spares=0)
    repository = Repository(lab, tmp_path, "zk1", "zk2", "zk3", "zk4")
    hosts = lab.hosts[:4]
    with Load(hosts, per_s=10) as load, Sampler(lab) as sampled:
        # a lab without TLS does not use its secure client ports
        repository.commit(**{host.name: {"zkprov_election_port": host.secure_client_port} for host in hosts})
        repository.commit(zk1={"zkprov_role": "observer"})
        assert len(restarted(repository.sync())) == 1, "only the leader restarts, to hand over leadership"
        assert mode(lab.host(1)) == "observer"

    sampled.one_leader()
    assert not any(load.missing(host) for host in hosts)
    assert voters(lab, 1) == {2, 3, 4}
    assert all(f":{host.secure_client_port}:" in live_config(*hosts) for host in hosts)


def test_one_sync_changes_release_tls_mode_and_members(make_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_lab(3, spares=1, release=FORMER, also=[LATEST])
    tls = lab.folder / "tls"
    certificates.make(tls)
    files = certificates.client_files(tls)
    repository = Repository(lab, tmp_path, "zk1", "zk2", "zk3")

    stores = {"zkprov_key_store": str(tls / certificates.SERVER), "zkprov_trust_store": str(tls / certificates.CA)}
    own_files = {f"zkprov_{what}_file": str(getattr(files, what)) for what in ("ca", "cert", "key")}
    repository.variables |= {"zkprov_posture": "tls", **stores, **own_files}
    repository.commit()
    repository.zkprov("sync", "--yes").expect(2, "set zkprov_posture: tls-optional first")

    staying = [lab.host(number) for number in (2, 3, 4)]
    with Load(staying[:2], per_s=10) as load:
        repository.variables |= {"zkprov_posture": "tls-optional", "zkprov_release": LATEST}
        repository.commit(zk1=ABSENT, zk4={})
        assert restarted(repository.sync()) == ["zk1"] * 3 + ["zk2"] * 3 + ["zk3"] * 3

    assert not any(load.missing(host) for host in staying)
    assert all(speaks_tls(host.election_port, files) and f"version: {LATEST}" in word(host) for host in staying)
    repository.variables["zkprov_posture"] = "tls"
    repository.commit()
    repository.zkprov("sync", "--detailed-exitcode").expect(0, "in sync")
