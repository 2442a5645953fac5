"""No change is planned from an inventory that Ansible reads differently than it was meant, but looking still works."""

from __future__ import annotations

import textwrap

import pytest
from click.testing import CliRunner

from tests.support.inventories import own_cache, refused, write
from zkprov.cli import zkprov
from zkprov.inventory import findings
from zkprov.inventory.ansible import Listing
from zkprov.inventory.file_faults import fault_of, slips_in
from zkprov.inventory.fleet import read_fleet
from zkprov.inventory.read import inventory_of, read_inventory
from zkprov.inventory.source_files import source_files
from zkprov.model.errors import BadInput, BadInputs

__all__ = ["own_cache", "write"]

HOSTS = """\
all:
  children:
    zk:
      hosts:
        zk1: {ansible_host: 127.0.0.11, zkprov_id: 1}
        zk2: {ansible_host: 127.0.0.12, zkprov_id: 2}
        zk3: {ansible_host: 127.0.0.13, zkprov_id: 3}
"""
VARS = """\
vars:
  zkprov_data_dir: /data/zookeeper
  zkprov_settings:
    tickTime: 2000
    maxClientCnxns: 200
"""
ZK3 = "        zk3: {ansible_host: 127.0.0.13, zkprov_id: 3}\n"
INI = """\
[zk]
zk1 ansible_host=127.0.0.11 zkprov_id=1
zk2 ansible_host=127.0.0.12 zkprov_id=2
zk3 ansible_host=127.0.0.13 zkprov_id=3
[zk:vars]
zkprov_settings={"tickTime": 2000}
"""
SETTINGS = "zkprov_settings:\n  tickTime: 2000\n"
ZK = ("zk1", "zk2", "zk3")
GROUPS = {"all": (*ZK, "web1"), "zk": ZK, "web": ("web1",), "monitored": ("zk1", "web1")}


def at(blanks: int, text: str) -> str:
    return textwrap.indent(text, " " * blanks)


YAML = HOSTS + at(6, VARS)
SECOND_SETTINGS = YAML + at(8, "zkprov_settings:\n  initLimit: 30\n")


@pytest.fixture(autouse=True)
def _warns_again() -> None:
    findings.warn_once.cache_clear()


