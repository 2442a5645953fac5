"""What zkprov sends to a host with a container: only mounted paths, and zoo.cfg with the container's paths."""

from __future__ import annotations

import base64
from collections.abc import Mapping
from typing import Any
from unittest.mock import Mock

import pytest

from zkprov.hosts import backups
from zkprov.hosts.container.host import ContainerHost
from zkprov.hosts.container.transport import ContainerTransport
from zkprov.hosts.transport import FenceHolder
from zkprov.model.container.spec import ContainerSpec, Mount
from zkprov.model.errors import NotHealthyError
from zkprov.model.inventory.hosts import InventoryHost

HOLDER = FenceHolder("run", 1)
# the host's /data is not the container's
DATA = (Mount("/data", "/ssd"), Mount("/datalog", "/data"))
ALL = (Mount("/conf", "/srv/conf"), *DATA)
IN_CONTAINER = "dataDir=/data\ndataLogDir=/datalog\ndynamicConfigFile=/conf/zoo.cfg.dynamic\n"
ON_HOST = "dataDir=/ssd\ndataLogDir=/data\ndynamicConfigFile=/srv/conf/zoo.cfg.dynamic\n"


class Programs:
    """Records the arguments of each act."""

    def __init__(self) -> None:
        self.acts: dict[str, Mapping[str, Any]] = {}

    def run(self, host: InventoryHost, program: str, arguments: Mapping[str, Any], **_: Any) -> Any:
        self.acts[arguments["act"]] = arguments
        answers = {"at_rest": True, "read_zoo_cfg": "dataDir=/data\n", "mounts": [["/conf", "/srv/conf"]]}
        answers |= {"set_aside": [], "has_data": False, "copy": {"size": 1}}
        return {"ok": answers.get(arguments["act"])}


def host_with(mounts: tuple[Mount, ...] | None) -> tuple[ContainerHost, Programs]:
    """`mounts`: None if the definition cannot be read."""

    def read_definition() -> ContainerSpec:
        if mounts is None:
            raise NotHealthyError("compose.yml does not exist")
        return ContainerSpec("zk", mounts=mounts, user="1001")

    folders = {"config_dir": "/srv/conf", "data_dir": "/ssd", "data_log_dir": "/data"}
    listed = InventoryHost("zk1", "zk1", container_name="zk", compose_files=("/srv/compose.yml",), **folders)
    programs = Programs()
    return ContainerHost(listed, programs, Mock(playbooks=None), read_definition), programs


def test_a_new_server_gets_no_files_for_java() -> None:
    host, programs = host_with(ALL)
    host.new_server.configure({"zoo.cfg": ON_HOST, "myid": "4\n", "jvm_flags": "", "logback.xml": ""}, HOLDER)
    sent = programs.acts["configure"]
    files = {path: base64.b64decode(content).decode() for path, content in sent["files"].items()}
    assert files == {"/srv/conf/zoo.cfg": IN_CONTAINER, "/ssd/myid": "4\n"}
    assert (sent["container_user"], sent["unit"]) == ("1001", "")


@pytest.mark.parametrize("text", [ON_HOST, IN_CONTAINER])
def test_paths_are_translated_once(text: str) -> None:
    host, programs = host_with(ALL)
    host.files.replace({"zoo.cfg": text}, HOLDER)
    assert programs.acts["lay_files"]["files"] == {"/srv/conf/zoo.cfg": IN_CONTAINER}


def test_nothing_is_written_outside_the_mounts() -> None:
    host, programs = host_with(DATA)
    for act in (host.new_server.configure, host.files.check_replaceable):
        with pytest.raises(NotHealthyError, match=r"does not mount /srv/conf/zoo\.cfg"):
            act({"zoo.cfg": ON_HOST}, HOLDER)
    assert not programs.acts


@pytest.mark.parametrize(
    ("mounts", "moved"),
    [(ALL, ["/srv/conf", "/ssd", "/data"]), (DATA, ["/ssd", "/data"]), (None, ["/srv/conf", "/ssd", "/data"])],
)
def test_only_the_folders_of_the_server_are_moved_aside(mounts: tuple[Mount, ...] | None, moved: list[str]) -> None:
    host, programs = host_with(mounts)
    host.data.set_aside("retired")
    assert programs.acts["set_aside"]["folders"] == moved


def test_an_edit_translates_only_the_new_lines() -> None:
    host, programs = host_with(ALL)
    host.files.edit_zoo_cfg({"dynamicConfigFile": "/srv/conf/zoo.cfg.dynamic.1"}, HOLDER)
    assert programs.acts["edit_zoo_cfg"]["text"] == "dataDir=/data\ndynamicConfigFile=/conf/zoo.cfg.dynamic.1\n"


@pytest.mark.parametrize(("mounts", "has_config"), [(ALL, True), (DATA, False)])
def test_a_backup_has_only_a_mounted_configuration(mounts: tuple[Mount, ...], has_config: bool) -> None:
    host, programs = host_with(mounts)
    backups.copy(host, "first", "run", data=False)
    assert programs.acts["copy"]["has_config"] is has_config


def test_the_compose_file_is_not_moved_aside() -> None:
    host, _ = host_with(ALL)
    assert isinstance(host.transport, ContainerTransport)
    with pytest.raises(NotHealthyError, match=r"contains /srv/compose\.yml"):
        host.transport.check_movable(["/srv"])
