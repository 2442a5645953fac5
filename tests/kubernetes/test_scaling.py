"""The loop that grows and shrinks an ensemble under writes: zkprov names a manifest, the user applies it, zkprov finishes."""

from __future__ import annotations

import json

import pytest

from tests.kubernetes.manifests import Chart
from tests.kubernetes.namespace import Namespace
from tests.kubernetes.user import User
from tests.kubernetes.writes import no_write_is_lost

pytestmark = pytest.mark.timeout(900)
OVERRIDE = ("--override", "R4", "--reason", "writes may pause")


def next_chart(operator: User, wanted: int) -> Chart:
    """As a pipeline finds it."""
    sequence = json.loads(operator.check(Chart(wanted), "--output", "json").out)["sequence"]
    return Chart(sequence[0]["replicas"], members=sequence[0]["servers"]) if sequence else Chart(wanted)


def check_and_apply(operator: User, chart: Chart) -> None:
    operator.check(chart).expect(0)
    operator.namespace.apply_chart(chart)


def replace_leader(namespace: Namespace) -> None:
    """Returns when another server leads, and the new pod of the former leader answers."""
    (former,) = namespace.leaders()
    namespace.kubectl("delete", "pod", former)
    namespace.wait_for(lambda: namespace.leaders() and namespace.ready_pods() == 4, "the election")


def test_grows_from_3_to_4_despite_an_election(namespace: Namespace, operator: User) -> None:
    namespace.install(Chart())
    # This creates the ledger. Without one, a server that is locked out counts as a newcomer while its files are young.
    operator.restart("zk-0").expect(0)
    with no_write_is_lost(namespace):
        check_and_apply(operator, next_chart(operator, 5))
        namespace.wait_until_serving(4)
        operator.check(Chart(5)).expect(3)  # the change to four is only half done
        replace_leader(namespace)
        # Usually the two old pods elect each other, and lock the new ones out. If zk-3 is behind, it follows them.
        restart = operator.restart()
        if restart.code:
            restart.expect(3, "locked out", "--override R4")
            restart = operator.restart(*OVERRIDE)
        restart.expect(0, "to grow further: replicas 5")

    assert namespace.voters() == {4}
    operator.check(Chart(5)).expect(0)
    operator("check").expect(0)


def test_shrinks_from_5_to_4_and_with_an_override_to_3(namespace: Namespace, operator: User) -> None:
    """test_foreign_chart.py goes from four to three without an override, by two manifests."""
    namespace.install(Chart(5))
    with no_write_is_lost(namespace):
        check_and_apply(operator, next_chart(operator, 3))
        operator.restart().expect(0, "replicas 4, but only 3 servers", "delete the claims of zk-4")
        assert namespace.voters() == {4}

        operator.check(Chart(3)).expect(3, "--override R4")
        namespace.apply_chart(Chart(3))
        operator.restart().expect(3, "--override R4")
        operator.restart(*OVERRIDE).expect(0)

    assert namespace.voters() == {3}
    operator("check").expect(0)
