"""`heal` repairs a split while clients write on both sides. One side is kept, and the data of the other is moved as
planned.
"""

from __future__ import annotations

import signal
from functools import partial
from pathlib import Path
from typing import Any

import pytest

from tests.real.driver import Done, Load, Sampler, Zkprov, client, edited_inventory, epoch, events_in, mode, wait_for
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.local.processes import end
from zkprov.lab import founding
from zkprov.lab.outage import make_outage
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = pytest.mark.real
QUICK = ("--yes", "--settle", "0", "--samples", "1", "--sample-interval", "0.1", "--step-timeout", "30")


def split(make_lab: Any, tmp_path: Path) -> tuple[Zkprov, list[InventoryHost], list[InventoryHost]]:
    """Three servers with data, and four others that elected a leader of their own."""
    lab = make_lab(3)
    with client(*lab.founders) as session:
        session.create("/app", b"ours")
    theirs = list(make_outage(lab))
    with client(*theirs[:2]) as session:
        session.create("/app", b"theirs")
    wait_for(lambda: all(mode(h) for h in lab.hosts[:7]))
    return Zkprov(lab, tmp_path / "runs"), list(lab.founders), theirs


def aside(zkprov: Zkprov, host: InventoryHost) -> Path:
    """Where its data lies now, found without asking zkprov."""
    (found,) = Path(host.data_dir).parent.glob(f"{Path(host.data_dir).name}.heal-*")
    return found


def in_logs(hosts: list[InventoryHost], path: str) -> bool:
    """Whether the transaction log that one of them had names the znode."""
    logs = [
        f
        for h in hosts
        for f in Path(h.data_log_dir).parent.glob(f"{Path(h.data_log_dir).name}.heal-*/version-2/log.*")
    ]
    return any(path.encode() in f.read_bytes() for f in logs)


def healed(zkprov: Zkprov, ours: list[InventoryHost], theirs: list[InventoryHost]) -> None:
    """One leader, one history, and the others' servers off, with their disks set aside and given back."""
    assert sorted(mode(h) for h in ours) == ["follower", "follower", "leader"]
    for host in theirs:
        assert mode(host) == "" and not LocalHost(host).processes()
        assert not Path(host.config_dir).exists() and not Path(host.data_dir).exists()
        assert aside(zkprov, host).is_dir()
    for host in (*ours, *theirs):
        assert not (Path(f"{host.config_dir}.zkprov") / "run").exists(), "a fence is left"
    zkprov("check").expect(0)
    zkprov("prove").expect(0)
    zkprov("heal", "--yes").expect(0, "nothing to heal")


def nothing_was_stopped(done: Done, hosts: list[InventoryHost]) -> None:
    assert all(mode(h) for h in hosts), repr(done)


def test_a_split_with_writers_on_both_sides_is_healed(make_lab: Any, tmp_path: Path) -> None:
    zkprov, ours, theirs = split(make_lab, tmp_path)
    plan = str(tmp_path / "plan.json")
    with Load(ours, per_s=50) as kept, Load(theirs, per_s=50) as lost, Sampler(zkprov.lab) as sampler:
        wait_for(lambda: len(kept.acknowledged) > 20 and len(lost.acknowledged) > 20)
        shown = zkprov("heal", "--plan").expect(0, "side A (keep)", "side B (fence)", "restart the client at")
        assert "back up all" in shown.out and shown.out.index("back up") < shown.out.index("fence zk")
        # no backup, nobody stopped
        (tmp_path / "no-folder").write_text("")
        nowhere = edited_inventory(
            zkprov.lab, tmp_path / "nowhere.yml", "zk6", zkprov_backup_dir=str(tmp_path / "no-folder" / "x")
        )
        other = zkprov.with_inventory(nowhere)
        nothing_was_stopped(other("heal", "--keep", "zk1", *QUICK).expect(4, "no server was stopped"), [*ours, *theirs])
        document = (
            zkprov(
                "plan", "heal", "--keep", "zk1", "--settle", "0", "--samples", "1", "--out", plan, "--output", "json"
            )
            .expect(0)
            .json
        )
        sides = {s["name"]: s for s in document["plan"]["split"]["sides"]}
        assert [s["id"] for s in sides["A"]["servers"]] == [1, 2, 3] and [s["id"] for s in sides["B"]["servers"]] == [
            4,
            5,
            6,
            7,
        ]
        busy = next(s["host"] for s in sides["B"]["servers"] if s["clients"])
        fences = [s["host"] for s in document["plan"]["steps"] if s["kind"] == "fence"]
        assert fences[0] == busy and sorted(fences) == ["zk4", "zk5", "zk6", "zk7"], "whom clients are on comes first"
        done = zkprov("apply", plan, "--yes").expect(
            0,
            "has the members {1,2,3}",
            "kept: side A",
            f"zkprov salvage from {document['plan']['id']}",
            "restart the client",
        )
        assert all(str(aside(zkprov, h)) in done.said.replace(" ", "") for h in theirs)
        lost._client.stop()  # what it asks for is answered by nobody any more
        before = len(kept.acknowledged)
        wait_for(lambda: len(kept.acknowledged) > before + 10)
    assert all(not kept.missing(h) for h in ours)
    assert all(in_logs(theirs, f"{lost._root}/{name}") for name in lost.acknowledged), (
        "an acknowledged write lies nowhere"
    )
    assert all(len(names) <= 2 for names in sampler.leaders)
    with pytest.raises(AssertionError, match="two leaders for"):
        sampler.one_leader()  # what other tests rely on is seen to fail
    healed(zkprov, ours, theirs)
    # without a journal, the ensemble knows its last repair
    for number, journal in enumerate(((), ("--journal", str(tmp_path / "none.db")))):
        zkprov(*journal, "salvage", "from", "last", "-o", str(tmp_path / f"{number}")).expect(0, "stranded writes")
    zkprov("apply", plan, "--yes").expect(0, "nothing to heal")


