"""The files of other teams do not block an ensemble, and its own files are not skipped silently."""

from __future__ import annotations

import os
from pathlib import Path

import pytest
from ansible.parsing.vault import VaultLib, VaultSecret

from tests.support.inventories import calls, own_cache, refused, write
from zkprov.inventory import ansible
from zkprov.inventory.ansible import Listing, listing
from zkprov.inventory.ansible_messages import failure, skipped_findings
from zkprov.inventory.cache import CacheEntry
from zkprov.inventory.file_faults import check_sizes, fault_of, ignored_variables, slips_in
from zkprov.inventory.findings import FileFault, concerning
from zkprov.inventory.fleet import fleet_of
from zkprov.inventory.read import inventory_of, read_inventory
from zkprov.inventory.source_files import source_files
from zkprov.model.errors import BadInput

__all__ = ["calls", "own_cache", "write"]

INI = "[zk]\nzk1 zkprov_id=1\n"
YAML = "all:\n  children:\n    zk:\n      hosts:\n        zk1:\n          zkprov_id: 1\n"
CERTIFICATE = "-----BEGIN CERTIFICATE-----\nMIIB\n-----END CERTIFICATE-----\n"
GROUPS = {"all": ("zk1", "web1"), "zk": ("zk1",), "dc1": ("zk1",), "web": ("web1",)}


def with_findings(findings: list[FileFault]) -> Listing:
    return Listing(GROUPS, {"zk1": {"zkprov_id": 1}}, {"zk": ("dc1",)}, findings=tuple(findings))


def is_refused(findings: list[FileFault]) -> bool:
    try:
        inventory_of(with_findings(findings), "inv", "zk")
    except BadInput:
        return True
    return False


def skipping(name: str) -> str:
    return f"[WARNING]: Unable to parse {Path(name).absolute()} as an inventory source\n"


@pytest.mark.programs
def test_stray_files_cause_one_warning(write, calls, capsys: pytest.CaptureFixture[str]) -> None:
    write(INI, "shared/hosts.ini")
    write("The zk group is ours. Set zkprov_heap=1g in it.\n", "shared/README")
    write(CERTIFICATE, "shared/files/ca.pem")
    write("", "shared/staging.yml")
    write("plugin: no.such.cloud\n", "shared/web.cloud.yml")
    os.chmod(write("#!/bin/sh\nexit 1\n", "shared/web.sh"), 0o755)
    assert [host.name for host in read_inventory("shared", "zk").hosts] == ["zk1"]
    assert capsys.readouterr().err == "warning: Ansible cannot read shared/web.cloud.yml and 1 more; skipped\n"


@pytest.mark.parametrize(
    ("name", "text", "result"),
    [
        ("more.ini", "[other]\nzk2 zkprov_id=2 x\n", "refused"),
        ("more", "[zk]\nzk2 x\n", "refused"),
        ("more.yml", "dc1:\n  hosts: [\n", "refused"),
        ("zk.cloud.yml", "plugin: cloud\n", "refused"),
        ("web.yml", "# not zk: no zkprov_id\nweb:\n  hosts: [\n", "warning"),
        ("zk.service", "[Unit]\nDescription=the zk server\n", "warning"),
        ("site.yml", "- hosts: zk\n  vars: {zkprov_heap: 1g}\n", "silent"),
        ("zoo.cfg.j2", "clientPort={{ zkprov_client_port }}\n", "silent"),
    ],
)
def test_a_skipped_file_blocks_only_the_ensembles_that_it_may_concern(write, name: str, text: str, result: str) -> None:
    write(text, f"inv/{name}")
    findings = skipped_findings(skipping(f"inv/{name}"), source_files("inv"), "inv", GROUPS)
    assert (bool(findings), is_refused(findings)) == (result != "silent", result == "refused")
    assert all("inventory_ignore_patterns" in finding.remedy for finding in findings)


