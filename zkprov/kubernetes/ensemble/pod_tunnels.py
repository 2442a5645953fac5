"""Reaches the ports of pods through port-forwards. zkprov does that within the cluster too, where network policies apply."""

from __future__ import annotations

import contextlib
import socket
from collections.abc import Callable
from functools import partial

from zkprov.connect.tunnels import TunnelBroken, Tunnels, no_connections
from zkprov.kubernetes.connect.errors import ApiError, Failure
from zkprov.kubernetes.ensemble.pods import Pods
from zkprov.model.cluster.server import HostPort
from zkprov.model.errors import UnreachableError, ZkprovError
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.survey.facts import FactOutcome


class PodTunnels(Tunnels):
    """Each connection has its own forward, which leads to the pod that has the name at that time."""

    way = "a port-forward"
    ends_late = True

    def __init__(self, pods: Pods, inventory: Callable[[], Inventory]) -> None:
        super().__init__((), no_connections)
        self._pods = pods
        self._inventory = inventory
        self._names: dict[HostPort, str] = {}

    def __contains__(self, at: HostPort) -> bool:
        if at not in self._names:
            self._names |= {known: host.name for host in self._inventory().hosts for known in host.tunnels}
        return at in self._names

    def open_connection(self, at: HostPort, timeout_s: float) -> socket.socket:
        name = self._names[at]
        try:
            return self._pods.access.api.forward(name, at.port, timeout_s, partial(self._explain, name))
        except ApiError as error:
            self._pods.is_forward_denied = error.kind is Failure.FORBIDDEN
            if why := self._why_stopped(name):
                raise UnreachableError(why, outcome=FactOutcome.REFUSED) from None
            raise UnreachableError(error.problem, outcome=error.outcome) from None

    def describe(self, problem: UnreachableError) -> str:
        return problem.problem

    def _explain(self, name: str, failure: TunnelBroken) -> TunnelBroken:
        why = self._why_stopped(name)
        return TunnelBroken(FactOutcome.REFUSED, why) if why else failure

    def _why_stopped(self, name: str) -> str:
        """Empty if the container runs, or if the API server does not tell."""
        with contextlib.suppress(ZkprovError):
            return self._pods.state().state_of(name).why
        return ""
