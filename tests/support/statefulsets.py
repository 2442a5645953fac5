"""A StatefulSet in memory, with a survey of its pods: `running(Chart()).check(Chart(replicas=7))` judges a manifest."""

from __future__ import annotations

import copy
import json
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from typing import Any

import msgspec

from tests.kubernetes.manifests import NAME, Chart, Document
from tests.support.surveys import FakeSurvey, disk_of, found, serving
from zkprov.checks.health import Health
from zkprov.kubernetes.containers.pod_template import pod_of
from zkprov.kubernetes.manifest.judge import ManifestVerdict, judge_manifest
from zkprov.kubernetes.manifest.reader import parse_manifest
from zkprov.kubernetes.manifest.rollout import LiveObjects, rollout_of
from zkprov.kubernetes.model.objects import ObjectKind, Reference
from zkprov.kubernetes.model.pod import REVISION_LABEL, Pod, PodCondition, PodStatus
from zkprov.kubernetes.model.statefulset import read_statefulset
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import ClientAddress, Server, ServerAddress
from zkprov.model.inventory.statefulset_source import StatefulSetName
from zkprov.model.survey.facts import ServerFacts

NAMESPACE = "kafka"
TARGET = StatefulSetName(NAMESPACE, NAME)
Documents = list[Document]


def documents_of(chart: Chart | Documents) -> Documents:
    """The kind `no-shell` gets the official image here. It stands for a zoo.cfg from a ConfigMap, and an init container."""
    if not isinstance(chart, Chart):
        return copy.deepcopy(chart)
    documents = chart.documents(NAMESPACE)
    container = container_of(documents)
    container["image"] = container["image"].replace("-no-shell", "")
    return documents


def spec_of(documents: Documents) -> Document:
    """The `spec` of the StatefulSet."""
    return documents[-1]["spec"]


def container_of(documents: Documents) -> Document:
    return spec_of(documents)["template"]["spec"]["containers"][0]


def edited(chart: Chart | Documents, edit: Callable[[Documents], object]) -> Documents:
    documents = documents_of(chart)
    edit(documents)
    return documents


def with_spec(chart: Chart | Documents, **fields: Any) -> Documents:
    return edited(chart, lambda documents: spec_of(documents).update(fields))


def with_container(chart: Chart | Documents, **fields: Any) -> Documents:
    return edited(chart, lambda documents: container_of(documents).update(fields))


def with_variables(chart: Chart | Documents, **values: str) -> Documents:
    variables = [{"name": name, "value": value} for name, value in values.items()]
    return edited(chart, lambda documents: container_of(documents)["env"].extend(variables))


def with_text(chart: Chart | Documents, old: str, new: str) -> Documents:
    text = json.dumps(documents_of(chart))
    assert old in text
    return json.loads(text.replace(old, new))


def pod_address(ordinal: int) -> str:
    return f"{NAME}-{ordinal}.{NAME}.{NAMESPACE}.svc.cluster.local"


def members_of(size: int, version: int = 0) -> Members:
    addresses = [ServerAddress(pod_address(ordinal), 2888, 3888) for ordinal in range(size)]
    lines = [Server(number, (address,), client=ClientAddress(2181)) for number, address in enumerate(addresses, 1)]
    return Members.of(*lines, version=version)


@dataclass
class FakeCluster:
    """`cluster`: what the API server has. `seen`: what a survey finds, with servers that have the names of their pods."""

    cluster: LiveObjects
    seen: FakeSurvey

    def check(self, manifest: Chart | Documents, health: Health | None = None) -> ManifestVerdict:
        parsed = parse_manifest(json.dumps(documents_of(manifest)), TARGET, "zk.yaml")
        rollout = rollout_of(parsed, self.cluster)
        return judge_manifest(rollout, health or self.seen.health())

    def having(self, **fields: Any) -> FakeCluster:
        """With these fields of `LiveObjects`."""
        return FakeCluster(msgspec.structs.replace(self.cluster, **fields), self.seen)

    def surveyed(self, change: Callable[[FakeSurvey], FakeSurvey]) -> FakeCluster:
        """With the survey that `change` makes. There, the servers are zk1, zk2 and so on."""
        numbered = [_renamed(facts, f"zk{number}") for number, facts in enumerate(self.seen.servers, 1)]
        changed = change(msgspec.structs.replace(self.seen, servers=tuple(numbered)))
        servers = [_renamed(facts, f"{NAME}-{ordinal}") for ordinal, facts in enumerate(changed.servers)]
        return FakeCluster(self.cluster, msgspec.structs.replace(changed, servers=tuple(servers)))


