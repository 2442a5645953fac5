"""What a leader does: it proposes writes and configurations, and commits them once a quorum has them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from kazoo.exceptions import KazooException

from tests.simulation.world.links import DIFF_S, log_proposal, look_for_leader, passes
from tests.simulation.world.machine import Link, Phase, Reconfig, ReplyState, Request, Server
from tests.simulation.world.reconfig import next_config
from tests.simulation.world.server_files import activate_config
from tests.simulation.world.tree import Stamp
from zkprov.model.cluster.members import Members

if TYPE_CHECKING:
    from tests.simulation.world.world import World

ANSWERS_AT_HANDOVER = 1 / 6
"""How often the client gets its answer if its reconfig ends the leader's role."""


def establish(world: World, leader: Server) -> bool:
    """Lets a new leader serve once a quorum has its data. Returns whether it does so now."""
    synced = {link.learner.id for link in leader.links if link.is_synced and passes(world, link)}
    if not leader.has_quorum({leader.id, *synced}):
        return False
    leader.data.current_epoch = leader.data.accepted_epoch
    leader.data.epoch_at = world.now
    leader.phase = Phase.SERVING
    world.note_committed(leader.applied)
    if leader.proposed is not None:
        _commit_config(world, leader, leader.proposed)
    elif not leader.config.version and not leader.is_standalone:
        _commit_config(world, leader, leader.config.canonical.at_version(leader.data.current_epoch << 32))
    return True


def broadcast(world: World, leader: Server) -> bool:
    """Carries out all requests that reach the leader. Returns whether a configuration has changed."""
    links = [link for link in leader.links if link.is_synced and passes(world, link)]
    for server in (leader, *(link.learner for link in links)):
        requests = server.waiting
        server.waiting = []
        for request in requests:
            _propose(world, leader, request)
    _send_proposals(world, leader, links)

    acknowledged = {leader.id, *(link.learner.id for link in links if not link.as_observer)}
    while leader.pending:
        transaction, reply = leader.pending[0]
        is_reconfig = transaction.config is not None
        if not (leader.has_quorum(acknowledged) if is_reconfig else _has_present_quorum(leader, acknowledged)):
            break
        leader.pending.pop(0)
        leader.applied = transaction
        world.note_committed(transaction)
        if transaction.config is None:
            reply.end(ReplyState.DONE)
            continue
        _send_commits(leader, links)
        _commit_config(world, leader, transaction.config)
        is_answered = leader.leads or world.random.random() < ANSWERS_AT_HANDOVER
        reply.end(ReplyState.DONE if is_answered else ReplyState.LOST)
        return True
    _send_commits(leader, links)
    behind = [link.learner for link in links if link.learner.config.version < leader.config.version]
    return any([_take_config(world, learner, leader.config) for learner in behind if learner.reconfig_enabled])  # noqa: C419 — each one must take it


def _has_present_quorum(leader: Server, ids: set[int]) -> bool:
    return leader.is_standalone or leader.config.quorums.contains_quorum(ids)


def _propose(world: World, leader: Server, request: Request) -> None:
    """A request that fails is a transaction too."""
    last = leader.data.last
    reply = request.reply
    zxid = max(last.zxid, leader.data.current_epoch << 32) + request.writes
    tree = last.tree
    config = None
    try:
        if isinstance(request.change, Reconfig):
            config = next_config(leader, request.change).at_version(zxid)
        else:
            tree, reply.result = request.change(tree, Stamp(zxid, world.time_ms(leader)))
    except (KazooException, RuntimeError) as refused:
        reply.error = refused.with_traceback(None)
    transaction = last.followed_by(zxid, tree, leader.reign, config, world.now)
    log_proposal(leader, transaction)
    leader.data.written_at = world.now
    leader.pending.append((transaction, reply))


def _send_proposals(world: World, leader: Server, links: list[Link]) -> None:
    """Observers get no proposals. A frozen follower finds them in its socket when it continues."""
    for link in leader.links:
        if link.as_observer or not link.is_synced or link.is_closed:
            continue
        if link in links:
            log_proposal(link.learner, leader.data.last)
            link.learner.data.written_at = world.now
        elif world.are_connected(leader.machine, link.learner.machine):
            link.buffered = leader.data.last


def _send_commits(leader: Server, links: list[Link]) -> None:
    for link in links:
        link.learner.applied = leader.applied
        if link.as_observer:
            link.learner.data.last = leader.applied


def _commit_config(world: World, leader: Server, config: Members) -> None:
    """If the leader loses its vote or its address, it designates a successor, and all servers follow that one."""
    was = leader.config.get(leader.id)
    own = config.get(leader.id)
    learners = [link.learner for link in leader.links if link.is_synced and passes(world, link)]
    activate_config(leader, config)
    for learner in learners:
        _take_config(world, learner, leader.config)
    if own is not None and was is not None and own.votes and own.addresses == was.addresses:
        return
    successor = next((learner for learner in learners if learner.id in config.voters), None)
    if successor is not None:
        successor.is_designated = True
    look_for_leader(world, leader)


def _take_config(world: World, learner: Server, config: Members) -> bool:
    """A learner connects again if its role has changed. Returns whether its configuration has changed."""
    if config.version <= learner.config.version:
        return False
    activate_config(learner, config)
    assert learner.link is not None
    if learner.link.as_observer != (learner.id in learner.config.observers):
        look_for_leader(world, learner, DIFF_S)
    return learner.config is config
