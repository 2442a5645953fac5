"""Gives a new server the release that the members run. `zkprov_release` may be older, after `adopt` or `upgrade`."""

from __future__ import annotations

import msgspec

from zkprov.checks.blocker import Blocker
from zkprov.checks.topology.topology import Topology
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.host_files import installed_on
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Suggestion, manual_step
from zkprov.model.survey.facts import Survey
from zkprov.plan.rules.admission import with_members_release
from zkprov.plan.rules.refusals import AGAIN


def inherit_release_from_members(ensemble: Ensemble, name: str, topology: Topology) -> tuple[str, ...]:
    """Sets the release of the host in `ensemble.inventory`. Returns a note for the plan if that changes it."""
    listed = ensemble.inventory_host(name)
    host = with_members_release(listed, topology)
    if host.release == listed.release:
        return ()
    replace_host(ensemble, host)

    note = f"{name} gets ZooKeeper {host.release}, which the members run"
    if listed.release:
        note += f", although zkprov_release is {listed.release}"
    return (note,)


def replace_host(ensemble: Ensemble, host: InventoryHost) -> None:
    """Puts `host` into `ensemble.inventory`, in place of the one with its name. The inventory's files stay as they are."""
    hosts = tuple(host if listed.name == host.name else listed for listed in ensemble.inventory.hosts)
    ensemble.inventory = msgspec.structs.replace(ensemble.inventory, hosts=hosts)


def refuse_without_archive(ensemble: Ensemble, survey: Survey, name: str, command: Command) -> Blocker | None:
    """Refuses a host that lacks its release, if the inventory has no archive of it. `command`: what to type again."""
    host = ensemble.inventory_host(name)
    # a playbook or hook of the operator may install the release
    zkprov_installs = host.installs_releases and ensemble.playbooks is None
    if not zkprov_installs or not host.release or host.source_of(host.release):
        return None

    installed = installed_on(ensemble, survey, host)
    if installed is None or host.release in installed.releases:
        return None
    if installed.unit and installed.unit.path:
        return None  # its unit may start files of its own

    set_archive = f"set archive and sha512 of {host.release} in zkprov_releases ({ensemble.inventory.path})"
    return Blocker(
        rule=Rule.NONE,
        what=f"no archive of {host.release} is known",
        evidence=(f"the members run {host.release}, and {name} does not have it in {host.install_dir}",),
        next=(manual_step(set_archive), Suggestion(command, AGAIN)),
        code=ExitCode.WRONG_USAGE,
    )
