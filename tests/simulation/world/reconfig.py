"""Which configuration a `reconfig` asks for, and when ZooKeeper refuses it.

ZooKeeper accepts nearly everything: it only checks that some quorum of the new configuration is in sync.
"""

from __future__ import annotations

from kazoo.exceptions import (
    BadArgumentsError,
    BadVersionError,
    NewConfigNoQuorumError,
    ReconfigInProcessError,
    UnimplementedError,
)

from tests.simulation.world.machine import Reconfig, Server
from zkprov.model.cluster.members import Members
from zkprov.model.config.dynamic_config import parse_members, parse_server_line

ANY_CONFIG = -1
RECONFIG_DISABLED = -123


def next_config(leader: Server, asked: Reconfig) -> Members:
    """Raises kazoo's error, in the order of `PrepRequestProcessor`."""
    if leader.is_standalone:
        raise UnimplementedError
    if not leader.reconfig_enabled:
        # kazoo has no class for this code
        raise RuntimeError(f"Unknown error code: {RECONFIG_DISABLED}")
    if leader.proposed is not None:
        raise ReconfigInProcessError
    if asked.from_config not in (ANY_CONFIG, leader.config.version):
        raise BadVersionError

    config = _changed(leader.config, asked)
    places = [address for server in config.servers for address in server.addresses]
    if not config.voters or len(set(places)) < len(places):
        raise BadArgumentsError
    followers = {link.learner.id for link in leader.links if link.is_synced and not link.as_observer}
    if not config.quorums.contains_quorum({leader.id, *followers}):
        raise NewConfigNoQuorumError
    return config.canonical


def _changed(config: Members, asked: Reconfig) -> Members:
    if asked.complete:
        return parse_members(asked.complete.replace(",", "\n"), "reconfig", 0)
    if config.hierarchical:
        raise BadArgumentsError
    for text in filter(None, (asked.leaving or "").split(",")):
        config = config.without(int(text))
    for line in filter(None, (asked.joining or "").split(",")):
        key, _, value = line.partition("=")
        server = parse_server_line(key.removeprefix("server."), value, "reconfig")
        if server.client is None:
            raise BadArgumentsError
        config = config.with_server(server)
    return config
