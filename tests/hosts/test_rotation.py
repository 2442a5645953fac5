"""A team rotates the super user's password of an adopted ensemble, as docs/security/logins.md says."""

from __future__ import annotations

import re
import signal
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from kazoo.exceptions import NoAuthError

from tests.hosts.conftest import MakeMachines
from tests.hosts.hooks import Waiting
from tests.hosts.layouts import ROLE
from tests.hosts.operator import DIGEST, PASSWORD, QUICK
from tests.hosts.rights import administered_znodes
from tests.hosts.years import ADOPT, Years
from tests.real.driver import Done, Load, Running, Zkprov, client, mode
from zkprov.connect.keyring import Credentials
from zkprov.inventory.super_user import hashed
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.inventory.hosts import FORMER_SUPER_PASSWORD as FORMER
from zkprov.model.inventory.hosts import SUPER_PASSWORD, InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(1500)]

NEW = f"{PASSWORD}-new"
NEW_DIGEST = hashed(f"super:{NEW}").removeprefix("super:")
SECRETS = (PASSWORD, DIGEST, NEW_DIGEST)
OPS = "ops:password-of-ops"
LONG_S = 600
LAYOUT = ROLE._replace(has_names=False)


class Laptop:
    """A control machine with its own home and journal. Each command gets the passwords that the operator has exported."""

    def __init__(self, years: Years, folder: Path) -> None:
        self.zkprov = Zkprov(years.zkprov.lab, folder, years.zkprov.inventory, SECRETS)
        self.zkprov.view = ()

    @contextmanager
    def _shell(self, password: str, former: str) -> Iterator[None]:
        with pytest.MonkeyPatch.context() as patch:
            for name in ("HOME", "XDG_CACHE_HOME", "XDG_CONFIG_HOME"):
                patch.setenv(name, str(self.zkprov.folder))
            patch.setenv(SUPER_PASSWORD, password)
            patch.setenv(FORMER, former)
            yield

    def __call__(self, *command: str, password: str = NEW, former: str = PASSWORD) -> Done:
        with self._shell(password, former):
            return self.zkprov(*command, timeout_s=LONG_S)

    def start(self, *command: str) -> Running:
        with self._shell(NEW, PASSWORD):
            return self.zkprov.start(*command)


def rights_of(login: str, host: InventoryHost) -> list[str]:
    return administered_znodes(host.client, Credentials(("digest", login)))


def assert_rotated(*hosts: InventoryHost) -> None:
    for host in hosts:
        assert rights_of(f"super:{PASSWORD}", host) == []
        assert "/zookeeper/config" in rights_of(f"super:{NEW}", host)
        assert "/zkprov/members" in rights_of(OPS, host)


def assert_no_secret_in(*folders: Path) -> None:
    for path in (path for folder in folders for path in folder.rglob("*") if path.is_file()):
        assert not [secret for secret in SECRETS if secret.encode() in path.read_bytes()], path


