"""The kinds of steps, and what planners, rules, runs and reports must know about each.

To add a kind: name it in `StepKind`, put it into each set below that describes it, and give it a title. Its function belongs to
its capability (`operations/NAME/steps.py`).
"""

from __future__ import annotations

from enum import StrEnum


class StepKind(StrEnum):
    START = "start"  # install, configure and start a joiner, which follows the leader without a vote
    ADMIT = "admit"  # add the joiner to the configuration as an observer
    PROMOTE = "promote"  # make it a voter
    SETTLE = "settle"  # wait until the ensemble has been healthy for a while
    SEASON = "season"  # wait until a server is no newcomer any more (R2)
    HAND_OVER = "hand-over"  # make a leader that is removed an observer, so that another leads without an election
    DEMOTE = "demote"  # make a voter an observer, for good or until a later step removes it
    REMOVE = "remove"  # move a server's clients away, and remove it from the configuration
    RETIRE = "retire"  # stop and disable a removed server, move its data aside, record that (R7)
    RESTART = "restart"  # stop a server (a leader hands over first), write files if asked, start it, wait for its sync
    CREATE = "create"  # create the container of a new static member, which has its members from its definition
    REVIVE = "revive"  # start a member that is down, with its own data, while there is no quorum
    RETURN = "return"  # start a member without data with the live configuration; in sync, it is a newcomer
    REFILL = "refill"  # the same with its own software and configuration; damaged data is moved aside first
    MOVE = "move"  # change a member's ports or host name
    LAY_OUT = "lay-out"  # install a release on hosts, next to the one that runs there
    BACKUP = "backup"  # copy the configuration and epochs of all members and the data of one, on their hosts
    FLAG = "flag"  # write settings into zoo.cfg of all members, without a restart
    FREEZE = "freeze"  # of a split: copy the disks of all sides
    FENCE = "fence"  # stop and disable a server of a side that is not kept, and move its data aside
    ALONE = "alone"  # prove that no other server can elect a leader (R1)
    SEED = "seed"  # start an empty member that may vote, because the kept side is no quorum
    ELECT = "elect"  # wait until the kept side has one leader; restart its servers if necessary
    CONFIRM = "confirm"  # check for one history, equal digests, and a write through every server
    ADOPT = "adopt"  # check that all members have one dynamic configuration; create the ledger
    STOP = "stop"  # of a repair: stop and disable the members that could elect a second leader
    REWRITE = "rewrite"  # write the lines into zoo.cfg that another program has removed
    REUNITE = "reunite"  # stop all members, and start them with the dynamic configuration
    VERIFY = "verify"  # check that the members have one dynamic configuration, in memory and on disk
    FOUND = "found"  # install and start the first server of a new ensemble, and create the ledger
    COMPLETE = "complete"  # record that a new ensemble has all its members; later voters are newcomers (R2)
    REVOKE = "revoke"  # check that `hosts` have the super user's new password; replace the former one in the ACLs
    DETACH = "detach"  # make the unit and the files of a host independent of zkprov, without a restart
    FORGET = "forget"  # delete the ledger
    ERASE = "erase"  # remove zkprov's marks, records and fences from the hosts


# What a step does to the configuration

RECONFIGURING = frozenset(
    {StepKind.ADMIT, StepKind.PROMOTE, StepKind.HAND_OVER, StepKind.DEMOTE, StepKind.REMOVE, StepKind.MOVE}
)
"""Change the configuration for good."""
ADDING = frozenset({StepKind.ADMIT, StepKind.PROMOTE})
"""Add a server to the configuration, or give it a vote."""
TAKING_VOTE = frozenset({StepKind.HAND_OVER, StepKind.DEMOTE, StepKind.REMOVE})
"""Take the vote of a server. If it leads, another one leads afterwards."""
JOINING = ADDING | {StepKind.FOUND, StepKind.START}
"""Are about a joiner."""
LEAVING = TAKING_VOTE | {StepKind.RETIRE}
"""Are about a server that is removed, or that loses its vote."""

# What a step does to a server

