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
    Touched,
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
        f"remove {follower}", f"retire {follower}", f"settle {follower}",
        f"hand-over {leader}", f"remove {leader}", f"retire {leader}", f"settle {leader}",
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


# -- one that is down


@pytest.fixture
def four(make_lab: Any, tmp_path: Path) -> tuple[Lab, Zkprov]:
    lab = make_lab(4)
    return lab, Zkprov(lab, tmp_path / "runs")


def kill_follower(lab: Lab) -> InventoryHost:
    host = next(h for h in lab.founders if mode(h) == "follower")
    found = LocalHost(host).processes()
    end(found, 0)
    assert not await_end(found, 10)
    return host


def test_the_removal_waits_for_the_clients_of_the_server(four: tuple[Lab, Zkprov], tmp_path: Path) -> None:
    lab, zkprov = four
    leader = leader_of(list(lab.founders))
    host = next(h for h in lab.founders if h != leader)
    events = tmp_path / "events.jsonl"
    with client(host) as session:
        session.ensure_path("/there")
        running = zkprov.start("remove-node", host.name, *QUICK[:-4], "--drain", "60s", "--events", str(events))
        waits = wait_for(lambda: [e for e in events_in(events) if e["kind"] == "draining"], what="the wait")
        assert waits[0]["evidence"]["clients"] == 1
        assert LocalHost(host).processes()
    running.wait(60).expect(0, "has 1 client session", "stopped and disabled; its data")
    with client(*[h for h in lab.founders if h != host]) as session:
        assert session.exists("/there")


def test_clearing_a_retired_id_does_not_affect_the_voter_that_reuses_it(
    four: tuple[Lab, Zkprov], tmp_path: Path
) -> None:
    """Attested wiped, its id may be used again; to clear what was retired then takes nothing from the voter that has it now."""
    lab, zkprov = four
    zkprov("remove-node", "zk4", *QUICK).expect(0)
    attest = ("retired", "attest", "4", "--wiped", "--reason", "it is")
    delete_moved_data(zkprov(*attest).expect(2, "the data of server 4 is still at", "zkprov retired attest 4 --wiped"))
    zkprov(*attest).expect(0, "zkprov found no data of server 4 on zk4", "zkprov retired clear 4")
    again = zkprov.with_inventory(edited_inventory(lab, tmp_path / "again.yml", "zk4", zkprov_id=4))
    again("add-node", "zk4", "--yes", "--settle", "0", "--samples", "1").expect(0, "has the members {1,2,3,4}")
    assert ledger(lab.host(1), "members/4")["season_s"] == 900
    again("retired", "clear", "4").expect(0)
    assert ledger(lab.host(1), "members/4") is not None and ledger(lab.host(1), "retired/4") is None
    assert again("status", "--output", "json").expect(0).json["ensemble"]["newcomers"].keys() == {"4"}


def test_a_silent_host_of_the_inventory_blocks_no_change(make_lab: Any, tmp_path: Path) -> None:
    """A host of the inventory that is switched off, here one that takes connections and says nothing, makes each look 3 s long."""
    lab = make_lab(3)
    zkprov = Zkprov(lab, tmp_path / "runs")
    spare = lab.host(9)
    with socket.create_server((spare.address, spare.client_port)):
        zkprov("add-node", "zk4", "--yes", "--settle", "0", "--samples", "1").expect(0, "has the members {1,2,3,4}")
        zkprov("remove-node", "zk1", *QUICK).expect(0, "has the members {2,3,4}")


# -- what is refused


@pytest.fixture(scope="module")
def three(software: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Zkprov]:
    home = tmp_path_factory.mktemp("three")
    lab = Lab.create("three", 3, home=home)
    try:
        lab.up()
        yield Zkprov(lab, home / "runs")
    finally:
        lab.down()


@pytest.mark.parametrize(
    ("arguments", "code", "words"),
    [
        (
            ("zk1", "--yes"),
            3,
            ("Refused (R4)", "without zk1, the ensemble would tolerate no failure", "--override R4 --reason"),
        ),
        (("zk1", "zk2", "zk3", "--yes"), 3, ("Refused (R4)",)),
        (("zk1", "zk2", "zk3", "--yes", "--override", "R4", "--reason", "no"), 3, ("Refused (R4)", "the last voter")),
        (("zk33", "--yes"), 2, ("no server 'zk33'", "zkprov status")),
        (("zk4", "--yes"), 2, ("zk4 is not a member of {1,2,3}",)),
        (("zk1", "1", "--yes"), 2, ("the same server twice",)),
        (("zk1", "--override", "R1", "--reason", "no"), 2, ("R1 (one quorum) cannot be overridden",)),
        (("zk1", "--override", "R4"), 2, ("an override needs a reason",)),
        (("zk1", "--override", "R4", "--reason", "fire"), 2, ("without a terminal", "--yes")),
        (("zk1\n;rm -rf /", "--yes"), 2, ("no server",)),
        ((), 2, ("Missing argument 'SERVER…'",)),
    ],
)
def test_a_refused_removal_changes_nothing(
    three: Zkprov, arguments: tuple[str, ...], code: int, words: tuple[str, ...]
) -> None:
    touched = Touched(three.lab, "zk1")
    three("remove-node", *arguments).expect(code, *words)
    touched.nothing()
