"""Two short tours through the kinds of change. They run in a lab and on hosts, and make each change once, without a fault."""

from __future__ import annotations

import re
from typing import Protocol

from tests.real.driver import Load, Zkprov, client, live_config, mode, wait_for, word
from zkprov.model.inventory.hosts import InventoryHost

QUICK = ("--yes", "--settle", "0", "--samples", "1", "--sample-interval", "0.1", "--step-timeout", "60")
WITH_OUTAGE = ("--override", "R4", "--reason", "a test")
FORMER = "3.8.6"
LATEST = "3.9.7"

OF_MEMBERS = ("add", "set-role", "set-address", "restart", "renew", "replace", "remove")
OF_RELEASES_AND_EMERGENCIES = ("upgrade", "downgrade", "start", "heal", "restore", "recover")


class Site(Protocol):
    """The hosts zk1, zk2, … of an ensemble, and what an operator does on them without zkprov."""

    zkprov: Zkprov
    shortest_season: str

    def host(self, name: str) -> InventoryHost: ...

    def stop(self, name: str) -> None: ...

    def start(self, name: str) -> None: ...

    def shell(self, name: str, script: str) -> None: ...

    def choose_another_election_port(self, name: str) -> int:
        """Writes a free port into the inventory, and returns it."""


def change_members(site: Site) -> None:
    """Needs the members zk1 to zk3, and the empty hosts zk4 and zk5."""
    first = [site.host(name) for name in ("zk1", "zk2", "zk3")]
    zk4 = site.host("zk4")
    zk5 = site.host("zk5")
    with Load(first, per_s=10) as load:
        _change(site, "add-node", "zk4", "--role", "observer")
        assert mode(zk4) == "observer"

        _change(site, "set-role", "zk4", "participant")
        assert mode(zk4) == "follower"

        port = site.choose_another_election_port("zk4")
        _change(site, "set-address", "zk4")
        assert f":{port}:participant" in live_config(*first)

        with client(zk4) as session:
            states: list[str] = []
            session.add_listener(states.append)
            _change(site, "restart", "--only", "zk4")
            assert states, "the restart ends the connections of zk4"

        _lose_disk(site, "zk4")
        _change(site, "replace-node", "zk4", "--same-host", "--no-backup")
        assert not load.missing(zk4)

        season = ("--season", site.shortest_season, "--reason", "a test")
        _change(site, "replace-node", "zk4", "zk5", "--no-backup", "--drain", "0", *season)
        assert _members(*first) == {1, 2, 3, 5}
        assert not mode(zk4) and not load.missing(zk5)

        _change(site, "remove-node", "zk5", "--no-backup", "--drain", "0")
        assert _members(*first) == {1, 2, 3}
        assert not mode(zk5)
    assert load.acknowledged and not any(load.missing(host) for host in first)
    site.zkprov("check", "--timeout", "20").expect(0)
    assert kinds_of_runs(site.zkprov) >= set(OF_MEMBERS)


def change_releases_and_repair(site: Site) -> None:
    """Needs zk1 as the only member, with the release `FORMER`, and the empty host zk2."""
    zk1 = site.host("zk1")
    zk2 = site.host("zk2")
    with client(zk1) as session:
        session.create("/kept")

    _change(site, "upgrade", "--to", LATEST, "--soak", "0", *WITH_OUTAGE)
    assert f"version: {LATEST}" in word(zk1)
    _change(site, "downgrade", "--to", FORMER, "--soak", "0", *WITH_OUTAGE)
    assert f"version: {FORMER}" in word(zk1)

    _change(site, "add-node", "zk2")
    site.stop("zk2")
    wait_for(lambda: not mode(zk1), 60, "the end of the quorum")
    _change(site, "restart", "--only", "zk2")
    assert _znodes(zk2) == {"kept"}

    _split_off(site, "zk2")
    _change(site, "heal", "--keep", "zk1")
    assert _members(zk2) == {1, 2}
    assert _znodes(zk1) == _znodes(zk2) == {"kept"}

    created = site.zkprov("backup", "create", "--output", "json", timeout_s=300).expect(0)
    with client(zk1) as session:
        session.create("/later")
    _change(site, "backup", "restore", created.json["backups"][0]["name"])
    assert _znodes(zk1) == _znodes(zk2) == {"kept"}

    _lose_disk(site, "zk2")
    wait_for(lambda: not mode(zk1), 60, "the end of the quorum")
    _change(site, "recover", "--wiped", "zk2=a new disk")
    assert _znodes(zk1) == {"kept"}
    site.zkprov("check", "--timeout", "20").expect(0)
    assert kinds_of_runs(site.zkprov) >= set(OF_RELEASES_AND_EMERGENCIES)


def kinds_of_runs(zkprov: Zkprov) -> set[str]:
    return {run["kind"] for run in zkprov("history", "--output", "json").expect(0).json}


def _change(site: Site, *command: str) -> None:
    site.zkprov(*command, *QUICK, timeout_s=300).expect(0)


def _lose_disk(site: Site, name: str) -> None:
    host = site.host(name)
    site.stop(name)
    site.shell(name, f"rm -rf {host.data_dir}/version-2 {host.data_log_dir}/version-2")


def _split_off(site: Site, name: str) -> None:
    """Makes a member the leader of its own ensemble, with a znode that the others lack."""
    host = site.host(name)
    site.stop(name)
    site.shell(name, f"sed -i '/^server.1=/d' {host.config_dir}/zoo.cfg.dynamic*")
    site.start(name)
    wait_for(lambda: mode(host) == "leader", 60, "a second leader")
    with client(host) as session:
        session.create("/stranded")


def _members(*hosts: InventoryHost) -> set[int]:
    return set(map(int, re.findall(r"^server\.(\d+)=", live_config(*hosts), re.MULTILINE)))


def _znodes(host: InventoryHost) -> set[str]:
    """Those that the tour has created, as far as this server has them."""
    with client(host) as session:
        session.sync("/")
        return set(session.get_children("/")) & {"kept", "later", "stranded"}