def test_a_skipped_source_that_is_named_is_refused(write) -> None:
    write(CERTIFICATE, "ca.pem")
    with pytest.raises(BadInput, match=r"ca\.pem"):
        skipped_findings(skipping("ca.pem"), source_files("ca.pem"), "ca.pem", GROUPS)


def test_a_skipped_file_is_named_if_the_ensemble_is_missing() -> None:
    found = with_findings([FileFault("broken", "cloud.yml", "", skipped="cloud.yml")])
    assert str(refused(found, "kafka")) == "cloud.yml: broken"
    assert "several groups" in str(refused(found))


def test_a_fleet_does_not_lose_an_ensemble() -> None:
    with pytest.raises(BadInput, match=r"solr\.yml"):
        fleet_of(with_findings([FileFault("broken", "solr.yml", "", is_ours=True, skipped="solr.yml")]), "inv")


def test_a_skipped_file_does_not_hide_another_error(write) -> None:
    write(CERTIFICATE, "inv/ca.pem")
    said = skipping("inv/ca.pem") + "[ERROR]: Attempting to decrypt but no vault secrets found."
    assert "no vault secrets" in str(failure(said, source_files("inv"), "inv"))


@pytest.mark.parametrize(("text", "is_renamed"), [(CERTIFICATE, False), ("---\na: b\n", False), (YAML, True)])
def test_renaming_is_suggested_only_for_an_inventory(write, text: str, is_renamed: bool) -> None:
    (file,) = source_files(write(text, "file.pem"))
    fault = fault_of(file)
    assert (fault is not None and fault.remedy.startswith("mv ")) == is_renamed


@pytest.mark.parametrize(
    ("name", "text", "is_blocking"),
    [
        ("hosts.ini", "[zk]\nzk1 rack=a~zkprov_id=1\n", True),
        ("hosts.ini", "[zk]\nzk[1:3] rack=a~ansible_user=me\n", True),
        ("hosts.ini", "[zk]\nzk1 a='b~c' # was~zkprov_id=1\n", False),
        ("hosts.ini", "[web]\nweb1 rack=a~ansible_user=me\n", False),
        ("hosts.yml", YAML.replace(": 1", ":~1"), True),
        ("hosts.yml", YAML + "      ~~zk2:\n", True),
        ("hosts.yml", YAML + "~~~~~~~~zk2:\n", True),
        ("hosts.yml", YAML + "          motd: Note:~see the wiki\n", False),
        ("hosts.yml", YAML + "    web:\n      hosts:\n        web1:\n          ansible_user:~me\n", False),
        ("hosts.yml", "zk:\n  children:\n    dc1:~\n", True),
        ("hosts.yml", "dc1:\n  hosts:~zk1\n", True),
        ("hosts.yml", "web:\n  hosts:\n    zk1~: {ansible_user: me}\n", True),
        ("hosts.yml", "web:\ndc1~:\n  vars: {ansible_user: me}\n", True),
        ("group_vars/zk.yml", "zkprov_settings:\n~~tickTime: 1\n", True),
        ("group_vars/zk.yml", "zkprov_heap: 1g\nmotd: Note:~see\nlist:\n  -~a\n", False),
        ("group_vars/web.yml", "~ansible_user: me\n", False),
        ("group_vars/dc1.YML", "ansible_user: me\n", True),
        ("host_vars/zk1/a.YML", "ansible_user: me\n", True),
        ("group_vars/web.YML", "ansible_user: me\n", False),
        ("group_vars/all.yml", "a: &a [" + "{b: c, d: e}," * 2100 + "]\nf: *a\n", False),
    ],
    ids=range(20),
)
def test_a_misread_file_blocks_only_its_own_ensemble(write, name: str, text: str, is_blocking: bool) -> None:
    write(text.replace("~", "\u00a0"), f"inv/{name}")
    files = source_files("inv")
    check_sizes(files)
    findings = [*slips_in(files), *ignored_variables(files, "")]
    assert any(concerning(findings, "zk", GROUPS, {"zk": ("dc1",)})) == is_blocking


