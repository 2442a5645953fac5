"""The rotation of the super user's password in a lab, whose inventory has an auth file and the digest."""

from __future__ import annotations

import signal
from pathlib import Path

import pytest

from tests.hosts.hooks import Waiting
from tests.hosts.rights import administered_znodes
from tests.real.driver import QUICK, Zkprov, edited_inventory, secrets_of
from zkprov.connect.keyring import Credentials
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
    zkprov("sync", *QUICK).expect(4, "may keep the former password", f"remove {SUPER_DIGEST} from zkprov_settings")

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
    Zkprov(lab, tmp_path)("sync", *QUICK).expect(4, "may keep the former password")


@pytest.mark.parametrize("sasl", ["none", "clients"])
def test_a_restart_rotates_a_digest_that_another_tool_has_written(make_lab, tmp_path, monkeypatch, sasl):
    lab = make_lab(3, spares=0, secured=SaslUse(sasl))
    former, former_digest = secrets_of(lab)
    zkprov = Zkprov(lab, tmp_path, secrets=(former, former_digest, NEW))
    zkprov("unpause").expect(0)
    for zoo_cfg in (Path(host.zoo_cfg) for host in lab.hosts):
        zoo_cfg.write_text(zoo_cfg.read_text() + f"{SUPER_DIGEST}={hashed(f'super:{NEW}')}\n")

    monkeypatch.setenv(SUPER_PASSWORD, NEW)
    monkeypatch.setenv(FORMER_SUPER_PASSWORD, former)
    zkprov("restart", *QUICK).expect(0)

    for host in lab.hosts:
        assert administered_znodes(host.client, Credentials(("digest", f"super:{former}"))) == []
        assert administered_znodes(host.client, Credentials(("digest", f"super:{NEW}")))