def slips(write, files: dict[str, str]) -> list[str]:
    """The slips that concern the ensemble zk, without running Ansible."""
    for name, text in files.items():
        write(text, f"inv/{name}")
    found = findings.concerning(slips_in(source_files("inv")), "zk", GROUPS, {})
    return [str(slip.error).replace("inv/", "") for slip in found]


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (SECOND_SETTINGS, "13: zkprov_settings is also in line 10"),
        (YAML + at(10, "tickTime: 3000\n"), "13: tickTime is also in line 11"),
        (YAML + at(6, "vars:\n  ntp: a\n"), "13: vars is also in line 8"),
        (YAML + at(6, "hosts:\n  zk4:\n"), "13: hosts is also in line 4"),
        (YAML + at(4, "zk:\n  hosts:\n    zk4:\n"), "13: zk is also in line 3"),
        (YAML + at(2, "children:\n  web:\n"), "13: children is also in line 2"),
        (YAML.replace("zk3:", "zk2:"), "7: zk2 is also in line 6"),
        ("zk:\n  hosts:\n    zk1:\n    zk1:\n", "4: zk1 is also in line 3"),
        (YAML + at(4, "dc2:\n  hosts:\n    zk2: {zkprov_id: 4}\n"), "15: zk2 has another zkprov_id in line 6"),
        (HOSTS + at(4, VARS), "8: Ansible reads vars as a group"),
        (HOSTS + VARS, "8: Ansible reads vars as a group"),
        (HOSTS + at(8, VARS), "8: Ansible reads vars as the name of a host"),
        (HOSTS + at(8, "zk4:\n").replace("zk4", "zk1") + at(10, VARS), "8: zk1 is also in line 5"),
        ("zk:\n  hosts:\n    zk1:\n" + at(6, VARS), "4: Ansible reads vars as one variable"),
        (YAML.replace("vars:", "var:"), "8: Ansible skips var"),
        (YAML.replace("hosts:", "host:"), "4: Ansible skips host"),
        ("zk:\n  host:\n    alpha:\n", "2: Ansible skips host"),
        (YAML + at(6, "zkprov_heap: 1g\n"), "13: Ansible skips zkprov_heap"),
        (HOSTS.replace(ZK3, ZK3[2:]), "7: Ansible skips zk3"),
        (HOSTS.replace(ZK3, "      zk3:\n"), "7: Ansible skips zk3"),
        (HOSTS.replace(ZK3, ZK3[4:]), "7: Ansible reads zk3 as a group"),
        ("zk:\n  hosts:\n    zk1:\n      zk2:\n", "4: Ansible reads zk2 as a variable of zk1"),
        (YAML.replace("  maxClientCnxns", "maxClientCnxns"), "12: the setting maxClientCnxns is outside"),
        (YAML + at(10, "zkprov_heap: 1g\n"), "13: zkprov_heap is inside zkprov_settings"),
        (YAML + at(10, "leaderServes: no\n"), "13: YAML turns the value of leaderServes"),
        (YAML + at(10, "forceSync: no\n"), "13: YAML turns the value of forceSync"),
        (YAML + at(10, "skipACL: yes\n"), "13: YAML turns the value of skipACL"),
        (YAML.replace(": 127.0.0.13", ":127.0.0.13"), "7: ansible_host is not set"),
        (YAML.replace(": 127.0.0.13", "=127.0.0.13"), "7: ansible_host is not set"),
        (HOSTS + at(6, "vars:\n  ansible_user:me\n"), "8: ansible_user is not set"),
    ],
    ids=lambda value: value if "\n" not in value else "",
)
def test_a_slip_in_yaml_is_named_with_its_line(write, text: str, expected: str) -> None:
    assert slips(write, {"hosts.yml": text})[0].startswith(f"hosts.yml:{expected}")


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (INI.replace("zk3", "zk2"), "4: zk2 is also in line 3"),
        ("[zk]\nzk1\nzk1\n", "3: zk1 is also in line 2"),
        (INI + "[dc2]\nzk2 ansible_host=127.0.0.14\n", "8: zk2 has another ansible_host in line 3"),
        (INI.replace("zkprov_id=3", "zkprov_id=3 zkprov_id=4"), "4: zkprov_id is also in line 4"),
        (INI + 'zkprov_settings={"initLimit": 30}\n', "7: zkprov_settings is also in line 6"),
        (INI + "[zk:vars]\nzkprov_settings={}\n", "8: zkprov_settings is also in line 6"),
        (INI + "maxClientCnxns=200\n", "7: the setting maxClientCnxns is outside"),
        (INI + "zk4 ansible_host=127.0.0.14\n", "7: Ansible reads this line as a variable"),
        (INI + "[vars]\nzkprov_heap=1g\n", "8: Ansible reads the line of zkprov_heap as the name of a host"),
        (INI + "zkprov_data_dir=/data  # on the SSD\n", "7: Ansible reads the comment as a part"),
        (INI + "zkprov_client_port=2181 ; usual\n", "7: Ansible reads the comment as a part"),
    ],
    ids=lambda value: value if "\n" not in value else "",
)
def test_a_slip_in_ini_is_named_with_its_line(write, text: str, expected: str) -> None:
    assert slips(write, {"hosts.ini": text})[0].startswith(f"hosts.ini:{expected}")


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        ({"group_vars/zk.yml": SETTINGS + "zkprov_settings: {}\n"}, "group_vars/zk.yml:3: zkprov_settings is also"),
        ({"host_vars/zk2/a.yml": SETTINGS + "initLimit: 30\n"}, "host_vars/zk2/a.yml:3: the setting initLimit"),
        ({"group_vars/all.yml": VARS}, "group_vars/all.yml:1: Ansible reads vars as one variable"),
        (
            {"group_vars/all.yml": "ansible_user: a\n", "group_vars/all.yaml": "ansible_user: b\n"},
            "group_vars/all.yaml: Ansible ignores this file, because it reads group_vars/all.yml instead",
        ),
        (
            {"group_vars/zk/vault.yml": "a: b\n", "group_vars/zk.yml": SETTINGS},
            "group_vars/zk.yml: Ansible ignores this file, because it reads group_vars/zk instead",
        ),
    ],
    ids=range(5),
)
def test_a_slip_in_a_folder_is_named(write, files: dict[str, str], expected: str) -> None:
    assert slips(write, files)[0].startswith(expected)


