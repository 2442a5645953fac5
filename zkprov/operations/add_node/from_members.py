"""Gives a new server what the inventory does not say, from the members: release, heap, Java flags and settings."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from zkprov.checks.changes.inventory_mismatch import common_settings, settings_unlike_members
from zkprov.checks.cluster.observer_masters import PORT_SETTING
from zkprov.checks.cluster.topology import Topology
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.host_files import read_jvms
from zkprov.model.config.zoo_cfg import scan_zoo_cfg
from zkprov.model.disclosure import without_passwords
from zkprov.model.host.disk_facts import Disk
from zkprov.model.host.jvm import Jvm
from zkprov.model.inventory.hosts import MULTI_ADDRESS_FLAG, InventoryHost
from zkprov.observe.host.disk import ZOO_CFG
from zkprov.operations.add_node.member_defaults import (
    EQUAL,
    describe_unequal_settings,
    starts_by_own_command,
    with_defaults,
)
from zkprov.operations.add_node.members_release import inherit_release_from_members, replace_host
from zkprov.plan.rules.server_lines import with_several_addresses


def inherit_settings_from_members(
    ensemble: Ensemble, name: str, topology: Topology, render: Callable[[], Mapping[str, str]]
) -> tuple[str, ...]:
    """Changes the host in `ensemble.inventory`: adds the members' settings, from which its files are made.

    Returns notes for the plan, which say what was added.

    `render`: makes the files of the new server from the present inventory
    """
    notes = list(inherit_release_from_members(ensemble, name, topology))
    host = ensemble.inventory_host(name)

    members = [facts for facts in topology.members if facts.name != name]
    disks = [facts.disk.value for facts in members if facts.disk.value is not None and facts.disk.value.settings]
    member_settings = _settings_to_share(disks, host, topology)
    jvms = read_jvms(ensemble, topology.survey, [name, *(facts.name for facts in members)])
    own_jvm = jvms.pop(name, Jvm())
    member_jvms = tuple(jvms.values())

    host, taken = with_defaults(host, _zoo_cfg_in(render()), member_settings, member_jvms, own_jvm)
    has_own_start = starts_by_own_command(host, own_jvm)
    if topology.live is not None and not has_own_start:
        host = host.able_to_read(topology.live)
    replace_host(ensemble, host)

    notes += _notes_on_taken(name, taken)
    if has_own_start and _needs_multi_address_flag(host, topology):
        notes.append(f"{name} must have the flag {MULTI_ADDRESS_FLAG}, like the members: check its own start command")

    zoo_cfg = _zoo_cfg_in(render())  # now with what the host has taken
    notes.append(_note_on_lacking(host, zoo_cfg, disks))
    notes += describe_unequal_settings(host, zoo_cfg, member_settings, member_jvms, own_jvm)
    # `unequal` has reported these settings already
    reported = {key: value for key, value in common_settings(member_settings).items() if key in EQUAL}
    notes.append(settings_unlike_members(topology, name, {**zoo_cfg, **reported}))
    return tuple(note for note in notes if note)


def _settings_to_share(disks: Sequence[Disk], host: InventoryHost, topology: Topology) -> list[dict[str, str]]:
    """The settings of each member that the host could have too."""
    member_settings = [dict(without_passwords(disk.real_settings)) for disk in disks]
    if _shares_address(host, topology):
        # two followers cannot listen on one port
        for settings in member_settings:
            settings.pop(PORT_SETTING, None)
    return member_settings


def _shares_address(host: InventoryHost, topology: Topology) -> bool:
    """Whether another member has the host's address."""
    if topology.live is None:
        return False
    others = [server for server in topology.live.servers if not host.is_server(server)]
    return any(address.host == host.address for server in others for address in server.addresses)


def _needs_multi_address_flag(host: InventoryHost, topology: Topology) -> bool:
    if host.further_addresses:
        return True
    return topology.live is not None and bool(with_several_addresses(topology.live))


def _notes_on_taken(name: str, taken: Sequence[str]) -> list[str]:
    if not taken:
        return []
    variables = "zkprov_heap, zkprov_jvm_flags or zkprov_settings"
    return [
        f"{name} takes from the members what the inventory does not set: " + ", ".join(taken),
        f"`zkprov restart --config` would undo that on {name}; to keep it, set it in {variables}",
    ]


def _note_on_lacking(host: InventoryHost, zoo_cfg: Mapping[str, str], disks: Sequence[Disk]) -> str:
    """A note on the settings that members keep, but that the host has not got; empty if there are none."""
    on_members = {key for disk in disks for key in disk.settings}
    lacking = [key for key in host.kept_settings if key in on_members and key not in zoo_cfg]
    if not lacking:
        return ""
    keys = ", ".join(lacking)
    return f"{host.name} will lack {keys}, in which the members differ: set that in zkprov_settings of {host.name}"


def _zoo_cfg_in(files: Mapping[str, str]) -> dict[str, str]:
    return dict(scan_zoo_cfg(files[ZOO_CFG], ZOO_CFG).settings)
