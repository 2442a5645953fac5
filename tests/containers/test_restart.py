"""Rolling restarts of containers under load."""

from __future__ import annotations

import json
import random
import shlex

import pytest

from tests.containers.conftest import MakeSite
from tests.containers.layouts import CONTAINER, HOME, Compose, Layout, PodmanUnit
from tests.containers.site import QUICK
from tests.real.driver import epoch, wait_for, word

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]


def test_a_discovered_ensemble_is_restarted_without_a_loss(
    make_site: MakeSite, layout: type[Layout], rng: random.Random
) -> None:
    site = make_site([layout] * 3)
    with site.under_load():
        zkprov = site.discover()
        before = site.starts()
        epoch_before = epoch(site.host("zk1"))
        zkprov("restart", *QUICK, timeout_s=300).expect(0)
        assert all(site.starts()[name] != started for name, started in before.items())
        assert epoch(site.host("zk1")) == epoch_before + 1

        # the containers are outdated now, and zkprov is killed while it replaces the first one
        for member in site.layouts.values():
            member.define(EDITED="yes")
        site.kill_at("replace its container", "restart", *QUICK, after_s=rng.random() * 2)
        zkprov("resume", timeout_s=300).expect(0)

    assert all("EDITED=yes" in member.inspect("{{.Config.Env}}") for member in site.layouts.values())
    if layout is Compose:
        assert {member.inspect("{{.HostConfig.RestartPolicy.Name}}") for member in site.layouts.values()} == {"always"}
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


def test_a_half_removed_container_does_not_keep_its_server_down(make_site: MakeSite) -> None:
    site = make_site([PodmanUnit] * 3)
    name = site.followers()[0]
    member = site.layouts[name]
    # without this option, the unit does not free the container's name itself
    member.machine.shell(f"sed -i 's/ --replace//' {member.definition} && systemctl daemon-reload")
    leave_half_removed(member)

    site.zkprov("restart", "--only", name, *QUICK, timeout_s=300).expect(0)
    member.define(member.image)
    site.check_healthy()


def test_a_missing_image_stops_no_server(make_site: MakeSite) -> None:
    site = make_site([Compose, PodmanUnit, Compose])
    before = site.starts()
    for name, member in site.layouts.items():
        image = member.image
        member.define("localhost/zookeeper:mistyped")
        done = site.zkprov("restart", "--only", name, *QUICK, timeout_s=200)
        assert done.code in (3, 4) and "localhost/zookeeper:mistyped" in done.said, done
        member.define(image)
        site.zkprov("abort", "--yes").expect(0)
    assert site.starts() == before
    site.check_healthy()


def test_sync_writes_settings_with_the_paths_of_the_container(make_site: MakeSite) -> None:
    site = make_site([Compose, PodmanUnit, Compose])
    zkprov = site.discover()
    site.change_inventory(lambda group: group["vars"].setdefault("zkprov_settings", {}).update(maxClientCnxns=77))
    with site.under_load():
        zkprov("sync", *QUICK, timeout_s=300).expect(0)
    for name, member in site.layouts.items():
        assert "maxClientCnxns=77" in word(site.host(name), "conf")
        assert HOME not in member.machine.shell(f"cat {HOME}/conf/zoo.cfg")
    zkprov("sync", *QUICK).expect(0, "in sync")
    site.check_healthy()
