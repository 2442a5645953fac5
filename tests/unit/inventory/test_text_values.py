"""Values that arrive as text mean what the same value means in a clean YAML file."""

from __future__ import annotations

import json
from typing import Any

import pytest
from ansible.module_utils.parsing.convert_bool import BOOLEANS_FALSE, BOOLEANS_TRUE

from tests.support.inventories import own_cache, refused, write
from zkprov.inventory.host_variables import flag_of, host_of
from zkprov.inventory.read import read_inventory
from zkprov.inventory.text_values import truth_of
from zkprov.inventory.variables import FIELDS
from zkprov.model.errors import BadInput

__all__ = ["own_cache", "write"]

CLEAN: dict[str, Any] = {
    "id": 3,
    "address": "10.0.0.1",
    "client_port": 2182,
    "client_host": "10.0.0.1",
    "quorum_port": 2889,
    "election_port": 3889,
    "admin_port": 8081,
    "admin_address": "10.0.0.1",
    "tunnel": False,
    "config_dir": "/srv/conf",
    "config_file": "/etc/kafka/zookeeper.properties",
    "data_dir": "/srv/data",
    "data_log_dir": "/srv/log",
    "log_dir": "/srv/logs",
    "release": "3.9.5",
    "java": "/opt/java",
    "classpath": ["/lib/*", "/a.jar"],
    "jvm_flags": ["-Xmx1g", "-Da=b"],
    "settings": {"tickTime": 1000, "syncEnabled": True},
    "role": "observer",
    "archive": "/srv/zk.tar.gz",
    "archive_sha512": "a" * 128,
    "install_dir": "/srv/zk",
    "unit": "zk-prod",
    "user": "zk",
    "heap": 536870912,
    "posture": "plain",
    "secure_client_port": 2282,
    "sasl_user": "ops",
    "sasl_super": False,
    "client_sasl": True,
    "quorum_sasl": True,
    "quorum_sasl_user": "zk",
    "other_servers": ["/a/zoo.cfg", "/b/zoo.cfg"],
    "backup_dir": "/backups",
    "backup_keep": 7,
    "releases": {"3.9.4": {"archive": "/zk.tar.gz", "sha512": "b" * 128}},
    "foreign_config_manager": "stopped",
    "kept_settings": ["vendor.token", "vendor.pin"],
    "quorum_group": 2,
    "quorum_weight": 0,
    "further_addresses": ["10.1.0.1", "b:2890:3890"],
    "state": "absent",
    "zone": "eu-a",
}
WITH_OTHERS = {  # not valid alone in this plain host; their kinds are those of variables above
    "start_command",
    "stop_command",
    "is_active_command",
    "key_store",
    "trust_store",
    "kerberos_service",
    "super_dn",
    "enforce_auth",
    "sasl_users",
    "container",
    "container_runtime",
    "compose_file",
    "compose_service",
    "compose_project",
    "compose_env_file",
}


def test_every_variable_is_tried() -> None:
    assert {f"zkprov_{name}" for name in (*CLEAN, *WITH_OTHERS)} == set(FIELDS)


@pytest.mark.parametrize("around", ["{}", " {} ", "{}\n", '"{}"', "'{}'"])
def test_text_means_what_yaml_means(around: str) -> None:
    clean = host_of("zk1", {f"zkprov_{name}": value for name, value in CLEAN.items()}, "i.ini")

    def as_text(name: str, value: Any) -> str:
        text = json.dumps(value) if isinstance(value, list | dict | bool) else str(value)
        return text if isinstance(value, list | dict) and around[0] in "'\"" else around.format(text)

    given = {f"zkprov_{name}": as_text(name, value) for name, value in CLEAN.items()}
    assert host_of("zk1", given, "i.ini") == clean


def test_booleans_are_read_as_ansible_reads_them() -> None:
    for words, truth in ((BOOLEANS_TRUE, True), (BOOLEANS_FALSE, False)):
        for word in words:
            if not isinstance(word, float):
                assert truth_of(word) is truth
                assert truth_of(f" {str(word).title()} ") is truth


@pytest.mark.parametrize("value", ["", "maybe", 2, None, [], 0.5])
def test_other_values_are_refused_as_booleans(value: object) -> None:
    with pytest.raises(ValueError, match="neither true nor false"):
        truth_of(value)


@pytest.mark.programs
def test_values_of_an_ini_file_are_converted(write) -> None:
    path = write("""
        [zk]
        zk1 zkprov_tunnel=False zkprov_client_port="2182"
        zk2 zkprov_tunnel=no
        [zk:vars]
        zkprov_lab=true
        zkprov_other_servers=[/a/zoo.cfg, /b/zoo.cfg]
    """)
    inventory = read_inventory(path)
    assert inventory.lab
    assert [h.tunnel for h in inventory.hosts] == [False, False]
    assert inventory.hosts[0].client_port == 2182
    assert inventory.hosts[0].other_servers == ("/a/zoo.cfg", "/b/zoo.cfg")


@pytest.mark.parametrize("variable", ["id", "data_dir", "release", "heap", "role", "tunnel", "settings", "posture"])
def test_an_empty_value_is_named(variable: str) -> None:
    with pytest.raises(BadInput) as wrong:
        host_of("zk1", {f"zkprov_{variable}": " "}, "i.ini")
    assert str(wrong.value) == f"i.ini: zk1: zkprov_{variable}: is empty"


@pytest.mark.programs
def test_an_invalid_flag_of_the_group_is_named(write) -> None:
    assert flag_of({}, "zkprov_lab", "i.ini: zk1") is False
    problem = refused(write("[zk]\nzk1 zkprov_lab=perhaps\n"))
    assert "zk1: zkprov_lab: neither true nor false: 'perhaps'" in str(problem)
