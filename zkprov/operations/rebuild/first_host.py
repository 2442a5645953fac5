"""Gives the first server of a restore the members' settings, and keeps them for the time when no member has any."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from zkprov.checks.cluster.topology import Topology
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.server_files import render_first_server, with_kept_settings
from zkprov.model.disclosure import public_flag, public_value
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.repair.recovery import Recovery, TakenSettings
from zkprov.operations.add_node.from_members import check_properties, inherit_settings_from_members
from zkprov.operations.add_node.members_release import replace_host
from zkprov.operations.rebuild.data_settings import with_taken
from zkprov.operations.rebuild.release import keeping_release
from zkprov.operations.rebuild.unfinished import UnfinishedRecovery


def complete_first_host(ensemble: Ensemble, topology: Topology, recovery: Recovery) -> Recovery:
    """Give the first server its release, and the members' settings that the inventory lacks.

    Returns the recovery with these settings, and with notes on them. Raises BadInput if the templates make invalid files.
    """
    name = recovery.host
    restore = recovery.restored_from
    listed = ensemble.inventory_host(name)
    replace_host(ensemble, with_taken(keeping_release(listed, recovery.release), restore.taken))

    def render() -> dict[str, str]:
        release = ensemble.inventory_host(name).release or ""
        return render_first_server(ensemble, name, recovery.founder, release, topology.survey)

    notes = inherit_settings_from_members(ensemble, name, topology, render)
    host = with_kept_settings(ensemble.inventory_host(name), topology.survey)
    replace_host(ensemble, host)
    # a restore is not refused for them
    properties = check_properties(ensemble, topology, name, None, render())
    notes += tuple(f"{properties.gate}: {line}" for line in (*properties.evidence, *properties.warnings))
    return msgspec.structs.replace(
        recovery,
        release=host.release or recovery.release,
        notes=(*recovery.notes, *notes, *lacking_notes(host, restore.taken)),
        restore=msgspec.structs.replace(restore, taken=taken_by(host, listed)),
    )


def taken_by(completed: InventoryHost, listed: InventoryHost) -> TakenSettings:
    """What the host has besides the inventory's values. Of a value that may be secret, only the name is kept."""
    settings = {key: value for key, value in completed.settings.items() if listed.settings.get(key) != value}
    flags = [flag for flag in completed.jvm_flags if flag not in listed.jvm_flags]
    public_settings = {key: value for key, value in settings.items() if public_value(key, value) == value}
    return TakenSettings(
        settings=public_settings,
        jvm_flags=tuple(flag for flag in flags if public_flag(flag) == flag),
        heap="" if listed.heap else completed.heap,
        hidden_settings=tuple(key for key in settings if key not in public_settings),
        hidden_flags=tuple(public_flag(flag) for flag in flags if public_flag(flag) != flag),
    )


def lacking_notes(host: InventoryHost, taken: TakenSettings) -> tuple[str, ...]:
    """A note if the host lacks settings of the members whose values were not stored."""
    lacking = [key for key in taken.hidden_settings if key not in host.settings]
    lacking += [flag for flag in taken.hidden_flags if flag not in map(public_flag, host.jvm_flags)]
    if not lacking:
        return ()
    names = ", ".join(lacking)
    return (f"{host.name} will lack {names}, which may be secret and was not stored: set it in the inventory",)


def apply_kept_setup(ensemble: Ensemble, begun: UnfinishedRecovery, names: Iterable[str]) -> None:
    """Give these hosts in `ensemble.inventory` what the plan has stored for them."""
    recovery = begun.recovery
    cleared = dict(recovery.restore.cleared) if recovery.restore else {}
    for name in names:
        host = ensemble.inventory_host(name)
        if name == recovery.host:
            host = with_taken(keeping_release(host, recovery.release), recovery.for_data)
            if recovery.restore:
                host = with_taken(host, recovery.restore.taken)
        elif name in cleared:
            host = msgspec.structs.replace(host, id=cleared[name].id)
        replace_host(ensemble, host)
