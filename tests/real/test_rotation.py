"""The rotation of the super user's password in a lab, whose inventory has an auth file and the digest."""

from __future__ import annotations

import signal
from pathlib import Path

import pytest
from kazoo.security import OPEN_ACL_UNSAFE, READ_ACL_UNSAFE, make_acl, make_digest_acl

from tests.hosts.hooks import Waiting
from tests.hosts.rights import administered_znodes
from tests.real.driver import QUICK, Zkprov, client, edited_inventory, secrets_of
from zkprov.connect.keyring import Credentials
from zkprov.ensemble import acls
from zkprov.inventory.super_user import hashed
from zkprov.lab.sasl import SaslUse
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.inventory.hosts import FORMER_SUPER_PASSWORD, SUPER_PASSWORD
from zkprov.model.security.tls_mode import TlsMode

pytestmark = [pytest.mark.real, pytest.mark.timeout(600)]
NEW = "c4nary-of-the-new-password"


@pytest.mark.parametrize(("posture", "sasl"), [("plain", "none"), ("tls-optional", "both")])
def test_a_rotation_with_a_removal_is_resumed_after_its_last_restart(make_lab, tmp_path, monkeypatch, posture, sasl):
    lab = make_lab(4, spares=0, posture=TlsMode(posture), secured=SaslUse(sasl))
    former, _ = secrets_of(lab)
    zkprov = Zkprov(lab, tmp_path / "runs", secrets=(*secrets_of(lab), NEW))
    zkprov("unpause").expect(0)
    monkeypatch.setenv(SUPER_PASSWORD, NEW)
    monkeypatch.setenv(FORMER_SUPER_PASSWORD, former)
    zkprov("sync", *QUICK).expect(4, "a digest that does not match", SUPER_DIGEST)

    settings = {key: value for key, value in lab.host(1).settings.items() if key != SUPER_DIGEST}
    path = tmp_path / "rotated.yml"
    zkprov = zkprov.with_inventory(
        edited_inventory(lab, path, "zk4", everywhere={"zkprov_settings": settings}, zkprov_state="absent")
    )
    hook = Waiting(tmp_path / "hooks", "after-restart")
    script = tmp_path / "hooks" / "after-restart"
    only_last = f"echo >>'{tmp_path}/restarts'; [ $(wc -l <'{tmp_path}/restarts') -ge 3 ] || exit 0"
    script.write_text(script.read_text().replace("\n", f"\n{only_last}\n", 1))
    running = zkprov.start("sync", *QUICK, "--drain", "0", *hook.options)
    with hook.held(running):
        running.signal(signal.SIGKILL)
        running.wait().expect(-signal.SIGKILL, "remove zk4")

    # every member has the new password by now
    monkeypatch.delenv(FORMER_SUPER_PASSWORD)
    zkprov("resume", *hook.options).expect(0, "{1,2,3}", "former password is revoked")
    for host in lab.hosts[:3]:
        assert administered_znodes(host.client, Credentials(("digest", f"super:{former}"))) == []
        assert administered_znodes(host.client, Credentials(("digest", f"super:{NEW}")))
    zkprov("sync", "--detailed-exitcode").expect(0, "in sync")
    monkeypatch.setenv(SUPER_PASSWORD, former)
    zkprov("sync", *QUICK).expect(4, "password is rejected by")
    zkprov("restart", "--config", *QUICK).expect(4, FORMER_SUPER_PASSWORD)


def test_a_kerberos_login_confirms_no_password(make_kerberos_lab, tmp_path, monkeypatch):
    lab = make_kerberos_lab(1)
    monkeypatch.setenv(SUPER_PASSWORD, NEW)
    Zkprov(lab, tmp_path)("unpause").expect(4, "password is rejected by")
    Zkprov(lab, tmp_path)("add-node", "zk2", "--role", "observer", *QUICK).expect(4, "password is rejected by")
    monkeypatch.setenv(FORMER_SUPER_PASSWORD, secrets_of(lab)[0])
    Zkprov(lab, tmp_path)("check").expect(4, "password is rejected by zk1")
    Zkprov(lab, tmp_path)("sync", *QUICK).expect(4, "a digest that does not match")


@pytest.mark.parametrize("sasl", ["none", "clients"])
def test_a_restart_rotates_a_digest_that_another_tool_has_written(make_lab, tmp_path, monkeypatch, sasl):
    lab = make_lab(3, spares=0, secured=SaslUse(sasl))
    former, former_digest = secrets_of(lab)
    zkprov = Zkprov(lab, tmp_path, secrets=(former, former_digest, NEW))
    zkprov("unpause").expect(0)
    zkprov("grant", "--to", f"digest:{hashed(f'super:{former}')}", "--yes").expect(0)
    for host in lab.hosts:
        write_digest(host, NEW)

    monkeypatch.setenv(SUPER_PASSWORD, NEW)
    monkeypatch.setenv(FORMER_SUPER_PASSWORD, former)
    zkprov("restart", *QUICK).expect(0)

    for host in lab.hosts:
        assert administered_znodes(host.client, Credentials(("digest", f"super:{former}"))) == []
        assert administered_znodes(host.client, Credentials(("digest", f"super:{NEW}")))


