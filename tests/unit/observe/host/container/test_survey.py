"""The disk and the next container of a server, from answers that were recorded on hosts with Docker Compose 1.29 and podman 4.3."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path
from typing import Any, cast

import pytest
from msgspec.structs import replace

from zkprov.connect.ssh.connections import Connections
from zkprov.model.errors import NotHealthyError
from zkprov.model.host.disk_facts import Disk, Recreation
from zkprov.model.host.start_facts import UNCHANGED, StartPart
from zkprov.model.inventory.container import Runtime
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import FactOutcome
from zkprov.observe.host.container.reader import ContainerReader, KnownContainers
from zkprov.observe.host.programs import SshRunner
from zkprov.operations.restart.recreation import definition_digest

Document = dict[str, Any]
VOLUMES = "/var/lib/docker/volumes"
IMAGE = "localhost/zookeeper:3.8.6"
MOUNTED = InventoryHost(
    "zk1",
    "10.0.0.1",
    config_dir="/srv/zk/conf",
    data_dir="/srv/zk/data",
    data_log_dir="/srv/zk/datalog",
    container_name="zookeeper",
)
BY_COMPOSE = replace(MOUNTED, compose_files=("/srv/zk/compose.yml",), compose_service="zookeeper")
UNMOUNTED = InventoryHost(
    "zk1",
    "10.0.0.1",
    data_dir=f"{VOLUMES}/odd_data/_data",
    data_log_dir=f"{VOLUMES}/a8e20b32e8ec7fa5185cb3d44ce9108d4fa2600366ee993eef23ea6340c93c5a/_data",
    container_name="odd_zoo_1",
    compose_files=("/srv/odd/docker-compose.yml",),
    compose_service="zoo",
)
BY_UNIT = InventoryHost("zk2", "10.0.0.2", container_name="odd", unit="odd")
HOSTS = {
    "compose_mounted": BY_COMPOSE,
    "compose_empty": BY_COMPOSE,
    "compose_unmounted": UNMOUNTED,
    "compose_stopped": UNMOUNTED,
    "podman_run": replace(MOUNTED, container_runtime=Runtime.PODMAN, unit="zk"),
    "podman_start": replace(BY_UNIT, data_dir="/srv/odd/data", data_log_dir="/srv/odd/log"),
    "confluent_run": replace(BY_UNIT, data_dir=f"{VOLUMES}/zkdata/_data", data_log_dir=f"{VOLUMES}/zklog/_data"),
}


class RecordedHost:
    """Answers as a host did. It follows zkprov's questions as far as an edited definition needs that."""

    def __init__(self, name: str) -> None:
        self.host = HOSTS[name]
        self.document: Document = json.loads((Path(__file__).parent / "recorded" / f"{name}.json").read_text())
        self.container: Document = self.document["container"]
        self.asked: list[Document] = []
        self.known: KnownContainers = {}

    def run(self, _host: InventoryHost, _program: str, arguments: Document, **_: object) -> Document:
        asked = arguments["asked"]
        self.asked.append(asked)
        container = dict(self.container)
        container["mounts"] = asked["mounts"] or container["mounts"]
        container["images"] = {asked["image"]: None} | container["images"]
        container["volumes"] = dict.fromkeys(asked["volumes"], "") | container["volumes"]
        container["absent"] = [
            *container["absent"],
            *(path for path in asked["files"] if path not in container["texts"]),
        ]
        if not asked["last_start"]:
            container["last_start"] = None
        if asked["stamp"] and asked["stamp"] == container["definition"].get("ok", {}).get("stamp"):
            container["definition"] = {"ok": {"stamp": asked["stamp"]}}
        return {"ok": self.document | {"container": container}}

    def edit(self, old: str, new: str) -> RecordedHost:
        written = self.container["definition"]["ok"]
        assert old in written["text"]
        written["text"] = written["text"].replace(old, new)
        written["stamp"] += "e"
        return self

    @property
    def reader(self) -> ContainerReader:
        return ContainerReader(self.host, SshRunner(cast(Connections, self)), self.known)

    @property
    def disk(self) -> Disk:
        fact = self.reader.disk()
        assert fact.value is not None, fact
        return fact.value

    @property
    def recreation(self) -> Recreation:
        recreation = self.disk.recreation
        assert recreation is not None
        return recreation


