"""Scaling from 3 to 7 pods in one `kubectl apply` creates a second ensemble. zkprov refuses it, and prints the repair."""

from __future__ import annotations

import shlex

import pytest

from tests.kubernetes.manifests import Chart
from tests.kubernetes.namespace import ZNODES, Namespace
from tests.kubernetes.user import User
from zkprov.stored.advice import read_suggestion

pytestmark = pytest.mark.timeout(600)


def test_without_zkprov_3_to_7_gives_two_leaders_which_zkprov_recognises(namespace: Namespace, admin: User) -> None:
    """With `OnDelete` the old pods stay as they are, so the two ensembles last and no timing decides the result."""
    namespace.install(Chart())
    before = namespace.uids()
    admin.check(Chart(7)).expect(3, "zk-3", "zk-6", "zkprov restart")
    assert namespace.uids() == before

    namespace.apply_chart(Chart(7))
    namespace.wait_for(lambda: len(namespace.leaders()) == 2, "a second leader")
    namespace.wait_for(lambda: namespace.ready_pods() == 7, "7/7 Ready")

    old_leader, new_leader = sorted(namespace.leaders())
    with namespace.session(old_leader) as old, namespace.session(new_leader) as new:
        assert len(old.get_children("/app")) == ZNODES
        assert not new.exists("/app")

    status = admin("status", "-o", "json").json
    assert "second-leader" in [incident["shape"] for incident in status["incidents"]]
    admin("check").expect(3, old_leader, new_leader)
    admin("prove").expect(3)
    admin("ok-to-stop", "zk-0").expect(3)
    before = namespace.uids()
    admin.restart().expect(3)
    assert namespace.uids() == before

    (scale,) = (read_suggestion(line).text for line in status["next"] if "--replicas=" in line)
    namespace.cluster.kubectl(*shlex.split(scale)[1:])
    namespace.wait_until_serving(3)
    admin.check(Chart()).expect(0)
    namespace.apply_chart(Chart())
    admin("check").expect(0)
    with namespace.session(old_leader) as repaired:
        assert len(repaired.get_children("/app")) == ZNODES
