"""zkprov logs in with Kerberos, and says what to type if it cannot."""

from __future__ import annotations

import os
import subprocess
import time
from pathlib import Path

import pytest

from tests.real.conftest import MakeLab
from tests.real.driver import QUICK, Zkprov, mode, wait_for
from zkprov.lab.kerberos import OPERATOR, SERVICE
from zkprov.lab.lab import Lab

pytestmark = pytest.mark.real
REQUIRED = "sessionRequireClientSASLAuth"


def kinit(lab: Lab, principal: str = OPERATOR, lifetime: str = "1h") -> None:
    subprocess.run(["kinit", "-l", lifetime, "-kt", str(lab.realm.keytab(principal)), principal], check=True)


def pids(lab: Lab) -> set[int]:
    return {process.pid for process in lab.processes()}


@pytest.fixture
def closed(make_kerberos_lab: MakeLab, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Zkprov:
    """The servers demand a login. The operator has no password, no keytab and no ticket yet."""
    lab = make_kerberos_lab(settings={REQUIRED: "true", "DigestAuthenticationProvider.superDigest": None})
    monkeypatch.delenv("KRB5_CLIENT_KTNAME")
    lines = lab.inventory_path.read_text().splitlines(keepends=True)
    inventory = tmp_path / "inventory.yml"
    inventory.write_text("".join(line for line in lines if "zkprov_auth_file" not in line))
    return Zkprov(lab, tmp_path / "runs", inventory)


def test_a_ticket_is_enough_to_change_an_ensemble_that_demands_logins(closed: Zkprov) -> None:
    lab = closed.lab
    closed("status").expect(2, "there is no Kerberos ticket", "kinit")
    kinit(lab, lifetime="1s")
    time.sleep(2)
    closed("restart", *QUICK).expect(2, "the Kerberos ticket has expired", "kinit")

    kinit(lab)
    closed("status").expect(0, "SAFE")
    connect = ("status", "--connect", lab.connect, "--kerberos-service")
    closed(*connect, SERVICE, inventory=False).expect(0, "SAFE")
    closed(*connect, "zookeeper/elsewhere", inventory=False).expect(0, "unknown", "not found in Kerberos database")

    before = pids(lab)
    leader = next(host for host in lab.founders if mode(host) == "leader")
    closed("restart", "--only", leader.name, *QUICK).expect(0, "0 lost")
    assert len(pids(lab) - before) == 1
    closed("add-node", "zk4", *QUICK).expect(0, "{1,2,3,4}")
    closed("check").expect(0, "only identities with rights can write /zkprov")

    lab.realm.add_principal("colleague")
    kinit(lab, "colleague")
    closed("remove-node", "zk4", *QUICK).expect(4, "zkprov grant --to sasl:NAME")
    kinit(lab)
    closed("grant", "--to", "sasl:colleague", "--yes").expect(0)
    kinit(lab, "colleague")
    closed("remove-node", "zk4", *QUICK).expect(0, "{1,2,3}")


def test_a_ticket_that_ends_during_a_run_leaves_no_server_stopped(closed: Zkprov) -> None:
    lab = closed.lab
    before = pids(lab)
    kinit(lab, lifetime="9m")
    closed("restart", "--yes", "--step-timeout", "5m").expect(7, "the Kerberos ticket expires in", "kinit", "resume")
    assert pids(lab) == before
    kinit(lab)
    closed("abort", "--yes").expect(0)

    # the stop of the leader also ends all sessions that have logged in
    leader = next(host for host in lab.founders if mode(host) == "leader")
    running = closed.start("restart", "--only", leader.name, "--no-handover", *QUICK, "--step-timeout", "15s")
    wait_for(lambda: pids(lab) != before, 120, "the leader is stopped")
    Path(os.environ["KRB5CCNAME"].removeprefix("FILE:")).unlink()
    running.wait().expect(7, "kinit")
    wait_for(lambda: all(mode(host) in ("leader", "follower") for host in lab.founders), 60, "all serve")

    kinit(lab)
    closed("resume", "--yes").expect(0)


def test_a_keytab_replaces_kinit(make_kerberos_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_kerberos_lab(1, settings={REQUIRED: "true"})
    assert not (lab.realm.folder / "tickets").exists()
    Zkprov(lab, tmp_path)("status").expect(0, "1 of 1 member")
