"""Reads what the hosts offer for the data, and lets `plan/rules/capacity.py` judge a plan by it."""

from __future__ import annotations

from collections.abc import Mapping

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.data_size import DataSize, data_size
from zkprov.checks.health import Health
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.host_files import read_capacities
from zkprov.ensemble.surveys.observation import Observation
from zkprov.operations.configure.plan import Drift
from zkprov.operations.configure.request import render_files
from zkprov.plan.plan import Plan
from zkprov.plan.rules.capacity import Resources, is_small, started_hosts, with_capacity
from zkprov.plan.rules.next_start import next_start
from zkprov.plan.rules.space_for_data import Space
from zkprov.plan.traits import Traits


def check_capacity(ensemble: Ensemble, observation: Observation, plan: Plan, traits: Traits) -> Plan | Blocker:
    """The plan with the size of the data, or why it is refused. A repair of a split is never refused for the size."""
    is_new_ensemble = not plan.base.servers
    if plan.split is not None or is_new_ensemble:
        return plan
    health = observation.status()
    size = data_size(health.topology.survey)
    hosts = started_hosts(plan) if size is not None and not is_small(size) else {}
    resources = _read_resources(ensemble, health, hosts, configure=plan.options.configure)
    return with_capacity(plan, size, health.topology, resources, traits.command(plan))


def size_for_drift(ensemble: Ensemble, health: Health, drift: Drift) -> tuple[DataSize | None, list[str]]:
    """The size of the data, and warnings about the heaps and disks that `restart --config` would start servers with."""
    size = data_size(health.topology.survey)
    if size is None or is_small(size):
        return size, []
    hosts = {row.host: False for row in drift.restarts if row.helped}
    resources = _read_resources(ensemble, health, hosts, configure=True)
    space = Space(size, resources.proven_heaps)
    return size, [text for start in resources.starts for text in space.warnings(start)]


def _read_resources(ensemble: Ensemble, health: Health, hosts: Mapping[str, bool], *, configure: bool) -> Resources:
    """How the servers on `hosts` will start, and the heaps with which members serve now.

    `hosts`: name → whether it starts without data. `configure`: whether members get new files too.
    """
    if not hosts:
        return Resources(starts=[], proven_heaps=[])
    serving = [facts.name for facts in health.topology.members if facts.serving]
    capacities = read_capacities(ensemble, health.topology.survey, list(dict.fromkeys([*hosts, *serving])))

    starts = []
    for name, empty in hosts.items():
        host = ensemble.inventory_host(name)
        written = files_of(ensemble, health, name) if empty or configure else {}
        starts.append(next_start(host, capacities.get(name), health.topology.survey.disk(name), written, empty=empty))

    heaps = [capacities[name].present_heap for name in serving if name in capacities]
    return Resources(starts, proven_heaps=[heap for heap in heaps if heap])


def files_of(ensemble: Ensemble, health: Health, name: str) -> dict[str, str]:
    return render_files(ensemble, health, ensemble.inventory_host(name)).files
