"""What an old pod starts with after the number of servers has changed, if a program of the image writes the members."""

from __future__ import annotations

import copy
import json
from pathlib import Path

import pytest

from tests.support.fake_kubernetes import cluster  # noqa: F401
from tests.support.fake_statefulset import FakeStatefulSet, server_lines
from tests.support.peers import stubs  # noqa: F401
from tests.unit.kubernetes.ensemble.test_start_evidence import LATER, change_template
from tests.unit.kubernetes.ensemble.test_statefulset import NAME, SELECTION, Commands, forget_clusters, zk, zkprov
from zkprov.kubernetes.ensemble.pods import pods_of
from zkprov.model.host.disk_facts import Recreation, StartEvidence

pytestmark = pytest.mark.programs

__all__ = ["zk", "zkprov"]

PLAN = ("restart", "--dry-run", "--step-timeout", "0.2", *SELECTION)
AFTERWARDS = "2026-01-01T13:00:00Z"


def resize(zk: FakeStatefulSet, replicas: int, members: int | None = None) -> None:
    zk.document["spec"]["replicas"] = replicas
    pods = ",".join(f"zk-{ordinal}" for ordinal in range(members or replicas))
    change_template(zk, env=[{"name": "PEERS", "value": pods}])


def install(zk: FakeStatefulSet, replicas: int) -> None:
    zk.template["command"] = ["sh", "-c", "bin/write-members; exec bin/server"]
    resize(zk, replicas)
    for ordinal in range(replicas):
        zk.start_pod(ordinal, members=replicas, leads=ordinal == 2)


def recreation_of(name: str) -> Recreation:
    """As a command finds it, which reads all pods first."""
    forget_clusters()
    pods_of(NAME).first_inventory()
    return pods_of(NAME).read_disk(name).value.recreation


def why_unknown() -> str:
    recreation = recreation_of("zk-0")
    assert recreation.config is None
    return recreation.why_unknown


def next_start(name: str = "zk-0") -> tuple[StartEvidence, set[int]]:
    recreation = recreation_of(name)
    assert recreation.config is not None, recreation.why_unknown
    return recreation.evidence, set(recreation.config.members.ids)


def test_the_added_pod_shows_the_members_of_the_others(zk: FakeStatefulSet, zkprov: Commands) -> None:
    install(zk, 3)
    resize(zk, 4)
    zk.start_pod(3, members=4)
    assert next_start() == (StartEvidence.OTHER_POD, {1, 2, 3, 4})
    plan = zkprov(*PLAN)
    assert plan.code == 0 and plan.text.count("unproven") == 1 and "it runs write-members" in plan.text


def test_no_member_may_stop_until_the_added_pod_has_started(zk: FakeStatefulSet, zkprov: Commands) -> None:
    """Three of the four members would be a quorum without it. An old pod that was replaced meanwhile is not enough."""
    install(zk, 4)
    resize(zk, 5)
    zk.start_pod(1, members=5)
    assert recreation_of("zk-0").awaited == "zk-4"
    for answer in (zkprov("ok-to-stop", "zk-0", *SELECTION), zkprov(*PLAN)):
        assert answer.code != 0 and "zk-4 must show the new members first" in answer.text
        assert "replace the pods yourself" not in answer.text


@pytest.mark.parametrize(
    ("my_id", "lines", "why"),
    [
        (4, [], "zk-3 has started standalone"),
        (4, server_lines(4)[3:], "zk-3 has started with the members {4}, not with {1,2,3,4}"),
        (4, server_lines(7), "zk-3 has started with the members {1,2,3,4,5,6,7}"),
        (4, server_lines(4, domain="other"), "zk-3 has started with other addresses"),
        (1, server_lines(4), "zk-3 has started with the id 1, not with 4"),
    ],
)
def test_refuses_if_the_added_pod_has_started_with_anything_else(
    zk: FakeStatefulSet, zkprov: Commands, my_id: int, lines: list[str], why: str
) -> None:
    install(zk, 3)
    resize(zk, 4)
    zk.start_pod(3, members=4).install(my_id, lines)
    assert why in why_unknown()
    answer = zkprov(*PLAN)
    can_lead_alone = len(lines) <= 1
    assert answer.code == 3 and ("can each elect a leader" if can_lead_alone else why) in answer.text


