"""An installed chart, and zkprov's commands on it."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any
from unittest.mock import patch

from tests.simulation.charts.cluster import Cluster
from tests.simulation.charts.values import Values
from tests.simulation.edges.disk import read_disk
from tests.simulation.edges.machines import SimulatedMachines
from tests.simulation.support.command import SimulatedCommand
from tests.simulation.support.journal import JournalFile
from tests.simulation.support.outcome import CommandOutcome
from tests.simulation.support.process import Process
from tests.simulation.world.build import RUNNING_S
from tests.simulation.world.world import World
from tests.support.advice import pasted_words
from tests.support.statefulsets import TARGET
from zkprov.checks.health import check_health
from zkprov.kubernetes.connect.errors import ApiError, Failure
from zkprov.kubernetes.connect.statefulset import StatefulSetAccess
from zkprov.kubernetes.ensemble.cluster_state import ClusterState
from zkprov.kubernetes.ensemble.pods import Pods
from zkprov.kubernetes.ensemble.start_evidence import LastReading
from zkprov.kubernetes.host.host import PodHost
from zkprov.kubernetes.manifest.judge import ManifestVerdict, judge_manifest
from zkprov.kubernetes.manifest.reader import parse_manifest
from zkprov.kubernetes.manifest.request import read_cluster
from zkprov.kubernetes.manifest.rollout import rollout_of
from zkprov.kubernetes.observe.reading import PodReading
from zkprov.model.host.disk_facts import Disk
from zkprov.model.host.start_facts import StartChange, StartFacts
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.survey.facts import Fact, FactOutcome

QUICK = "--samples 1 --soak 2s"


class InstalledChart(Cluster):
    """An ensemble that has run for an hour. `leader`: the ordinal of its pod."""

    def __init__(self, values: Values, leader: int = 2) -> None:
        super().__init__(World())
        self._journal = JournalFile()
        self.world.after(0, lambda: setattr(self.world.machines[TARGET.pod(leader)].server, "is_designated", True))
        self.apply(values)
        self.world.advance(RUNNING_S)

    def zkprov(self, line: str) -> CommandOutcome:
        pods = _Pods(self)
        with patch("zkprov.kubernetes.ensemble.pods.pods_of", lambda _: pods):
            return _Command(pods, self._journal, f"{line} --statefulset {TARGET}").run()

    def check(self, values: Values) -> ManifestVerdict:
        pods = _Pods(self)
        command = _Command(pods, self._journal, "check")
        with command.ensemble(pods.first_inventory(), timeout_s=5) as ensemble:
            health = check_health(ensemble.survey())
        command.process.exit()
        manifest = parse_manifest(json.dumps(values.documents()), TARGET, "zk.yml")
        return judge_manifest(rollout_of(manifest, read_cluster(pods, manifest)), health)

    def follow(self, verdict: ManifestVerdict) -> list[CommandOutcome]:
        """Runs each command of zkprov that the check has advised."""
        options = {"restart": f"--yes {QUICK}", "abort": "--yes"}
        commands = [pasted_words(step) for step in verdict.next if pasted_words(step)]
        return [self.zkprov(" ".join((*words, options.get(words[0], ""))).replace("…", "test")) for words in commands]


class _Pods(Pods):
    """Each command has its own, so it knows nothing about a container that had ended before."""

    def __init__(self, cluster: Cluster) -> None:
        api: Any = cluster
        super().__init__(StatefulSetAccess(TARGET, api))
        self.cluster = cluster
        self._changes = -1

    def state(self) -> ClusterState:
        if self.last_state is None or self._changes != self.cluster.world.changes:
            self._changes = self.cluster.world.changes
            self.last_state = self._read_state()
        return self.last_state

    def _read_running(self, state: ClusterState) -> None:
        for name in state.pods:
            self.read_disk(name)

    def _read_container(self, name: str, state: ClusterState) -> PodReading:
        cluster = self.cluster
        machine = cluster.world.machines[name]
        if machine.server is None:
            raise ApiError(Failure.UNREACHABLE, "container not found")
        host = machine.host
        own = cluster.pods[name].values
        reading = PodReading(
            disk=read_disk(cluster.world, host),
            folders=(host.zoo_cfg, host.data_dir, host.data_log_dir),
            has_old_objects=own.start == "config-map" and own.zoo_cfg != cluster.values.zoo_cfg,
        )
        self._remember(name, LastReading(state.pods[name].pod, reading))
        return reading


class _Machines(SimulatedMachines):
    def __init__(self, process: Process, pods: _Pods) -> None:
        super().__init__(process)
        self._pods = pods

    def present_inventory(self) -> Inventory:
        return self._pods.inventory(self._pods.state())

    def host(self, host: InventoryHost, settings: object) -> PodHost:
        return PodHost(host, self._pods.access)

    def _read_disk(self, host: InventoryHost) -> Fact[Disk]:
        return self._pods.read_disk(host.name)

    def next_start(self, host: InventoryHost, playbooks: Path | None, change: StartChange) -> Fact[StartFacts]:
        return Fact("next start", FactOutcome.OK, StartFacts(has_own_network=True))


class _Command(SimulatedCommand):
    def __init__(self, pods: _Pods, journal: JournalFile, line: str) -> None:
        super().__init__(Process(pods.cluster.world), journal, line, pods.first_inventory())
        self._pods = pods

    def machines(self) -> SimulatedMachines:
        return _Machines(self.process, self._pods)