def write_digest(host, password: str) -> None:
    zoo_cfg = Path(host.zoo_cfg)
    zoo_cfg.write_text(zoo_cfg.read_text() + f"{SUPER_DIGEST}={hashed(f'super:{password}')}\n")


@pytest.mark.always
def test_no_acl_confirms_a_password(make_lab, tmp_path, monkeypatch):
    """Without zoo.cfg, so only the session can tell."""
    lab = make_lab(1, spares=0)
    right, _ = secrets_of(lab)
    zkprov = Zkprov(lab, tmp_path, secrets=(*secrets_of(lab), NEW))
    entries = (make_acl("ip", "127.0.0.1", all=True), make_digest_acl("super", NEW, all=True), *OPEN_ACL_UNSAFE)
    with client(lab.host(1)) as session:
        session.add_auth("digest", f"super:{right}")
        for entry in entries:
            session.set_acls(acls.CONFIG, [*READ_ACL_UNSAFE, entry])
            for password in (right, NEW):
                monkeypatch.setenv(SUPER_PASSWORD, password)
                checked = zkprov("check", "--connect", str(lab.host(1).client), "--output", "json", inventory=False)
                (gate,) = (gate for gate in checked.json["gates"] if gate["gate"] == "passwords")
                assert gate["verdict"] == ("pass" if password == right else "fail")
        assert not session.exists(acls.NEVER_CREATED)


@pytest.mark.parametrize("hides", ["skipACL", "sasl", "enforced sasl", "certificate"])
def test_no_login_confirms_a_password(make_lab, tmp_path, monkeypatch, hides):
    uses = {"sasl": {"secured": SaslUse.CLIENTS}, "certificate": {"posture": TlsMode.TLS}}
    lab = make_lab(3, spares=0, **uses.get(hides.removeprefix("enforced "), {}))
    former, _ = secrets_of(lab)
    zkprov = Zkprov(lab, tmp_path, secrets=(*secrets_of(lab), NEW))
    lines = {"skipACL": "skipACL=yes\n", "enforced sasl": "enforce.auth.enabled=true\nenforce.auth.schemes=sasl\n"}
    if hides in lines:
        for zoo_cfg in (Path(host.zoo_cfg) for host in lab.hosts):
            zoo_cfg.write_text(zoo_cfg.read_text() + lines[hides])
        zkprov("restart", *QUICK).expect(0)

    monkeypatch.setenv(SUPER_PASSWORD, NEW)
    zkprov("check").expect(4, "password is rejected by zk1, zk2, zk3")
    monkeypatch.setenv(FORMER_SUPER_PASSWORD, former)
    zkprov("restart", "zk1", *QUICK).expect(4, "password is rejected by zk1")
    write_digest(lab.host(1), NEW)
    zkprov("restart", "zk1", *QUICK).expect(4, "zk2, zk3 may still have the former password")


def test_the_advice_leads_out_if_no_member_accepts_a_password(make_lab, tmp_path, monkeypatch):
    lab = make_lab(3, spares=1)
    former, _ = secrets_of(lab)
    zkprov = Zkprov(lab, tmp_path, secrets=(*secrets_of(lab), NEW))
    zkprov("unpause").expect(0)
    settings = {key: value for key, value in lab.host(1).settings.items() if key != SUPER_DIGEST}
    edited = edited_inventory(
        lab, tmp_path / "rotated.yml", "zk4", everywhere={"zkprov_settings": settings}, zkprov_state="absent"
    )
    zkprov = zkprov.with_inventory(edited)
    monkeypatch.setenv(SUPER_PASSWORD, NEW)
    monkeypatch.setenv(FORMER_SUPER_PASSWORD, former)
    for host in lab.hosts[:3]:
        write_digest(host, "neither")
        zkprov("restart", host.name, "--no-handover", *QUICK).expect(4, f"rejected by {host.name}", "restart --config")

    zkprov("sync", *QUICK).expect(4, "both the new and the former password", "restart --config")
    zkprov("restart", "--config", *QUICK).expect(0)
    monkeypatch.delenv(FORMER_SUPER_PASSWORD)
    zkprov("check").expect(0)
    zkprov("sync", "--detailed-exitcode").expect(0, "in sync")

    edited = edited_inventory(lab, tmp_path / "grown.yml", everywhere={"zkprov_settings": settings})
    added = zkprov.with_inventory(edited)("add-node", "zk4", "--role", "observer", *QUICK).expect(0)
    assert "super user" not in added.said