WAITS = frozenset({StepKind.SETTLE, StepKind.SEASON})
"""Only wait, for `Step.wait_s`."""
PASSIVE = WAITS | {StepKind.BACKUP}
"""Change no server, so they need neither an undo nor a wait for clients."""
STOPPING = frozenset({StepKind.RESTART, StepKind.RETIRE, StepKind.MOVE})
"""Stop a server, so that its clients must find another one."""
BRINGING_BACK = frozenset({StepKind.RESTART, StepKind.RETURN, StepKind.REFILL, StepKind.SEED, StepKind.MOVE})
"""Start a member, which need not answer meanwhile."""
STARTING_EMPTY = frozenset({StepKind.START, StepKind.CREATE, StepKind.RETURN, StepKind.REFILL})
"""Start a server that needs a whole snapshot from the leader."""
SYNCING = STARTING_EMPTY | {StepKind.RESTART, StepKind.MOVE}
"""Start a server that must then get the data from the leader within initLimit."""
INSTALLING = frozenset({StepKind.FOUND, StepKind.START, StepKind.RETURN, StepKind.SEED})
"""Set up a server on a host that has none."""
RETIRING = frozenset({StepKind.RETIRE, StepKind.FENCE})
"""Stop and disable a server for good, and move its data aside."""
MAY_STOP = STOPPING | RETIRING | {StepKind.REFILL, StepKind.RETURN, StepKind.ELECT, StepKind.STOP, StepKind.REUNITE}
"""Stop the server of `Step.host` or of `Step.hosts`, if it runs."""
WITHOUT_QUORUM = frozenset({StepKind.FREEZE, StepKind.FENCE, StepKind.ALONE, StepKind.SEED, StepKind.ELECT})
"""Repair a split. They rely on the journal and the fences on the hosts alone."""

# How a step is shown

ABOUT_ALL_SERVERS = frozenset(
    {
        StepKind.FREEZE,
        StepKind.ALONE,
        StepKind.ELECT,
        StepKind.CONFIRM,
        StepKind.STOP,
        StepKind.REWRITE,
        StepKind.REUNITE,
        StepKind.VERIFY,
        StepKind.COMPLETE,
        StepKind.REVOKE,
        StepKind.FORGET,
        StepKind.ERASE,
    }
)
"""Have no server in their name in events and in the journal."""
WITHOUT_SERVER = PASSIVE | {StepKind.FLAG, StepKind.ADOPT}
"""Have no server in a narrow column either."""

VERBS: dict[str, str] = {
    StepKind.ADMIT: "add",
    StepKind.PROMOTE: "make {name} a voter",
    StepKind.DEMOTE: "make {name} observer",
    StepKind.RETIRE: "stop",
    StepKind.SETTLE: "wait",
    StepKind.SEASON: "wait",
    StepKind.HAND_OVER: "hand over",
    StepKind.REVIVE: "start",
    StepKind.FOUND: "start",
    StepKind.RETURN: "bring back",
    StepKind.REFILL: "bring back",
    StepKind.LAY_OUT: "install",
    StepKind.BACKUP: "back up",
    StepKind.FLAG: "write zoo.cfg",
    StepKind.FREEZE: "back up",
    StepKind.ALONE: "prove",
    StepKind.SEED: "bring back",
    StepKind.ELECT: "check leader",
    StepKind.ADOPT: "create ledger",
    StepKind.REWRITE: "repair zoo.cfg",
    StepKind.REUNITE: "stop and start",
    StepKind.VERIFY: "check members",
    StepKind.COMPLETE: "record complete",
    StepKind.REVOKE: "revoke password",
    StepKind.FORGET: "delete ledger",
    StepKind.ERASE: "remove records",
}
"""What a step is called in a narrow column, if that differs from its kind. These words are from its title."""

TITLES = {
    StepKind.START: "start {name} as an observer",
    StepKind.ADMIT: "add {name} as an observer",
    StepKind.PROMOTE: "make {name} a voter",
    StepKind.HAND_OVER: "hand over leadership from {name}",
    StepKind.DEMOTE: "make {name} an observer",
    StepKind.REMOVE: "remove {name}",
    StepKind.CREATE: "create {name}, and wait until it is in sync",
    StepKind.REVIVE: "start {name} with its data",
    StepKind.RETURN: "bring {name} back with an empty disk",
    StepKind.REFILL: "bring {name} back with the data of the leader",
    StepKind.FENCE: "fence {name}: stop, disable, move data aside",
    StepKind.ALONE: "prove that only the kept side can elect a leader",
    StepKind.SEED: "bring {name} back empty, and let it vote",
    StepKind.CONFIRM: "confirm equal data, and a write through every member",
    StepKind.ADOPT: "check all members, create the ledger",
    StepKind.STOP: "stop and disable {hosts}",
    StepKind.REWRITE: "repair zoo.cfg of {hosts}",
    StepKind.REUNITE: "stop and start {hosts} together",
    StepKind.VERIFY: "check that the members agree",
    StepKind.FOUND: "start {name} as the first server",
    StepKind.COMPLETE: "record that the ensemble is complete",
    StepKind.REVOKE: "revoke the former password of the super user",
    StepKind.DETACH: "detach {name} from zkprov",
    StepKind.FORGET: "delete the ledger",
    StepKind.ERASE: "remove zkprov's records from the hosts",
}
"""The titles that name only the server or the hosts. `step.py` has the others."""
