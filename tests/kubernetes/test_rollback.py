"""The former manifest and the commands that the check prints take a change back, and lose no write."""

from __future__ import annotations

import json

import pytest

from tests.kubernetes.manifests import BROKEN_BUNDLE, BUNDLE, Chart
from tests.kubernetes.namespace import Namespace
from tests.kubernetes.test_unusual_pods import add_pending_fifth_pod
from tests.kubernetes.user import User
from tests.kubernetes.writes import no_write_is_lost
from tests.real.driver import Done
from zkprov.stored.advice import read_suggestion

pytestmark = pytest.mark.timeout(900)


def roll(operator: User, chart: Chart) -> Done:
    """Checks and applies the manifest, and runs the advised commands. Returns the result of `restart`."""
    answer = json.loads(operator.check(chart, "--output", "json").expect(0).out)
    operator.namespace.apply_chart(chart)
    *aborts, restart = (read_suggestion(line).text.partition(" --statefulset")[0].split() for line in answer["next"])
    for abort in aborts:
        operator(*abort[1:], "--yes").expect(4, "Aborted")  # a pod is still down
    assert restart[:2] == ["zkprov", "restart"], answer
    return operator.restart(*restart[2:])


def test_from_a_broken_image_whose_tags_are_no_releases(namespace: Namespace, operator: User) -> None:
    namespace.install(Chart(image=BUNDLE))
    operator.check(Chart(image="localhost/bundle:3.0.8")).expect(0, "--accept other-release")
    with no_write_is_lost(namespace):
        roll(operator, Chart(image=BROKEN_BUNDLE)).expect(7, "restore the former statefulset/zk")
        roll(operator, Chart(image=BUNDLE)).expect(0)
    operator("check").expect(0, "SAFE")


def test_from_3_6_to_3_5(namespace: Namespace, operator: User) -> None:
    namespace.install(Chart(release="3.5.10"))
    with no_write_is_lost(namespace):
        for release in ("3.6.4", "3.5.10"):
            roll(operator, Chart(release=release)).expect(0)
            assert {server.release for server in namespace.servers().values()} == {release}
    operator("check").expect(0, "SAFE")


def test_from_five_members_whose_fifth_pod_is_pending(namespace: Namespace, operator: User) -> None:
    namespace.install(Chart(4))
    follower = min(namespace.pods().keys() - namespace.leaders())
    add_pending_fifth_pod(namespace)
    namespace.kubectl("delete", "pod", follower)
    namespace.wait_for(lambda: namespace.voters_by_pod().get(follower) == 5, "a member with five server lines")

    with no_write_is_lost(namespace):
        roll(operator, Chart(4)).expect(0)
    assert namespace.voters() == {4}
    operator("check").expect(0, "SAFE")
