"""A manifest that changes the number of servers, although a program of the image writes the members."""

from __future__ import annotations

import pytest

from tests.kubernetes.manifests import Chart
from tests.support.statefulsets import (
    Documents,
    FakeCluster,
    members_of,
    running,
    with_container,
    with_text,
    with_variables,
)
from tests.unit.kubernetes.manifest.checks.test_judge import SAFE, UNKNOWN, UNSAFE, expect
from zkprov.kubernetes.manifest.checks.rollout import Basis
from zkprov.kubernetes.manifest.rollout import SurveyedPod


def own(replicas: int, members: int | None = None) -> Chart:
    return Chart(replicas, kind="own-program", members=members)


def counted(replicas: int) -> Documents:
    return with_container(own(replicas), command=["/usr/bin/start-zk", f"--servers={replicas}", "--keep=3"], env=[])


def from_config_map(replicas: int) -> Documents:
    return with_container(Chart(replicas, kind="no-shell"), image="example/own:1", command=["generate-and-start"])


def healthy(chart: Chart | Documents, lists: tuple[int, ...] = (), older: Chart | None = None) -> FakeCluster:
    cluster = running(chart, lists=lists, older=older)
    pods = cluster.cluster.pods
    sizes = dict(zip(pods, lists or [len(pods)] * len(pods), strict=True))
    surveyed = {name: SurveyedPod(pod, {}, ("/data", "/data"), members_of(sizes[name])) for name, pod in pods.items()}
    return cluster.having(surveyed=surveyed)


@pytest.mark.parametrize(
    ("present", "manifest"),
    [
        (own(3), own(4)),
        (own(4), own(5)),
        (own(5), own(4)),
        (own(4), own(4, members=3)),
        (counted(3), counted(4)),
        (from_config_map(3), from_config_map(4)),
    ],
)
def test_a_change_by_one_is_safe_and_says_once_what_is_unproven(
    present: Chart | Documents, manifest: Chart | Documents
) -> None:
    verdict = healthy(present).check(manifest)
    expect(verdict, SAFE, "zkprov restart")
    assert Basis.ASSUMED in verdict.basis
    assert sum("unproven" in note for note in verdict.notes) == 1


def test_names_the_program() -> None:
    expect(healthy(own(3)).check(own(4)), SAFE, "it runs write-members")
    expect(healthy(counted(3)).check(counted(4)), SAFE, "it runs start-zk")


def test_the_pod_that_is_no_member_any_more_may_go() -> None:
    expect(healthy(own(4, members=3), (3, 3, 3, 4), older=own(4)).check(own(3)), SAFE)


def test_a_growth_may_be_taken_back() -> None:
    expect(healthy(own(4), (3, 3, 3, 4), older=own(3)).check(own(3)), SAFE)


@pytest.mark.parametrize(
    "manifest", [own(7), own(7, members=3), with_text(own(7), "write-members", "other"), counted(7)]
)
def test_added_pods_that_are_a_majority_are_unsafe_whatever_the_program_does(manifest: Chart | Documents) -> None:
    expect(healthy(own(3)).check(manifest), UNSAFE, "second ensemble", "4 of 7 servers", "1. replicas 4")


@pytest.mark.parametrize("manifest", [own(5), own(6), own(4, members=7), own(3, members=7), own(2)])
def test_the_rules_for_known_members_apply(manifest: Chart) -> None:
    expect(healthy(own(3)).check(manifest), UNSAFE)


def test_from_4_to_3_needs_two_manifests() -> None:
    expect(healthy(own(4)).check(own(3)), UNSAFE, "replicas 4, but only 3 servers")


def test_a_rolling_update_would_not_wait_for_the_evidence() -> None:
    manifest = Chart(4, kind="own-program", strategy="RollingUpdate")
    expect(healthy(own(3)).check(manifest), UNKNOWN, "whatever the first new pod starts with", "OnDelete")


@pytest.mark.parametrize(
    "manifest",
    [
        own(4, members=3),
        with_text(own(4), "own-program:", "other-program:"),
        with_text(own(4), "write-members", "write-others"),
        with_text(own(4), "zk-0,zk-1,zk-2,zk-3", "zk-3,zk-0,zk-1,zk-2"),
        with_text(own(4), "zk-0,zk-1,zk-2,zk-3", "zk-3"),
        with_text(own(4), "zk-2,zk-3", "zk-2,zk-3,stranger"),
        with_text(own(4), '"/data"', '"/other"'),
        with_variables(own(4), FIRST_ID="5"),
    ],
)
def test_any_further_change_is_unknown(manifest: Chart | Documents) -> None:
    expect(healthy(own(3)).check(manifest), UNKNOWN, "change only replicas and the member list")


def test_another_number_is_not_taken_for_the_number_of_servers() -> None:
    expect(healthy(counted(3)).check(with_text(counted(4), "--keep=3", "--keep=4")), UNKNOWN)


def test_a_count_of_no_servers_is_unknown() -> None:
    expect(healthy(counted(3)).check(with_text(counted(3), "--servers=3", "--servers=0")), UNKNOWN)


def test_a_config_map_may_change_only_its_list_and_may_not_shrink() -> None:
    expect(healthy(from_config_map(3)).check(with_text(from_config_map(4), "tickTime=2", "tickTime=3")), UNKNOWN)
    expect(healthy(from_config_map(5)).check(from_config_map(4)), UNKNOWN)


def test_each_pod_must_have_been_read() -> None:
    cluster = healthy(own(3))
    unread = {name: pod for name, pod in cluster.cluster.surveyed.items() if name != "zk-1"}
    expect(cluster.having(surveyed=unread).check(own(4)), UNKNOWN)
