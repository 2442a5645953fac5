"""The life of an ensemble on systemd hosts, by commits to its inventory alone. The pipelines of `examples/` do the rest."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from contextlib import ExitStack, suppress
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import trustme
import yaml
from ansible.parsing.vault import VaultLib, VaultSecret
from kazoo.client import KazooClient

from tests.hosts.conftest import MakeMachines
from tests.hosts.machines import Machine, Machines
from tests.hosts.operator import BRIEF, DIGEST, PASSWORD
from tests.hosts.test_tls import SRVR, STORE, TRUST, lay, pkcs8
from tests.hosts.test_upgrade import sources
from tests.real.driver import Load, wait_for
from tests.real.tour import FORMER, LATEST
from tests.support.pace import paced, patient
from tests.support.pipelines.github import Github
from tests.support.pipelines.gitlab import Gitlab
from tests.support.pipelines.gitlab_api import serving_api
from tests.support.pipelines.job import Cancel, Job
from tests.support.pipelines.repository import Repository
from tests.support.pipelines.service import Service, Team
from zkprov.checks.cluster.digest_comparison import DIGEST_EVERY

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]
VAULT_PASSWORD = "c4nary-of-the-vault"
FIRST = ("zk1", "zk2", "zk3")
OTHERS = ("zk4", "zk5", "zk6")


def sync_options() -> str:
    """Shorter waits. 40 s is the shortest newcomer period that ZooKeeper's default limits allow."""
    waits = "--season 40s --reason rehearsal --settle 0 --soak 0 --samples 1 --sample-interval 0.2"
    return f"{waits} --step-timeout {paced(120):.0f} --timeout {paced(10):.0f}"


class Certificates:
    """Gives each machine a certificate, as a team's own tools do before zkprov is used. `files`: for clients."""

    def __init__(self, machines: Machines, folder: Path) -> None:
        authority = trustme.CA()
        for machine in machines:
            lay(machine, authority, authority)
            machine.shell(f"useradd --system zookeeper; chown zookeeper {STORE}")
        own = authority.issue_cert("client")
        contents = {
            "ca": authority.cert_pem.bytes(),
            "cert": own.cert_chain_pems[0].bytes(),
            "key": pkcs8(own.private_key_pem),
        }
        self.files = {name: folder / f"{name}.pem" for name in contents}
        for name, content in contents.items():
            self.files[name].touch(mode=0o600)
            self.files[name].write_bytes(content)


class Site:
    """Six machines, the repository with their inventory, and their clients. `hosts`, `variables`: the next commit."""

    def __init__(self, machines: Machines, folder: Path, ending: ExitStack) -> None:
        self.machines = machines
        self.certificates = Certificates(machines, folder)
        self.hosts: dict[str, dict[str, Any]] = {}
        self.variables: dict[str, Any] = {
            "ansible_user": "ops",
            "ansible_become": True,
            "ansible_python_interpreter": "/usr/bin/python3",
            "zkprov_release": FORMER,
            "zkprov_releases": sources(FORMER, LATEST),
            "zkprov_heap": "128m",
            "zkprov_jvm_flags": BRIEF,
        }
        self.team = Team(
            folder / "jobs",
            Repository(folder / "repository"),
            variables={"SYNC_OPTIONS": sync_options()},
            ssh_key=machines.key.read_text(),
            super_password=PASSWORD,
            vault_password=VAULT_PASSWORD,
        )
        self.uses_tls = False
        self.loads: list[Load] = []
        self._writing = ending.enter_context(ExitStack())

        # Ansible cannot read this inventory without the vault's password.
        vault = VaultLib().encrypt("ansible_become_password: unused\n", VaultSecret(VAULT_PASSWORD.encode()))
        files = {"known_hosts": machines.known_hosts.read_text(), "inventory/group_vars/all.yml": vault.decode()}
        self.team.repository.merge(self.team.repository.propose(files))

    def add_hosts(self, *names: str) -> None:
        self.hosts |= {name: {"ansible_host": self.machines[name].address} for name in names}

    def change(self, service: Service, *shown: str, cancel: Cancel | None = None, moves: bool = False) -> None:
        """Proposes, merges and approves the inventory. `shown`: words that the reviewer and the approver must see.

        `moves`: whether no member stays, so that the run stops once for its clients
        """
        inventory = {"kafka_zk": {"hosts": self.hosts, "vars": self.variables}}
        commit = self.team.repository.propose({"inventory/hosts.yml": yaml.safe_dump(inventory)})
        (proposed,) = service.open_request(commit)
        proposed.expect(0)
        comment = service.comments[-1]
        assert all(word in comment for word in shown), comment

        pipeline = service.merge(commit)
        plan_id = json.loads(pipeline.plan.expect(0, *shown).artifacts["plan.json"])["plan"]["id"]
        assert plan_id in comment and plan_id in pipeline.plan.log

        job = service.apply(pipeline, cancel)
        if cancel:
            assert job.is_cancelled, job.log
            assert_run_is_kept(job.expect(7, "zkprov resume"), plan_id)
            job = service.resume(pipeline)
        if moves:
            assert_run_is_kept(job.expect(7, "the clients must be moved"), plan_id)
            job = service.resume(pipeline)
        assert_run_is_kept(job.expect(0, "Done: "), plan_id)
        service.run_nightly().expect(0, "kafka_zk: in sync")

    def connect(self, machines: Iterable[Machine]) -> KazooClient:
        port = 2281 if self.uses_tls else 2181
        addresses = ",".join(f"{machine.address}:{port}" for machine in machines)
        files = {name: str(path) for name, path in self.certificates.files.items()}
        tls = {"use_ssl": True, "ca": files["ca"], "certfile": files["cert"], "keyfile": files["key"]}
        return KazooClient(addresses, timeout=patient(10), **(tls if self.uses_tls else {}))

    def start_client(self) -> None:
        """Starts a client that knows all machines. The former client stops only after the new one has written."""
        load = Load((), per_s=25, session=self.connect(self.machines))
        with self._writing.pop_all():
            self._writing.enter_context(load)
            wait_for(lambda: load.acknowledged, what="a write of the new client")
        self.loads.append(load)

    def assert_members(self, *names: str) -> None:
        """Only these machines run a server. Each is a voter, and has every write that was acknowledged so far."""
        running = [machine.name for machine in self.machines if machine.shell("pgrep java || true")]
        assert running == list(names)
        # a short newcomer period needs a digest that the members have in common
        enough = len(self.loads[-1].acknowledged) + DIGEST_EVERY
        wait_for(lambda: len(self.loads[-1].acknowledged) > enough, 120, "further writes")
        addresses = {self.machines[name].address for name in names}
        for name in names:
            with ExitStack() as ending:
                session = self.connect([self.machines[name]])
                ending.callback(session.close)
                ending.callback(session.stop)
                session.start(patient(30))
                config = session.get("/zookeeper/config")[0].decode()
                assert set(re.findall(r"^server\.\d+=([\d.]+):\S+:participant", config, re.MULTILINE)) == addresses
                assert not any(load.missing_in(session) for load in self.loads), f"{name} has lost a write"

    def has_in_zoo_cfg(self, line: str) -> list[str]:
        """The names of the machines whose zoo.cfg has this line."""
        names = []
        for machine in self.machines:
            with suppress(FileNotFoundError):
                if line in (machine.root / "etc/zookeeper/zoo.cfg").read_text().splitlines():
                    names.append(machine.name)
        return names


