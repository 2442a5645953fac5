"""A manifest is safe only if the disruption budgets would allow the evictions that finish it."""

from __future__ import annotations

from typing import Any

import pytest

from tests.kubernetes.manifests import BUDGETS_OF_THREE, LABELS, Chart, Document, disruption_budget
from tests.support.statefulsets import FakeCluster, documents_of, running, with_variables
from tests.unit.kubernetes.manifest.checks.test_judge import DEGRADED, SAFE, expect, rolling
from zkprov.kubernetes.model.budget import DisruptionBudget
from zkprov.kubernetes.model.documents import convert
from zkprov.model.errors import BadInput

CHANGED = with_variables(Chart(), A="1")
STRICT = disruption_budget(maxUnavailable=0)


def with_budget(budget: Document, replicas: int = 3) -> FakeCluster:
    return running(Chart(replicas)).having(budgets=(convert(budget, DisruptionBudget),))


@pytest.mark.parametrize(("spec", "allows"), BUDGETS_OF_THREE, ids=str)
def test_a_budget_counts_in_the_cluster_and_in_the_manifest(spec: dict[str, Any], allows: bool) -> None:
    budget = disruption_budget(**spec)
    for verdict in (with_budget(budget).check(CHANGED), running(Chart()).check([budget, *CHANGED])):
        if allows:
            expect(verdict, SAFE)
        else:
            expect(verdict, DEGRADED, "PodDisruptionBudget zk would need 3 of 3 pods")


def test_the_advised_budget_replaces_the_present_one() -> None:
    expect(with_budget(STRICT).check([disruption_budget(maxUnavailable=1), *CHANGED]), SAFE)


def test_the_pods_after_the_apply_count() -> None:
    expect(with_budget(disruption_budget(minAvailable=3)).check(Chart(4)), SAFE)
    expect(with_budget(disruption_budget(minAvailable=4), replicas=5).check(Chart(4)), DEGRADED, "4 of 4")


def test_other_pods_under_the_budget_count() -> None:
    cluster = with_budget(disruption_budget(minAvailable=3))
    expect(cluster.having(other_pods=(LABELS,)).check(CHANGED), SAFE)
    expect(cluster.having(other_pods=({"app": "other"},)).check(CHANGED), DEGRADED)


def test_two_budgets_forbid_every_eviction() -> None:
    budget = disruption_budget(maxUnavailable=1)
    second = {**budget, "metadata": {"name": "second"}}
    expect(with_budget(budget).check([second, *CHANGED]), DEGRADED, "cover the same pod")


def test_a_budget_does_not_matter_without_an_eviction() -> None:
    for manifest in (documents_of(Chart()), rolling(CHANGED)):
        expect(with_budget(STRICT).check(manifest), SAFE)


def test_unread_budgets_are_reported() -> None:
    cluster = running(Chart()).having(budgets=None)
    expect(cluster.check(CHANGED), SAFE, "list poddisruptionbudgets")
    expect(cluster.check([STRICT, *CHANGED]), DEGRADED)


@pytest.mark.parametrize("amount", ["one", "1", -1])
def test_a_malformed_budget_is_bad_input(amount: object) -> None:
    with pytest.raises(BadInput, match=r"spec\.maxUnavailable"):
        running(Chart()).check([disruption_budget(maxUnavailable=amount), *CHANGED])
