"""The container that a pod gets from its template, its ConfigMaps and its Secrets."""

from __future__ import annotations

from typing import Any

import pytest

from zkprov.kubernetes.containers.pod_template import pod_of, spec_in_pod
from zkprov.kubernetes.containers.same_spec import has_same_template
from zkprov.kubernetes.model.documents import MalformedObject, OwnerReference
from zkprov.kubernetes.model.objects import ObjectKind, Objects, Reference, needed_objects
from zkprov.kubernetes.model.pod import NoZooKeeperContainer, read_pod, zookeeper_container
from zkprov.kubernetes.model.statefulset import UpdateStrategy, read_statefulset
from zkprov.model.container.spec import ContainerSpec

SETTINGS = Reference(ObjectKind.CONFIG_MAP, "settings")
LOGIN = Reference(ObjectKind.SECRET, "login")
OBJECTS: Objects = {
    SETTINGS: {"data": {"A": "1", "zoo.cfg": "tickTime=1"}},
    LOGIN: {"data": {"A": "Mg==", "B": "Mw=="}, "stringData": {"B": "4"}},
}


def statefulset(
    pod: dict[str, Any] | None = None, spec: dict[str, Any] | None = None, **container: Any
) -> dict[str, Any]:
    template = {"spec": {"containers": [{"name": "server", "image": "zookeeper:3.9.5", **container}], **(pod or {})}}
    return {
        "metadata": {"name": "zk", "namespace": "kafka"},
        "spec": {
            "serviceName": "peers",
            "template": template,
            "volumeClaimTemplates": [{"metadata": {"name": "data"}}],
            **(spec or {}),
        },
    }


def spec_with(objects: Objects = OBJECTS, pod: dict[str, Any] | None = None, **container: Any) -> ContainerSpec:
    made = pod_of(read_statefulset(statefulset(pod, **container)), 2)
    return spec_in_pod(made, zookeeper_container(made.spec), objects)


def variable(name: str, **source: Any) -> dict[str, Any]:
    return {"name": name, "valueFrom": source}


def test_a_statefulset_has_the_defaults_of_kubernetes() -> None:
    read = read_statefulset(statefulset(spec={"updateStrategy": {"rollingUpdate": None}, "replicas": None}))
    assert (read.replicas, read.states_replicas, read.ordinals) == (1, False, range(1))
    assert (read.strategy, read.partition, read.max_unavailable) == (UpdateStrategy.ROLLING_UPDATE, 0, 1)
    assert not read.is_parallel
    assert read.owner is None


def test_reads_ordinals_percentages_and_the_owner() -> None:
    strategy = {"rollingUpdate": {"maxUnavailable": "50%", "partition": 2}}
    document = statefulset(spec={"replicas": 5, "ordinals": {"start": 1}, "updateStrategy": strategy})
    document["metadata"]["ownerReferences"] = [
        {"kind": "A", "name": "a"},
        {"kind": "B", "name": "b", "controller": True},
    ]
    read = read_statefulset(document)
    assert (read.ordinals, read.max_unavailable, read.partition) == (range(1, 6), 2, 2)
    assert read.owner == OwnerReference("B", "b", controller=True)
    assert [read.ordinal_of(name) for name in ("zk-12", "zk-01", "zk-a-1")] == [12, None, None]


@pytest.mark.parametrize(
    "spec", [{"replicas": "3"}, {"replicas": -1}, {"updateStrategy": {"rollingUpdate": {"maxUnavailable": "all"}}}]
)
def test_names_the_field_that_is_wrong(spec: dict[str, Any]) -> None:
    with pytest.raises(MalformedObject, match=rf"at `spec\.{next(iter(spec))}"):
        read_statefulset(statefulset(spec=spec))


def chosen(*containers: dict[str, Any]) -> str:
    return zookeeper_container(read_statefulset(statefulset({"containers": list(containers)})).template.spec).name