def test_a_killed_rotation_is_resumed_elsewhere_and_survives_a_restore(
    make_machines: MakeMachines, tmp_path: Path
) -> None:
    """The servers have the digest in java.env."""
    years = Years(make_machines, tmp_path, LAYOUT._replace(flags=(f"-Dzookeeper.{SUPER_DIGEST}=super:{DIGEST}",)))
    years.zkprov(*ADOPT, "--keep-unit", timeout_s=LONG_S).expect(0)
    years.zkprov("grant", "--to", f"digest:{hashed(OPS)}", "--yes").expect(0)
    years.zkprov("grant", "--to", f"digest:super:{DIGEST}", "--yes").expect(0)
    backup = re.search(r"\w+-by-hand-\w+", years.zkprov("backup", "create", timeout_s=LONG_S).expect(0).said)[0]
    mine, yours = Laptop(years, tmp_path / "mine"), Laptop(years, tmp_path / "yours")

    mine("sync", *QUICK, former="").expect(4, "rejected by zk1, zk2, zk3", FORMER)
    mine("sync", *QUICK, former="mistyped").expect(4, "both the new and the former password")
    mine("sync", *QUICK, password=PASSWORD).expect(2, "no new password")
    mine("pause", "--reason", "test", former="").expect(4, FORMER)

    hook = Waiting(tmp_path / "hooks", "after-restart")
    environment = tmp_path / "mine" / "environment"
    (tmp_path / "hooks" / "before-restart").write_text(f"#!/bin/sh\nenv >>'{environment}'\n")
    (tmp_path / "hooks" / "before-restart").chmod(0o755)
    with Load(years.hosts, per_s=10) as load, client(*years.hosts) as early_session:
        early_session.add_auth("digest", f"super:{PASSWORD}")
        early_session.delete(early_session.create("/zkprov/probe"))

        running = mine.start("-vv", "sync", *QUICK, *hook.options)
        with hook.held(running):
            running.signal(signal.SIGKILL)
            running.wait().expect(-signal.SIGKILL, "remove that flag afterwards")
        resume = ("resume", "--yes", *hook.options)
        yours(*resume, former="").expect(4, "password is rejected by", FORMER)
        yours(*resume, password=PASSWORD, former="").expect(4, "the one that the plan replaces")
        yours(*resume).expect(0, "former password is revoked")

        assert_rotated(*years.hosts)
        with pytest.raises(NoAuthError):
            early_session.retry(early_session.create, "/zkprov/probe")
        assert not load.missing(years.hosts[0])
        assert not [secret for secret in SECRETS if secret.encode() in early_session.get("/zkprov/run")[0]]

    mine("sync", "--detailed-exitcode").expect(0, "in sync", f"unset {FORMER}")
    mine("canary", "--for", "2s").expect(0)
    yours("pause", "--reason", "test", password=PASSWORD, former="").expect(4)
    assert_rotated(years.hosts[0])

    yours("backup", "restore", backup, *QUICK, former="").expect(0)
    assert_rotated(*filter(mode, years.hosts))
    assert environment.exists()
    assert_no_secret_in(tmp_path / "mine", tmp_path / "yours")


def test_an_aborted_rotation_is_finished_by_a_sync_that_adds_a_server(
    make_machines: MakeMachines, tmp_path: Path
) -> None:
    """The adoption has written the digest to zoo.cfg."""
    years = Years(make_machines, tmp_path, LAYOUT, spares=1)
    members = years.hosts[:3]
    years.made.of(3)(*ADOPT, "--keep-unit", timeout_s=LONG_S).expect(0)
    years.zkprov("grant", "--to", f"digest:{hashed(OPS)}", "--yes").expect(0)
    mine, yours = Laptop(years, tmp_path / "mine"), Laptop(years, tmp_path / "yours")
    hook = Waiting(tmp_path / "hooks", "after-restart")
    plan = str(tmp_path / "mine" / "plan.json")

    with Load(members, per_s=10) as load:
        mine("plan", "sync", *QUICK[1:], *hook.options, "--out", plan, "--detailed-exitcode").expect(10, "revoke")
        apply = ("apply", plan, "--yes", *hook.options)
        yours(*apply, password=PASSWORD, former="").expect(4, "the one that the plan replaces")
        running = yours.start(*apply)
        with hook.held(running):
            running.signal(signal.SIGKILL)
            running.wait()
        mine("abort", "--yes", *hook.options).expect(0, "not revoked")
        mine("check").expect(4, "password is rejected by", "differ in the super user's password")

        stopped = next(host for host in members if mode(host) == "leader")
        years.made.machines[stopped.name].shell("systemctl stop zookeeper")
        mine("sync", *QUICK).expect(4, f"restart --config --only {stopped.name}")
        mine("restart", "--config", "--only", stopped.name, *QUICK).expect(0)

        years.made.variables["host_vars"]["zk4"] = {"zkprov_role": "observer"}
        years.made.of(4)
        yours("sync", *QUICK).expect(0, "zk4", "former password is revoked")
        assert_rotated(*years.hosts)
        assert not load.missing(years.hosts[3])

    # as after a manual rotation: only an ACL still has the former password
    mine("grant", "--to", f"digest:super:{DIGEST}", "--yes", former="").expect(0)
    assert rights_of(f"super:{PASSWORD}", members[0])
    mine("sync", "--detailed-exitcode", former="").expect(10, "revoke")
    mine("sync", *QUICK, former="").expect(0, "former password is revoked")
    assert_rotated(members[0])
    mine("sync", "--detailed-exitcode", former="").expect(0, "in sync")
    assert_no_secret_in(tmp_path / "mine", tmp_path / "yours")
