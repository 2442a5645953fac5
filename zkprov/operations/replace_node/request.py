"""Makes a plan to replace a member, or its disk, from a fresh survey."""

from __future__ import annotations

import msgspec

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.stop_or_remove import member_named
from zkprov.checks.cluster.refill import is_static
from zkprov.checks.gates.own_disk import why_unread
from zkprov.checks.health import Health
from zkprov.checks.start.member_states import not_serving
from zkprov.checks.topology.identities import is_on_host
from zkprov.checks.topology.topology import Topology
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.operator import new_provenance
from zkprov.ensemble.surveys.observation import Decision, Observation, observe
from zkprov.model.cluster.server import Role
from zkprov.model.errors import BadInput
from zkprov.model.host.start_facts import UNTRIED, StartFacts
from zkprov.model.suggestion import Verb, manual_step, only_if
from zkprov.model.survey.facts import Fact
from zkprov.operations.add_node.new_places import check_new_places, with_other_obstacles
from zkprov.operations.add_node.request import find_host_to_add
from zkprov.operations.member_arguments import members_leaving, named_members, present_members
from zkprov.operations.replace_node.plan import NewDiskRequest, ReplaceRequest, plan_new_disk, plan_replace
from zkprov.plan.plan import Options, Plan


def request_replace(
    ensemble: Ensemble, old: str, new: str, options: Options, made_by: str | None = None
) -> Decision[Plan | Blocker]:
    """Plan to replace the member `old` (a name or an id) by the host `new`, in the same role.

    Raises `BadInput` for an unknown host or member, and if both are the same server.
    """
    host = find_host_to_add(ensemble, new)

    def judge(seen: Observation) -> Health:
        leavers = named_members(seen, (old,))
        down = {leaver.id for leaver in leavers if not leaver.up and leaver.id is not None}
        return seen.judge_for_members(down, leaving={leaver.id for leaver in leavers if leaver.id is not None})

    observation = observe(ensemble, judge)
    topology = observation.topology
    members, _ = members_leaving(observation.status(), (old,))
    if not members:
        place = topology.survey.ensemble
        raise BadInput(f"{old} is no longer a member", place=place, remedy=Verb.ADD_NODE.suggest(new))

    leaver = member_named(topology, members[0])
    line = topology.live.get(leaver.id) if topology.live and leaver.id is not None else None
    if leaver.name == host.name or (line is not None and is_on_host(line, host, topology.survey)):
        problem = f"{new} is {old}: a server cannot replace itself"
        remedy = (
            manual_step("name another host"),
            *only_if(f"{old} has a new disk", Verb.REPLACE_NODE.command(old, same_host=True)),
        )
        raise BadInput(problem, place=ensemble.inventory.path, remedy=remedy)

    role = Role.OBSERVER if leaver.part == "observer" else Role.PARTICIPANT
    request = ReplaceRequest(
        provenance=new_provenance(ensemble, made_by),
        options=msgspec.structs.replace(options, role=role),
        hosts=(host,),
        old=leaver.name,
    )
    plan = plan_replace(judge(observation), ensemble.inventory, request)
    if isinstance(plan, Plan):
        plan = check_new_places(ensemble, topology, plan, request.command)
    else:
        plan = with_other_obstacles(ensemble, topology, plan, request.hosts, request.command)
    return Decision(plan, observation)


def request_new_disk(
    ensemble: Ensemble, server: str, options: Options, made_by: str | None = None
) -> Decision[Plan | Blocker]:
    """Plan to bring `server` (a name or an id) back on its new disk. Raises `BadInput` if it is not a member."""

    def judge(seen: Observation) -> Health:
        return seen.judge_for_members(not_serving(seen.topology))

    observation = observe(ensemble, judge)
    health = judge(observation)
    (host,) = present_members(health, (server,))
    start = _read_start(ensemble, health.topology, host)
    request = NewDiskRequest(new_provenance(ensemble, made_by), options, host, start)
    plan = plan_new_disk(health, ensemble.inventory, request)
    if isinstance(plan, Plan):
        plan = check_new_places(ensemble, health.topology, plan, request.command)
    return Decision(plan, observation)


def _read_start(ensemble: Ensemble, topology: Topology, name: str) -> Fact[StartFacts] | None:
    """The next start of a member that may be refilled, with the check of its data."""
    facts = topology.survey.by_name(name)
    if facts is None or facts.up or why_unread(facts) or ensemble.inventory.host(name) is None:
        return None
    has_data = facts.disk.value is not None and facts.disk.value.has_data
    return ensemble.hosts.read_next_start(name, UNTRIED) if has_data or is_static(topology) else None
