"""Whether a member may be refilled: it keeps its software and its configuration, starts empty, and gets the leader's data.

The member has acknowledged writes that it no longer has, so it must not help to elect a leader (R5).
With `db.autocreate=false`, a server without a snapshot has the zxid -1. It then ignores all candidates, the others ignore
its vote (`FastLeaderElection`), and a new leader does not count it (`Leader.waitForEpochAck`). That holds at every start
until it has a snapshot, so the leader may be lost at any moment. A start that loses the setting ends at the vote
barrier (`remote/files/vote_barrier.py`), so no rule has to predict what a start script does.
"""

from __future__ import annotations

from collections.abc import Collection

from zkprov.checks.cluster.overwritten import overwritten
from zkprov.checks.gate_names import Gate
from zkprov.checks.topology.releases import running_releases
from zkprov.checks.topology.topology import Topology
from zkprov.model.cluster.server import Server
from zkprov.model.release.release import Release
from zkprov.model.suggestion import Suggestion, Suggestions, Verb, manual_step
from zkprov.model.text.shell import ShellCommand

OLDEST = Release(3, 6, 3)
"""Before 3.6, an empty server votes. Before 3.6.3, it also does so after half a snapshot (ZOOKEEPER-3642)."""
NO_EMPTY_VOTE = "db.autocreate=false"
UNNEEDED_FOR_REFILL = frozenset({Gate.DYNAMIC, Gate.RELEASE})
"""A refill changes no members. `why_may_vote_empty` judges the releases."""


def is_static(topology: Topology) -> bool:
    """Whether the members have a static configuration, and not only because their zoo.cfg was overwritten."""
    return topology.live is not None and not topology.live.version and not overwritten(topology)


def why_may_vote_empty(topology: Topology, server: Server, starting: Collection[Release] | None = None) -> str:
    """Why nothing would keep the empty server from voting, in words; empty if `NO_EMPTY_VOTE` does.

    `starting`: the releases that its host may start; None to judge only by the others
    """
    facts = topology.member(server.id)
    if facts is not None and facts.has_container:
        return f"its container may write zoo.cfg again, without {NO_EMPTY_VOTE}"
    if not server.votes:
        return ""
    running = running_releases(topology).values()
    oldest = min([*running, *(starting or ())], default=None)
    if oldest is not None and oldest < OLDEST:
        return f"ZooKeeper {oldest} lets an empty server vote; {OLDEST} and newer can prevent that"
    if not running or (starting is not None and not starting):
        return f"cannot determine whether it and the others start ZooKeeper {OLDEST} or newer"
    return ""


def suggest_stopping(name: str, command: ShellCommand | None = None) -> Suggestion:
    """The step before an operator moves the data of a member that is down. `command`: None if it is not known.

    systemd and container runtimes repeat a start that fails. Without the data it succeeds, and the empty server may vote.
    """
    if command:
        return Suggestion(command, f"on {name}: so that nothing starts it without data")
    return manual_step(f"stop the service of {name}, so that nothing starts it without data")


def suggest_copying(name: str, server: Server) -> Suggestions:
    """The way for a server that would vote without data. It never starts empty."""
    return (
        suggest_stopping(name),
        manual_step("move its folders version-2 aside, if it has any"),
        manual_step("copy version-2 of the leader's dataDir, then of its dataLogDir, with their owner"),
        manual_step(f"check that myid on {name} is {server.id}"),
        Verb.RESTART.suggest(only=name, purpose="then starts it"),
    )


def suggest_setting_up(name: str) -> Suggestion:
    """For a host of a static ensemble without ZooKeeper. Without myid, the server cannot start too early."""
    return manual_step(f"install ZooKeeper on {name} with the zoo.cfg of the others, but without myid")