def _renamed(facts: ServerFacts, name: str) -> ServerFacts:
    return msgspec.structs.replace(facts, name=name)


def running(
    chart: Chart | Documents,
    *,
    lists: Sequence[int] = (),
    older: Chart | Documents | None = None,
    leader: int = 1,
    version: int = 0,
) -> FakeCluster:
    """The StatefulSet of `chart`, with pods that serve.

    `lists`: the number of servers in the configuration of each pod; by default, the replicas
    `older`: the chart of the pods whose number is not that of the list in `chart`
    """
    documents = documents_of(chart)
    statefulset = _as_stored(documents[-1])
    replicas = statefulset["spec"]["replicas"]
    sizes = list(lists or [replicas] * replicas)
    newest_size = (chart.members if isinstance(chart, Chart) else None) or replicas
    release = container_of(documents)["image"].rpartition(":")[2]

    pods = {}
    servers = []
    for ordinal, size in enumerate(sizes):
        is_older = older is not None and size != newest_size
        source = _as_stored(documents_of(older)[-1]) if older is not None and is_older else statefulset
        pods[f"{NAME}-{ordinal}"] = _pod(source, ordinal, revision="old" if is_older else "new")
        servers.append(_serving(ordinal, members_of(size, version), leader, release))
    objects = {
        Reference(ObjectKind(document["kind"]), document["metadata"]["name"]): document
        for document in documents
        if document["kind"] in ("ConfigMap", "Secret")
    }
    template = read_statefulset(statefulset).template
    cluster = LiveObjects(TARGET, statefulset, pods, objects, current_template=template)
    return FakeCluster(cluster, FakeSurvey(tuple(servers), members_of(sizes[leader - 1], version)))


def _as_stored(statefulset: Document) -> Document:
    """As the API server has it, with some of its defaults."""
    stored = copy.deepcopy(statefulset)
    stored["metadata"] |= {"namespace": NAMESPACE, "generation": 2}
    stored["status"] = {"observedGeneration": 2, "currentRevision": "new", "updateRevision": "new"}
    pod = stored["spec"]["template"]["spec"]
    pod |= {"dnsPolicy": "ClusterFirst", "restartPolicy": "Always", "securityContext": {}}
    pod["containers"][0] |= {"terminationMessagePolicy": "File"}
    return stored


def _pod(statefulset: Document, ordinal: int, revision: str) -> Pod:
    pod = pod_of(read_statefulset(statefulset), ordinal)
    metadata = msgspec.structs.replace(pod.metadata, labels={**pod.metadata.labels, REVISION_LABEL: revision})
    return msgspec.structs.replace(pod, metadata=metadata, status=PodStatus((PodCondition("Ready", "True"),)))


def _serving(ordinal: int, members: Members, leader: int, release: str) -> ServerFacts:
    server_id = ordinal + 1
    facts = serving(server_id, members, leader, name=f"{NAME}-{ordinal}", host=pod_address(ordinal))
    assert facts.srvr.value is not None
    settings = {"standaloneEnabled": "false", "reconfigEnabled": "true" if members.version else "false"}
    return msgspec.structs.replace(
        facts,
        srvr=found("srvr", msgspec.structs.replace(facts.srvr.value, release=release)),
        disk=found("disk", disk_of(server_id, members, settings=settings, written_since=False)),
    )
