"""Finds a member that cannot join, because it keeps a proposed configuration that will never be committed.

A leader that is cut off as it proposes a `reconfig` has the proposal in its `.next` file, and the others elect without it.
It then follows only a leader whose voters are a quorum of the proposal too (`FastLeaderElection.getVoteTracker`). Observers
do not count there. A start reads the file and deletes it (`QuorumPeer.setQuorumVerifier`), so only the second start helps.
"""

from __future__ import annotations

from zkprov.checks.topology.server_reports import epoch_of, leads
from zkprov.checks.topology.topology import Topology
from zkprov.model.host.disk_facts import ConfigOnDisk


def dead_proposal(topology: Topology, name: str) -> ConfigOnDisk | None:
    """The `.next` file of this member, if it is from an epoch before the leader's, and keeps the member out."""
    facts = topology.survey.by_name(name)
    disk = topology.survey.disk(name)
    if facts is None or facts.serving or disk is None or disk.next is None or not disk.reconfig_enabled:
        return None
    proposed = disk.next.members
    epoch = max(filter(None, map(epoch_of, filter(leads, topology.members))), default=0)
    if topology.live is None or proposed.version <= topology.live.version or proposed.version >> 32 >= epoch:
        return None
    return None if proposed.quorums.contains_quorum(topology.live_voters & topology.serving_ids) else disk.next
