"""What the cluster gets of a manifest: rejected objects, hooks, and fields that stay."""

from __future__ import annotations

import copy
import json
from typing import Any

import pytest

from tests.kubernetes.manifests import Chart
from tests.support.statefulsets import (
    Documents,
    FakeCluster,
    container_of,
    documents_of,
    edited,
    running,
    spec_of,
    with_container,
    with_spec,
    with_text,
)
from tests.unit.kubernetes.manifest.checks.test_judge import DEGRADED, ROLLING, SAFE, UNKNOWN, UNSAFE, expect, rolling
from zkprov.kubernetes.containers.applied import LAST_APPLIED
from zkprov.kubernetes.manifest.checks.rollout import Basis
from zkprov.kubernetes.model.statefulset import DryRun

THREE, FOUR = Chart(kind="no-shell"), Chart(4, kind="no-shell")


def with_metadata(cluster: FakeCluster, **fields: Any) -> FakeCluster:
    cluster.cluster.statefulset["metadata"].update(fields)
    return cluster


def managed(manager: str, fields: dict[str, Any], operation: str = "Update") -> list[dict[str, Any]]:
    return [{"manager": manager, "operation": operation, "fieldsV1": {"f:spec": fields}}]


def last_applied(chart: Chart | Documents) -> dict[str, str]:
    return {LAST_APPLIED: json.dumps(documents_of(chart)[-1])}


def test_a_new_statefulset_is_unsafe_while_the_present_one_takes_its_claims_along() -> None:
    deleting = with_spec(Chart(), persistentVolumeClaimRetentionPolicy={"whenDeleted": "Delete"})
    ordered = with_spec(Chart(), podManagementPolicy="OrderedReady")
    expect(running(deleting).check(ordered), UNSAFE, "erase all data", '"whenDeleted":"Retain"')
    assert "--cascade=orphan" not in str(running(deleting).check(ordered).next)
    expect(running(deleting).check(deleting), SAFE)
    expect(running(Chart()).check(ordered), DEGRADED, "podManagementPolicy cannot be changed", "--cascade=orphan")


def test_a_changed_claim_template_is_rejected() -> None:
    expect(running(THREE).check(with_text(FOUR, "1Gi", "2Gi")), UNSAFE, "volumeClaimTemplates cannot be changed")
    expect(running(THREE).check(with_text(THREE, "1Gi", "2Gi")), DEGRADED, "would reject the StatefulSet")
    expect(running(THREE).check(with_text(FOUR, "1Gi", "1024Mi")), SAFE)


def test_an_immutable_config_map_is_rejected() -> None:
    cluster = running(edited(THREE, lambda documents: documents[0].update(immutable=True)))
    expect(cluster.check(FOUR), UNSAFE, "would reject the ConfigMap zk")
    expect(cluster.check(THREE), SAFE)


def test_the_first_switch_to_on_delete_must_remove_rolling_update() -> None:
    live = rolling(THREE, partition=0)
    expect(running(live).check(FOUR), UNSAFE, "may reject", "patch statefulset zk", '"rollingUpdate":null')
    with_null = with_spec(FOUR, updateStrategy={"type": "OnDelete", "rollingUpdate": None})
    expect(running(live).check(with_null), SAFE)
    expect(with_metadata(running(live), annotations=last_applied(live)).check(FOUR), SAFE)
    owned = managed("helm", {"f:selector": {}, "f:updateStrategy": {"f:rollingUpdate": {"f:partition": {}}}}, "Apply")
    expect(with_metadata(running(live), managedFields=owned).check(FOUR), SAFE)
    expect(with_metadata(running(live), managedFields=owned).check(with_null), UNSAFE, "patch statefulset zk")


