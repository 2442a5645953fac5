"""Makes a plan to run another release on all members, from a fresh survey."""

from __future__ import annotations

from typing import TypeVar

from zkprov.checks.cluster.releases import running_releases
from zkprov.checks.cluster.topology import topology_of
from zkprov.checks.health import Health
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.operator import new_provenance
from zkprov.ensemble.surveys.steady_health import steady_health
from zkprov.model.errors import BadInput
from zkprov.model.release.release import Release
from zkprov.operations.remove_node.request import live_members, members_leaving
from zkprov.operations.restart.releases import accept_running
from zkprov.operations.restart.request import missing_rights
from zkprov.operations.upgrade.plan import DowngradeRequest, UpgradeRequest, plan_upgrade
from zkprov.operations.upgrade.release_switch import SwitchRequest, plan_release_change
from zkprov.operations.upgrade.steps import InstalledReleases, installed_releases
from zkprov.plan.plan import Options, Plan, Refusal

Switch = TypeVar("Switch", bound=SwitchRequest)


def request_upgrade(
    ensemble: Ensemble, target: str, options: Options, made_by: str | None = None
) -> Plan | Refusal | None:
    """Plan to upgrade all members to `target`. None if all run it. Raises `BadInput` for an invalid release."""
    request, health = _prepare_switch(ensemble, UpgradeRequest, target, options, made_by)
    return plan_upgrade(health, ensemble.inventory, request)


def request_downgrade(
    ensemble: Ensemble, target: str, options: Options, made_by: str | None = None
) -> Plan | Refusal | None:
    """Like `request_upgrade`, to an older release. Also raises `BadInput` without a reason."""
    if not options.reason.strip():
        raise BadInput("a downgrade needs a reason", place="--reason", remedy="give a reason; the journal keeps it")
    request, health = _prepare_switch(ensemble, DowngradeRequest, target, options, made_by)
    return plan_release_change(health, ensemble.inventory, request)


def _prepare_switch(
    ensemble: Ensemble, kind: type[Switch], target: str, options: Options, made_by: str | None
) -> tuple[Switch, Health]:
    """The request, and the ensemble's health with its present releases accepted."""
    wanted = Release.parse(target, place="--to")
    if str(wanted) != target.strip():
        raise BadInput(f"not a ZooKeeper release: {target[:40]!r}", place="--to", remedy="write it like 3.9.5")
    topology = topology_of(ensemble.surveys.take_patiently())
    names, _ = members_leaving(ensemble, [str(server.id) for server in live_members(topology).servers])
    missing = missing_rights(ensemble, topology, hands_over=options.handover)

    running = running_releases(topology)
    all_run_target = set(running.values()) <= {wanted}
    installed = InstalledReleases({}, {}, {}) if all_run_target else installed_releases(ensemble, names)
    health = steady_health(ensemble, releases=accept_running(running))

    request = kind(
        new_provenance(ensemble, made_by),
        options,
        names,
        no_right=missing.to_reconfigure,
        unrecorded=missing.to_write_ledger,
        target=wanted,
        installed=installed.by_host,
        unswitchable=installed.unswitchable,
        defined=installed.defined,
    )
    return request, health