def assert_run_is_kept(job: Job, run_id: str) -> None:
    assert any(run_id.encode() in content for name, content in job.artifacts.items() if "journal.db" in name)
    assert run_id.encode() in job.artifacts["run/report.html"]


def create_three(site: Site, service: Service) -> None:
    site.add_hosts(*FIRST)
    site.change(service, *FIRST)
    site.start_client()
    site.assert_members(*FIRST)


def upgrade_with_new_settings_and_tls(site: Site, service: Service) -> None:
    site.variables |= {"zkprov_release": LATEST, "zkprov_settings": {"maxClientCnxns": 123}}
    site.variables |= {"zkprov_posture": "tls-optional", "zkprov_key_store": STORE, "zkprov_trust_store": TRUST}
    shown = (LATEST, "maxClientCnxns", "123", "tls-optional")
    # at that moment, at least two members still have to restart
    site.change(service, *shown, cancel=lambda: site.has_in_zoo_cfg("maxClientCnxns=123"))
    site.uses_tls = True
    site.start_client()
    site.assert_members(*FIRST)
    assert all(f"version: {LATEST}" in site.machines[name].shell(SRVR.format(at="127.0.0.1")) for name in FIRST)
    assert site.has_in_zoo_cfg("maxClientCnxns=123") == site.has_in_zoo_cfg("sslQuorum=true") == list(FIRST)


def move_to_other_machines(site: Site, service: Service) -> None:
    """All clients use TLS by now, so zkprov does too, and the new servers offer no plain port to other hosts."""
    site.variables["zkprov_posture"] = "tls"
    site.variables |= {f"zkprov_{name}_file": str(path) for name, path in site.certificates.files.items()}
    site.add_hosts(*OTHERS)
    for name in FIRST:
        site.hosts[name]["zkprov_state"] = "absent"
    # at that moment, the run has not yet started the servers of zk5 and zk6
    has_started = partial(site.machines["zk4"].shell, "pgrep -f QuorumPeer[M]ain || true")
    site.change(service, *FIRST, *OTHERS, cancel=has_started, moves=True)
    site.assert_members(*OTHERS)
    for name in OTHERS:
        assert "refused" in site.machines["zk1"].shell(f"{SRVR.format(at=site.machines[name].address)} || true")


def assert_no_secret_is_shown(site: Site, comments: list[str]) -> None:
    secrets = (PASSWORD, DIGEST, VAULT_PASSWORD, site.team.ssh_key.splitlines()[3])
    shown = [comment.encode() for comment in comments]
    for job in site.team.jobs:
        shown += [job.log.encode(), *job.artifacts.values()]
    assert not [secret for secret in secrets if any(secret.encode() in content for content in shown)]


def test_commits_take_an_ensemble_through_its_life(make_machines: MakeMachines, tmp_path: Path) -> None:
    with ExitStack() as ending:
        site = Site(make_machines(6), tmp_path, ending)
        github = Github(site.team)
        gitlab = Gitlab(site.team, ending.enter_context(serving_api()))

        create_three(site, github)
        upgrade_with_new_settings_and_tls(site, github)
        move_to_other_machines(site, gitlab)

        assert_no_secret_is_shown(site, github.comments + gitlab.comments)
