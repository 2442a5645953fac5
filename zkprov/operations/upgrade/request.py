"""Makes a plan to run another release on all members, from a fresh survey."""

from __future__ import annotations

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.logging_library import JarsFrom, changes_library, logging_file
from zkprov.checks.topology.releases import running_releases
from zkprov.checks.topology.topology import Topology
from zkprov.engine.run.suggestions import suggestions_for
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.operator import new_provenance
from zkprov.ensemble.surveys.host_answers import is_missed
from zkprov.ensemble.surveys.host_files import installed_on
from zkprov.ensemble.surveys.observation import Decision, observe
from zkprov.hosts.systemd_unit import OURS
from zkprov.model.errors import BadInput, UnreachableError
from zkprov.model.release.release import Release
from zkprov.model.survey.facts import Survey
from zkprov.operations.member_arguments import live_members, members_leaving
from zkprov.operations.restart.plan import RestartRequest
from zkprov.operations.restart.releases import judge_with_any_release
from zkprov.operations.restart.request import with_missing_rights
from zkprov.operations.upgrade.layout_request import read_layouts
from zkprov.operations.upgrade.plan import DowngradeRequest, UpgradeRequest
from zkprov.operations.upgrade.release_switch import SwitchRequest, plan_release_change
from zkprov.operations.upgrade.steps import installed_releases
from zkprov.plan.plan import Options, Plan
from zkprov.plan.release_notes import parse_releases
from zkprov.plan.rules.ways_out import replace_lost_hosts, suggest_giving_up


def request_upgrade(
    ensemble: Ensemble, target: str, options: Options, made_by: str | None = None
) -> Decision[Plan | Blocker | None]:
    """Plan to upgrade all members to `target`. None if all run it. Raises `BadInput` for an invalid release."""
    return _request_release(ensemble, UpgradeRequest, target, options, made_by)


def request_downgrade(
    ensemble: Ensemble, target: str, options: Options, made_by: str | None = None
) -> Decision[Plan | Blocker | None]:
    """Like `request_upgrade`, to an older release. Also raises `BadInput` without a reason."""
    if not options.reason.strip():
        raise BadInput("a downgrade needs a reason", place="--reason", remedy="give a reason; the journal keeps it")
    return _request_release(ensemble, DowngradeRequest, target, options, made_by)


def _request_release(
    ensemble: Ensemble, kind: type[SwitchRequest], target: str, options: Options, made_by: str | None
) -> Decision[Plan | Blocker | None]:
    wanted = Release.read(target)
    if wanted is None or str(wanted) != target.strip():
        listed = parse_releases(name for host in ensemble.inventory.hosts for name in host.releases)
        choices = f"; the inventory has {', '.join(map(str, listed))}" if listed else ""
        remedy = f"name a release by its three numbers{choices}"
        raise BadInput(f"not a ZooKeeper release: {target[:40]!r}", place="--to", remedy=remedy)
    observation = observe(ensemble, judge_with_any_release)
    health = judge_with_any_release(observation)
    topology = health.topology
    names, _ = members_leaving(health, [str(server.id) for server in live_members(topology).servers])
    restart = with_missing_rights(ensemble, topology, RestartRequest(new_provenance(ensemble, made_by), options, names))

    try:
        request = switch_request(ensemble, topology, kind, restart, wanted)
    except UnreachableError as error:
        way_out = replace_lost_hosts(health)
        if is_missed(topology.survey, error.place, error):
            way_out = suggest_giving_up([error.place])
        error.next = (*suggestions_for(error), *way_out)
        raise
    return Decision(plan_release_change(health, ensemble.inventory, request), observation)


def switch_request(
    ensemble: Ensemble, topology: Topology, kind: type[SwitchRequest], restart: RestartRequest, target: Release
) -> SwitchRequest:
    """The request to give the members of `restart` this release, with the releases that their hosts have."""
    running = set(running_releases(topology).values())
    installed = installed_releases(ensemble, topology.survey, () if running <= {target} else restart.names)
    names = [*installed.unswitchable, *installed.by_host]
    layouts = read_layouts(ensemble, topology.survey, [ensemble.inventory_host(name) for name in names])
    taken = {name: layout.releases for name, layout in layouts.items() if layout.awaits_takeover}

    logging = dict.fromkeys(installed.defined, JarsFrom.IMAGE) | dict.fromkeys(taken, JarsFrom.DROP_IN)
    if any(changes_library(release, target) for release in running):
        for name in installed.by_host:
            logging[name] = _logging_jars_from(ensemble, topology.survey, name, target, restart.options)
    return kind(
        restart.provenance,
        restart.options,
        restart.names,
        no_right=restart.no_right,
        target=target,
        installed=installed.by_host | taken,
        unswitchable=installed.unswitchable,
        layouts=layouts,
        defined=installed.defined,
        logging=logging,
    )


def _logging_jars_from(ensemble: Ensemble, survey: Survey, name: str, target: Release, options: Options) -> JarsFrom:
    """For a host whose release zkprov can switch."""
    host = ensemble.inventory_host(name)
    if host.is_child_process:
        return JarsFrom.ZKPROV
    installed = installed_on(ensemble, survey, host)
    if installed is None or installed.unit is None:
        return JarsFrom.UNKNOWN
    if installed.unit.has_release_drop_in:
        return JarsFrom.DROP_IN
    if installed.unit.text is None:
        return JarsFrom.UNKNOWN
    if OURS not in installed.unit.text:
        return JarsFrom.OWN_UNIT
    will_have_file = options.configure or logging_file(target) in (*installed.files, *installed.unread)
    return JarsFrom.ZKPROV if will_have_file else JarsFrom.FILE_MISSING
