"""Servers can be added with older releases too. The plan names the protections that such a release lacks."""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.real.driver import (
    Load,
    Sampler,
    Zkprov,
    client,
    epoch,
    lists_on_disk,
    live_config,
    mode,
    version_of,
    wait_for,
)
from tests.real.test_adopt import QUICK, listening_everywhere

pytestmark = pytest.mark.real


def test_a_release_with_log4j_writes_a_log(make_lab) -> None:
    lab = make_lab(1, release="3.6.4", jvm_flags=("-Xmx80m", "-Dzkprov.log.level=INFO"))
    log = Path(lab.host(1).log_dir) / "zookeeper.log"
    wait_for(lambda: log.exists() and "INFO" in log.read_text(), what="a log")
    assert "log4j:WARN" not in (log.parent / "out.log").read_text()


@pytest.mark.parametrize("release", ["3.10.0", "3.6.4"])
def test_a_server_is_added_without_an_election_or_a_lost_write(make_lab, tmp_path: Path, release: str) -> None:
    lab = make_lab(2, release=release, tick_ms=1000)
    zkprov = Zkprov(lab, tmp_path / "runs")
    with Load(lab.founders) as load, Sampler(lab) as sampler:
        wait_for(lambda: len(load.acknowledged) > 20)
        before = epoch(lab.host(1))
        sampler.epochs.clear()
        done = zkprov.add("zk3").expect(0, "has the members {1,2,3}")
    assert "note R5" not in done.said and "note R8" not in done.said, "this release has all protections"
    assert set(map(len, sampler.leaders)) == {1} and sampler.epochs == {before}
    members = lab.hosts[:3]
    assert load.failed == 0 and [load.missing(h) for h in members] == [set()] * 3
    assert {lists_on_disk(h)[-1] for h in members} == {version_of(live_config(h)) for h in members}
    zkprov("check").expect(0, "SAFE", release)


def test_the_plan_notes_that_a_release_has_no_digests_and_no_autocreate(make_lab, tmp_path: Path) -> None:
    lab = make_lab(2, release="3.5.10", tick_ms=1000)
    zkprov = Zkprov(lab, tmp_path / "runs")
    with client(*lab.founders) as session:
        session.create("/app", b"")
    plan = zkprov("plan", "add-node", "zk3", "--output", "json").expect(0).json["plan"]
    assert [note[:2] for note in plan["notes"]] == ["R5", "R8"], "the missing protections are named"
    (vulnerable,) = plan["warnings"]
    assert vulnerable.startswith("3.5.10 has known vulnerabilities")
    zkprov.add("zk3").expect(0, "has the members {1,2,3}", "no db.autocreate", "no digests")
    assert "db.autocreate" not in (Path(lab.host(3).config_dir) / "zoo.cfg").read_text()
    zkprov("status").expect(0, "SAFE", "3.5.10")


def test_a_leader_whose_successor_could_not_commit_stays_until_the_upgrade(make_lab, tmp_path: Path) -> None:
    lab = make_lab(3, spares=0, release="3.5.8", also=["3.5.10"], static=True)
    listening_everywhere(lab)
    hosts = list(lab.founders)
    zkprov = Zkprov(lab, tmp_path / "runs")
    zkprov("check").expect(4, "ZOOKEEPER-3829")
    zkprov("restart", *QUICK).expect(3, "writes might stop")
    zkprov("upgrade", "--to", "3.5.10", *QUICK, "--soak", "1s").expect(0, "all run 3.5.10")
    assert all(mode(host) for host in hosts)
    assert "ZOOKEEPER-3829" not in zkprov("check").said


def test_real_addresses_in_the_own_lines_allow_the_restart_too(make_lab, tmp_path: Path) -> None:
    lab = make_lab(3, spares=0, release="3.5.8", static=True)
    files = [Path(host.config_dir) / "zoo.cfg" for host in lab.founders]
    with_real_addresses = {file: file.read_text() for file in files}
    listening_everywhere(lab)
    for file, text in with_real_addresses.items():
        file.write_text(f"{text}quorumListenOnAllIPs=true\n")
    zkprov = Zkprov(lab, tmp_path / "runs")
    zkprov("restart", *QUICK).expect(0)
    with client(*lab.founders) as session:
        session.create("/written", b"")
    assert "ZOOKEEPER-3829" not in zkprov("check").said
