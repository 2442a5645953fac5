"""Names servers and quorums in texts for operators."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from zkprov.checks.topology.topology import Topology
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.quorum import Majority


def names_in(topology: Topology) -> dict[int, str]:
    """Id → name of each member that the survey has."""
    return {topology.member_id(member): member.name for member in topology.members}


def listed(ids: Iterable[int], names: Mapping[int, str]) -> str:
    """Such as `zk1, zk3`; a server without a name as `server 4`, no server as `none`."""
    return ", ".join(names.get(server_id, f"server {server_id}") for server_id in sorted(ids)) or "none"


def quorum_size(members: Members) -> str:
    """Such as `there are 4 voters, and 3 are a quorum`."""
    if len(members.voters) == 1:
        return "there is 1 voter"
    voters = f"there are {len(members.voters)} voters"
    if isinstance(members.quorums, Majority):
        least = members.quorums.least
        verb = "is" if least == 1 else "are"
        return f"{voters}, and {least} {verb} a quorum"
    return f"{voters}; {members.quorums.describe()}"