def test_finds_zookeeper_among_sidecars() -> None:
    server = {"name": "main", "image": "registry:5000/zookeeper:3.9.5"}
    assert chosen({"name": "metrics", "image": "zookeeper-exporter"}, server) == "main"
    assert chosen({"name": "logs", "image": "zookeeper/busybox"}, server) == "main"
    assert chosen(server, {"name": "b", "image": "own", "ports": [{"containerPort": 3888}]}) == "b"
    with pytest.raises(NoZooKeeperContainer, match="a, b"):
        chosen({"name": "a"}, {"name": "b"})


def test_variables_come_from_all_sources_in_order() -> None:
    spec = spec_with(
        envFrom=[{"configMapRef": {"name": "settings"}}, {"secretRef": {"name": "login"}, "prefix": "S_"}],
        env=[
            variable("POD", fieldRef={"fieldPath": "metadata.name"}),
            variable("INDEX", fieldRef={"fieldPath": "metadata.labels['apps.kubernetes.io/pod-index']"}),
            variable("KEY", secretKeyRef={"name": "login", "key": "A"}),
            variable("NONE", configMapKeyRef={"name": "settings", "key": "other", "optional": True}),
            {"name": "TEXT", "value": "$(POD) $(A)$(S_B) $$(A) $(LATER) $(HOSTNAME)"},
            {"name": "LATER"},
        ],
        args=["echo $(INDEX) $((1 + 2)) $(hostname -s) $$"],
    )
    assert spec.environment["TEXT"] == "zk-2 14 $(A) $(LATER) $(HOSTNAME)"
    assert (spec.environment["KEY"], spec.environment["LATER"], spec.environment["HOSTNAME"]) == ("2", "", "zk-2")
    assert "NONE" not in spec.environment
    assert not spec.unknown_variables
    assert spec.arguments == ("echo 2 $((1 + 2)) $(hostname -s) $",)
    assert (spec.hostname, spec.domain) == ("zk-2", "peers.kafka.svc.cluster.local")


def test_what_depends_on_an_unknown_value_is_unknown() -> None:
    env = [
        variable("KEY", secretKeyRef={"name": "login", "key": "A"}),
        variable("IP", fieldRef={"fieldPath": "status.podIP"}),
        {"name": "TEXT", "value": "a$(KEY)"},
        {"name": "URL", "value": "$(OTHER_SERVICE_HOST)"},
    ]
    spec = spec_with({}, env=env, command=["run", "$(IP)"])
    assert spec.unknown_variables == {"KEY", "IP", "TEXT", "URL"}
    assert spec.entry_point == ("run", "${IP}")


def test_an_unread_source_may_replace_earlier_variables() -> None:
    sources = [{"configMapRef": {"name": "settings"}}, {"secretRef": {"name": "login", "optional": True}}]
    unread = spec_with({SETTINGS: OBJECTS[SETTINGS]}, envFrom=sources, env=[{"name": "B", "value": "b"}])
    assert unread.has_unknown_names
    assert "A" in unread.unknown_variables
    assert unread.environment["B"] == "b"
    absent = spec_with({**OBJECTS, LOGIN: None}, envFrom=sources)
    assert not absent.has_unknown_names
    assert absent.environment["A"] == "1"


def test_references_cannot_grow_without_end() -> None:
    doubling = [{"name": "A", "value": "$(A)$(A)"}] * 60
    assert "A" in spec_with(env=[{"name": "A", "value": "a"}, *doubling]).unknown_variables


VOLUMES = [
    {"name": "whole", "configMap": {"name": "settings"}},
    {"name": "items", "secret": {"secretName": "login", "items": [{"key": "A", "path": "sub/a"}]}},
    {"name": "both", "projected": {"sources": [{"configMap": {"name": "settings"}}, {"secret": {"name": "login"}}]}},
    {"name": "unused", "configMap": {"name": "other"}},
    {"name": "scratch", "emptyDir": {}},
]


