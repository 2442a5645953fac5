"""Refuses to leave observers without a follower if they connect only to followers (`observerMasterPort`).

The leader does not listen on that port, and such an observer never tries the leader's quorum port.
"""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.checks.cluster.observer_masters import PORT_SETTING, has_observer_masters
from zkprov.checks.cluster.topology import Topology
from zkprov.model.cluster.members import Members
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.rules import Rule
from zkprov.plan.plan import Refusal


def refuse_observers_without_follower(
    topology: Topology, after: Members, joiners: Sequence[InventoryHost] = ()
) -> Refusal | None:
    """Refuse the configuration `after` if it has one voter, and observers that need a follower.

    `joiners`: the hosts of new observers. They take the setting from the members.
    """
    if len(after.voters) > 1:
        return None
    with_port = {topology.member_id(f): f.name for f in topology.members if has_observer_masters(f.disk.value)}
    names = [name for server_id, name in with_port.items() if server_id in after.observers]
    inherited = "1" if len(with_port) == len(topology.members) else "0"
    names += [host.name for host in joiners if host.settings.get(PORT_SETTING, inherited) != "0"]
    if not names:
        return None
    evidence = (
        f"with {PORT_SETTING}, an observer connects only to followers",
        "the only voter would be the leader",
    )
    ways = (
        ("", "keep at least two voters"),
        ("", f"or set {PORT_SETTING}: 0 in zkprov_settings of {', '.join(names)}; a member needs restart --config"),
    )
    return Refusal(
        Rule.ASK_EVERY_SERVER,
        f"no follower could serve {', '.join(names)}.",
        evidence,
        ways,
        exit_code=ExitCode.NOT_HEALTHY,
    )
