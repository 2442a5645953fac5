"""The advice for one fault of a manifest never leads around another one."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from tests.kubernetes.manifests import Chart
from tests.support.statefulsets import (
    Documents,
    FakeCluster,
    documents_of,
    running,
    with_container,
    with_spec,
    with_text,
    with_variables,
)
from tests.unit.kubernetes.manifest.checks.test_judge import DEGRADED, UNSAFE, expect, rolling
from tests.unit.kubernetes.manifest.checks.test_unknown_scripts import OWN, healthy
from zkprov.kubernetes.model.statefulset import DryRun

ORPHAN = "--cascade=orphan"
WITHOUT_CLAIM = with_spec(with_container(Chart(), volumeMounts=[]), volumeClaimTemplates=[])
WITH_TTL = with_variables(Chart(), JVMFLAGS="-Dzookeeper.extendedTypesEnabled=true")

Case = tuple[FakeCluster, Documents]
WORKAROUNDS: dict[str, Callable[[], Case]] = {
    ORPHAN: lambda: (running(Chart()), with_spec(Chart(), podManagementPolicy="OrderedReady")),
    "delete one pod": lambda: (running(WITHOUT_CLAIM), with_variables(WITHOUT_CLAIM, A="1")),
    "delete one outdated pod": lambda: (healthy(), with_text(OWN, "own:1", "own:2")),
    "delete persistentvolumeclaim": lambda: (running(Chart()).having(claims={"data-zk-3"}), documents_of(Chart(4))),
    "--accept": lambda: (running(WITH_TTL), documents_of(Chart())),
    "--override R4": lambda: (running(Chart(4)), documents_of(Chart(3))),
}
FAULTS: dict[str, Callable[[FakeCluster, Documents], Case]] = {
    "second ensemble": lambda cluster, manifest: (cluster, with_spec(manifest, replicas=9)),
    "lost quorum": lambda cluster, manifest: (cluster, with_spec(manifest, replicas=1)),
    "other names": lambda cluster, manifest: (cluster, with_spec(manifest, serviceName="other")),
    "missing secret": lambda cluster, manifest: (
        cluster,
        with_container(manifest, envFrom=[{"secretRef": {"name": "a"}}]),
    ),
    "two strategies": lambda cluster, manifest: (
        cluster,
        with_spec(manifest, updateStrategy={"type": "OnDelete", "rollingUpdate": {"partition": 0}}),
    ),
    "member down": lambda cluster, manifest: (cluster.surveyed(lambda seen: seen.down(2)), manifest),
}


def advice(cluster: FakeCluster, manifest: Documents) -> str:
    return "\n".join(map(str, cluster.check(manifest).next))


@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("workaround", WORKAROUNDS)
def test_a_second_fault_hides_the_workaround(workaround: str, fault: str) -> None:
    case = WORKAROUNDS[workaround]()
    assert workaround in advice(*case)
    remaining = advice(*FAULTS[fault](*case))
    assert remaining
    assert not [words for words in WORKAROUNDS if words in remaining]


@pytest.mark.parametrize("strategy", [documents_of, rolling])
@pytest.mark.parametrize(
    "manifest", [WITHOUT_CLAIM, with_text(with_variables(Chart(), ZOO_DATA_LOG_DIR="/data/log"), "1Gi", "2Gi")]
)
def test_no_new_statefulset_is_advised_for_a_manifest_that_leaves_the_data(
    manifest: Documents, strategy: Callable[[Documents], Documents]
) -> None:
    cluster = running(Chart())
    expect(cluster.check(strategy(manifest)), UNSAFE, "keep dataDir", "keep the present volumeClaimTemplates")
    assert ORPHAN not in advice(cluster, strategy(manifest))


def test_an_unknown_script_does_not_hide_that_the_volumes_are_dropped() -> None:
    manifest = with_spec(with_container(OWN, image="example/own:2", volumeMounts=[]), volumeClaimTemplates=[])
    assert "apply" not in advice(healthy(), manifest)


def test_the_data_can_still_be_moved_onto_a_new_claim() -> None:
    cluster = running(WITHOUT_CLAIM)
    expect(cluster.check(Chart()), DEGRADED)
    steps = advice(cluster, documents_of(Chart()))
    assert steps.index(ORPHAN) < steps.index("delete one pod")
    assert "check" not in steps, "with the present claim templates, no check of this change can pass"
    assert "put both folders" not in steps
    assert ORPHAN not in advice(cluster, rolling(Chart()))


def test_no_new_statefulset_is_advised_if_kubernetes_would_reject_that_too() -> None:
    cluster, manifest = WORKAROUNDS[ORPHAN]()
    assert ORPHAN in advice(cluster.having(dry_run=DryRun(None, ("forbidden",), ("spec",))), manifest)
    for rejected in (
        DryRun(None, ("forbidden", "too small"), ("spec", "spec.minReadySeconds")),
        DryRun(None, ("too small",)),
    ):
        verdict = cluster.having(dry_run=rejected).check(manifest)
        expect(verdict, DEGRADED, "podManagementPolicy cannot be changed", "says: too small")
        assert ORPHAN not in str(verdict.next)


@pytest.mark.parametrize("strategy", [documents_of, rolling])
@pytest.mark.parametrize("replicas", [1, 2])
def test_no_pod_is_emptied_unless_the_others_are_a_quorum(
    replicas: int, strategy: Callable[[Documents], Documents]
) -> None:
    present = with_spec(with_container(Chart(replicas), volumeMounts=[]), volumeClaimTemplates=[])
    for manifest in (with_variables(present, A="1"), documents_of(Chart(replicas))):
        assert "delete" not in advice(running(present), strategy(manifest))


def test_no_claim_is_erased_for_a_change_that_restart_would_refuse() -> None:
    cluster = running(Chart()).having(claims={"data-zk-3"})
    assert "delete" not in advice(cluster, with_text(Chart(4), ".svc.cluster.local", ""))
