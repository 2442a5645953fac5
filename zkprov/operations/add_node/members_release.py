"""Gives a new server the release that the members run. `zkprov_release` may be older, after `adopt` or `upgrade`."""

from __future__ import annotations

import msgspec

from zkprov.checks.topology.topology import Topology
from zkprov.ensemble.ensemble import Ensemble
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.plan.rules.admission import with_members_release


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
