"""Restarts of containers. The tests share one ensemble, with Compose on zk1, and podman on zk2 and zk3."""

from __future__ import annotations

import json
import random
import shlex
from collections.abc import Iterator
from contextlib import closing

import pytest

from tests.containers.conftest import running_site
from tests.containers.layouts import CONTAINER, HOME, Compose, Layout, PodmanUnit
from tests.containers.site import QUICK, Site
from tests.hosts.conftest import ending_connections
from tests.real.driver import epoch, wait_for, word
from tests.support.shared_setup import SharedSetup

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]


@pytest.fixture(scope="module")
def shared_site(can_have_containers: None, tmp_path_factory: pytest.TempPathFactory) -> Iterator[SharedSetup[Site]]:
    layouts = [Compose, PodmanUnit, PodmanUnit]
    with closing(SharedSetup(lambda: running_site(tmp_path_factory.mktemp("site"), layouts))) as shared:
        yield shared


@pytest.fixture
def site(
    shared_site: SharedSetup[Site], request: pytest.FixtureRequest, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Site]:
    with shared_site.used_by(request) as site, ending_connections(monkeypatch):
        site.write_inventory()
        yield site


def test_a_missing_image_stops_no_server(site: Site) -> None:
    before = site.starts()
    for name in ("zk1", "zk2"):
        member = site.layouts[name]
        image = member.image
        member.define("localhost/zookeeper:mistyped")
        done = site.zkprov("restart", "--only", name, *QUICK, timeout_s=200)
        assert done.code in (3, 4) and "localhost/zookeeper:mistyped" in done.said, done
        member.define(image)
        site.zkprov("abort", "--yes").expect(0)
    assert site.starts() == before
    site.check_healthy()


def test_outdated_containers_are_replaced_although_zkprov_is_killed(site: Site, rng: random.Random) -> None:
    with site.under_load():
        for name in ("zk1", "zk2"):
            site.layouts[name].define(EDITED="yes")
            site.kill_at("replace its container", "restart", *QUICK, after_s=rng.random() * 2)
            site.zkprov("resume", "--lock-timeout", "2m", timeout_s=300).expect(0)
            assert "EDITED=yes" in site.layouts[name].inspect("{{.Config.Env}}")
    assert site.layouts["zk1"].inspect("{{.HostConfig.RestartPolicy.Name}}") == "always"
    site.check_healthy()


def test_the_containers_run_without_zkprov_after_a_leave(site: Site) -> None:
    before = site.starts()
    site.zkprov("restart", "--only", "zk1", *QUICK, timeout_s=200).expect(0)
    starts = site.starts()
    assert starts["zk1"] != before["zk1"]

    site.zkprov("leave", *QUICK, timeout_s=300).expect(0, "runs without zkprov")
    assert site.starts() == starts
    for machine in site.machines:
        assert not machine.shell(f"find /var/lib/zkprov* {HOME} -name '*zkprov*' ! -path '*.backups/*' || true")
    for name in ("zk1", "zk2"):
        site.machines[name].reboot()
        site.await_serving(site.founders)
    site.zkprov("leave", *QUICK).expect(0, "nothing to do")


def test_a_discovered_ensemble_is_synced_without_a_loss(site: Site) -> None:
    """The settings are written with the paths of the containers."""
    with site.under_load():
        zkprov = site.discover()
        site.change_inventory(lambda group: group["vars"].setdefault("zkprov_settings", {}).update(maxClientCnxns=77))
        before = site.starts()
        epoch_before = epoch(site.host("zk1"))
        zkprov("sync", *QUICK, timeout_s=300).expect(0)
    assert not site.starts().items() & before.items()
    assert epoch(site.host("zk1")) == epoch_before + 1
    assert site.layouts["zk1"].inspect("{{.HostConfig.RestartPolicy.Name}}") == "always"
    for name, member in site.layouts.items():
        assert "maxClientCnxns=77" in word(site.host(name), "conf")
        assert HOME not in member.machine.shell(f"cat {HOME}/conf/zoo.cfg")
    zkprov("sync", *QUICK).expect(0, "in sync")
    site.check_healthy()


def leave_half_removed(member: Layout) -> None:
    """Stops the unit as if systemd had ended podman after it removed the container's storage, but not yet its name."""
    machine = member.machine
    member.stop()
    # The program that creates a container is also the one that removes it. This copy is gone by then.
    options = f"-d --rm --replace --name {CONTAINER} --network host --cgroups=disabled --entrypoint sleep"
    machine.shell(f"cp /usr/bin/podman /root && /root/podman run {options} {member.image} 600 && rm /root/podman")
    machine.shell(f"kill -9 {member.inspect('{{.State.Pid}}')}")
    wait_for(lambda: member.inspect("{{.State.Status}}") == "stopped", what="the end of the container")

    storage = "/var/lib/containers/storage"
    (container,) = json.loads(machine.shell(f"cat {storage}/vfs-containers/containers.json"))
    layers = json.loads(machine.shell(f"cat {storage}/vfs-layers/layers.json"))
    others = json.dumps([layer for layer in layers if layer["id"] != container["layer"]])
    machine.shell(f"printf %s {shlex.quote(others)} > {storage}/vfs-layers/layers.json")
    assert "layer not known" in machine.shell(f"podman container inspect {CONTAINER} 2>&1 || true")


def test_a_half_removed_container_does_not_keep_its_server_down(site: Site) -> None:
    name = next(name for name in site.followers() if isinstance(site.layouts[name], PodmanUnit))
    member = site.layouts[name]
    # without this option, the unit does not free the container's name itself
    member.machine.shell(f"sed -i 's/ --replace//' {member.definition} && systemctl daemon-reload")
    leave_half_removed(member)

    site.zkprov("restart", "--only", name, *QUICK, timeout_s=300).expect(0)
    member.define(member.image)
    site.check_healthy()