def mount(name: str, path: str, sub_path: str = "") -> dict[str, str]:
    return {"name": name, "mountPath": path, "subPath": sub_path}


def test_files_come_from_volumes() -> None:
    mounts = [
        mount("items", "/conf/A", "sub/a"),
        mount("whole", "/conf/"),
        mount("items", "/in", "sub"),
        mount("both", "/p"),
    ]
    spec = spec_with(pod={"volumes": VOLUMES}, volumeMounts=mounts)
    assert spec.files == {
        "/conf/A": "2",
        "/conf/zoo.cfg": "tickTime=1",
        "/in/a": "2",
        "/p/A": "2",
        "/p/B": "4",
        "/p/zoo.cfg": "tickTime=1",
    }
    assert not spec.keeps("/conf")
    assert spec_with({}, pod={"volumes": VOLUMES}, volumeMounts=mounts).unknown_files == {
        "/conf",
        "/conf/A",
        "/in/a",
        "/p",
    }
    template = read_statefulset(statefulset({"volumes": VOLUMES}, volumeMounts=mounts)).template
    assert needed_objects(template.spec) == (SETTINGS, LOGIN)


def test_only_a_claim_is_kept_and_another_container_makes_files_unknown() -> None:
    init = {"name": "init", "volumeMounts": [mount("scratch", "/out", "conf")]}
    mounts = [mount("data", "/data"), mount("scratch", "/conf", "conf"), mount("scratch", "/logs", "logs")]
    spec = spec_with(pod={"volumes": VOLUMES, "initContainers": [init]}, volumeMounts=mounts)
    assert [spec.keeps(path) for path in ("/data/version-2", "/conf", "/other")] == [True, False, False]
    assert spec.unknown_files == {"/data", "/conf"}


def test_a_running_pod_knows_its_address() -> None:
    container = {"name": "zk", "env": [variable("IP", fieldRef={"fieldPath": "status.podIP"})]}
    pod = {
        "metadata": {"name": "zk-0", "namespace": "kafka"},
        "spec": {"containers": [container], "hostname": "zk-0", "subdomain": "peers", "setHostnameAsFQDN": True},
        "status": {"podIP": "10.1.2.3"},
    }
    running = read_pod(pod)
    spec = spec_in_pod(running, zookeeper_container(running.spec), {}, cluster_domain="example")
    assert spec.environment == {"IP": "10.1.2.3", "HOSTNAME": "zk-0.peers.kafka.svc.example"}


def test_defaults_of_the_api_server_are_no_change() -> None:
    wanted = statefulset(
        resources={"limits": {"cpu": 0.5, "memory": "1024Mi"}},
        readinessProbe={"httpGet": {"port": 8080}, "initialDelaySeconds": 0},
        env=[{"name": "A", "value": ""}],
        args=None,
    )
    live = statefulset(
        {"dnsPolicy": "ClusterFirst", "securityContext": {}},
        resources={"limits": {"cpu": "500m", "memory": "1Gi"}},
        readinessProbe={"httpGet": {"port": 8080, "scheme": "HTTP"}, "periodSeconds": 10},
        env=[{"name": "A"}],
        imagePullPolicy="IfNotPresent",
    )
    assert has_same_template(wanted, live)


@pytest.mark.parametrize(
    "changed",
    [
        statefulset(image="zookeeper:3.9.4"),
        statefulset(env=[{"name": "A"}]),
        statefulset({"automountServiceAccountToken": False}),
        statefulset({"terminationGracePeriodSeconds": 0}),
        statefulset({"nodeSelector": {"zk": ""}}),
        statefulset({"nodeSelector": {"scheme": "HTTP"}}),
        statefulset(imagePullPolicy="Never"),
        statefulset(restartPolicy="Always"),
        statefulset(securityContext={}),
    ],
)
def test_any_other_difference_is_a_change(changed: dict[str, Any]) -> None:
    assert not has_same_template(changed, statefulset())
    assert not has_same_template(statefulset(), changed)
