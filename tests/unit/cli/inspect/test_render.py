"""`render` without a running ensemble: the files come from the inventory, and each assumption is reported."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml
from click.testing import CliRunner, Result

from zkprov.cli import zkprov
from zkprov.model.errors import NotHealthyError

pytestmark = pytest.mark.programs

SECRET = "MARK0123456789"


class Site:
    """An inventory of three hosts. All their ports, also that of SSH, are sockets of this test that refuse connections."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.sockets = [socket.socket() for _ in range(3)]
        self.hosts: dict[str, dict[str, Any]] = {}
        for number, bound in enumerate(self.sockets, 1):
            bound.bind((f"127.0.0.{number}", 0))
            address, port = bound.getsockname()
            self.hosts[f"zk{number}"] = {"ansible_host": address, "ansible_port": port, "zkprov_client_port": port}

    def render(self, *words: str, **variables: Any) -> Result:
        shared = {"zkprov_release": "3.8.6", "zkprov_admin_port": 0, **variables}
        group = {"hosts": self.hosts, "vars": {name: value for name, value in shared.items() if value is not None}}
        inventory = self.folder / "hosts.yml"
        inventory.write_text(yaml.safe_dump({"all": {"children": {"kafka_zk": group}}}))
        return CliRunner().invoke(zkprov, ["render", *words, "-i", str(inventory)])


@pytest.fixture
def site(tmp_path: Path) -> Iterator[Site]:
    made = Site(tmp_path)
    yield made
    for bound in made.sockets:
        bound.close()


def notes(done: Result) -> str:
    return " ".join(done.stderr.split())


def test_renders_from_the_inventory_if_nothing_answers(site: Site) -> None:
    site.hosts["zk1"] |= {"zkprov_role": "observer"}
    site.hosts["zk2"] |= {"zkprov_id": 1}
    done = site.render("zk3")
    assert done.exit_code == 0, done.output
    assert "# ---- myid\n2\n" in done.stdout
    assert "server.1=127.0.0.2:2888:3888:participant" in done.stdout
    assert "server.3=127.0.0.1:2888:3888:observer" in done.stdout
    assert "from the inventory alone: no server reports the configuration" in notes(done)
    assert "lowest free ids: zk1 is 3, zk3 is 2" in notes(done)
    assert "assumed" not in done.stdout


def test_offline_opens_no_connection(site: Site) -> None:
    for bound in site.sockets:
        bound.listen()
        bound.setblocking(False)
    done = site.render("zk1", "--offline", zkprov_data_dir="/data/{{ inventory_hostname }}")
    assert done.exit_code == 0, done.output
    assert "dataDir=/data/zk1\n" in done.stdout
    for bound in site.sockets:
        with pytest.raises(BlockingIOError):
            bound.accept()


def test_warns_of_a_mistyped_setting(site: Site) -> None:
    done = site.render("zk1", "--offline", zkprov_settings={"maxClientCnxn": 200, "tickTime": 2000})
    assert done.exit_code == 0, done.output
    assert "ZooKeeper has no setting maxClientCnxn; did you mean maxClientCnxns?" in notes(done)
    assert notes(done).count("has no setting") == 1
    assert "did you mean" not in done.stdout


def test_needs_no_password_and_no_certificate(site: Site) -> None:
    missing = str(site.folder / "missing")
    done = site.render(
        "zk1",
        zkprov_auth_file=missing,
        zkprov_client_sasl=True,
        zkprov_quorum_sasl=True,
        zkprov_sasl_password_file=missing,
        zkprov_posture="tls",
        zkprov_ca_file=missing,
        zkprov_key_store="/etc/zookeeper/server.pem",
        zkprov_trust_store="/etc/zookeeper/ca.pem",
    )
    assert done.exit_code == 0, done.output
    assert 'user_zkprov="(hidden)"' in done.stdout
    assert "zkprov lacks credentials for the servers" in notes(done)
    assert "the passwords are valid; they were not read" in notes(done)


def test_hides_secrets_and_names_what_only_members_know(site: Site) -> None:
    done = site.render(
        "zk1",
        "--offline",
        zkprov_release=None,
        zkprov_super_password=SECRET,
        zkprov_settings={"vendor.license": SECRET},
        zkprov_kept_settings=["ssl.keyStore.password"],
    )
    assert done.exit_code == 0, done.output
    assert SECRET not in done.output
    assert "superDigest=(hidden)" in done.stdout
    assert "come from the members are left out: ssl.keyStore.password" in notes(done)
    assert "because the inventory has no zkprov_release" in notes(done)


def test_keeps_quorum_groups_and_weights(site: Site) -> None:
    site.hosts["zk1"] |= {"zkprov_quorum_weight": 2}
    done = site.render("zk1", "--offline", zkprov_quorum_group=1)
    assert "group.1=1:2:3\n" in done.stdout
    assert "weight.1=2\n" in done.stdout


def test_offline_still_applies_the_rules(site: Site) -> None:
    template = '{% extends "zkprov/zoo.cfg.j2" %}{% block rules %}standaloneEnabled=true\n{% endblock %}'
    (site.folder / "zoo.cfg.j2").write_text(template)
    done = site.render("zk1", "--offline", "--templates", str(site.folder))
    assert done.exit_code == 3
    assert "standaloneEnabled must be false" in notes(done)


def test_diff_says_that_it_needs_the_host(site: Site) -> None:
    unreachable = site.render("zk1", "--diff")
    assert isinstance(unreachable.exception, NotHealthyError)
    assert "--diff needs the files on zk1" in str(unreachable.exception)
    assert unreachable.stdout == ""

    offline = site.render("zk1", "--diff", "--offline")
    assert offline.exit_code == 2
    assert "--offline asks no host" in notes(offline)
