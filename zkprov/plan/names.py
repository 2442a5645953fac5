"""Names servers and quorums in texts for operators."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from zkprov.checks.cluster.topology import Topology
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.quorum import Majority


def names_in(topology: Topology) -> dict[int, str]:
    """Id → name of each member that the survey has."""
    return {topology.member_id(f): f.name for f in topology.members}


def listed(ids: Iterable[int], names: Mapping[int, str]) -> str:
    """Such as `zk1, zk3`; a server without a name as `server 4`, no server as `none`."""
    return ", ".join(names.get(i, f"server {i}") for i in sorted(ids)) or "none"


def quorum_size(members: Members) -> str:
    """Such as `there are 4 voters, and 3 are a quorum`."""
    if len(members.voters) == 1:
        return "there is 1 voter"
    voters = f"there are {len(members.voters)} voters"
    if isinstance(members.quorums, Majority):
        least = members.quorums.least
        return f"{voters}, and {least} {'is' if least == 1 else 'are'} a quorum"
    return f"{voters}; {members.quorums.describe()}"


def failures(count: int) -> str:
    """Such as `no failure`, `1 failure`, `2 failures`."""
    return "no failure" if count <= 0 else "1 failure" if count == 1 else f"{count} failures"
