"""No restart takes a setting from a server whose data needs it."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest
from kazoo.security import make_digest_acl

from tests.real.conftest import MakeLab
from tests.real.driver import QUICK, Zkprov, client, edited_inventory
from tests.real.test_like_members import create_lease
from zkprov.lab.outage import kill

pytestmark = pytest.mark.real
TTL = {"extendedTypesEnabled": "true"}
SLOW = ("--timeout", "10")
LOSS = "a leader deletes TTL znodes, such as /leases/l"


def test_a_setting_stays_while_the_data_needs_it(make_lab: MakeLab, tmp_path: Path) -> None:
    lab = make_lab(3, spares=0, tick_ms=1000)
    zkprov = Zkprov(lab, tmp_path / "runs")
    zk1 = lab.host(1)

    def having(settings: dict[str, str]) -> Zkprov:
        everywhere = {"zkprov_settings": zk1.settings | settings}
        return zkprov.with_inventory(edited_inventory(lab, tmp_path / "edited.yml", everywhere=everywhere))

    having(TTL)("restart", "--config", *QUICK, *SLOW, timeout_s=300).expect(0)
    create_lease(zk1)
    with client(zk1) as session:
        session.create("/private", acl=[make_digest_acl("app", "secret", all=True)])
    zkprov("sync", *QUICK, *SLOW).expect(4, LOSS, "--accept data-loss")
    zkprov("plan", "sync", "--accept", "data-loss", *SLOW).expect(0, LOSS)
    others = having(TTL | {"digest.enabled": "false", "DigestAuthenticationProvider.enabled": "false"})
    others("plan", "restart", "--config", *SLOW).expect(4, "snapshots with a digest", "such as /private")

    # the running server does not show that its file has lost the line
    zoo_cfg = Path(zk1.zoo_cfg)
    zoo_cfg.write_text(zoo_cfg.read_text().replace("extendedTypesEnabled=true", ""))
    zkprov("restart", "--only", "zk1", *QUICK, *SLOW).expect(4, LOSS)
    zkprov("ok-to-stop", "zk1", *SLOW).expect(3, LOSS)
    zkprov("ok-to-stop", "zk1", "--accept", "data-loss", *SLOW).expect(0)
    having(TTL)("plan", "restart", "--config", *SLOW).expect(0)
    kill(lab, 1)
    zkprov("restart", "--only", "zk1", *QUICK, *SLOW).expect(0, LOSS)

    with client(zk1) as session:
        session.delete("/leases", recursive=True)
    without_digests = having({"digest.enabled": "false", "serializeLastProcessedZxid.enabled": "false"})
    without_digests("restart", "--config", *QUICK, *SLOW, timeout_s=300).expect(0)


@pytest.mark.parametrize(("command", "wiped"), [("recover", (2, 3)), ("backup restore", (1, 2, 3))])
@pytest.mark.parametrize("is_in_files", [True, False])
def test_a_rebuild_keeps_the_settings_of_its_data(
    make_lab: MakeLab, tmp_path: Path, command: str, wiped: tuple[int, ...], is_in_files: bool
) -> None:
    needed = TTL | {"digest.enabled": "false"}
    lab = make_lab(3, spares=0, tick_ms=1000, settings=needed)
    others = {key: value for key, value in lab.host(1).settings.items() if key not in needed}
    inventory = edited_inventory(lab, tmp_path / "edited.yml", everywhere={"zkprov_settings": others})
    zkprov = Zkprov(lab, tmp_path / "runs").with_inventory(inventory)
    create_lease(lab.host(1))
    for zoo_cfg in (Path(lab.host(n).zoo_cfg) for n in (1, 2, 3) if not is_in_files):
        zoo_cfg.write_text(zoo_cfg.read_text().replace("extendedTypesEnabled=true", ""))
    zkprov("backup", "create", *SLOW).expect(0)
    zkprov("backup", "verify", *SLOW).expect(0)
    for n in (1, 2, 3):
        kill(lab, n)
    for host in map(lab.host, wiped):
        for folder in {host.data_dir, host.data_log_dir, host.config_dir}:
            shutil.rmtree(folder)

    confirmations = [f"--wiped=zk{n}=a test" for n in wiped]
    zkprov(*command.split(), *confirmations, *QUICK, *SLOW, timeout_s=300).expect(0)
    for host in map(lab.host, (1, 2)):
        with client(host) as session:
            assert session.get_children("/leases")
        assert "extendedTypesEnabled=true" in Path(host.zoo_cfg).read_text()
