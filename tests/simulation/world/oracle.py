"""Judges a world by what is really in it, with the brute-force oracle that shares no code with zkprov's proof."""

from __future__ import annotations

from functools import lru_cache

from tests.simulation.world.machine import Machine
from tests.simulation.world.server_files import DoesNotStart, Startup, read_startup
from tests.simulation.world.world import World
from tests.support import brute_force
from zkprov.model.cluster.members import Members


def two_leaders_are_possible(world: World) -> bool:
    """Whether two separate groups could each elect a leader, after any restarts and any partition."""
    return _two_leaders(tuple(filter(None, map(_as_voter, world.machines.values()))))


def two_quorums_run(world: World) -> bool:
    """Whether the servers that run could elect two leaders, without any further start."""
    running = [
        brute_force.Physical(s.id, (_acts(s.id, s.config, s.proposed),), not s.data.may_vote, s.reconfig_enabled)
        for s in world.servers
    ]
    return _two_leaders(tuple(running))


@lru_cache(maxsize=65536)
def _two_leaders(servers: tuple[brute_force.Physical, ...]) -> bool:
    return brute_force.two_leaders(list(servers), assume=False)


def _as_voter(machine: Machine) -> brute_force.Physical | None:
    """The server as it runs, and as it would start. None if it can do neither."""
    if machine.is_written_off and not machine.powered:
        return None
    acts = []
    has_vote = machine.data is not None and machine.data.may_vote
    server_id = 0
    takes_over = False
    if (server := machine.server) is not None:
        server_id = server.id
        takes_over = server.reconfig_enabled
        acts.append(_acts(server.id, server.config, server.proposed))
    if (found := _next_start(machine)) is not None:
        server_id = found.id
        takes_over = takes_over or found.settings.get("reconfigEnabled") == "true"
        has_vote = has_vote or found.may_start_empty
        acts.append(_acts(found.id, found.config, found.proposed))
    if not acts:
        return None
    return brute_force.Physical(server_id, tuple(dict.fromkeys(acts)), not has_vote, takes_over)


def _next_start(machine: Machine) -> Startup | None:
    """None if the server would not start, not even after a reboot."""
    try:
        return None if machine.disabled else read_startup(machine)
    except DoesNotStart:
        return None


@lru_cache(maxsize=65536)
def _acts(server_id: int, config: Members, proposed: Members | None) -> brute_force.Acts:
    if not config.servers:
        return brute_force.Acts(brute_force.List(0, frozenset({server_id})))
    return brute_force.Acts(_as_list(config), _as_list(proposed) if proposed else None)


def _as_list(config: Members) -> brute_force.List:
    groups = tuple(ids for _, ids in config.groups)
    return brute_force.List(config.version, config.voters, groups, config.weights)


def has_lost_writes(world: World) -> bool:
    """Whether an acknowledged write is missing in what a leader has acknowledged since."""
    return len(world.acknowledged) > 1


def live_config(world: World) -> Members | None:
    """The newest configuration of the one leader, or of any server or disk if there is no such leader."""
    if len(world.leaders) == 1 and not world.leaders[0].frozen:
        return world.leaders[0].config
    configs = [server.config for server in world.servers]
    for machine in world.machines.values():
        try:
            configs.append(read_startup(machine).config)
        except DoesNotStart:
            continue
    return max(configs, key=lambda config: config.version, default=None)


def is_healthy(world: World) -> bool:
    """Whether exactly the members run, and follow one leader with its configuration and its data."""
    if len(world.leaders) != 1 or two_leaders_are_possible(world):
        return False
    running = {server.machine.name for server in world.servers}
    if any(pair <= running for pair in world.cut):
        return False
    leader = world.leaders[0]
    if leader.proposed is not None or {server.id for server in world.servers} != leader.config.ids:
        return False
    return all(
        server.serves
        and server.leader is leader
        and not server.frozen
        and server.machine.answers
        and not server.machine.is_closed_to_clients
        and server.config.same_config(leader.config)
        and server.data.divergence == leader.data.divergence
        for server in world.servers
    )
