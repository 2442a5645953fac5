"""Surveys an existing ensemble and plans to prepare it for changes by zkprov."""

from __future__ import annotations

from collections.abc import Container

from zkprov.checks.cluster.releases import running_releases
from zkprov.checks.cluster.topology import Topology, release_of, topology_of
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.operator import new_provenance
from zkprov.ensemble.surveys.steady_health import steady_health
from zkprov.ensemble.write.reconfig import why_no_right
from zkprov.ensemble.write.write_session import acting_session
from zkprov.inventory.super_user import super_settings
from zkprov.model.config.zoo_cfg import SUPER_DIGEST
from zkprov.model.errors import ZkprovError
from zkprov.model.host.layout import Layout
from zkprov.model.release.release import Release
from zkprov.operations.adopt.conversion_request import request_conversion
from zkprov.operations.adopt.findings import find_gaps, members_behind
from zkprov.operations.adopt.layout_plan import repairs_mixed_releases
from zkprov.operations.adopt.plan import AdoptRequest, plan_adopt
from zkprov.operations.adopt.repair_request import request_repair
from zkprov.operations.adopt.revert_plan import RevertRequest, plan_revert
from zkprov.operations.remove_node.request import live_members
from zkprov.plan.plan import Options, Plan, Refusal
from zkprov.system.tasks import at_once


def request_adopt(
    ensemble: Ensemble, options: Options, made_by: str | None = None, *, keep_unit: bool = False
) -> Plan | Refusal | None:
    """None if nothing is missing. A repair comes first, as a plan of its own. `keep_unit`: see `AdoptRequest`.

    Raises NotHealthyError if no server serves or reports the configuration.
    """
    survey = ensemble.surveys.take_patiently()
    made = new_provenance(ensemble, made_by)
    if conversion := request_conversion(ensemble, survey, made, options, keep_unit=keep_unit):
        return conversion
    if repair := request_repair(ensemble, survey, made, options):
        return repair
    topology = topology_of(survey)
    live_members(topology)  # raises before the hosts are read
    refused = ""
    password = bool(super_settings(ensemble.inventory))
    if (release := Release.read(release_of(topology))) is None or release.has_reconfig:
        with acting_session(ensemble) as client:
            refused = why_no_right(client)
    elif password and any(f.disk.value and SUPER_DIGEST not in f.disk.value.settings for f in topology.members):
        # such a release has no right to ask for, but its successor needs the digest
        refused = f"{release} cannot change members"
    layouts = read_layouts(ensemble, topology)
    running = running_releases(topology)
    # the gate `release` refuses old releases, and the plan decides what to do about them
    old = layouts and any(not r.allows_membership_changes for r in running.values())
    accepted = old or (not keep_unit and repairs_mixed_releases(topology, layouts))
    releases = {i: frozenset({str(r)}) for i, r in running.items()} if accepted else None
    health = steady_health(ensemble, members_behind(topology), releases)
    changed = None if keep_unit else layouts
    gaps = find_gaps(health, ensemble.inventory, no_right=refused, with_password=password, layouts=changed)
    names = tuple(m.host for m in gaps.restarts)
    request = AdoptRequest(
        new_provenance(ensemble, made_by),
        options,
        names,
        no_right=refused,
        missing=gaps,
        layouts=layouts,
        keep_unit=keep_unit,
    )
    return plan_adopt(health, ensemble.inventory, request)


def request_revert(
    ensemble: Ensemble, options: Options, made_by: str | None = None, *, only: Container[str] | None = None
) -> Plan | Refusal | None:
    """Plan to start the adopted members as before their adoption. None if all are. `only`: leave out other hosts."""
    topology = topology_of(ensemble.surveys.take_patiently())
    layouts = {
        name: layout for name, layout in read_layouts(ensemble, topology).items() if only is None or name in only
    }
    running = running_releases(topology)
    health = steady_health(ensemble, releases={i: frozenset({str(r)}) for i, r in running.items()})
    names = tuple(name for name, layout in layouts.items() if layout.moved)
    made = new_provenance(ensemble, made_by)
    return plan_revert(health, ensemble.inventory, RevertRequest(made, options, names, layouts=layouts))


def read_layouts(ensemble: Ensemble, topology: Topology) -> dict[str, Layout]:
    """Host → how its server is started, for members whose release zkprov can switch."""
    hosts = [h for f in topology.members if (h := ensemble.inventory.host(f.name)) is not None]
    asked = [h.name for h in hosts if h.connection != "local" and not h.why_no_switch]

    def read(name: str) -> Layout:
        try:
            return ensemble.host(name).layout.read()
        except ZkprovError as problem:
            return Layout(switches=False, problem=problem.problem)

    return dict(zip(asked, at_once(ensemble.tasks, read, asked), strict=True))
