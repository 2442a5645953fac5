"""Gives a new server what the inventory does not say, from the members: release, heap, Java flags and settings."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping

from zkprov.checks.changes.inventory_mismatch import common_settings, settings_unlike_members
from zkprov.checks.cluster.observer_masters import PORT_SETTING
from zkprov.checks.cluster.topology import Topology
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.hosts.host_files import read_jvms
from zkprov.model.config.zoo_cfg import scan_zoo_cfg
from zkprov.model.disclosure import without_passwords
from zkprov.model.host.jvm import Jvm
from zkprov.model.inventory.hosts import MULTI_ADDRESS_FLAG, InventoryHost
from zkprov.observe.host.disk import ZOO_CFG
from zkprov.operations.add_node.member_defaults import EQUAL, unequal, with_defaults
from zkprov.operations.add_node.members_release import replace_host, take_members_release
from zkprov.plan.server_lines import with_several_addresses


def take_from_members(
    ensemble: Ensemble, name: str, topology: Topology, render: Callable[[], Mapping[str, str]]
) -> tuple[str, ...]:
    """Complete the host in `ensemble.inventory`, from which its files are made. Returns notes for the plan.

    `render`: makes the files of the new server from the present inventory
    """
    release_notes = take_members_release(ensemble, name, topology)
    members = [f for f in topology.members if f.name != name]
    disks = [f.disk.value for f in members if f.disk.value is not None and f.disk.value.settings]
    settings = [without_passwords(disk.real_settings) for disk in disks]
    if _shares_address(ensemble.inventory_host(name), topology):
        # two followers cannot listen on one port
        settings = [{key: value for key, value in own.items() if key != PORT_SETTING} for own in settings]
    seen = read_jvms(ensemble, [name, *(f.name for f in members)])
    own = seen.pop(name, Jvm())
    host, taken = with_defaults(ensemble.inventory_host(name), _settings(render()), settings, tuple(seen.values()), own)
    needs_flag = topology.live is not None and bool(with_several_addresses(topology.live))
    starts_itself = own.own_unit or bool(host.start_command)
    if topology.live is not None and not starts_itself:
        host = host.able_to_read(topology.live)
    replace_host(ensemble, host)

    def notes() -> Iterator[str]:
        yield from release_notes
        if taken:
            yield f"{name} takes from the members what the inventory does not set: {', '.join(taken)}"
            variables = "zkprov_heap, zkprov_jvm_flags or zkprov_settings"
            yield f"`zkprov restart --config` would undo that on {name}; to keep it, set it in {variables}"
        if starts_itself and (needs_flag or host.further_addresses):
            yield f"{name} must have the flag {MULTI_ADDRESS_FLAG}, like the members: check its own start command"
        files = _settings(render())
        kept = [key for key in host.kept_settings if any(key in disk.settings for disk in disks)]
        if lacking := [key for key in kept if key not in files]:
            yield f"{name} will lack {', '.join(lacking)}, in which the members differ: set that in zkprov_settings of {name}"
        yield from unequal(host, files, settings, tuple(seen.values()), own)
        told = {key: value for key, value in common_settings(settings).items() if key in EQUAL}
        yield settings_unlike_members(topology, name, {**files, **told})

    return tuple(filter(None, notes()))


def _shares_address(host: InventoryHost, topology: Topology) -> bool:
    """Whether another member has the host's address."""
    others = [s for s in (topology.live.servers if topology.live else ()) if not host.is_server(s)]
    return any(address.host == host.address for server in others for address in server.addresses)


def _settings(files: Mapping[str, str]) -> dict[str, str]:
    return dict(scan_zoo_cfg(files[ZOO_CFG], ZOO_CFG).settings)
