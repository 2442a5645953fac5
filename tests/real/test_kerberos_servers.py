"""Servers that log in with Kerberos: a joiner serves the members' clients, and no server is stopped with a dead keytab."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import yaml

from tests.real.conftest import MakeLab
from tests.real.driver import QUICK, Zkprov
from tests.support import kerberos
from zkprov.lab.kerberos import SERVICE
from zkprov.lab.lab import Lab
from zkprov.lab.provision import DEFAULT_RELEASE
from zkprov.lab.sasl import SaslUse
from zkprov.model.config import jaas
from zkprov.model.security.login_names import is_login_flag, is_login_setting

pytestmark = [pytest.mark.real, pytest.mark.xdist_group("kerberos_servers")]
FORMER = "3.8.6"


@pytest.fixture(scope="module")
def shared_lab(make_shared_lab: MakeLab) -> Lab:
    """FIPS mode is off, so that a joiner can offer DIGEST-MD5."""
    kerberos.install_or_skip()
    return make_shared_lab(secured=SaslUse.KERBEROS, settings={"fips-mode": "false"})


@pytest.fixture
def lab(shared_lab: Lab, monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Iterator[Lab]:
    """zkprov logs in from the keytab of the super user. Afterwards the servers' keytab has the newest key, and the KDC runs."""
    realm = shared_lab.realm
    for variable, value in (realm.environment | {"KRB5CCNAME": f"FILE:{tmp_path}/tickets"}).items():
        monkeypatch.setenv(variable, value)
    yield shared_lab
    realm.administer("ktadd", "-norandkey", "-k", str(realm.keytab(SERVICE)), SERVICE)
    realm.start()


def pids(lab: Lab) -> set[int]:
    return {process.pid for process in lab.processes()}


def with_inventory(lab: Lab, folder: Path, *, has_logins: bool = True, joiner_jaas: str = "") -> Zkprov:
    """`has_logins`: whether the inventory says anything about Kerberos. `joiner_jaas`: the text of zk4's own JAAS file."""
    document = yaml.safe_load(lab.inventory_path.read_text())
    group: dict[str, Any] = document["all"]["children"][lab.name]
    shared = group["vars"]
    if not has_logins:
        del shared["zkprov_kerberos_service"]
        shared["zkprov_jvm_flags"] = [flag for flag in shared["zkprov_jvm_flags"] if not is_login_flag(flag)]
        settings = shared["zkprov_settings"]
        shared["zkprov_settings"] = {key: value for key, value in settings.items() if not is_login_setting(key)}
    if joiner_jaas:
        (folder / "zk4.jaas").write_text(joiner_jaas)
        own_flag = f"-D{jaas.LOGIN_CONFIG}={folder}/zk4.jaas"
        group["hosts"]["zk4"]["zkprov_jvm_flags"] = [*shared["zkprov_jvm_flags"], own_flag]
    path = folder / "inventory.yml"
    path.write_text(yaml.safe_dump(document))
    return Zkprov(lab, folder / "runs", path)


def test_a_joiner_takes_the_logins_that_the_inventory_lacks(make_kerberos_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_kerberos_lab()
    unaware = with_inventory(lab, tmp_path, has_logins=False)
    added = unaware("add-node", "zk4", *QUICK)
    added.expect(0, "{1,2,3,4}", jaas.LOGIN_CONFIG, "quorum.auth.enableSasl=true", "offers Kerberos like the members")

    before = pids(lab)
    unaware("restart", "--config", "--only", "zk4", *QUICK).expect(3, "only be switched on all members together")
    unaware("restart", "--config", *QUICK).expect(4, "would lose flags for logins", "zk4 would lose a flag")
    assert pids(lab) == before


def test_upgrade_and_sync_keep_kerberos_between_servers(make_kerberos_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_kerberos_lab(release=FORMER, also=[DEFAULT_RELEASE], spares=1)
    zkprov = Zkprov(lab, tmp_path)
    zkprov("upgrade", "--to", DEFAULT_RELEASE, *QUICK).expect(0, "0 lost")

    document = yaml.safe_load(lab.inventory_path.read_text())
    group = document["all"]["children"][lab.name]
    group["vars"]["zkprov_release"] = DEFAULT_RELEASE
    group["hosts"]["zk1"]["zkprov_settings"] = group["vars"]["zkprov_settings"] | {"jaasLoginRenew": 3600000}
    lab.inventory_path.write_text(yaml.safe_dump(document))
    zkprov("sync", *QUICK).expect(0, "{1,2,3,4}", "3600000")


# The shared lab runs until the end of this file, so the tests with a lab of their own come first.
def test_discover_writes_an_inventory_that_logs_in(lab: Lab, tmp_path: Path) -> None:
    found = tmp_path / "found.yml"
    Zkprov(lab, tmp_path)("discover", "--connect", lab.connect, "--out", str(found), inventory=False).expect(0)
    text = found.read_text()
    assert all(flag in text for flag in lab.realm.jvm_flags) and "zookeeper/_HOST" in text

    zkprov = Zkprov(lab, tmp_path / "runs", found)
    zkprov("discover").expect(0)
    zkprov("check").expect(0, "SAFE")


def test_a_missing_keytab_is_refused_before_any_change(lab: Lab, tmp_path: Path) -> None:
    of_members = (lab.realm.folder / jaas.NAME).read_text()
    missing = of_members.replace(str(lab.realm.keytab(SERVICE)), f"{tmp_path}/zk4.keytab")
    zkprov = with_inventory(lab, tmp_path, joiner_jaas=missing)
    zkprov("add-node", "zk4", *QUICK).expect(4, "zk4.keytab does not exist", "zkprov copies no keys")
    assert not Path(lab.host(4).config_dir).exists()


@pytest.mark.parametrize(
    "for_clients", ["", "Server { org.apache.zookeeper.server.auth.DigestLoginModule required; };"]
)
def test_a_joiner_that_rejects_kerberos_is_undone(lab: Lab, tmp_path: Path, for_clients: str) -> None:
    sections = jaas.sections_of((lab.realm.folder / jaas.NAME).read_text())
    del sections[jaas.SERVER]
    before = pids(lab)
    zkprov = with_inventory(lab, tmp_path, has_logins=not for_clients, joiner_jaas=jaas.printed(sections) + for_clients)
    offered = "DIGEST-MD5" if for_clients else "no SASL"
    done = zkprov("add-node", "zk4", *QUICK)
    assert done.code, done
    done.expect(done.code, f"offers clients {offered}", "offer Kerberos")
    assert pids(lab) == before


def test_a_dead_keytab_is_refused_before_a_stop(lab: Lab, tmp_path: Path) -> None:
    zkprov = Zkprov(lab, tmp_path)
    before = pids(lab)
    zkprov("ok-to-stop", "zk1").expect(0)

    lab.realm.administer("ktadd", "-k", str(tmp_path / "rotated.keytab"), SERVICE)
    zkprov("restart", *QUICK).expect(4, "would not start again", "fails in a trial start", "LoginException")
    zkprov("check").expect(4, "LoginException")
    assert zkprov("ok-to-stop", "zk1").code
    lab.realm.administer("ktadd", "-norandkey", "-k", str(lab.realm.keytab(SERVICE)), SERVICE)
    zkprov("plan", "restart").expect(0)

    lab.realm.stop()
    zkprov("restart", *QUICK).expect(4, "its Kerberos login fails: LoginException: Connection refused")
    assert pids(lab) == before
