"""Refuses a restart whose plan would start a member that is down, and cannot be started safely."""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.checks.blocker import Blocker
from zkprov.checks.cluster.overwritten import REPAIR_ZOO_CFG, has_static_leader, overwritten
from zkprov.checks.gates.own_disk import suggest_correcting_id, why_not_its_disk, why_not_new, why_not_start
from zkprov.checks.topology.topology import Topology, release_of
from zkprov.model.release.release import Release
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Command, Suggestion, Verb, manual_step
from zkprov.operations.restart.recreation import disk_at_restart
from zkprov.plan.plan import Restarted
from zkprov.plan.rules.refusals import AGAIN, refuse_unread_disk
from zkprov.plan.rules.ways_out import rebuild_static_members


def refuse_unstartable(topology: Topology, members: Sequence[Restarted], command: Command) -> Blocker | None:
    """R5: a member that is down is started with its own data only."""
    for member in members:
        if member.up:
            continue
        if refusal := _refuse_unstartable_member(topology, member, command) or _refuse_before_repair(
            topology, member.host
        ):
            return refusal
    return None


def _refuse_before_repair(topology: Topology, name: str) -> Blocker | None:
    """A server with a dynamic configuration cannot join a static leader.

    The gates do not see that the others have lost theirs, because they leave out a member that is to be started.
    """
    disk = topology.survey.disk(name)
    is_dynamic = disk is not None and disk.start_config is not None and bool(disk.start_config.members.version)
    lost = overwritten(topology)
    if not (is_dynamic and lost and has_static_leader(topology)):
        return None
    return Blocker(
        Rule.ASK_EVERY_SERVER,
        f"{name} is down and cannot be started safely",
        evidence=(f"{', '.join(lost)}: the dynamic configuration is lost (R10), so {name} could not join the leader",),
        next=(REPAIR_ZOO_CFG,),
    )


def _refuse_unstartable_member(topology: Topology, member: Restarted, command: Command) -> Blocker | None:
    name = member.host
    server = member.server
    facts = topology.survey.by_name(name)
    disk = disk_at_restart(topology, name)
    problem = why_not_start(disk, server, Release.read(release_of(topology)))
    if not problem:
        return None

    remove = Verb.REMOVE_NODE.command(name)
    if not why_not_new(facts, server):
        suggestions = rebuild_static_members(topology, name) or (
            Verb.REPLACE_NODE.suggest(name, same_host=True, purpose="starts it on its new, empty disk"),
            Suggestion(remove, "or removes it"),
        )
        evidence = "its disk is empty" if disk is None else problem
        return Blocker(Rule.EMPTY_JOINER, f"{name} is down and has no data", evidence=(evidence,), next=suggestions)

    if correction := suggest_correcting_id(name, disk, server):
        return Blocker(
            Rule.EMPTY_JOINER,
            f"{name} is down and has a wrong id",
            evidence=(f"{problem}; its id in the configuration is {server.id}",),
            next=(
                correction,
                Verb.RESTART.suggest(only=name, purpose="then starts it"),
                Suggestion(remove, "otherwise; add-node then adds it as a new server"),
            ),
        )

    if disk is None:
        return refuse_unread_disk(topology, name, command)

    what = f"{name} is down and cannot be started safely"
    again = Suggestion(command, AGAIN)
    if disk.has_data and not why_not_its_disk(disk, server):
        first_steps = [manual_step("correct the lines of its files that are named above"), again]
    else:
        first_steps = [Verb.STATUS.suggest(purpose="shows all servers")]
    add_again = Suggestion(remove, "removes it; add-node then adds it as a new server")
    return Blocker(Rule.EMPTY_JOINER, what, evidence=(f"{name}: {problem}",), next=(*first_steps, add_again))