ORDINARY = {
    "the samples": {"hosts.yml": YAML, "more.ini": INI.replace("[zk:vars]", "[all:vars]")},
    "a host in several groups": {
        "hosts.yml": YAML + at(4, "monitored:\n  hosts:\n    zk1: {zkprov_id: 1}\n    zk2:\n")
    },
    "anchors and merge keys": {
        "hosts.yml": "common: &common {ansible_host: a, zkprov_heap: 1g}\n"
        "zk:\n  x-base: &base\n    zkprov_settings: &settings {tickTime: 1}\n"
        "  hosts:\n    zk1: *common\n    zk2: {<<: [*common, *base], ansible_host: b}\n"
        "  vars:\n    <<: *base\n    zkprov_settings: {<<: *settings, tickTime: 2}\n"
    },
    "tags": {"hosts.yml": YAML + at(8, "zkprov_super_password: !vault |\n  $ANSIBLE_VAULT;1.1\nb: !unsafe c\n")},
    "ranges": {
        "hosts.yml": "zk:\n  hosts:\n    zk[1:3]:\n    zk1: {zkprov_id: 1}\n",
        "more.ini": "[zk]\nzk[1:3]\nzk1 zkprov_id=1\nzk1 zkprov_heap=1g\n",
    },
    "another level": {"hosts.yml": YAML, "group_vars/zk.yml": SETTINGS, "host_vars/zk1.yml": "zkprov_settings: {}\n"},
    "a later file that replaces the settings": {
        "group_vars/zk/00-usual.yml": SETTINGS,
        "group_vars/zk/99-local.yml": "zkprov_settings: {initLimit: 30}\n",
    },
    "a later inventory that replaces the settings": {"a.yml": YAML, "b.yml": "zk:\n  vars:\n" + at(4, SETTINGS)},
    "a hidden file with only a comment": {"group_vars/all.yml": "a: b\n", "group_vars/all.yaml": "# ansible_user: a\n"},
    "a hidden file with the same value": {"group_vars/zk/a.yml": SETTINGS + "a: b\n", "group_vars/zk.yml": SETTINGS},
    "the same value in other spellings": {
        "hosts.ini": INI
        + "zkprov_release=3.9.7\nzkprov_release=\"3.9.7\"\nzkprov_settings={'tickTime':2000}\n"
        + "zkprov_client_port=2181\nzkprov_client_port=2181 # usual\n"
    },
    "the same server twice": {"hosts.yml": HOSTS + ZK3, "more.ini": "[zk]\nzk1 zkprov_id=1\nzk1 zkprov_id=1\n"},
    "a variable that cannot be a setting": {"group_vars/zk.yml": SETTINGS + "dataDir: /data\n"},
    "a variable apart from the settings": {"group_vars/zk.yml": SETTINGS + "\nmaxClientCnxns: 60\n"},
    "a role's list of hosts": {"group_vars/all.yml": "hosts:\n- {name: a, ansible_host: b}\n"},
    "empty notes in a group": {"hosts.yml": YAML + at(6, "comment:\nlabels: {}\nmeta: {owner: }\n")},
    "the same value twice": {"group_vars/zk.yml": "zkprov_heap: 1g\nzkprov_heap: 1g\n"},
    "variables of roles": {
        "group_vars/all.yml": "initLimit: 5\nntp: a\nntp: b\nansible_managed: a\nansible_managed: b\n"
        + SETTINGS
        + "version: 3\nhosts: {a: b}\n",
        "group_vars/zk.yml": "zkprov_settings:\n  maxCnxns: '{{ syncLimit }}'\n  forceSync: 'no'\nsyncLimit: 5\n",
    },
    "notes in a group": {"hosts.yml": YAML + at(6, "description: ours\nmeta: {team: data}\n")},
    "slips of other groups": {
        "hosts.yml": YAML
        + at(4, "web:\n  ansible_user: a\n  hosts:\n    web1: {ansible_host: a}\n    web1: {ansible_host: b}\n")
        + at(4, "vars:\n  ansible_user: b\nmonitored:\n  hosts:\n    zk1:\n    zk1:\n    hosts:\n")
        + at(2, "solr:\n  hosts:\n    solr1: {zkprov_id: 1}\n"),
        "more.ini": INI.replace("[zk:vars]", "[all:vars]") + "[web]\nansible_user=me\nweb1\nweb1\n",
        "group_vars/web.yml": "zkprov_heap: 1g\nzkprov_heap: 2g\n",
    },
    "comments that do no harm": {
        "hosts.ini": INI.replace("id=3", "id=3 # new")
        + "zkprov_client_port=2181 # usual\nzkprov_data_dir='/data' # SSD\nmotd=a # b\n"
        + "zkprov_super_password=a #b\nzkprov_stop_command=sh -c 'a ; b'\n"
    },
    "yes and no where true and false mean the same": {
        "hosts.yml": YAML + at(10, "forceSync: yes\nleaderServes: yes\nskipACL: no\n")
    },
    "a variable of a role that is named like its host": {
        "hosts.yml": "zk:\n  hosts:\n    zookeeper1:\n      zookeeper: {heap: 2g}\n    kafka:\n      kafka: [a, b]\n"
    },
    "a folder host_vars among the files of a group": {"group_vars/zk/host_vars/a.yml": SETTINGS},
    "a playbook and a plugin": {
        "site.yml": "- hosts: zk\n  hosts: web\n",
        "cloud.yml": "plugin: a\nvars: {zkprov_id: 1}",
    },
}


