"""What a new pod starts with, if zkprov does not know its start script."""

from __future__ import annotations

from typing import Any

import pytest

from tests.support.fake_kubernetes import cluster  # noqa: F401
from tests.support.fake_statefulset import FakeStatefulSet, server_lines
from tests.support.peers import stubs  # noqa: F401
from tests.unit.kubernetes.ensemble.test_statefulset import SELECTION, Commands, disk_of, zk, zkprov
from zkprov.model.host.disk_facts import StartEvidence

pytestmark = pytest.mark.programs

__all__ = ["zk", "zkprov"]

LATER = [{"time": "2026-01-01T12:00:01Z", "fieldsV1": {"f:data": {}}}]


def start_by(zk: FakeStatefulSet, script: str) -> None:
    zk.template["command"] = ["sh", "-c", script]
    for ordinal in range(3):
        zk.start_pod(ordinal, members=3, leads=ordinal == 2)


def change_template(zk: FakeStatefulSet, **fields: Any) -> None:
    zk.template.update(fields)
    zk.document["status"]["updateRevision"] += "+"


def why_unknown() -> str:
    recreation = disk_of("zk-0").recreation
    assert recreation.config is None
    return recreation.why_unknown


@pytest.fixture
def unknown(zk: FakeStatefulSet) -> FakeStatefulSet:
    start_by(zk, "true\nbin/configure.py; exec bin/server")
    return zk


def test_unchanged_pods_start_as_they_did(unknown: FakeStatefulSet, zkprov: Commands) -> None:
    status = zkprov.status()
    assert status["ensemble"]["verdict"] == "safe"
    assert {server["next_start"] for server in status["servers"]} == {"unchanged"}
    assert zkprov("ok-to-stop", "zk-0", *SELECTION).code == 0


def test_resources_probes_and_injected_containers_do_not_affect_the_members(unknown: FakeStatefulSet) -> None:
    spec = unknown.pod("zk-0")["spec"]
    token = {"name": "token", "mountPath": "/var/run/secrets/kubernetes.io/serviceaccount"}
    spec["volumes"].append({"name": "token", "projected": {"sources": [{"serviceAccountToken": {}}]}})
    spec["containers"][1]["volumeMounts"].append(token)
    spec["initContainers"] = [{"name": "istio-init", "volumeMounts": [token]}]
    change_template(unknown, resources={"limits": {"cpu": 2}}, readinessProbe={"tcpSocket": {"port": 2181}})
    recreation = disk_of("zk-0").recreation
    assert (recreation.evidence, recreation.is_outdated) == (StartEvidence.HARMLESS_CHANGE, True)
    assert recreation.config.members.ids == {1, 2, 3}


def test_a_changed_template_names_the_line_and_a_way_on(unknown: FakeStatefulSet, zkprov: Commands) -> None:
    change_template(unknown, image="other/zookeeper:3.9.8")
    answer = zkprov("ok-to-stop", "zk-0", *SELECTION)
    assert answer.code != 0 and "(line 2 of its command); the template has changed" in answer.text
    assert "replace the pods yourself" in answer.text and "inventory" not in answer.text
    assert "replace the pods yourself" in zkprov("restart", "--dry-run", *SELECTION).text


def test_a_changed_config_map_of_an_init_container_is_no_evidence(zk: FakeStatefulSet) -> None:
    config_map = zk.cluster.add("configmaps", {"metadata": {"name": "init"}, "data": {"MEMBERS": "3"}})
    writer = {
        "name": "init",
        "envFrom": [{"configMapRef": {"name": "init"}}],
        "volumeMounts": zk.template["volumeMounts"],
    }
    zk.document["spec"]["template"]["spec"]["initContainers"] = [writer]
    start_by(zk, "bin/server")
    assert disk_of("zk-0").recreation.evidence is StartEvidence.UNCHANGED
    config_map["metadata"]["managedFields"] = LATER
    assert "the ConfigMap init has changed since" in why_unknown()


def test_a_script_that_asks_dns_is_no_evidence(zk: FakeStatefulSet) -> None:
    start_by(zk, "nslookup zk | bin/configure.py; exec bin/server")
    assert "uses nslookup" in why_unknown()


def test_another_number_of_replicas_is_no_evidence(unknown: FakeStatefulSet) -> None:
    unknown.document["spec"]["replicas"] = 5
    assert "the number of replicas is 5" in why_unknown()


def test_a_dynamic_configuration_is_no_evidence(unknown: FakeStatefulSet) -> None:
    container = unknown.containers["zk-0"]
    dynamic = container.write("conf/zoo.cfg.dynamic.200000005", "\n".join(server_lines(3)))
    container.install(1, [f"dynamicConfigFile={dynamic}"])
    assert "perhaps by a reconfig" in why_unknown()


def test_the_running_pod_overrides_a_wrong_prediction(zk: FakeStatefulSet) -> None:
    del zk.template["env"][0]
    zk.start_pod(0, members=3)
    assert disk_of("zk-0").recreation.config.members.ids == {1, 2, 3}
    change_template(zk, image="zookeeper:3.9.8")
    assert "its image may set them" in why_unknown()


def test_a_new_token_outdates_no_pod(zk: FakeStatefulSet) -> None:
    zk.cluster.add("configmaps", {"metadata": {"name": "kube-root-ca.crt"}, "data": {"ca.crt": "CA"}})
    sources = [{"configMap": {"name": "kube-root-ca.crt"}}]
    container = zk.containers["zk-0"]
    container.start(str(container.zoo_cfg), ago_s=3600)
    folder = container.write("token/ca.crt", "CA").parent
    spec = zk.pod("zk-0")["spec"]
    spec["volumes"].append({"name": "token", "projected": {"sources": sources}})
    spec["containers"][1]["volumeMounts"].append({"name": "token", "mountPath": str(folder)})
    assert disk_of("zk-0").recreation.is_outdated
    sources.append({"serviceAccountToken": {"path": "token"}})
    assert not disk_of("zk-0").recreation.is_outdated


def test_ordered_pods_stop_only_while_the_lower_ones_are_ready(zk: FakeStatefulSet, zkprov: Commands) -> None:
    zk.pod("zk-0")["status"]["conditions"] = []
    answer = zkprov("ok-to-stop", "zk-1", *SELECTION)
    assert answer.code != 0 and "zk-0 is not Ready, so Kubernetes would not create zk-1 again" in answer.text
    assert not disk_of("zk-0").recreation.why_not_created
    zk.document["spec"]["podManagementPolicy"] = "Parallel"
    assert not disk_of("zk-1").recreation.why_not_created
