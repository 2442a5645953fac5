"""Growing and upgrading an ensemble under writes, by the sequences that zkprov advises."""

from __future__ import annotations

import signal

import pytest

from tests.kubernetes.manifests import NEW, OLD, Chart, disruption_budget
from tests.kubernetes.namespace import ZNODES, Namespace
from tests.kubernetes.user import QUICK, User
from tests.kubernetes.writes import no_write_is_lost

pytestmark = pytest.mark.timeout(600)


def check_and_apply(operator: User, chart: Chart) -> None:
    operator.check(chart).expect(0)
    operator.namespace.apply_chart(chart)


def replaced_since(namespace: Namespace, before: dict[str, str]) -> list[str]:
    """The pods that are not the same as in `before`, in the order of their creation."""
    new = {name: pod for name, pod in namespace.pods().items() if pod["metadata"]["uid"] != before.get(name)}
    return sorted(new, key=lambda name: new[name]["metadata"]["creationTimestamp"])


@pytest.mark.parametrize("kind", ["bitnami", "confluent"])
def test_other_images_begin_to_grow_by_one(namespace: Namespace, operator: User, kind) -> None:
    """The image decides how a new pod and a replaced pod start. The other restarts are the same with every image."""
    namespace.install(Chart(kind=kind))
    operator.check(Chart(7, kind=kind)).expect(3, "zk-3", "zk-6")
    with no_write_is_lost(namespace):
        check_and_apply(operator, Chart(4, kind=kind))
        namespace.wait_until_serving(4)
        operator.restart("zk-0").expect(0, "these restarts do not finish it")
    assert namespace.voters_by_pod() == {"zk-0": 4, "zk-1": 3, "zk-2": 3, "zk-3": 4}


def test_an_upgrade_respects_a_disruption_budget_and_survives_a_kill(namespace: Namespace, operator: User) -> None:
    namespace.install(Chart(release=OLD))
    namespace.apply(disruption_budget(maxUnavailable=0))
    operator.check(Chart(release=NEW)).expect(4, "PodDisruptionBudget zk would need 3 of 3 pods")
    namespace.apply_chart(Chart(release=NEW))
    (leader,) = namespace.leaders()
    before = namespace.uids()

    operator.restart("--step-timeout", "20").expect(4, "disruption budget zk")
    assert namespace.uids() == before

    namespace.apply(disruption_budget(maxUnavailable=1))
    with no_write_is_lost(namespace):
        running = operator.start("restart", *QUICK)
        try:
            namespace.wait_for(lambda: replaced_since(namespace, before), "the first new pod")
        finally:
            running.signal(signal.SIGKILL)
        running.wait().expect(-signal.SIGKILL)
        first = replaced_since(namespace, before)[0]
        uid = namespace.uids()[first]
        operator.resume().expect(0)

    assert namespace.uids()[first] == uid, "no pod is replaced twice"
    assert replaced_since(namespace, before)[2:] == [leader]
    assert {server.release for server in namespace.servers().values()} == {NEW}
    with namespace.session(leader) as session:
        assert len(session.get_children("/app")) == ZNODES
    operator("check").expect(0)
