"""Ansible is asked only for the variables of the hosts that matter, and the results are those of the whole inventory."""

from __future__ import annotations

from pathlib import Path

import pytest
from ansible.parsing.vault import VaultLib, VaultSecret

from tests.support.inventories import calls, own_cache, refused, write
from zkprov.inventory.ansible import listing
from zkprov.inventory.fleet import read_fleet
from zkprov.inventory.read import read_inventory

pytestmark = pytest.mark.programs

__all__ = ["calls", "own_cache", "write"]
LOCKED = VaultLib().encrypt("a: b", VaultSecret(b"of another team")).decode()


def test_large_variables_of_many_other_hosts_do_not_matter(write, calls) -> None:
    write(f"zkprov_release: 3.9.5\nadmin_keys: {'A' * 15_000}", "group_vars/all.yml")
    write(LOCKED, "group_vars/web/vault.yml")
    path = write("[zookeeper]\nzk[1:3]\n[web]\nweb[1:1200]\n")
    inventory = read_inventory(path)
    assert (inventory.ensemble, {host.release for host in inventory.hosts}) == ("zookeeper", {"3.9.5"})
    listed = listing(path, "zookeeper", as_last_read=True)
    assert (list(listed.variables), len(listed.groups["web"]), len(calls)) == (["zk1", "zk2", "zk3"], 1200, 1)


def test_neighbours_and_templates_see_the_other_groups(write, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ANSIBLE_INVENTORY_EXPORT", "1")
    write("zkprov_config_dir: /etc/solr-zk", "group_vars/solr.yml")
    write("zkprov_config_file: /srv/old.cfg", "host_vars/old.yml")
    write("""zkprov_heap: "{{ hostvars[groups.web[0]].heap }}" """, "group_vars/kafka.yml")
    machine = "ansible_host=10.0.0.1"
    path = write(f"[kafka]\nk1 {machine}\n[solr]\ns1 {machine}\ns2\n[web]\nweb1 heap=3g\nold {machine}\n")
    (host,) = read_inventory(path, "kafka").hosts
    assert (host.heap, host.other_servers) == ("3g", ("/srv/old.cfg", "/etc/solr-zk/zoo.cfg"))


def test_a_fleet_has_the_variables_of_all_hosts_of_its_ensembles(write) -> None:
    write("zkprov_heap: 1g", "group_vars/eu.yml")
    path = write("[a]\na1 zkprov_id=1\na2 ansible_host=10.0.0.2\n[b]\nb1\n[eu:children]\nb\n[web]\nweb1\n")
    hosts = {one.name: [host.address for host in one.inventory.hosts] for one in read_fleet(path).ensembles}
    assert hosts == {"a": ["a1", "10.0.0.2"], "b": ["b1"]}
    assert "web1" not in listing(path, is_fleet=True).variables

    write(LOCKED, "group_vars/web.yml")
    with pytest.raises(Exception, match="Ansible cannot read the inventory"):
        read_fleet(path)


def test_a_locked_vault_of_the_chosen_group_is_an_error(write) -> None:
    write(LOCKED, "group_vars/zookeeper.yml")
    assert "Ansible cannot read the inventory" in str(refused(write("[zookeeper]\nzk1\n[web]\nweb1\n")))


@pytest.mark.parametrize("group", ["web", "zookeeper"])
def test_an_unreadable_file_of_variables_matters_only_for_its_own_group(write, group: str) -> None:
    path = write("[zookeeper]\nzk1\n[web]\nweb1\n")
    unreadable = Path(write("", f"group_vars/{group}.yml"))
    unreadable.unlink()
    unreadable.symlink_to("/proc/self/mem")  # not even root can read its beginning
    if group == "web":
        assert [host.name for host in read_inventory(path).hosts] == ["zk1"]
    else:
        assert "Ansible cannot read the inventory" in str(refused(path))


def test_own_variables_for_ids_are_rendered_only_where_they_count(write) -> None:
    variables = """
        zookeeper_id: "{{ groups.zk.index(inventory_hostname) + 10 }}"
        zk_myid: "{{ ansible_default_ipv4.address.split('.')[3] }}"
        zookeeper_port: 2181
    """
    write(variables, "group_vars/zk.yml")
    path = write("[zk]\nzk1 node_id=5\nzk2 node_id=6\n")
    literal = {"node_id": {"zk1": 5, "zk2": 6}}
    assert read_inventory(path).possible_ids == literal
    planned = read_inventory(path, to_plan=True)
    assert list(planned.possible_ids.items()) == [("zookeeper_id", {"zk1": 10, "zk2": 11}), *literal.items()]
    assert planned.digest == read_inventory(path).digest
