"""Adapts the document of `status` and `check` to a StatefulSet."""

from __future__ import annotations

from typing import TYPE_CHECKING

from zkprov.cli.options.statefulset import selected_statefulset

if TYPE_CHECKING:
    from zkprov.checks.health import Health
    from zkprov.reports.status.document import StatusDocument
    from zkprov.reports.status.run_advice import RunsHere


def with_kubernetes_advice(document: StatusDocument, health: Health, here: RunsHere) -> StatusDocument:
    """The same document without `--statefulset`. The API server is not asked again."""
    name = selected_statefulset()
    if name is None:
        return document
    from zkprov.kubernetes.ensemble.pods import pods_of
    from zkprov.kubernetes.model.pod_state import PodObstacle
    from zkprov.kubernetes.status_advice import Workload, for_statefulset

    pods = pods_of(name)
    state = pods.last_state
    if state is None:
        return document
    states = {pod: state.state_of(pod) for pod in state.wanted}
    obstacles = frozenset(pods.obstacles[pod] for pod in states.keys() & pods.obstacles.keys())
    if pods.is_forward_denied:
        obstacles |= {PodObstacle.NO_FORWARD}
    return for_statefulset(document, health, here, Workload(name, state.statefulset, states, obstacles))
