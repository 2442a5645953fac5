"""Decides which servers may be stopped while a static configuration changes by one server.

R1 holds throughout such a change. These rules keep the quorum (R4) and the newcomers rule (R2):

- The rest must be a quorum of both configurations. The leader counts by its own, and a server that starts joins only if
  a quorum of its own configuration follows that leader.
- The leader is last. Servers with the smaller configuration ignore the votes of the extra server, and the others prefer
  them. So an election among both kinds may never end, or may leave servers outside.
- A server cannot follow a leader that is not in its configuration.
- No server gets the larger configuration unless the new server is in sync. Until then, a rollback needs no restart.

A server that an election has locked out is part of no quorum, so its stop takes nothing away.

The planner and the run use the same rules.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence, Set

from zkprov.checks.blocker import Blocker
from zkprov.checks.cluster.newcomers import Newcomer, newcomers_rule, newcomers_to_await
from zkprov.checks.topology.change_by_one import ChangeByOne
from zkprov.model.cluster.quorum import format_ids, tolerated_failures
from zkprov.model.rules import Rule
from zkprov.model.text.durations import duration_text, in_whole_minutes


def objections_to_stop(
    change: ChangeByOne, stopped: Set[int], in_sync: Set[int], newcomers: Sequence[Newcomer]
) -> list[Blocker]:
    """Why the servers in `stopped` must not stop together. The last line of each evidence says what to do first.

    `in_sync`: the servers in sync, with the extra one if it is
    """
    if change.is_only_extra_left:
        return []  # the rules for one configuration are enough
    if stopped and stopped <= change.locked_out:
        return list(_newcomers_as_quorum(change, newcomers))
    staying = frozenset(in_sync) - stopped
    objections = list(_without_quorum(change, staying, in_sync)) or list(_new_server_missing(change, stopped, in_sync))

    running = frozenset(stopped) & change.running.keys()
    if running:
        objections += _newcomers_as_quorum(change, newcomers)
        objections += _extra_server_needed(change, running, staying)
        if change.leader in running:
            objections += _leader_too_early(change, stopped)
        else:
            objections += _leader_unknown_after_restart(change, running)
    return objections


def awaits_new_server(change: ChangeByOne, stopped: Set[int], in_sync: Set[int]) -> bool:
    """Whether one of the servers would return with a line for a new server that is not in sync."""
    if not change.grows or not stopped & change.outdated:
        return False
    joined = in_sync if change.extra_server.votes else change.serving
    # only an election, and so a restart, lets in a server that is locked out
    return change.extra not in joined and change.extra not in change.locked_out


def _new_server_missing(change: ChangeByOne, stopped: Set[int], in_sync: Set[int]) -> Iterator[Blocker]:
    if awaits_new_server(change, stopped, in_sync):
        what = f"{change.name_of(change.extra)} would become a member, but is not in sync"
        yield Blocker(Rule.SPARE_VOTER, what, (f"{change}", _how_to_complete(change, {change.extra})))


def _without_quorum(change: ChangeByOne, staying: Set[int], in_sync: Set[int]) -> Iterator[Blocker]:
    for members in (change.smaller, change.larger):
        rest = members.voters & staying
        if not members.quorums.contains_quorum(rest):
            evidence = [f"{change}", f"in sync after that: {format_ids(rest)}; {members.quorums.describe()}"]
            if missing := members.voters - in_sync:
                evidence.append(_how_to_complete(change, missing))
            yield Blocker(Rule.SPARE_VOTER, f"{members.config_text} would have no quorum", tuple(evidence))


def _how_to_complete(change: ChangeByOne, missing: Set[int]) -> str:
    if change.is_extra_unlisted and change.extra in missing and not change.shrinks:
        return f"{change.name_of(change.extra)} is not in the inventory: add it"
    if change.shrinks and missing == {change.extra}:
        extra = change.name_of(change.extra)
        return f"first start {extra} again with {change.larger}; it must run until all others use {change.smaller}"
    if change.shrinks and change.leader == change.extra and change.locked_out:
        return _how_to_replace_leader(change)
    if missing <= change.locked_out - change.outdated:
        return f"an election has locked out {change.names_of(change.locked_out)}; only another one ends that"
    return f"first wait until {change.names_of(missing)} is in sync"


def _newcomers_as_quorum(change: ChangeByOne, newcomers: Sequence[Newcomer]) -> Iterator[Blocker]:
    """R2 for the configuration that the change leads to."""
    after = change.target or change.larger
    new_majority = newcomers_rule(after, {change.extra, *(newcomer.id for newcomer in newcomers)})
    if new_majority is None:
        return
    evidence = [f"{change}", str(new_majority)]
    if awaited := newcomers_to_await(after, newcomers, change.extra):
        last = awaited[-1]
        evidence.append(
            f"first wait {duration_text(in_whole_minutes(last.left_s))}, until {change.name_of(last.id)} is no newcomer"
        )
    yield Blocker(Rule.NEWCOMERS, "the newest voters could elect a leader on their own", tuple(evidence))


def _extra_server_needed(change: ChangeByOne, running: Set[int], staying: Set[int]) -> Iterator[Blocker]:
    """A server that is being removed cannot start again. Without it, the others may be too few to restart one of them."""
    never_returns = change.extra in running and change.starting.get(change.extra) == change.smaller
    if not never_returns or tolerated_failures(change.larger.quorums, staying) != 0:
        return
    extra = change.name_of(change.extra)
    outdated = change.using(change.larger) - {change.extra}
    evidence = (
        f"{change}",
        f"{extra} would not start again, and {change.larger.quorums.describe()}",
        _how_to_replace_leader(change) if change.leader == change.extra else _restart_first(change, outdated),
    )
    yield Blocker(Rule.SPARE_VOTER, f"without {extra}, no other server could be restarted", evidence)


def _leader_too_early(change: ChangeByOne, stopped: Set[int]) -> Iterator[Blocker]:
    leader = change.leader
    if leader is None or (leader == change.extra and not change.using(change.smaller)):
        return  # all others use the larger configuration, and elect as usual
    name = change.name_of(leader)
    goal = change.target or change.other_than(change.running[leader])

    if outdated := (change.using(change.other_than(goal)) & goal.voters) - stopped:
        evidence = (f"{change}", _restart_first(change, outdated))
        yield Blocker(Rule.SPARE_VOTER, f"{name} is the leader, and must be restarted last", evidence)
    elif change.starting.get(leader, goal) != goal:
        evidence = (f"{change}", f"first give {name} the members {goal}, which the others use")
        yield Blocker(Rule.SPARE_VOTER, f"{name} might not join the next leader", evidence)


def _leader_unknown_after_restart(change: ChangeByOne, running: Set[int]) -> Iterator[Blocker]:
    if change.leader != change.extra:
        return
    if left_out := {server_id for server_id in running if change.starting.get(server_id) == change.smaller}:
        what = f"{change.names_of(left_out)} could not follow leader {change.name_of(change.extra)} after a restart"
        evidence = (f"{change}", f"the leader is not in {change.smaller}", _how_to_replace_leader(change))
        yield Blocker(Rule.SPARE_VOTER, what, evidence)


def _restart_first(change: ChangeByOne, outdated: Set[int]) -> str:
    return f"first restart {change.names_of(outdated)} with the new members, one at a time"


def _how_to_replace_leader(change: ChangeByOne) -> str:
    extra = change.name_of(change.extra)
    return f"first restore the members {change.larger}, and restart {extra}, so that another server leads"
