"""Ensembles without reconfig, as the documentation of the public images sets them up. The steps are the manual's."""

from __future__ import annotations

from collections.abc import Sequence

import pytest

from tests.containers.conftest import MakeSite
from tests.containers.layouts import CONTAINER, HOME, SERVER_UID
from tests.containers.other_layouts import StaticConfluent, StaticOfficial
from tests.containers.site import QUICK, Site
from tests.real.driver import live_config, mode, version_of

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]
DATA_ONLY = ("data", "datalog")
THREE = ["zk1", "zk2", "zk3"]
FOUR = [*THREE, "zk4"]
# `conf` is not in the whitelist, and the port of the AdminServer is not published
VOTING_VIEW = f"""
nsenter --net --target $(docker inspect --format '{{{{.State.Pid}}}}' {CONTAINER}) python3 -c '
from urllib.request import urlopen
print(urlopen("http://127.0.0.1:8080/commands/voting_view").read())'
"""


def write_members(site: Site, names: Sequence[str]) -> None:
    members = [site.machines[name] for name in names]
    for number, name in enumerate(names, 1):
        layout = site.layouts[name]
        layout.define(**layout.environment_for(number, members))


def counts_of_voters(site: Site, names: Sequence[str]) -> set[int]:
    """A server that leads right after its start has the znode of its snapshot, so only its AdminServer counts."""
    configs = [site.machines[name].shell(VOTING_VIEW) for name in names]
    configs += [live_config(host) for host in site.hosts(names) if mode(host) != "leader"]
    return {config.count("participant") for config in configs}


def test_members_of_confluents_image_grow_and_shrink_by_one(make_site: MakeSite) -> None:
    """test_growing_a_project.py grows and shrinks an ensemble of the official image."""
    site = make_site([StaticConfluent] * 4, folders=DATA_ONLY)

    with site.under_load(FOUR):
        write_members(site, FOUR)
        site.layouts["zk4"].start()
        site.await_serving(FOUR)
        site.zkprov("restart", *QUICK, timeout_s=400).expect(0)
    assert counts_of_voters(site, FOUR) == {4}
    site.zkprov("check").expect(0)

    with site.under_load():
        if mode(site.host("zk4")) == "leader":
            site.zkprov("restart", "--only", "zk4", *QUICK, timeout_s=200).expect(0)
        write_members(site, THREE)
        site.zkprov("restart", *QUICK, timeout_s=400).expect(0)
        site.layouts["zk4"].stop()
    assert counts_of_voters(site, THREE) == {3}
    site.write_inventory(THREE)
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