@pytest.mark.parametrize(
    ("name", "keeps_config", "is_on_restart"),
    [
        ("compose_mounted", True, False),
        ("compose_unmounted", False, False),
        ("compose_stopped", False, False),
        ("podman_run", True, True),
        ("podman_start", False, False),
        ("confluent_run", False, True),
    ],
)
def test_an_unchanged_definition_raises_no_alarm(name: str, keeps_config: bool, is_on_restart: bool) -> None:
    host = RecordedHost(name)
    disk, recreation = host.disk, host.recreation
    assert (disk.problems, disk.start_problems, disk.has_data) == ((), (), True)
    assert disk.active is (name != "compose_stopped")
    assert disk.settings["dataDir"] == recreation.settings["dataDir"] == host.host.data_dir
    assert disk.start_config is not None
    assert recreation.config is not None
    assert recreation.config.members == disk.start_config.members
    assert (recreation.my_id, recreation.keeps_data, recreation.is_outdated) == (disk.my_id, True, False)
    assert (recreation.keeps_config, recreation.is_on_restart) == (keeps_config, is_on_restart)
    assert recreation.rewrites_config is (name == "confluent_run")


def test_other_members_in_the_compose_file_are_those_of_a_new_container() -> None:
    recreation = RecordedHost("compose_unmounted").edit("server.3=", "server.7=").recreation
    assert recreation.config is not None
    assert recreation.config.members.ids == {1, 2, 7}
    assert (recreation.is_outdated, recreation.is_on_restart) == (True, True)


def test_the_revision_changes_with_the_definition_and_not_with_the_container() -> None:
    host = RecordedHost("compose_mounted")
    revision = host.recreation.revision
    host.container["present"]["Image"] = "sha256:former"
    assert (host.recreation.is_outdated, host.recreation.revision) == (True, revision)
    assert host.edit("server.3=", "server.7=").recreation.revision != revision


def test_a_mounted_zoo_cfg_counts_more_than_the_variable() -> None:
    recreation = RecordedHost("compose_mounted").edit("server.3=", "server.7=").recreation
    assert recreation.config is not None
    assert recreation.config.members.ids == {1, 2, 3}
    assert recreation.config.source == "/srv/zk/conf/zoo.cfg.dynamic.100000000"


@pytest.mark.parametrize("volume", ["renamed:/data:rw", "/srv/elsewhere:/data:rw", "data:/data:ro"])
def test_another_volume_loses_the_data(volume: str) -> None:
    assert not RecordedHost("compose_unmounted").edit("data:/data:rw", volume).recreation.keeps_data


def test_a_new_mount_keeps_no_reconfig_of_the_present_container() -> None:
    host = RecordedHost("compose_unmounted").edit("- data:/data:rw", "- data:/data:rw\n    - /srv/conf:/conf:rw")
    assert "mounts /srv/conf/zoo.cfg, but the inventory says /etc/zookeeper/zoo.cfg" in host.disk.problems[0]
    host.host = replace(host.host, config_dir="/srv/conf")
    assert host.disk.problems == ()
    assert (host.recreation.keeps_config, host.recreation.to_keep_config) == (False, ())
    # a run that replaces the container must not take that for an edit
    replaced = replace(host.recreation, keeps_config=True, has_new_config_mount=False)
    assert definition_digest(host.recreation) == definition_digest(replaced)


def test_anonymous_volumes_do_not_survive_run() -> None:
    host = RecordedHost("podman_run")
    words = host.container["definition"]["ok"]["words"]
    at = words.index("/srv/zk/datalog:/datalog")
    del words[at - 1 : at + 1]
    assert not host.recreation.keeps_data


def test_a_removed_container_has_the_configuration_of_the_next_one() -> None:
    host = RecordedHost("confluent_run")
    host.container |= {"present": None, "is_running": False}
    host.document |= {"servers": [], "unit": None}
    host.document["paths"] |= {"/etc/kafka": {"errno": 2}, "/etc/kafka/zookeeper.properties": {"errno": 2}}
    disk = host.disk
    assert (disk.active, disk.problems) == (False, ())
    assert disk.start_config is not None
    assert disk.start_config.members.ids == {1, 2, 3}


@pytest.mark.parametrize(
    ("mistake", "why"),
    [
        (lambda host: host.edit(IMAGE, "zookeeper:3.9.5"), "run there: docker pull zookeeper:3.9.5"),
        (lambda host: host.edit("  zoo:", "  keeper:"), "has no service zoo (it has keeper)"),
        (lambda host: host.edit("    ports:", "    container_name: zk\n    ports:"), "correct zkprov_container"),
        (lambda host: host.edit("    ports:", "    volumes_from: [a]\n    ports:"), "volumes_from"),
        (lambda host: host.edit("    ports:", "    hostname: [pla$c4n4ry]\n    ports:"), "does not understand"),
        (lambda host: host.edit("services:", "services: {"), "not YAML"),
        (lambda host: host.container.update(definition={"text": "Compose failed", "remedy": "ask"}), "failed; ask"),
    ],
)
def test_an_unknown_definition_is_never_safe(mistake: Callable[[RecordedHost], object], why: str) -> None:
    host = RecordedHost("compose_unmounted")
    mistake(host)
    assert (host.recreation.config, host.recreation.is_on_restart) == (None, True)
    assert why in host.recreation.why_unknown
    assert "c4n4ry" not in repr(host.disk)


