"""What `status` and `restart` say about pods that start unlike their definition, or do not run."""

from __future__ import annotations

from contextlib import nullcontext
from dataclasses import replace
from typing import Any

import pytest

from tests.simulation.charts.installed import InstalledChart
from tests.simulation.charts.values import Values
from tests.simulation.hosts.test_manifests import said

OWN_FLAGS = "-Djute.maxbuffer=10485760 -Dzookeeper.extendedTypesEnabled=true"


@pytest.mark.guard
@pytest.mark.parametrize(
    ("start", "edit"), [("program", {"heap": "2g"}), ("program", {"replicas": 4}), ("variables", {"memory": "2Gi"})]
)
def test_flags_that_the_image_sets_count_as_unchanged(start: Any, edit: dict[str, Any]) -> None:
    chart = InstalledChart(Values(start, image_flags=OWN_FLAGS))
    chart.lost_volumes.add("zk-3")
    chart.apply(replace(chart.values, **edit))
    for command in ("status", "ok-to-stop zk-0"):
        text = said(chart.zkprov(command))
        assert "jute.maxbuffer" not in text and "TTL" not in text, text


def test_flags_that_a_known_start_no_longer_sets_are_reported() -> None:
    chart = InstalledChart(Values(image_flags=OWN_FLAGS))
    chart.apply(Values(heap="2g"))
    assert "jute.maxbuffer would be" in said(chart.zkprov("status"))


@pytest.mark.parametrize(("start", "size"), [("variables", 3), ("program", 3), ("config-map", 4)])
def test_a_new_pod_that_is_pending_is_named_with_the_way_back(
    start: Any, size: int, monkeypatch: pytest.MonkeyPatch
) -> None:
    waits: list[str] = []
    monkeypatch.setattr("zkprov.operations.restart.request.working", lambda phase, _: nullcontext(waits.append(phase)))
    chart = InstalledChart(Values(start, size))
    chart.lost_volumes.add(f"zk-{size}")
    chart.apply(Values(start, size + 1))
    for command in ("status", "restart --dry-run --step-timeout 1s"):
        text = said(chart.zkprov(command))
        assert "the pod is pending: Unschedulable" in text and "apply the former manifest" in text, text
    assert f"zk-{size}: the pod is pending: Unschedulable" in waits[0]