@pytest.mark.parametrize("name", ["group_vars/dump.tar.gz", "group_vars/unused.json", "files/zk.tar.gz"])
def test_a_large_file_is_not_read(write, name: str) -> None:
    write(INI, "inv/hosts.ini")
    os.truncate(write("text" * 1000, f"inv/{name}"), 17_000_000)
    assert [file.content for file in source_files("inv") if file.content] == [INI.encode()]


def test_a_file_that_ansible_is_told_to_ignore_is_not_read(write, monkeypatch: pytest.MonkeyPatch) -> None:
    for name in ("hosts.txt", "old/hosts.ini", "a.gz"):
        write(INI, f"inv/{name}")
    write("[defaults]\ninventory_ignore_patterns = ^old$, other\n", "ansible.cfg")
    monkeypatch.setenv("ANSIBLE_INVENTORY_IGNORE", ".gz")
    assert [file.path.name for file in source_files("inv") if file.content] == ["hosts.txt"]


def test_an_unreadable_subfolder_is_left_to_ansible(write, monkeypatch: pytest.MonkeyPatch) -> None:
    write(INI, "inv/hosts.ini")
    write("a: b", "inv/group_vars/db/a.yml")
    iterdir = Path.iterdir

    def entries(folder: Path) -> object:
        if folder.name == "db":
            raise PermissionError  # a mode would not stop root
        return iterdir(folder)

    monkeypatch.setattr(Path, "iterdir", entries)
    assert [file.path.name for file in source_files("inv")] == ["hosts.ini", "db"]


def test_the_key_of_the_cache_covers_links_and_the_current_folder(write) -> None:
    def key() -> str:
        return CacheEntry(["inv"], source_files("inv/hosts.ini"), "").name

    write(INI, "inv/hosts.ini")
    write("zkprov_heap: 1g", "inv/host_vars/zk1/a.yml")
    keys = [key()]
    Path("inv/host_vars/zk2").symlink_to("zk1")
    keys.append(key())
    write("zkprov_heap: 2g", "group_vars/zk.yml")
    assert len({*keys, key()}) == 3


def test_a_process_remembers_a_vaulted_inventory_until_it_changes(write, monkeypatch: pytest.MonkeyPatch) -> None:
    asked = []
    monkeypatch.setattr(ansible, "_ask", lambda path, *_: asked.append(path) or (b"{}", []))
    monkeypatch.setattr(ansible, "_FRESH_S", float("inf"))
    write(VaultLib().encrypt("a: b", VaultSecret(b"key")).decode(), "group_vars/all.yml")
    path = write(INI)
    assert listing(path) is listing(path) and len(asked) == 1
    listing(write(INI + "zk2\n"))
    assert len(asked) == 2

    monkeypatch.setattr(ansible, "_FRESH_S", 0)
    assert listing(path) is listing(path, as_last_read=True) and len(asked) == 3


@pytest.mark.programs
def test_a_connection_plugin_of_the_team_is_accepted(write) -> None:
    write("from ansible.plugins.connection.local import Connection\n", "connection_plugins/teleport.py")
    found = Listing({"zk": ("zk1",)}, {"zk1": {"ansible_connection": "teleport"}})
    assert inventory_of(found, "hosts.ini", None).hosts[0].connection == "teleport"


@pytest.mark.parametrize(("name", "digest"), [("ansible.builtin.local", "d8e75033"), ("mitogen_local", "c0f4e3c8")])
def test_other_names_of_local_keep_the_digest_of_saved_plans(name: str, digest: str) -> None:
    variables = {"ansible_host": "127.0.0.1", "zkprov_client_port": 1, "ansible_connection": name}
    assert inventory_of(Listing({"zk": ("zk1",)}, {"zk1": variables}), "hosts", None).digest.startswith(digest)