def test_an_unknown_definition_stops_a_restart() -> None:
    host = RecordedHost("compose_unmounted").edit("  zoo:", "  keeper:")
    start = host.reader.next_start(UNCHANGED).value
    assert start is not None
    assert [obstacle.part for obstacle in start.obstacles] == [StartPart.DEFINITION]
    with pytest.raises(NotHealthyError, match="has no service zoo"):
        host.reader.definition()


def test_compose_in_the_foreground_of_a_unit_stops_a_restart() -> None:
    host = RecordedHost("compose_mounted")
    host.container["attached_unit"] = "zk.service"
    start = host.reader.next_start(UNCHANGED).value
    assert start is not None
    assert "zk.service runs Compose in the foreground" in start.obstacles[0].text


def test_what_would_start_it_again_stops_a_removal_even_without_a_definition() -> None:
    host = RecordedHost("compose_mounted")
    assert host.recreation.removal_obstacles == ()
    host = RecordedHost("compose_mounted")
    host.container |= {"attached_unit": "zk.service", "required_by": ["kafka"], "definition": {"text": "it is missing"}}
    attached, required = host.recreation.removal_obstacles
    assert "zk.service runs Compose in the foreground" in attached.what
    assert "required by kafka" in required.what


@pytest.mark.parametrize(
    ("name", "folder", "is_in_the_way"),
    [
        ("compose_mounted", "/srv/zk/conf", True),
        ("compose_mounted", "/srv/zk/data/deploy", True),
        ("compose_mounted", "/srv/zk/configs", False),
        ("compose_unmounted", "/etc/zookeeper", False),
    ],
)
def test_a_compose_file_in_a_folder_of_the_server_stops_a_removal(name: str, folder: str, is_in_the_way: bool) -> None:
    host = RecordedHost(name)
    host.host = replace(host.host, compose_files=(f"{folder}/compose.yml",))
    assert bool(host.recreation.removal_obstacles) is is_in_the_way


@pytest.mark.parametrize("is_outdated", [True, False])
def test_a_container_that_cannot_be_replaced_stops_only_its_replacement(is_outdated: bool) -> None:
    host = RecordedHost("compose_mounted")
    host.container["required_by"] = ["kafka"]
    host.container["definition"]["ok"] |= {"replaces_others": "Compose is too old", "is_edited": is_outdated}
    start = host.reader.next_start(UNCHANGED).value
    assert start is not None
    assert len(start.obstacles) == (2 if is_outdated else 0)


def test_a_start_that_pulls_may_get_another_image() -> None:
    host = RecordedHost("podman_run")
    host.container["definition"]["ok"]["words"].insert(0, "--pull=newer")
    start = host.reader.next_start(UNCHANGED).value
    assert start is not None
    assert start.unknown == ("each start pulls the image, which may then be another one",)


def test_an_empty_host_has_no_disk_but_a_next_container() -> None:
    host = RecordedHost("compose_empty")
    assert host.reader.disk().outcome is FactOutcome.ABSENT
    start = host.reader.next_start(UNCHANGED).value
    assert start is not None
    assert start.recreation is not None
    assert (start.recreation.keeps_config, start.recreation.zoo_cfg) == (True, "/srv/zk/conf/zoo.cfg")


def test_a_later_survey_needs_one_question_and_no_compose() -> None:
    host = RecordedHost("compose_unmounted")
    first = host.disk
    host.asked.clear()
    assert host.disk == first
    assert [asked["stamp"] for asked in host.asked] == [host.container["definition"]["ok"]["stamp"]]


def test_a_runtime_that_does_not_answer_leaves_the_disk_unknown(monkeypatch: pytest.MonkeyPatch) -> None:
    host = RecordedHost("compose_mounted")
    monkeypatch.setattr(host, "run", lambda *_, **__: {"problem": "unhealthy", "text": "docker ps: no daemon"})
    fact = host.reader.disk()
    assert (fact.value, fact.outcome) == (None, FactOutcome.JUNK)
    assert "no daemon" in fact.detail


def with_files(host: RecordedHost, kind: str, entry: str, declared: str) -> RecordedHost:
    """`kind`: `configs` or `secrets`."""
    host.edit("    ports:", f"    {kind}: [{entry}]\n    ports:")
    return host.edit("services:", f"{kind}: {{jaas: {declared}}}\nservices:")


