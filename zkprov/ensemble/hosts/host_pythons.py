"""Checks, before a change begins, that Ansible's modules can run on its hosts."""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING

from zkprov.ensemble.machines import over_ssh

if TYPE_CHECKING:
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.plan.plan import Plan


def hosts_of(plan: Plan) -> tuple[str, ...]:
    """The hosts on which a plan starts or stops a server."""
    coming = [x.host for x in plan.joiners]
    leaving = [x.host for x in plan.leavers]
    return tuple(dict.fromkeys([*coming, *leaving, *(x.host for x in plan.restarted), *(x.host for x in plan.moved)]))


def check_pythons(ensemble: Ensemble, names: Iterable[str]) -> None:
    """Raises `NotHealthyError` for a host without a Python for Ansible. A host that is down is left to the gates."""
    hosts = [h for name in names if (h := ensemble.inventory.host(name)) is not None and over_ssh(h)]
    if hosts:
        ensemble.machines.check_pythons(hosts, ensemble.play_settings())
