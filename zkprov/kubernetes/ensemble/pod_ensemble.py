"""The `Ensemble` of a StatefulSet, which reaches its servers through the API server."""

from __future__ import annotations

from pathlib import Path

from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.machines.ensemble_hosts import EnsembleHosts
from zkprov.kubernetes.ensemble.pod_machines import PodMachines
from zkprov.kubernetes.ensemble.pod_tunnels import PodTunnels
from zkprov.kubernetes.ensemble.pods import pods_of
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.inventory.statefulset_source import StatefulSetName


class PodEnsemble(Ensemble):
    machines: PodMachines

    def __init__(
        self,
        inventory: Inventory,
        name: StatefulSetName,
        timeout_s: float,
        templates: Path | None,
        playbooks: Path | None,
    ) -> None:
        self._pods = pods_of(name)
        self._pods.access.api.allow_at_least(timeout_s)
        machines = PodMachines(inventory, self._pods)
        super().__init__(inventory, timeout_s=timeout_s, templates=templates, playbooks=playbooks, machines=machines)

    def _new_tunnels(self, inventory: Inventory) -> PodTunnels:
        return PodTunnels(self._pods, lambda: self.inventory)

    def _new_hosts(self, inventory: Inventory) -> EnsembleHosts:
        return EnsembleHosts(inventory, self.machines, self.play_settings, read_again=self.machines.present_inventory)
