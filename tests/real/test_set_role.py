"""Members of a real ensemble, the leader included, become observers and voters again under load, without a restart."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest

from tests.real.driver import Load, Sampler, Zkprov, live_config, mode, wait_for
from tests.real.test_remove_node import leader_of, ledger
from zkprov.hosts.local.host import LocalHost

pytestmark = pytest.mark.real
QUICK = ("--yes", "--settle", "0", "--samples", "1")


def role(config: str, server_id: int) -> str:
    found = re.search(rf"^server\.{server_id}=[^;]*:(\w+);", config, re.MULTILINE)
    return found[1] if found else ""


def test_a_voter_becomes_an_observer_and_a_voter_again_under_load(make_lab: Any, tmp_path: Path) -> None:
    lab = make_lab(4)
    zkprov = Zkprov(lab, tmp_path / "runs")
    hosts = list(lab.founders)
    leader = leader_of(hosts)
    assert leader.id is not None
    rest = [h for h in hosts if h != leader]
    process = LocalHost(leader).processes()
    with Load(rest, per_s=50) as load, Sampler(lab) as sampler:
        wait_for(lambda: len(load.acknowledged) > 20)
        sampler.epochs.clear()
        zkprov("set-role", leader.name, "observer", *QUICK).expect(0, f"make {leader.name} an observer", "one quorum")
        assert mode(leader) == "observer" and all(role(live_config(h), leader.id) == "observer" for h in hosts)
        zkprov("set-role", str(leader.id), "observer", *QUICK).expect(0, "nothing to do")
        zkprov("set-role", str(leader.id), "participant", *QUICK).expect(0, f"make {leader.name} a voter")
        assert all(role(live_config(h), leader.id) == "participant" for h in hosts)
        zkprov("check").expect(0)
    # handed over, and no election besides
    assert len(sampler.epochs) <= 2
    assert all(len(set(names) - {leader.name}) <= 1 for names in sampler.leaders)
    assert LocalHost(leader).processes() == process, "it was not restarted"
    assert not any(load.missing(h) for h in hosts)
    # on the same disk it is no newcomer
    assert ledger(leader, f"members/{leader.id}")["seasoned"]
    assert not zkprov("status", "--output", "json").expect(0).json["ensemble"]["newcomers"]