@pytest.mark.parametrize(
    ("kind", "entry", "target"),
    [
        ("secrets", "jaas", "/run/secrets/jaas"),
        ("secrets", "{source: jaas, target: login}", "/run/secrets/login"),
        ("secrets", "{source: jaas, target: /etc/login}", "/etc/login"),
        ("configs", "jaas", "/jaas"),
    ],
)
def test_a_file_is_outdated_only_until_the_container_has_it(kind: str, entry: str, target: str) -> None:
    host = with_files(RecordedHost("compose_unmounted"), kind, entry, "{file: ./jaas.conf}")
    assert host.recreation.is_outdated
    host.container["present"]["Mounts"].append({"Destination": target, "Source": "/srv/odd/jaas.conf", "RW": False})
    assert not host.recreation.is_outdated


@pytest.mark.parametrize("kind", ["secrets", "configs"])
@pytest.mark.parametrize(("target", "is_known"), [("/etc/login", True), ("/conf/zoo.cfg", False)])
def test_a_copied_file_matters_only_if_it_has_the_members(kind: str, target: str, is_known: bool) -> None:
    entry = f"{{source: jaas, target: {target}}}"
    host = with_files(RecordedHost("compose_unmounted"), kind, entry, "{environment: JAAS}")
    assert not host.recreation.is_outdated
    assert (host.recreation.config is not None) is is_known


STATIC = "dataDir=/data\ndataLogDir=/datalog\nserver.1=a:2888:3888\nserver.2=b:2888:3888\nserver.3=c:2888:3888\n"


def with_unknown_script(command: str = "/opt/start", **last_start: str) -> RecordedHost:
    host = RecordedHost("compose_unmounted").edit("    ports:", f"    entrypoint: {command}\n    ports:")
    host.container["present"]["Config"] |= {"Entrypoint": command.split(), "Cmd": None}
    host.container["last_start"] = {"zoo_cfg": "/conf/zoo.cfg", "text": STATIC} | last_start
    return host


def test_an_unchanged_container_with_an_unknown_script_starts_as_it_did() -> None:
    host = with_unknown_script()
    recreation = host.recreation
    assert recreation.config is not None
    assert (recreation.config.members.ids, recreation.my_id) == ({1, 2, 3}, host.disk.my_id)
    assert (recreation.keeps_data, recreation.keeps_config, recreation.is_outdated) == (True, False, False)


def test_data_in_no_mount_is_lost_also_with_an_unknown_script() -> None:
    assert not with_unknown_script(text=STATIC.replace("/datalog", "/tmp")).recreation.keeps_data


@pytest.mark.parametrize(
    ("make", "why"),
    [
        (lambda: with_unknown_script().edit("server.3=", "server.7="), "does not know"),
        (lambda: with_unknown_script().edit("    ports:", "    hostname: other\n    ports:"), "does not know"),
        (lambda: with_unknown_script(text="dataDir=/data\ndynamicConfigFile=/conf/d\n"), "may forget a reconfig"),
        (lambda: with_unknown_script(why_different="/srv/template has changed"), "/srv/template has changed"),
        (lambda: with_unknown_script("/opt/start nslookup"), "uses nslookup"),
    ],
)
def test_the_last_start_is_no_evidence_after_a_change(make: Callable[[], RecordedHost], why: str) -> None:
    recreation = make().recreation
    assert recreation.config is None
    assert why in recreation.why_unknown


def test_a_missing_image_is_needed_if_its_volume_may_hide_a_mount() -> None:
    host = RecordedHost("confluent_run")
    words = host.container["definition"]["ok"]["words"]
    words[:] = [word.replace(":/var/lib/zookeeper/data", ":/var/lib/zookeeper") for word in words]
    host.container["images"] = {}
    assert "the host does not have the image" in host.recreation.why_unknown


@pytest.mark.parametrize(("written", "moves"), [("2181", True), ("2191:2181", True), ("2181:2181", False)])
def test_a_client_port_that_would_move_stops_a_restart(written: str, moves: bool) -> None:
    host = RecordedHost("compose_mounted").edit("published: 2181\n      target: 2181", written)
    host.container["present"]["HostConfig"]["PortBindings"] = {"2181/tcp": [{"HostPort": ""}]}
    host.container["present"]["NetworkSettings"] = {"Ports": {"2181/tcp": [{"HostPort": "2181"}], "8080/tcp": None}}
    start = host.reader.next_start(UNCHANGED).value
    assert start is not None
    assert ["publish it as 2181:2181" in obstacle.text for obstacle in start.obstacles] == [True] * moves