def test_a_replaced_pod_with_other_members_stops_the_next(zk: FakeStatefulSet) -> None:
    install(zk, 3)
    resize(zk, 4)
    zk.start_pod(3, members=4)
    zk.start_pod(1, members=4)
    assert next_start() == (StartEvidence.OTHER_POD, {1, 2, 3, 4})
    zk.start_pod(1, members=3)
    assert "zk-1 has started with the members {1,2,3}, not with {1,2,3,4}" in why_unknown()


def test_another_image_together_with_the_size_is_unknown(zk: FakeStatefulSet) -> None:
    install(zk, 3)
    resize(zk, 4)
    change_template(zk, image="example/own:2")
    zk.start_pod(3, members=4)
    assert "the template has changed" in why_unknown()


def test_a_changed_config_map_needs_a_witness_with_the_same_settings(zk: FakeStatefulSet) -> None:
    config_map = zk.cluster.add("configmaps", {"metadata": {"name": "peers"}, "data": {}})
    zk.template["envFrom"] = [{"configMapRef": {"name": "peers"}}]
    install(zk, 3)
    config_map["metadata"]["managedFields"] = LATER
    zk.document["spec"]["replicas"] = 4
    assert "zk-3 must show the new members first" in why_unknown()

    added = zk.start_pod(3, members=4)
    zk.pod("zk-3")["status"]["startTime"] = AFTERWARDS
    assert next_start() == (StartEvidence.OTHER_POD, {1, 2, 3, 4})
    added.install(4, [*server_lines(4), "dataLogDir=/other"])
    assert why_unknown()


def test_the_first_replaced_pod_shows_the_members_of_a_smaller_ensemble(zk: FakeStatefulSet) -> None:
    install(zk, 4)
    resize(zk, 4, members=3)
    assert next_start() == (StartEvidence.ASSUMED, {1, 2, 3})

    zk.start_pod(1, members=3)
    zk.pod("zk-1")["status"]["startTime"] = AFTERWARDS
    assert next_start() == (StartEvidence.OTHER_POD, {1, 2, 3})
    assert next_start("zk-1") == (StartEvidence.UNCHANGED, {1, 2, 3})

    zk.start_pod(1, members=4)
    assert "zk-1 has started with the members {1,2,3,4}, not with {1,2,3}" in why_unknown()


def test_the_check_assumes_nothing_if_the_kubelet_updates_zoo_cfg(
    zk: FakeStatefulSet, zkprov: Commands, tmp_path: Path
) -> None:
    """`restart` could not finish that change, because the file would no longer tell the members of an old pod."""
    zk.cluster.add("configmaps", {"metadata": {"name": "conf"}, "data": {}})
    zk.document["spec"]["template"]["spec"]["volumes"] = [{"name": "conf", "configMap": {"name": "conf"}}]

    def basis_of_growth(folder: Path) -> list[str]:
        zk.template["volumeMounts"][1:] = [{"name": "conf", "mountPath": str(folder)}]
        install(zk, 3)
        manifest = {"apiVersion": "apps/v1", "kind": "StatefulSet", **copy.deepcopy(zk.document)}
        manifest["spec"]["replicas"] = 4
        file = tmp_path / "four.json"
        file.write_text(json.dumps(manifest).replace("zk-2", "zk-2,zk-3"))
        return zkprov.document("check", "--manifest", str(file))["basis"]

    assert "assumed" in basis_of_growth(Path("/elsewhere"))
    assert "assumed" not in basis_of_growth(tmp_path)
