"""Removes servers from a real ensemble under load: no acknowledged write is lost, and a removed server does not
return.
"""

from __future__ import annotations

import json
import re
import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.real.driver import (
    Done,
    Load,
    Sampler,
    Zkprov,
    client,
    delete_moved_data,
    edited_inventory,
    events_in,
    lists_on_disk,
    live_config,
    mode,
    wait_for,
)
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.local.processes import await_end, end
from zkprov.lab.lab import Lab
from zkprov.model.errors import NotHealthyError
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.xdist_group("remove node")]
QUICK = ("--yes", "--settle", "0", "--samples", "1", "--drain", "0", "--step-timeout", "20")


def members(*hosts: InventoryHost) -> set[int]:
    return {int(i) for i in re.findall(r"^server\.(\d+)=", live_config(*hosts), re.MULTILINE)}


def leader_of(hosts: list[InventoryHost]) -> InventoryHost:
    return wait_for(lambda: next((h for h in hosts if mode(h) == "leader"), None), what="a leader")


def ledger(host: InventoryHost, path: str) -> Any:
    with client(host) as session:
        return json.loads(session.get(f"/zkprov/{path}")[0]) if session.exists(f"/zkprov/{path}") else None


def gone_for_good(host: InventoryHost, *others: InventoryHost) -> None:
    """No process, nothing where it was, all of it beside; in the ledger, and not to be started."""
    assert host.id is not None
    assert not LocalHost(host).processes()
    for folder in (host.config_dir, host.data_dir):
        assert not Path(folder).exists()
        assert len(list(Path(folder).parent.glob(f"{Path(folder).name}.retired-{host.id}-*"))) == 1
    entry = ledger(others[0], f"retired/{host.id}")
    assert entry["fate"] == "set aside" and Path(entry["where"]).is_dir()
    assert ledger(others[0], f"members/{host.id}") is None
    with pytest.raises(NotHealthyError, match="disabled when it was removed"):
        LocalHost(host).service.start()


class Shrunk:
    """What was seen while five servers became three, the leader among those that left."""

    def __init__(self, lab: Lab, folder: Path) -> None:
        self.lab = lab
        self.zkprov = Zkprov(lab, folder)
        self.events_file = folder / "events.jsonl"
        leader = leader_of(list(lab.founders))
        follower = next(h for h in lab.founders if h != leader)
        self.gone = [leader, follower]
        self.left = [h for h in lab.founders if h not in self.gone]
        with Load(self.left) as self.load, Sampler(lab) as self.sampler:
            wait_for(lambda: len(self.load.acknowledged) > 50)
            self.done: Done = self.zkprov(
                "remove-node", leader.name, str(follower.id), "--yes", "--settle", "1s", "--sample-interval", "0.2",
                "--drain", "0", "--events", str(self.events_file),
            )  # fmt: skip
        self.events = events_in(self.events_file)


@pytest.fixture(scope="module")
def shrunk(software: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Shrunk]:
    home = tmp_path_factory.mktemp("shrunk")
    lab = Lab.create("shrunk", 5, home=home)
    try:
        lab.up()
        yield Shrunk(lab, home / "runs")
    finally:
        lab.down()


def test_five_become_three_under_load(shrunk: Shrunk) -> None:
    shrunk.done.expect(0, "has the members {", "hand over leadership from", "one quorum")
    ids = {h.id for h in shrunk.left}
    for host in shrunk.left:
        assert members(host) == ids
        assert shrunk.load.missing(host) == set()
    assert len({lists_on_disk(h) for h in shrunk.left}) == 1
    assert len(shrunk.load.acknowledged) > 100
    # the leader that hands over says so for a moment still; two that are not that one there never are
    old = shrunk.gone[0].name
    assert all(len(set(names) - {old}) <= 1 for names in shrunk.sampler.leaders), shrunk.sampler.leaders
    shrunk.zkprov("check").expect(0)


def test_the_leader_goes_last_and_hands_over(shrunk: Shrunk) -> None:
    leader, follower = (h.id for h in shrunk.gone)
    first, *begun = [e["evidence"]["step"] for e in shrunk.events if e["kind"] == "step.begun"]
    assert first in {f"backup {h.id}" for h in shrunk.left}
    assert begun == [
        f"demote {follower}", f"settle {follower}", f"hand-over {leader}",
        f"remove {follower}", f"retire {follower}", f"remove {leader}", f"retire {leader}", f"settle {leader}",
    ]  # fmt: skip
    # handed over, not fought out: one epoch more, and no time without a leader that an election takes
    assert len(shrunk.sampler.epochs) == 2 and max(shrunk.sampler.epochs) - min(shrunk.sampler.epochs) == 1


