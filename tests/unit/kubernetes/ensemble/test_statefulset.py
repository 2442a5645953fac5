"""The commands that look, with `--statefulset`, from the command line down to the script in the pods."""

from __future__ import annotations

import asyncio
import json
import shutil
import time
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from tests.support.fake_kubernetes import FakeKubernetes, cluster, forget_clusters  # noqa: F401
from tests.support.fake_statefulset import FakeStatefulSet, server_lines, statefulset
from tests.support.peers import Stubs, stubs  # noqa: F401
from tests.support.surveys import members
from zkprov.checks.cluster.server_failure import evidence_of
from zkprov.checks.gates.configuration import GIVE_CREDENTIALS
from zkprov.checks.silence.absent_members import ASK_ALL
from zkprov.cli import run_command_line
from zkprov.cli.common.surroundings import Surroundings
from zkprov.engine.journal.events import rfc3339
from zkprov.kubernetes.commands import possible_with_statefulset
from zkprov.kubernetes.connect.api import KubernetesApi
from zkprov.kubernetes.ensemble import pods
from zkprov.kubernetes.ensemble.pod_machines import PodMachines, PodReader
from zkprov.model.cluster.zones import zone_loss
from zkprov.model.host.disk_facts import Disk
from zkprov.model.host.server_failure import ServerFailure
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.inventory.statefulset_source import StatefulSetName
from zkprov.model.suggestion import manual_step

pytestmark = pytest.mark.programs

NAME = StatefulSetName("ns", "zk")
SELECTION = ("--statefulset", "ns/zk", "--timeout", "120s")
UNSCHEDULABLE = {
    "type": "PodScheduled",
    "status": "False",
    "reason": "Unschedulable",
    "message": "0/3 nodes are available: 3 Insufficient cpu. preemption: not helpful.",
}
CRASHING = {
    "name": "server",
    "restartCount": 4,
    "state": {"waiting": {"reason": "CrashLoopBackOff"}},
    "lastState": {"terminated": {"exitCode": 137, "reason": "OOMKilled"}},
}


class Result(NamedTuple):
    code: int
    text: str


class Commands:
    def __init__(self, capture: pytest.CaptureFixture[str]) -> None:
        self._capture = capture

    def __call__(self, *words: str) -> Result:
        """The text has no line breaks, so that it does not depend on the width."""
        code, out, err = self._run(words)
        return Result(code, " ".join(f"{out} {err}".split()))

    def status(self) -> dict[str, Any]:
        return self.document("status")

    def document(self, *words: str) -> dict[str, Any]:
        """Only from stdout, because a slow command reports its progress on stderr."""
        _, out, _ = self._run((*words, *SELECTION, "-o", "json"))
        return json.loads(out)

    def _run(self, words: tuple[str, ...]) -> tuple[int, str, str]:
        forget_clusters()
        code = run_command_line(list(words), Surroundings())
        return code, *self._capture.readouterr()


