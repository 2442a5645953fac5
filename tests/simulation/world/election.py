"""What a server does that looks for a leader: it adopts a newer configuration, joins a leader, or elects one."""

from __future__ import annotations

from typing import TYPE_CHECKING

from tests.simulation.world.links import connect
from tests.simulation.world.machine import Phase, Server
from tests.simulation.world.server_files import activate_config

if TYPE_CHECKING:
    from tests.simulation.world.world import World


def tend_election(world: World, server: Server) -> bool:
    """Returns whether anything has changed."""
    peers = [other for other in world.servers if other is not server and _exchange_votes(world, server, other)]
    return _adopt_newer_config(server, peers) or _join_leader(world, server, peers) or _lead(world, server, peers)


def _exchange_votes(world: World, server: Server, other: Server) -> bool:
    """A server that looks sends its vote to the voters that it knows. Every server answers."""
    if other.phase is Phase.STARTING or other.is_standalone or not world.can_talk(server, other):
        return False
    return server.knows_as_voter(other) or (other.phase is Phase.LOOKING and other.knows_as_voter(server))


def _adopt_newer_config(server: Server, peers: list[Server]) -> bool:
    newest = max((peer.config for peer in peers), key=lambda config: config.version, default=server.config)
    if not server.reconfig_enabled or newest.version <= server.config.version:
        return False
    activate_config(server, newest)
    return True


def _join_leader(world: World, server: Server, peers: list[Server]) -> bool:
    """A leader counts only if a quorum of the server's own configurations says that it follows that leader."""
    for leader in peers:
        if not leader.leads or not server.knows_as_voter(leader):
            continue
        if server.data.accepted_epoch > leader.data.accepted_epoch:
            continue
        if leader.config.version > server.config.version and not server.reconfig_enabled:
            continue  # measured: it logs `Received version: … my version: 0` for ever
        if server.config.version and not leader.config.version and not leader.reconfig_enabled:
            continue  # measured: a server with a version cannot join a static leader
        following = {peer.id for peer in peers if peer.leader is leader and not (peer.link and peer.link.as_observer)}
        if server.has_quorum(following):
            connect(world, leader, server)
            return True
    return False


def _lead(world: World, candidate: Server, peers: list[Server]) -> bool:
    """The candidate wins if a quorum has no better vote."""
    if candidate.is_standalone:
        _begin_epoch(world, candidate, [])
        return True
    if not candidate.data.may_vote or not any(candidate.id in config.voters for config in candidate.configs):
        return False
    looking = [peer for peer in peers if peer.phase is Phase.LOOKING and candidate.knows_as_voter(peer)]
    voters = [peer for peer in looking if peer.data.may_vote and peer.knows_as_voter(candidate)]
    if any(_is_candidate(peer) and _vote(peer) > _vote(candidate) for peer in voters):
        return False
    ids = {candidate.id, *(peer.id for peer in voters)}
    followers = [peer for peer in voters if peer.has_quorum(ids)]
    if not _is_candidate(candidate) or not candidate.has_quorum({candidate.id, *(peer.id for peer in followers)}):
        return False
    _begin_epoch(world, candidate, followers)
    return True


def _is_candidate(server: Server) -> bool:
    return server.id in server.config.voters


def _vote(server: Server) -> tuple[int, int, bool, int]:
    return server.data.current_epoch, server.data.last.zxid, server.is_designated, server.id


def _begin_epoch(world: World, leader: Server, followers: list[Server]) -> None:
    epoch = max(server.data.accepted_epoch for server in (leader, *followers)) + 1
    # a leader accepts its epoch only when a quorum has connected to it
    if not leader.machine.quorum_port_closed or leader.has_quorum({leader.id}):
        leader.data.accepted_epoch = 0 if leader.is_standalone else epoch
    leader.leads = True
    leader.phase = Phase.SYNCING
    leader.role_since = world.now
    leader.is_designated = False
    leader.reign = world.random.getrandbits(48) + 1
    leader.applied = leader.data.last
    leader.data.elected_with += (leader.data.last.zxid,)
    for follower in followers:
        connect(world, leader, follower)