def test_a_removed_server_stays_retired(shrunk: Shrunk) -> None:
    for host in shrunk.gone:
        gone_for_good(host, *shrunk.left)
    shrunk.zkprov("remove-node", shrunk.gone[0].name, "--yes").expect(0, "was removed before", "nothing to do")
    shrunk.zkprov("retired", "list").expect(0, shrunk.gone[0].name, "set aside")
    shrunk.zkprov("prove").expect(0)


def test_a_removed_server_that_is_started_manually_is_reported(shrunk: Shrunk) -> None:
    host = shrunk.gone[1]
    aside = ledger(shrunk.left[0], f"retired/{host.id}")["where"].rpartition(".retired-")[2]
    for folder in (host.config_dir, host.data_dir):
        Path(f"{folder}.retired-{aside}").rename(folder)
    LocalHost(host).service.enable()
    LocalHost(host).service.start()
    try:
        said = wait_for(
            lambda: (s := shrunk.zkprov("status")) and (not LocalHost(host).processes() or host.name in s.out) and s,
            what="its name",
        )
        # by its own list it has left: it ends by itself, or is seen beside the ensemble
        said.expect(0, "SAFE")
    finally:
        LocalHost(host).service.stop(5)


def kill_follower(lab: Lab) -> InventoryHost:
    host = next(h for h in lab.founders if mode(h) == "follower")
    found = LocalHost(host).processes()
    end(found, 0)
    assert not await_end(found, 10)
    return host


def silent(host: InventoryHost) -> socket.socket:
    """Like a host that is switched off, it takes connections and says nothing. That makes each survey 3 s long."""
    return socket.create_server((host.address, host.client_port))


def remove_with_a_client(zkprov: Zkprov, host: InventoryHost, events: Path) -> None:
    with client(host) as session:
        session.ensure_path("/there")
        running = zkprov.start("remove-node", host.name, *QUICK[:-4], "--drain", "10m", "--events", str(events))
        waits = wait_for(lambda: [e for e in events_in(events) if e["kind"] == "draining"], 240, "the wait")
        assert waits[0]["evidence"]["clients"] == 1
        assert LocalHost(host).processes()
    running.wait().expect(0, ": 1 session from 127.", "up to 2 times", "stopped and disabled; its data")


def attest_wiped(zkprov: Zkprov, server_id: int | None) -> None:
    attest = ("retired", "attest", str(server_id), "--wiped", "--reason", "it is")
    refused = zkprov(*attest).expect(2, f"the data of server {server_id} is still at")
    delete_moved_data(refused.expect(2, f"zkprov retired attest {server_id} --wiped"))
    zkprov(*attest).expect(
        0, f"zkprov found no data of server {server_id} on zk{server_id}", f"zkprov retired clear {server_id}"
    )


@pytest.mark.timeout(600)
def test_a_server_is_drained_and_its_id_is_used_again_beside_a_silent_host(make_lab: Any, tmp_path: Path) -> None:
    lab = make_lab(4)
    zkprov = Zkprov(lab, tmp_path / "runs")
    leader = leader_of(list(lab.founders))
    host = next(h for h in lab.founders if h != leader)
    with silent(lab.host(9)):
        remove_with_a_client(zkprov, host, tmp_path / "events.jsonl")
    assert members(leader) == {1, 2, 3, 4} - {host.id}
    with client(leader) as session:
        assert session.exists("/there")

    attest_wiped(zkprov, host.id)
    again = zkprov.with_inventory(edited_inventory(lab, tmp_path / "again.yml", host.name, zkprov_id=host.id))
    with silent(lab.host(9)):
        again("add-node", host.name, "--yes", "--settle", "0", "--samples", "1").expect(0, "has the members {1,2,3,4}")
    assert ledger(leader, f"members/{host.id}")["season_s"] == 900

    # Clearing the retired id takes nothing from the voter that has it now.
    again("retired", "clear", str(host.id)).expect(0)
    assert ledger(leader, f"members/{host.id}") is not None and ledger(leader, f"retired/{host.id}") is None
    assert again("status", "--output", "json").expect(0).json["ensemble"]["newcomers"].keys() == {str(host.id)}
