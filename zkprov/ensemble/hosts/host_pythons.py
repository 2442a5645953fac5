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
    hosts = [joiner.host for joiner in plan.joiners]
    hosts += [leaver.host for leaver in plan.leavers]
    hosts += [member.host for member in plan.restarted]
    hosts += [member.host for member in plan.moved]
    return tuple(dict.fromkeys(hosts))


def check_pythons(ensemble: Ensemble, names: Iterable[str]) -> None:
    """Raises `NotHealthyError` for a host without a Python for Ansible. A host that is down is left to the gates."""
    named = [ensemble.inventory.host(name) for name in names]
    hosts = [host for host in named if host is not None and over_ssh(host)]
    if hosts:
        ensemble.machines.check_pythons(hosts, ensemble.play_settings())