@pytest.fixture
def zk(cluster: FakeKubernetes, stubs: Stubs, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> FakeStatefulSet:  # noqa: F811
    monkeypatch.setattr(KubernetesApi.__init__, "__defaults__", (120.0,))  # for a slow machine
    return FakeStatefulSet(cluster, stubs, tmp_path)


@pytest.fixture
def zkprov(capsys: pytest.CaptureFixture[str]) -> Commands:
    return Commands(capsys)


def inventory() -> Inventory:
    forget_clusters()
    return pods.pods_of(NAME).first_inventory()


def disk_of(pod: str) -> Disk:
    forget_clusters()
    fact = pods.pods_of(NAME).read_disk(pod)
    assert fact.value is not None, fact
    return fact.value


def notes(status: dict[str, Any]) -> dict[str, str]:
    return {server["name"]: server["note"] for server in status["servers"]}


def test_a_healthy_chart_gives_no_alarm(zk: FakeStatefulSet, zkprov: Commands) -> None:
    """Its servers allow only `srvr`, and each has 0.0.0.0 in its own line."""
    status = zkprov.status()
    assert (status["ensemble"]["name"], status["ensemble"]["verdict"]) == ("ns/zk", "safe")
    assert status["ensemble"]["headline"] == "one leader: zk-2"
    assert notes(status) == {"zk-0": "", "zk-1": "", "zk-2": ""}
    assert status["next"] == []
    assert zkprov("prove", *SELECTION).code == 0
    assert zkprov("ok-to-stop", "zk-0", *SELECTION).code == 0


def test_suggested_commands_select_the_same_cluster(zk: FakeStatefulSet, zkprov: Commands) -> None:
    code, text = zkprov("--context", "fake", "ok-to-stop", "zk-0", "zk-1", *SELECTION)
    assert code == 3
    assert "zkprov ok-to-stop zk-0 --context fake --statefulset ns/zk" in text


def test_recognises_the_outage_from_three_to_seven(zk: FakeStatefulSet, zkprov: Commands) -> None:
    zk.apply(replicas=7)
    zk.document["spec"]["updateStrategy"] = {"type": "RollingUpdate"}
    for ordinal in range(3, 7):
        zk.start_pod(ordinal, members=7, leads=ordinal == 6, has_data=False)

    status = zkprov.status()
    assert status["ensemble"]["verdict"] == "unsafe"
    (incident,) = status["incidents"]
    assert [side["servers"] for side in incident["sides"]] == [
        ["zk-0", "zk-1", "zk-2"],
        ["zk-3", "zk-4", "zk-5", "zk-6"],
    ]
    commands = [line.partition("  ")[0] for line in status["next"] if line.startswith("kubectl")]
    assert commands[0].startswith("kubectl -n ns patch statefulset zk -p ")
    assert commands[1].startswith("kubectl -n ns cp -c server zk-2:")
    assert commands[-2] == "kubectl -n ns scale statefulset zk --replicas=3"
    assert commands[-1] == "kubectl -n ns delete pod zk-3 zk-4 zk-5 zk-6 --ignore-not-found"
    assert "zkprov heal" not in json.dumps(status)


def test_a_pod_that_took_its_data_to_the_empty_side_is_to_be_replaced(zk: FakeStatefulSet, zkprov: Commands) -> None:
    zk.apply(replicas=7)
    zk.start_pod(0, members=7)
    for ordinal in range(3, 7):
        zk.start_pod(ordinal, members=7, leads=ordinal == 6, has_data=False)

    _, text = zkprov("status", *SELECTION)
    assert "both sides have the same" not in text
    assert "keeps zk-1, zk-2, which have the older data" in text
    assert "then delete the claims and the pods of zk-0," in text


def test_restart_is_the_only_advice_while_a_new_pod_starts(zk: FakeStatefulSet, zkprov: Commands) -> None:
    zk.apply(replicas=4)
    starting = zk.start_pod(3, members=4, has_data=False)
    starting.sessions = None
    (starting.root / "proc/7/comm").write_text("bash\n")

    (restart,) = zkprov.status()["next"]
    assert restart.startswith("zkprov restart ")


@pytest.mark.parametrize(
    ("waiting", "advice"),
    [((0, 3), "an election has locked out zk-0, zk-3"), ((0, 1, 2, 3), "kubectl -n ns delete pod zk-1")],
    ids=["locked out", "no leader"],
)
def test_advises_on_an_election_during_a_growth(
    zk: FakeStatefulSet,
    zkprov: Commands,
    stubs: Stubs,  # noqa: F811
    waiting: tuple[int, ...],
    advice: str,
) -> None:
    zk.apply(replicas=4)
    for ordinal in (0, 3):
        zk.start_pod(ordinal, members=4)
    for ordinal in waiting:
        container = zk.containers[f"zk-{ordinal}"]
        container.srvr = "This ZooKeeper instance is not currently serving requests\n"
        container.sessions = stubs.listen(lambda _reader, _writer: asyncio.sleep(0))
    assert advice in zkprov.status()["next"][0]


def test_shows_outdated_pods(zk: FakeStatefulSet, zkprov: Commands) -> None:
    zk.apply(replicas=3)
    zk.template["image"] = "zookeeper:3.9.6"
    zk.start_pod(0, members=3)

    status = zkprov.status()
    assert status["ensemble"]["verdict"] == "safe"
    assert [server["outdated"] for server in status["servers"]] == [False, True, True]
    assert notes(status)["zk-1"] == "outdated: next image zookeeper:3.9.6"
    assert status["next"] == ["zkprov restart --statefulset ns/zk    replaces the outdated pods: zk-1, zk-2"]


@pytest.mark.parametrize(
    ("pod_status", "note", "command"),
    [
        (None, "the pod does not exist", "describe statefulset zk"),
        (
            {"conditions": [UNSCHEDULABLE]},
            "the pod is pending: Unschedulable: 0/3 nodes are available: 3 Insufficient cpu",
            "describe pod zk-0",
        ),
        (
            {"containerStatuses": [CRASHING]},
            "its container keeps crashing (out of memory; restarts: 4)",
            "logs zk-0 -c server",
        ),
    ],
)
def test_says_why_a_pod_does_not_run(
    zk: FakeStatefulSet, zkprov: Commands, pod_status: dict[str, Any] | None, note: str, command: str
) -> None:
    zk.delete_pod("zk-0")
    if pod_status:
        zk.add_pod(0, pod_status)

    status = zkprov.status()
    assert status["ensemble"]["verdict"] == "degraded"
    assert status["ensemble"]["headline"] == f"zk-0: {note}"
    expected = [f"kubectl -n ns {command}"]
    if command == "describe pod zk-0":
        expected += [
            "only if the events say that the volume of zk-0 is lost for good:",
            "kubectl -n ns delete persistentvolumeclaim data-zk-0 --wait=false",
            "kubectl -n ns delete pod zk-0",
        ]
    assert [line.partition("  ")[0] for line in status["next"]] == expected


@pytest.mark.parametrize(
    ("resource", "finding"),
    [
        ("statefulsets", "no permission to get statefulsets in the namespace ns"),
        ("pods", "no permission to list pods in the namespace ns"),
        ("pods/exec", "no permission to get pods/exec in the namespace ns"),
        ("pods/portforward", "no permission to get pods/portforward in the namespace ns"),
    ],
)
def test_a_missing_permission_is_not_healthy(
    zk: FakeStatefulSet, zkprov: Commands, resource: str, finding: str
) -> None:
    zk.cluster.forbidden.add(resource)
    code, text = zkprov("status", *SELECTION)
    assert code == 4
    assert finding in text
    assert f"{resource} to the Role" in text


def test_an_image_without_a_shell_is_not_healthy(zk: FakeStatefulSet, zkprov: Commands) -> None:
    zk.cluster.on_exec = lambda channels: channels.fail_to_start('exec: "sh": executable file not found in $PATH')
    status = zkprov.status()
    assert status["ensemble"]["verdict"] == "unknown"
    assert "the image has no shell" in status["ensemble"]["headline"]
    assert [gate["gate"] for gate in status["gates"] if gate["verdict"] == "fail"] == []
    assert zkprov("prove", *SELECTION).code == 4
    assert zkprov("ok-to-stop", "zk-0", *SELECTION).code == 3


def test_a_broken_forward_is_not_healthy(zk: FakeStatefulSet, zkprov: Commands) -> None:
    working = zk.cluster.on_forward
    zk.cluster.on_forward = lambda channels: None if channels.pod == "zk-0" else working(channels)
    status = zkprov.status()
    assert status["ensemble"]["verdict"] != "safe"
    assert notes(status)["zk-0"] == "the port-forward broke: its connection was cut"


def test_an_unreachable_kubelet_proves_nothing(zk: FakeStatefulSet, zkprov: Commands) -> None:
    zk.cluster.on_forward = zk.cluster.on_exec = lambda _: None
    status = zkprov.status()
    assert status["ensemble"]["verdict"] == "unknown"
    assert [gate["verdict"] for gate in status["gates"] if gate["gate"] == "one quorum"] == ["unknown"]
    assert "kubelet" in status["next"][0]
    assert "--connect" not in json.dumps(status)


def test_servers_with_only_a_secure_port_need_the_ca(zk: FakeStatefulSet, zkprov: Commands) -> None:
    for my_id, container in enumerate(zk.containers.values(), 1):
        container.install(my_id, [*server_lines(3), "secureClientPort=2281"])
        container.sessions = None
    assert "add --ca-file" in zkprov("status", *SELECTION).text


def test_the_options_for_a_login_are_checked_and_suggested(zk: FakeStatefulSet, zkprov: Commands, monkeypatch) -> None:
    assert "--ca-file: cannot be read" in zkprov("restart", *SELECTION, "--ca-file", "/none.pem").text
    assert "password of the SASL user ops is missing" in zkprov("status", *SELECTION, "--sasl-user", "ops").text
    assert "--sasl-user ops needs --statefulset" in zkprov("restart", "--sasl-user", "ops").text
    monkeypatch.setenv("ZKPROV_SASL_PASSWORD", "pw")
    assert "--sasl-user ops" in zkprov("restart", "zk-7", *SELECTION, "--sasl-user", "ops").text


def test_no_advice_names_an_inventory() -> None:
    assert "--kerberos-service" in possible_with_statefulset([GIVE_CREDENTIALS])[0].purpose
    assert possible_with_statefulset([manual_step(ASK_ALL)])[0].purpose.startswith("correct the manifest")


def test_a_wrong_name_lists_the_statefulsets(zk: FakeStatefulSet, zkprov: Commands) -> None:
    code, text = zkprov("status", "--statefulset", "ns/zookeeper")
    assert code == 2
    assert "no StatefulSet ns/zookeeper in the context fake" in text
    assert "the namespace has: zk" in text


def test_refuses_the_image_of_keeper(zk: FakeStatefulSet, zkprov: Commands) -> None:
    zk.template.update(image="clickhouse/clickhouse-keeper:24.8", command=[])
    code, text = zkprov("status", *SELECTION)
    assert code == 2
    assert "ClickHouse Keeper is not supported" in text


@pytest.mark.parametrize(
    ("words", "message"),
    [
        ("status --statefulset zk", "not NAMESPACE/NAME: 'zk'"),
        ("status --context fake", "--context fake needs --statefulset"),
        ("status --statefulset ns/zk -i hosts.yml", "leave -i and -E out"),
        ("-E zk status --statefulset ns/zk", "leave -i and -E out"),
        ("check --statefulset ns/zk --connect zk1.invalid", "leave --connect out"),
        ("status --statefulset ns/zk --all", "leave --all and --limit out"),
        ("prove . --statefulset ns/zk", "leave DIR out"),
        ("status --statefulset ns/a --statefulset ns/b", "takes one value"),
        ("add-node --statefulset ns/zk", "add-node does not work with a StatefulSet"),
        ("--statefulset ns/zk heal", "heal does not work with a StatefulSet"),
        ("plan upgrade --statefulset ns/zk", "apply a manifest with the other image"),
        ("--statefulset ns/zk backup list", "backup list does not work with a StatefulSet"),
    ],
)
def test_refuses_wrong_usage_before_any_request(
    cluster: FakeKubernetes,  # noqa: F811
    zkprov: Commands,
    words: str,
    message: str,
) -> None:
    code, text = zkprov(*words.split())
    assert code == 2
    assert message in text
    assert cluster.asked == []


def test_hosts_come_from_the_files(zk: FakeStatefulSet) -> None:
    for ordinal, container in enumerate(zk.containers.values()):
        lines = [f"server.{10 + other}=peer-{other}.other.example:2999:3999" for other in range(3) if other != ordinal]
        container.install(10 + ordinal, [*lines, f"server.{10 + ordinal}=0.0.0.0:2999:3999", "clientPort=2281"])

    host = inventory().host("zk-1")
    assert (host.id, str(host.server_address), host.client_port) == (11, "peer-1.other.example:2999:3999", 2281)
    assert (host.zoo_cfg, host.admin) == (str(zk.containers["zk-1"].zoo_cfg), None)


@pytest.mark.parametrize(
    ("nodes", "labels", "zones", "survives"),
    [
        ("123", "aaa", ["a", "a", "a"], False),
        ("123", "abC", ["a", "b", "c"], True),
        ("123", "ab-", ["a", "b", ""], None),
        ("123", "---", ["", "", ""], None),
        ("112", "---", ["of node 1", "of node 1", ""], False),
        ("1--", "---", ["", "", ""], None),
    ],
)
def test_a_node_is_no_zone(
    zk: FakeStatefulSet, nodes: str, labels: str, zones: list[str], survives: bool | None
) -> None:
    for ordinal, (node, label) in enumerate(zip(nodes, labels, strict=True)):
        pod = zk.pod(f"zk-{ordinal}")
        pod["spec"]["nodeName"] = node.strip("-")
        if label != "-":
            pod["metadata"]["labels"] = {**pod["metadata"]["labels"], "topology.kubernetes.io/zone": label}

    assert [host.zone for host in inventory().hosts] == zones
    known = {number: zone for number, zone in enumerate(zones, 1) if zone}
    assert zone_loss(members((1, 2, 3)).quorums, known).is_survived is survives


def test_pods_count_beyond_replicas_and_without_labels(zk: FakeStatefulSet) -> None:
    zk.start_pod(3, members=5)
    zk.pod("zk-1")["metadata"]["labels"].pop("app")
    zk.cluster.add("pods", {"metadata": {"name": "zk-backup-0", "labels": {"app": "zk"}}})

    hosts = {host.name: host.is_absent for host in inventory().hosts}
    assert hosts == {"zk-0": False, "zk-1": False, "zk-2": False, "zk-3": True, "zk-4": True}
    assert disk_of("zk-1").active
    assert disk_of("zk-3").recreation is None


def test_a_pod_of_another_namespace_is_none_of_ours(zk: FakeStatefulSet) -> None:
    zk.containers["zk-0"].install(1, [*server_lines(3), "server.9=zk-5.zk.west.svc.cluster.local:2888:3888"])
    assert [host.name for host in inventory().hosts] == ["zk-0", "zk-1", "zk-2"]


def test_members_in_another_namespace_are_unsupported(zk: FakeStatefulSet, zkprov: Commands) -> None:
    for my_id, container in enumerate(zk.containers.values(), 1):
        container.install(my_id, [*server_lines(3), "server.9=zk-5.zk.west.svc.cluster.local:2888:3888"])
    refused = zkprov("status", *SELECTION)
    assert refused.code == 2 and "several StatefulSets only in one namespace" in refused.text


def test_the_pods_of_a_second_statefulset_are_members(zk: FakeStatefulSet) -> None:
    other = statefulset(1)
    other["metadata"]["name"] = other["spec"]["serviceName"] = "zoo"
    zk.cluster.add("statefulsets", other)
    zk.containers["zk-0"].install(1, [*server_lines(3), "server.4=zoo-0.zoo:2888:3888"])
    assert [(host.name, host.is_absent) for host in inventory().hosts][2:] == [("zk-2", False), ("zoo-0", False)]
    assert pods.pods_of(NAME).access_of("zoo-0").name.name == "zoo"


def test_each_survey_has_the_pods_of_its_moment(zk: FakeStatefulSet, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pods, "SHARED_S", -1.0)
    with Surroundings().ensemble(inventory(), timeout_s=120) as ensemble:
        zk.apply(replicas=4)
        zk.start_pod(3, members=4)
        assert ensemble.survey().by_name("zk-3").serving


def test_the_digest_outlasts_pods_and_templates_but_not_the_statefulset(zk: FakeStatefulSet) -> None:
    digest = inventory().digest
    zk.apply(replicas=4)
    zk.delete_pod("zk-0")
    assert inventory().has_digest(digest)
    zk.document["metadata"]["uid"] = "in-another-cluster"
    assert not inventory().has_digest(digest)


def test_a_changed_config_map_outdates_a_pod(zk: FakeStatefulSet) -> None:
    config_map = zk.cluster.add("configmaps", {"metadata": {"name": "env"}, "data": {"ZOO_TICK_TIME": "2000"}})
    zk.template["envFrom"] = [{"configMapRef": {"name": "env"}}]
    zk.start_pod(0, members=3).environment["ZOO_TICK_TIME"] = "2000"
    assert not disk_of("zk-0").recreation.is_outdated
    config_map["data"]["ZOO_TICK_TIME"] = "3000"
    assert disk_of("zk-0").recreation.is_outdated


def test_the_heap_of_a_new_pod_is_known_until_the_template_may_change_it(zk: FakeStatefulSet) -> None:
    def heap() -> int | None:
        hosts = inventory()
        capacity = PodMachines(hosts, pods.pods_of(NAME)).capacities(hosts.hosts)["zk-0"].value
        assert capacity is not None and "secret" not in repr(capacity)
        return capacity.present_heap

    container = zk.containers["zk-0"]
    container.start(str(container.zoo_cfg), flags=("-Xmx1000m", "-Dpassword=secret", "-Xmx128m"))
    zk.apply(replicas=3, members=4)
    assert heap() == 128 * 2**20
    zk.template["env"].append({"name": "JVMFLAGS", "value": "-Xmx64m"})
    assert heap() is None


def use_password(zk: FakeStatefulSet) -> dict[str, Any]:
    """Restarts zk-0 with a variable from a Secret, which is returned."""
    zk.template["env"].append({"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "zk", "key": "value"}}})
    zk.start_pod(0, members=3).environment["PASSWORD"] = "old"
    return zk.cluster.add("secrets", {"metadata": {"name": "zk"}, "stringData": {"value": "old"}})


def test_a_changed_variable_from_a_secret_outdates_a_pod(zk: FakeStatefulSet) -> None:
    secret = use_password(zk)
    assert not disk_of("zk-0").recreation.is_outdated
    secret["stringData"]["value"] = "new"
    assert disk_of("zk-0").recreation.is_outdated


def test_a_forbidden_secret_is_asked_for_once(zk: FakeStatefulSet, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(pods, "SHARED_S", 0.0)
    use_password(zk)
    zk.cluster.forbidden.add("secrets")
    assert not disk_of("zk-0").recreation.is_outdated
    pods.pods_of(NAME).read_disk("zk-0")
    assert zk.cluster.asked.count("secrets/zk") == 1


def test_needs_a_secret_only_if_the_members_depend_on_it(zk: FakeStatefulSet) -> None:
    zk.cluster.forbidden.add("secrets")
    from_secret = {"secretKeyRef": {"name": "zk", "key": "value"}}
    zk.template["env"].append({"name": "PASSWORD", "valueFrom": from_secret})
    assert disk_of("zk-0").recreation.config is not None

    zk.template["env"][0] = {"name": "ZOO_SERVERS", "valueFrom": from_secret}
    recreation = disk_of("zk-0").recreation
    assert recreation.config is None
    assert recreation.why_unknown.startswith("no permission to get secrets")


def test_an_image_with_members_of_its_own_is_unknown(zk: FakeStatefulSet) -> None:
    zk.containers["zk-0"].install(1, server_lines(5))
    recreation = disk_of("zk-0").recreation
    assert recreation.config is None
    assert "its image may set them" in recreation.why_unknown


def test_the_files_on_a_volume_decide_the_next_start(zk: FakeStatefulSet, tmp_path: Path) -> None:
    folder = tmp_path / "zk-0"
    zk.template["command"] = ["zkServer.sh", "start-foreground", f"{folder}/conf/zoo.cfg"]
    zk.template["volumeMounts"] = [{"name": "data", "mountPath": str(folder)}]
    container = zk.start_pod(0, members=3)
    dynamic = container.write("conf/zoo.cfg.dynamic.200000000", "\n".join(server_lines(5)))
    container.install(1, [f"dynamicConfigFile={dynamic}"])

    recreation = disk_of("zk-0").recreation
    assert recreation.keeps_config
    assert recreation.config.members.ids == {1, 2, 3, 4, 5}

    writer = {"name": "configure", "volumeMounts": [{"name": "data", "mountPath": "/data"}]}
    zk.document["spec"]["template"]["spec"]["initContainers"] = [writer]
    assert disk_of("zk-0").recreation.config is None


def test_half_written_files_of_a_starting_container_are_ignored(zk: FakeStatefulSet) -> None:
    container = zk.containers["zk-0"]
    shutil.rmtree(container.root / "proc")
    container.write("conf/zoo.cfg", "dataDir=/data\n")
    disk = disk_of("zk-0")
    assert disk.active
    assert disk.start_config.members.ids == {1, 2, 3}


def test_no_quorum_counts_on_a_pod_that_is_being_deleted(zk: FakeStatefulSet, zkprov: Commands) -> None:
    zk.pod("zk-0")["metadata"]["deletionTimestamp"] = "2027-01-01T00:00:00Z"
    code, text = zkprov("ok-to-stop", "zk-1", *SELECTION)
    assert code == 3
    assert "zk-0: its pod is being deleted" in text
    assert zkprov.status()["ensemble"]["verdict"] == "degraded"


def test_a_rolling_update_ends_the_last_outdated_pod_above_the_partition(zk: FakeStatefulSet) -> None:
    def ending() -> list[str]:
        forget_clusters()
        state = pods.pods_of(NAME).state()
        return [name for name in state.pods if state.why_ending(name)]

    zk.apply(replicas=3)
    assert ending() == []
    zk.document["spec"]["updateStrategy"] = {"type": "RollingUpdate"}
    assert ending() == ["zk-2"]
    zk.document["spec"]["updateStrategy"]["rollingUpdate"] = {"partition": 3}
    assert ending() == []
    zk.apply(replicas=2)
    assert ending() == ["zk-2"]


def test_a_member_that_was_scaled_away_is_to_be_started_again(zk: FakeStatefulSet, zkprov: Commands) -> None:
    zk.document["spec"]["replicas"] = 2
    zk.delete_pod("zk-2")
    zk.start_pod(1, members=3, leads=True)
    status = zkprov.status()
    assert notes(status)["zk-2"] == "beyond replicas; the pod does not exist"
    assert [line.partition("  ")[0] for line in status["next"]] == ["kubectl -n ns scale statefulset zk --replicas=3"]


def test_a_new_pod_with_another_data_folder_loses_its_data(zk: FakeStatefulSet) -> None:
    assert disk_of("zk-0").recreation.keeps_data
    zk.template["volumeMounts"][0]["subPath"] = "other"
    assert not disk_of("zk-0").recreation.keeps_data

    zk.apply(replicas=3)
    zk.template["env"].append({"name": "ZOO_DATA_DIR", "value": "/data/other"})
    assert not disk_of("zk-0").recreation.keeps_data


def test_a_reason_does_not_quote_a_secret(zk: FakeStatefulSet) -> None:
    zk.cluster.add("secrets", {"metadata": {"name": "zk"}, "stringData": {"value": "server.1=planted"}})
    zk.template["env"][0] = {"name": "ZOO_SERVERS", "valueFrom": {"secretKeyRef": {"name": "zk", "key": "value"}}}
    zk.document["status"]["updateRevision"] += "+"
    assert disk_of("zk-0").recreation.why_unknown.startswith("a value from a Secret is invalid")


def test_the_state_of_a_pod_is_not_quoted_as_its_log(zk: FakeStatefulSet) -> None:
    zk.add_pod(0, {"phase": "Pending", "conditions": [UNSCHEDULABLE]})
    host = inventory().host("zk-0")
    failure = PodReader(host, pods.pods_of(NAME)).first_failure(60)
    (evidence,) = evidence_of(failure, host)
    assert evidence.startswith("the pod is pending")


def restart_container(zk: FakeStatefulSet, name: str, *, ago_s: float) -> None:
    """As the kubelet does when a liveness probe fails."""
    pod = zk.pod(name)
    pod["spec"]["containers"][1]["livenessProbe"] = {"exec": {"command": ["ok"]}}
    ended = {"exitCode": 143, "reason": "Error", "finishedAt": rfc3339(time.time() - ago_s)}
    pod["status"]["containerStatuses"][0] |= {"restartCount": 4, "lastState": {"terminated": ended}}


def test_shows_recent_restarts_and_names_the_probe(zk: FakeStatefulSet, zkprov: Commands) -> None:
    restart_container(zk, "zk-0", ago_s=86400)
    restart_container(zk, "zk-1", ago_s=0)
    status = zkprov.status()
    restarts = [note for note in status["notes"] if "restarted" in note]
    assert restarts == ["zk-1: its container was restarted (exit code 143, perhaps by its liveness probe; restarts: 4)"]
    assert status["next"][-1].startswith("kubectl -n ns describe pod zk-1")


def test_a_run_names_the_probe_instead_of_an_ordinary_error(
    zk: FakeStatefulSet, monkeypatch: pytest.MonkeyPatch
) -> None:
    logged = ServerFailure("Cannot open channel to 2", is_recent=True)
    monkeypatch.setattr("zkprov.kubernetes.ensemble.pod_machines.first_cause", lambda *_, **__: logged)
    restart_container(zk, "zk-0", ago_s=0)
    reader = PodReader(inventory().host("zk-0"), pods.pods_of(NAME))
    assert "liveness probe; restarts: 4" in reader.first_failure(600).said
