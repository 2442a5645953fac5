"""Every kind of change works on an ensemble with Kerberos, PKCS#12 stores, closed ACLs and required logins."""

from __future__ import annotations

import subprocess
from pathlib import Path
from typing import cast

import pytest
import trustme
import yaml

from tests.hosts.archive import archive
from tests.hosts.conftest import MakeMachines
from tests.hosts.operator import QUICK
from tests.hosts.secured import FOLDER, STORE_PASSWORD, JavaWriter, Site
from tests.hosts.test_upgrade import sources
from tests.real.driver import Zkprov, mode, wait_for
from tests.support import kerberos
from zkprov.lab.kerberos import OPERATOR
from zkprov.lab.lab import Lab
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(2400)]
OLD = "3.8.6"
NEW = "3.9.7"
LONG_S = 500


def test_a_secured_ensemble_is_adopted_and_changed_under_a_java_client(
    make_machines: MakeMachines, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    kerberos.install_or_skip()
    machines = make_machines(4, packages=("krb5-user",))
    *members, spare = machines
    monkeypatch.setenv("ANSIBLE_SSH_COMMON_ARGS", f"-o UserKnownHostsFile={machines.known_hosts}")
    inventory = tmp_path / "inventory.yml"
    zkprov = Zkprov(cast(Lab, None), tmp_path / "runs", inventory, (STORE_PASSWORD,))

    def change(*command: str):
        return zkprov(*command, *QUICK, timeout_s=LONG_S)

    with Site(machines, tmp_path) as site:
        old_ca = trustme.CA()
        for machine in machines:
            site.give_certificate(machine, old_ca)
            site.give_trust(machine, old_ca)
        for machine in members:
            site.give_logins(machine)
        site.found(members, archive(OLD)[0])
        hosts = [InventoryHost(machine.name, machine.address) for machine in members]
        wait_for(lambda: sorted(map(mode, hosts)) == ["follower", "follower", "leader"], 90, "three serve")
        assert "Created /app" in site.ask(members[0], "create", "/app", "data", "sasl:app:cdrwa")

        for variable in ("KRB5_CONFIG", "KRB5CCNAME"):
            monkeypatch.setenv(variable, site.realm.environment[variable])
        subprocess.run(["kinit", "-kt", site.realm.keytab(OPERATOR), OPERATOR], check=True)

        with JavaWriter(site, tmp_path / "client.log") as writer:
            reach = ("--ssh-user", "ops", "--ssh-key", str(machines.key), "--foreign-config-manager", "stopped")
            connect = ("--connect", f"{members[0].address}:2181", "--timeout", "20")
            zkprov("discover", *connect, *reach, "--out", str(inventory), inventory=False).expect(0, "3 servers found")
            document = yaml.safe_load(inventory.read_text())
            group = document["all"]["children"]["zookeeper"]
            assert group["vars"]["zkprov_settings"]["jaasLoginRenew"] in (3600000, "3600000")
            group["vars"]["zkprov_releases"] = sources(OLD, NEW)
            group["hosts"][spare.name] = {"ansible_host": spare.address}
            inventory.write_text(yaml.safe_dump(document))

            change("adopt", "--soak", "0s").expect(0, "zkprov can change the members")
            writer.check_served(*members)

            change("add-node", spare.name).expect(4, f"{FOLDER}/jaas.conf")
            site.give_logins(spare)
            change("add-node", spare.name).expect(4, "QuorumLearner")
            site.give_logins(spare, as_learner=members[0])
            change("add-node", spare.name).expect(0, "{1,2,3,4}")
            writer.check_served(spare)

            new_ca = trustme.CA()
            for machine in machines:
                site.give_trust(machine, old_ca, new_ca)
            site.give_certificate(members[0], new_ca)
            change("restart", "--config").expect(4, "stage 1 of a CA change is missing")
            site.give_certificate(members[0], old_ca)

            # the members learn the new host and the new CA when they start again
            change("upgrade", "--to", NEW, "--soak", "0s").expect(0, f"all run {NEW}")
            group["vars"]["zkprov_release"] = NEW
            inventory.write_text(yaml.safe_dump(document))
            site.give_logins(spare)
            writer.check_served()

            for machine in machines:
                site.give_certificate(machine, new_ca)
            change("restart", "--config").expect(0, "Done")
            for machine in machines:
                site.give_trust(machine, new_ca)
            change("restart", "--config").expect(0, "Done")
            writer.check_served(*machines)

            change("remove-node", spare.name).expect(0, "{1,2,3}")
            zkprov("backup", "create", timeout_s=LONG_S).expect(0)
            zkprov("check", "--timeout", "20").expect(0, "SAFE")
            writer.check_served(*members)

            change("leave").expect(0, "runs without zkprov")
            for machine, host in zip(members, hosts, strict=True):
                machine.shell("systemctl restart zookeeper")
                wait_for(lambda host=host: mode(host) in ("leader", "follower"), 180, f"{host.name} to serve")
            writer.check_served(*members)
