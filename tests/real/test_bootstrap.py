"""`bootstrap` creates an ensemble on empty hosts, one server at a time. It continues after a kill, and refuses hosts in use.

The hosts are this machine's; how they are reached makes no difference to the steps, and has tests of its own.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.real.driver import Running, Zkprov, client, edited_inventory, mode, wait_for
from zkprov.ensemble.ensemble import Ensemble
from zkprov.hosts.local.host import LocalHost
from zkprov.inventory.read import read_inventory
from zkprov.lab.lab import Lab

pytestmark = pytest.mark.real
QUICK = ("--yes", "--samples", "1", "--sample-interval", "0.1", "--step-timeout", "20")


@pytest.fixture
def bare(make_lab, tmp_path: Path) -> Zkprov:
    """Three hosts with nothing on them, and no spares."""
    return Zkprov(make_lab(3, start=False, spares=0), tmp_path / "runs")


def members(lab: Lab) -> list[str]:
    with client(*(lab.host(n) for n in (1, 2, 3))) as session:
        lines = session.get("/zookeeper/config")[0].decode().splitlines()
    return [line.split("=")[0] + line.rsplit(":", 2)[1].split(";")[0] for line in lines if line.startswith("server.")]


VOTERS = ["server.1participant", "server.2participant", "server.3participant"]


def started(running: Running, words: str) -> None:
    wait_for(lambda: words in running._err.read_text() + running._out.read_text(), 90, words)


def test_three_empty_hosts_become_an_ensemble(bare: Zkprov) -> None:
    first = bare("bootstrap", *QUICK).expect(
        0, "start zk1 as the first server", "then add zk2", "then add zk3", "has the members {1,2,3}"
    )
    assert "is a newcomer" not in first.said, "founders are no newcomers"
    status = bare("status", "--output", "json").expect(0).json
    assert status["ensemble"]["verdict"] == "safe" and len(status["ensemble"]["leaders"]) == 1
    assert members(bare.lab) == VOTERS
    bare("bootstrap", *QUICK).expect(0, "every host is a member; nothing to do")
    with Ensemble(read_inventory(str(bare.lab.inventory_path))) as ensemble:
        ledgers = [f.ledger.value for f in ensemble.survey().servers]
    assert all(x and not x.founding and {m.seasoned for m in x.members.values()} == {True} for x in ledgers)
    assert all(LocalHost(bare.lab.host(n)).fence.held_by() is None for n in (1, 2, 3))


def test_an_unknown_release_must_be_accepted_explicitly(bare: Zkprov, tmp_path: Path) -> None:
    given = {"zkprov_release": "3.99.0", "zkprov_releases": None}
    unknown = bare.with_inventory(edited_inventory(bare.lab, tmp_path / "unknown.yml", everywhere=given))
    unknown("bootstrap", *QUICK).expect(2, "does not know ZooKeeper 3.99.0", "--accept unknown-release")
    for release, note in (("3.9.99", "treats it like"), ("3.9.4", "CVE-2026-24281")):
        inventory = edited_inventory(bare.lab, tmp_path / "noted.yml", everywhere={**given, "zkprov_release": release})
        bare.with_inventory(inventory)("bootstrap", "--dry-run").expect(0, note)
    assert not any(Path(bare.lab.host(n).config_dir).exists() for n in (1, 2, 3))


def test_hosts_that_have_data_or_a_running_server_are_refused(make_lab, tmp_path: Path) -> None:
    zkprov = Zkprov(make_lab(3, start=False, spares=0), tmp_path / "runs")
    third = zkprov.lab.host(3)
    data = Path(third.data_dir) / "version-2"
    data.mkdir(parents=True)
    (data / "snapshot.0").write_text("somebody's")
    zkprov("bootstrap", *QUICK).expect(3, "R5", "zk3 is not empty")
    (data / "snapshot.0").unlink()
    data.rmdir()
    marker = Path(third.data_log_dir) / "initialize"
    marker.parent.mkdir(parents=True, exist_ok=True)
    marker.write_text("")
    zkprov("bootstrap", *QUICK).expect(3, "R5", "zk3")
    marker.unlink()
    assert not Path(zkprov.lab.host(1).config_dir).exists(), "nothing was touched"
    other = make_lab(1, spares=0)
    taken = tmp_path / "taken.yml"
    text = zkprov.lab.inventory_path.read_text()
    taken.write_text(text.replace(str(third.client_port), str(other.host(1).client_port)))
    zkprov.with_inventory(taken)("bootstrap", *QUICK).expect(3, "R6", "zk3 already leads another ensemble")


def test_a_first_server_with_data_is_started_again_and_keeps_its_data(bare: Zkprov) -> None:
    """Cut off before the ledger, written to by somebody, and down: its host is still the founding's."""
    first = LocalHost(bare.lab.host(1))
    running = bare.start("bootstrap", *QUICK)
    started(running, "zk1: start the first server")
    running.process.kill()
    running.process.wait()
    first.service.start()
    wait_for(lambda: mode(first.host) == "leader", what="the founder leads")
    with client(first.host) as session:
        session.create("/app", b"mine")
    first.service.stop(5)
    assert first.fence.held_by() == "bootstrap-zk1" and first.data.has_content()
    bare("bootstrap", "--dry-run").expect(0, "again, because it has stopped")
    running = bare.start("bootstrap", *QUICK)
    wait_for(lambda: mode(first.host) == "leader", what="the founder leads again")
    with client(first.host) as session:
        assert session.get("/app")[0] == b"mine"
    running.process.kill()
    running.process.wait()
    assert "files of an earlier attempt" not in running._done().said


def test_without_a_super_user_no_ensemble_is_created(bare: Zkprov, tmp_path: Path) -> None:
    text = bare.lab.inventory_path.read_text()
    nobody = tmp_path / "nobody.yml"
    nobody.write_text("".join(x for x in text.splitlines(keepends=True) if "zkprov_auth_file" not in x))
    bare.with_inventory(nobody)("bootstrap", *QUICK).expect(2, "no super user", "zkprov_super_password")
    assert not Path(bare.lab.host(1).config_dir).exists()


def test_two_bootstraps_at_once_create_only_one_ensemble(bare: Zkprov, tmp_path: Path) -> None:
    """Also where each would have another founder."""
    hosts = read_inventory(str(bare.lab.inventory_path)).hosts
    other = tmp_path / "other.yml"
    text = bare.lab.inventory_path.read_text()
    first = text.index("zk1:")
    second = text.index("zk2:")
    third = text.index("zk3:")
    other.write_text(text[:first] + text[second:third] + text[first:second] + text[third:])
    assert [h.name for h in read_inventory(str(other)).hosts] == ["zk2", "zk1", "zk3"] and len(hosts) == 3
    mine = bare.start("bootstrap", *QUICK)
    theirs = bare.with_inventory(other).start("bootstrap", *QUICK)
    codes = [mine.wait().code, theirs.wait().code]
    assert set(codes) <= {0, 4, 5, 7}, "\n".join(str(r._done()) for r in (mine, theirs))
    found = read_inventory(str(bare.lab.inventory_path)).hosts
    leading = [h for h in found if Path(h.data_dir, "initialize").exists() or Path(h.config_dir).exists()]
    status = bare("status", "--output", "json").json["ensemble"]
    assert len(status["leaders"]) <= 1 and status["verdict"] != "unsafe", (status, leading)
    if 0 not in codes:
        # each was in the other's way; whoever comes next makes it
        bare("bootstrap", *QUICK).expect(0)
    assert members(bare.lab) == VOTERS