@pytest.mark.parametrize("name", ORDINARY)
def test_an_ordinary_inventory_has_no_slip(write, name: str) -> None:
    assert slips(write, ORDINARY[name]) == []


def test_no_message_has_a_value(write) -> None:
    found = slips(write, {"hosts.yml": HOSTS + at(6, "vars: {zkprov_super_password:hunter2}\n")})
    assert found and "hunter2" not in str(found)


@pytest.mark.programs
@pytest.mark.parametrize(
    "command", ["render zk1 --offline", "restart --yes", "plan configure", "plan add-node zk3", "heal", "bootstrap"]
)
def test_no_change_is_planned(write, command: str) -> None:
    write(SECOND_SETTINGS, "hosts.yml")
    error = CliRunner().invoke(zkprov, ["-i", "hosts.yml", *command.split()]).exception
    assert isinstance(error, BadInput)
    assert str(error) == "hosts.yml:13: zkprov_settings is also in line 10, and Ansible keeps only one"


@pytest.mark.programs
@pytest.mark.parametrize("command", ["status", "check", "pause --reason now", "abort", "resume", "backup create"])
def test_other_commands_continue_with_a_warning(write, monkeypatch: pytest.MonkeyPatch, command: str) -> None:
    def stop(*_: object) -> None:
        raise BadInput("the servers would be asked now")

    monkeypatch.setattr("zkprov.cli.common.surroundings.Surroundings.ensemble", stop)
    write(SECOND_SETTINGS, "hosts.yml")
    ended = CliRunner().invoke(zkprov, ["-i", "hosts.yml", *command.split()])
    assert str(ended.exception) == "the servers would be asked now"
    assert ended.output.count("warning: hosts.yml:13: zkprov_settings is also in line 10") == 1


@pytest.mark.programs
@pytest.mark.parametrize(
    ("text", "expected"),
    [
        (HOSTS + at(8, VARS), "hosts.yml:8: Ansible reads vars as the name of a host"),
        (HOSTS + at(8, "zkprov_heap: 1g\n"), "hosts.yml:8: Ansible reads zkprov_heap as the name of a host"),
        (YAML + "all:\n  vars: {}\n", "hosts.yml:13: all is also in line 1, and Ansible keeps only one"),
    ],
    ids=range(3),
)
def test_a_reading_that_is_plainly_wrong_stops_every_command(write, text: str, expected: str) -> None:
    write(text, "hosts.yml")
    assert str(refused("hosts.yml", "zk")) == expected


@pytest.mark.programs
def test_a_fleet_warns_of_an_ensemble_that_is_lost(write, capsys: pytest.CaptureFixture[str]) -> None:
    write(YAML + at(2, "solr:\n  hosts:\n    solr1: {zkprov_id: 1}\n"), "hosts.yml")
    assert [ensemble.name for ensemble in read_fleet("hosts.yml").ensembles] == ["zk"]
    assert "hosts.yml:13: Ansible skips solr" in capsys.readouterr().err
    assert read_inventory("hosts.yml", "zk", to_plan=True).ensemble == "zk"


def with_variables(**variables: object) -> Listing:
    return Listing({"zk": ZK}, dict.fromkeys(ZK, variables))


def test_a_list_is_a_setting_with_commas() -> None:
    listed = with_variables(zkprov_settings={"4lw.commands.whitelist": ["srvr", "mntr", "ruok"]})
    assert inventory_of(listed, "i.yml", None).hosts[0].settings == {"4lw.commands.whitelist": "srvr,mntr,ruok"}


def test_a_setting_without_a_value_is_named() -> None:
    assert "tickTime: has no value" in str(refused(with_variables(zkprov_settings={"tickTime": None})))


def test_a_copied_code_fence_is_reported_at_its_line(write) -> None:
    (file,) = source_files(write(f"```yaml\n{YAML}```\n", "hosts.yml"))
    assert str(fault_of(file)).endswith("hosts.yml:1: not YAML: found character that cannot start any token")


def test_a_wrong_variable_of_a_group_is_reported_once() -> None:
    with pytest.raises(BadInput) as caught:
        inventory_of(with_variables(zkprov_heap="much"), "i.yml", None)
    assert not isinstance(caught.value, BadInputs)
    assert str(caught.value) == "i.yml: zk1, zk2, zk3: zkprov_heap: not a heap size: 'much'"
