"""Ensembles without reconfig, as the documentation of the public images sets them up. The steps are the manual's."""

from __future__ import annotations

from collections.abc import Sequence

import pytest

from tests.containers.conftest import MakeSite
from tests.containers.layouts import CONTAINER, HOME, SERVER_UID
from tests.containers.other_layouts import StaticConfluent, StaticOfficial
from tests.containers.site import QUICK, Site
from tests.real.driver import live_config, mode, version_of, word

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]
DATA_ONLY = ("data", "datalog")
FOUR = ["zk1", "zk2", "zk3", "zk4"]


def write_members(site: Site, names: Sequence[str]) -> None:
    members = [site.machines[name] for name in names]
    for number, name in enumerate(names, 1):
        layout = site.layouts[name]
        layout.define(**layout.environment_for(number, members))


def counts_of_voters(site: Site, names: Sequence[str]) -> set[int]:
    """A server that leads right after its start has the znode of its snapshot, so the leader's `conf` counts."""
    hosts = site.hosts(names)
    configs = [word(host, "conf") for host in hosts]
    configs += [live_config(host) for host in hosts if mode(host) != "leader"]
    return {config.count(":participant") for config in configs}


def test_members_of_confluents_image_grow_by_one(make_site: MakeSite) -> None:
    """test_growing_a_project.py grows and shrinks an ensemble of the official image."""
    site = make_site([StaticConfluent] * 4, folders=DATA_ONLY)

    with site.under_load(FOUR):
        write_members(site, FOUR)
        site.layouts["zk4"].start()
        site.await_serving(FOUR)
        site.zkprov("restart", *QUICK, timeout_s=400).expect(0)
    assert counts_of_voters(site, FOUR) == {4}
    site.check_healthy()


def test_a_static_ensemble_gets_a_mount_and_is_adopted(make_site: MakeSite) -> None:
    site = make_site([StaticOfficial] * 3, folders=DATA_ONLY)
    zkprov = site.discover()
    zkprov("adopt", *QUICK).expect(3, ":/conf")

    for layout in site.layouts.values():
        layout.machine.shell(f"docker cp {CONTAINER}:/conf {HOME}/conf; chown -R {SERVER_UID} {HOME}/conf")
        layout.folders = ("conf", *DATA_ONLY)
        layout.define()
    site.change_inventory(lambda group: group["vars"].update(zkprov_config_dir=f"{HOME}/conf"))
    with site.under_load():
        zkprov("restart", *QUICK, timeout_s=300).expect(0)
        zkprov("adopt", *QUICK, timeout_s=400).expect(0)
        site.layouts["zk1"].define(EDITED="yes")
        zkprov("restart", *QUICK, timeout_s=200).expect(0)

    assert version_of(live_config(site.host("zk1"))) != "0"
    site.check_healthy()