def begun(events: Path, step: int) -> bool:
    return any(e["kind"] == "step.begun" and e["step"] == step for e in events_in(events))


def relisted(host: InventoryHost, listed: list[InventoryHost]) -> None:
    """Killed, given another static list as an operator does it, and started on the data that it has."""
    local = LocalHost(host)
    end(local.processes(), 0)
    wait_for(lambda: not local.processes())
    (Path(host.config_dir) / "zoo.cfg").write_text(founding.static_files(host, listed)["zoo.cfg"])
    local.service.start()


def leading(hosts: list[InventoryHost]) -> InventoryHost:
    return wait_for(lambda: next((h for h in hosts if mode(h) == "leader"), None))


def sides_in(plan: dict[str, Any]) -> dict[str, list[int]]:
    return {s["name"]: sorted(x["id"] for x in s["servers"]) for s in plan["split"]["sides"]}


def test_the_side_with_the_data_is_kept_though_its_epoch_is_lower(make_lab: Any, tmp_path: Path) -> None:
    """The second ensemble is at the higher epoch, and took two of three over: one is left, no quorum, with all that was acknowledged."""
    lab = make_lab(3, static=True, tick_ms=500)
    zkprov = Zkprov(lab, tmp_path / "runs")
    ours = list(lab.founders)
    with Load(ours, per_s=100) as load:
        wait_for(lambda: len(load.acknowledged) > 50)
    theirs = list(make_outage(lab))
    while max(epoch(h) for h in theirs) <= max(epoch(h) for h in ours):
        relisted(leading(theirs), [*ours, *theirs])
        wait_for(lambda: all(mode(h) for h in theirs))
    with client(*theirs) as session:
        session.create(load._root, b"theirs")
    last = leading(ours)
    for host in (h for h in ours if h != last):
        relisted(host, [*ours, *theirs])
        wait_for(lambda host=host: mode(host) == "follower")
    wait_for(lambda: not mode(last))
    quick = ("--settle", "0", "--samples", "1", "--season", "2s", "--reason", "a lab", "--step-timeout", "40s")
    shown = zkprov("heal", "--plan", "--output", "json", *quick).expect(0).json["plan"]
    sides = sides_in(shown)
    mine = next(name for name, ids in sides.items() if ids == [last.id])
    assert shown["split"]["proposed"] == shown["split"]["keep"] == mine, "by its disk, whatever clients and epoch say"
    assert [s["kind"] for s in shown["steps"]].count("seed") == 1
    # killed where an empty server gets its vote, where the others elect, and where the next one comes back
    command: tuple[str, ...] = ("heal", "--yes", "--keep", last.name, *quick)
    for kind in ("seed", "elect", "return"):
        number = next(s["number"] for s in shown["steps"] if s["kind"] == kind)
        events = tmp_path / f"{kind}.jsonl"
        running = zkprov.start(*command, "--events", str(events))
        try:
            wait_for(partial(begun, events, number), 90)
        finally:
            running.signal(signal.SIGKILL)
            running.wait()
        command = ("resume",)
    zkprov("resume").expect(0, "has the members {1,2,3}", "digests equal")
    assert all(not load.missing(h) for h in ours)
    assert sorted(mode(h) for h in ours) == ["follower", "follower", "leader"] and not any(mode(h) for h in theirs)
    assert all("reconfigEnabled" not in (Path(h.config_dir) / "zoo.cfg").read_text() for h in ours)
    zkprov("check").expect(0)
    zkprov("prove").expect(0)