@pytest.mark.parametrize("annotation", ["helm.sh/hook", "argocd.argoproj.io/hook"])
def test_hooks(annotation: str) -> None:
    annotations = {annotation: "pre-install"}

    def hooked(chart: Chart) -> Documents:
        return edited(chart, lambda documents: documents[0]["metadata"].update(annotations=annotations))

    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "wipe", "annotations": annotations}}
    expect(running(THREE).check(hooked(FOUR)), UNKNOWN, "whether the ConfigMap zk would be applied")
    expect(running(THREE).check([job, *hooked(THREE)]), SAFE, "what these hooks do: Job wipe, ConfigMap zk")


def test_a_manual_edit_stays_unless_the_former_manifest_had_the_field() -> None:
    chart = with_container(Chart(strategy=ROLLING), readinessProbe=None)
    live = edited(chart, lambda documents: container_of(documents)["env"].insert(1, {"name": "A", "value": "1"}))
    variable = {"f:env": {'k:{"name":"A"}': {".": {}, "f:name": {}, "f:value": {}}}}
    fields = {"f:template": {"f:spec": {"f:containers": {'k:{"name":"zookeeper"}': variable}}}}

    by_operator = with_metadata(running(live), managedFields=managed("kubectl-set", fields))
    expect(by_operator.check(chart), SAFE, "changes no pod")
    expect(with_metadata(by_operator, annotations=last_applied(live)).check(chart), UNSAFE, "readinessProbe")
    expect(with_metadata(running(live), managedFields=managed("helm", fields)).check(chart), UNSAFE, "readinessProbe")


def test_a_patched_max_unavailable_stays() -> None:
    fields = {"f:updateStrategy": {"f:rollingUpdate": {".": {}, "f:maxUnavailable": {}}}}
    cluster = with_metadata(running(rolling(Chart(), maxUnavailable=3)), managedFields=managed("kubectl-patch", fields))
    expect(cluster.check(Chart(strategy=ROLLING, max_clients=99)), UNSAFE, "3 pods at once")


def test_the_annotation_of_a_rollout_restart_stays() -> None:
    live = documents_of(Chart(strategy=ROLLING))
    spec_of(live)["template"]["metadata"]["annotations"] = {"kubectl.kubernetes.io/restartedAt": "2026"}
    expect(running(live).check(Chart(strategy=ROLLING)), SAFE, "changes no pod")


def test_a_dry_run_decides_in_place_of_the_comparison() -> None:
    chart = Chart(strategy=ROLLING)
    cluster = running(chart)
    same = cluster.having(dry_run=DryRun(cluster.cluster.statefulset))
    verdict = same.check(with_container(chart, unknownToKubernetes=True))
    expect(verdict, SAFE, "changes no pod", "a dry run of the API server")
    assert Basis.DRY_RUN in verdict.basis

    mutated = copy.deepcopy(cluster.cluster.statefulset)
    mutated["spec"]["template"]["metadata"]["labels"]["policy"] = ""
    expect(cluster.having(dry_run=DryRun(mutated)).check(chart), SAFE, "Kubernetes replaces zk-2")
    expect(cluster.having(dry_run=DryRun(None, ("no team label",))).check(chart), DEGRADED, "says: no team label")


def test_a_change_of_another_statefulset_of_the_ensemble_is_unknown() -> None:
    def other(chart: Chart | Documents) -> dict[str, Any]:
        return {**documents_of(chart)[-1], "metadata": {"name": "more"}}

    cluster = running(THREE).having(others=(other(THREE),))
    words = "also changes the pods of the StatefulSet more"
    expect(cluster.check([other(THREE), *documents_of(THREE)]), SAFE)
    expect(cluster.check([other(with_spec(THREE, replicas=7)), *documents_of(THREE)]), UNKNOWN, words)
    expect(cluster.check([other(with_container(THREE, args=["a"])), *documents_of(THREE)]), UNKNOWN, words)
    expect(cluster.check(with_text(THREE, "tickTime=2000", "tickTime=3000")), UNKNOWN, words)
    expect(running(THREE).check([other(FOUR), *documents_of(THREE)]), SAFE)
