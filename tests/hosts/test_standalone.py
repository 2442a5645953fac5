"""From a standalone server under systemd to an ensemble: `discover`, an `adopt` that fails, `adopt`, and `add-node`."""

import pytest
import yaml

from tests.hosts.archive import archive
from tests.hosts.host_state import HostState, unplanned_changes
from tests.hosts.layouts import DEBIAN, LINKED, started_by, write
from tests.hosts.operator import PASSWORD, QUICK, Operator
from tests.hosts.test_upgrade import sources
from tests.real.driver import Load, mode, wait_for
from zkprov.model.inventory.hosts import InventoryHost

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]


def discover(operator, out):
    machines = operator.machines
    options = ("--connect", f"{machines[0].address}:2181", "--ssh-user", "ops", "--ssh-key", str(machines.key))
    options += ("--foreign-config-manager", "stopped", "--timeout", "20", "--out", str(out))
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("ANSIBLE_SSH_COMMON_ARGS", f"-o UserKnownHostsFile={machines.known_hosts}")
        operator.zkprov("discover", *options, inventory=False).expect(0, "converts the standalone server")
    return yaml.safe_load(out.read_text())["all"]["children"]["zookeeper"]


@pytest.mark.parametrize("layout", [DEBIAN, LINKED], ids=str)
def test_one_run_changes_settings_unit_and_release(make_machines, tmp_path, layout):
    """A linked tarball gets a new server in test_without_unit.py."""
    machines = make_machines(2 if layout is DEBIAN else 1, packages=layout.packages)
    first = machines[0]
    hosts = [InventoryHost(machine.name, machine.address) for machine in machines]
    if layout is DEBIAN:
        machines[1].shell("""
            systemctl stop zookeeper
            rm -rf /etc/init.d/zookeeper /etc/rc*.d/*zookeeper /etc/zookeeper /var/lib/zookeeper
            systemctl daemon-reload
        """)
    else:
        layout.install(first)
        layout.log_to_file(first)
        write(first, layout.zoo_cfg, f"dataDir={layout.data_dir}\nclientPort=2181\n")
        first.shell("systemctl daemon-reload; systemctl enable -q --now zookeeper")
    wait_for(lambda: mode(hosts[0]) == "standalone", 90, "the standalone server")

    operator = Operator(machines, archive("3.9.7"), tmp_path)
    found = discover(operator, tmp_path / "discovered.yml")
    more = {"zkprov_releases": sources("3.8.6"), "zkprov_super_password": PASSWORD, "host_vars": found["hosts"]}
    operator.variables = found["vars"] | more
    zkprov = operator.of(len(machines))
    hook = tmp_path / "hooks/after-restart"
    hook.parent.mkdir()
    hook.write_text("#!/bin/sh\nexit 1\n")
    hook.chmod(0o755)

    def start():
        return started_by(first), first.shell(f"cat {layout.zoo_cfg}; ls -l {layout.data_dir}/myid || true")

    before = start()
    with Load(hosts[:1], per_s=20) as load:
        failed = zkprov("adopt", *QUICK, "--no-backup", "--playbooks", str(hook.parent), timeout_s=300)
        failed.expect(4, "serves as a standalone server again")
        assert (mode(hosts[0]), start()) == ("standalone", before)

        state = HostState.of(first)
        done = zkprov("adopt", *QUICK, timeout_s=300).expect(0, "one short outage")
        assert not unplanned_changes(state, HostState.of(first), done.out, first)
        zkprov("adopt", *QUICK).expect(0, "nothing to do")
        if layout is DEBIAN:
            zkprov("backup", "create").expect(0)
            zkprov("backup", "verify").expect(0, "release 3.8.6 loaded it")
            zkprov("add-node", "zk2", *QUICK, timeout_s=300).expect(0)
    assert not any(load.missing(host) for host in hosts)
