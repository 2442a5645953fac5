"""Surveys the ensemble, tests the new hosts, and plans to add them."""

from __future__ import annotations

from collections.abc import Sequence
from difflib import get_close_matches
from typing import NamedTuple

from msgspec.structs import replace

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.stop_or_remove import current_blockers
from zkprov.checks.topology.topology import Topology, topology_of
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.operator import new_provenance
from zkprov.ensemble.preflight import next_container
from zkprov.ensemble.surveyor import retired_in
from zkprov.ensemble.surveys.observation import Decision, Observation, observe
from zkprov.ensemble.surveys.reachability import members_on_hosts
from zkprov.model.cluster.server import Role
from zkprov.model.errors import BadInput, NotHealthyError
from zkprov.model.inventory.adopted_settings import LISTEN_ON_ALL
from zkprov.model.inventory.hosts import ABSENT, STATE, Inventory, InventoryHost
from zkprov.model.rules import Rule
from zkprov.model.suggestion import STATUS, Suggestion, Verb, manual_step, only_if
from zkprov.model.survey.facts import Survey
from zkprov.operations.add_node.advice import how_to_list, suggest_wiping
from zkprov.operations.add_node.new_places import check_new_places, with_other_obstacles
from zkprov.operations.add_node.plan import AddRequest, plan_add
from zkprov.plan.plan import Options, Plan, Unchanged
from zkprov.plan.rules.admission import mention_removed_hosts
from zkprov.plan.rules.new_service import NewContainer, misfits_of_joiner
from zkprov.plan.rules.refusals import AFTER_THAT, SHOW_SERVERS

MAX_HOSTS_IN_ERROR = 20
"""How many hosts an error names."""


class HostsToAdd(NamedTuple):
    """What the operator has typed after `add-node`.

    `names`: empty for all hosts that are not members
    `role`: None for their role in the inventory
    `has_settle`: whether `--settle` was given
    """

    names: Sequence[str]
    role: Role | None
    has_settle: bool


def request_add_node(
    ensemble: Ensemble, wanted: HostsToAdd, options: Options, made_by: str | None
) -> Decision[Plan | Blocker | Unchanged | None]:
    """Plans `add-node`: by restarts if containers have their members from a variable, and otherwise by `reconfig`."""
    names = wanted.names
    survey = None
    if not names:
        survey = ensemble.survey()
        names = non_member_hosts(ensemble, survey)
        if not names:
            return Decision(None, Observation(survey))

    if any(host.container for host in ensemble.inventory.hosts):
        # imported late, because it brings the interpreter of scripts, which other ensembles do not need
        from zkprov.operations.add_node.containers import request_in_containers

        survey = survey or ensemble.survey()
        settle_s = options.settle_s if wanted.has_settle else 0.0  # the default of `restart`
        for_restarts = replace(options, role=wanted.role or Role.PARTICIPANT, settle_s=settle_s)
        if decision := request_in_containers(ensemble, survey, names, for_restarts, made_by):
            return decision

    options = replace(options, role=wanted.role or _role_of(ensemble, names))
    plan, observation = request_add(ensemble, names, options, made_by, survey)
    if not wanted.names:
        plan = mention_removed_hosts(plan, names, observation.topology, ensemble.inventory)
    return Decision(plan, observation)


def request_add(
    ensemble: Ensemble, names: Sequence[str], options: Options, made_by: str | None = None, first: Survey | None = None
) -> Decision[Plan | Blocker]:
    """Plans to add the named hosts. Raises `BadInput` if a host is unknown or named twice. `first`: see `observe`."""
    hosts = tuple(find_host_to_add(ensemble, name) for name in names)
    if len(set(names)) != len(names):
        raise BadInput("a host is named twice", place=" ".join(names), remedy="name each host once")

    request = AddRequest(provenance=new_provenance(ensemble, made_by), options=options, hosts=hosts)
    observation = observe(ensemble, Observation.judge_for_members, first)
    plan = plan_add(observation.judge_for_members(), ensemble.inventory, request)
    if isinstance(plan, Plan):
        plan = check_new_places(ensemble, observation.topology, plan, request.command)
    elif plan.rule in (Rule.LIVE_CONFIG, Rule.DYNAMIC_CONFIG):
        plan = _with_misfits(ensemble, observation.topology, hosts, plan)
    elif plan.rule is Rule.ONE_QUORUM and not current_blockers(observation.status()):
        plan = _with_retired_disks(observation, ensemble.inventory, request, plan)
    else:
        plan = with_other_obstacles(ensemble, observation.topology, plan, hosts, request.command)
    return Decision(plan, observation)


def _with_retired_disks(
    observation: Observation, inventory: Inventory, request: AddRequest, refusal: Blocker
) -> Blocker:
    def is_allowed(survey: Survey) -> bool:
        return isinstance(plan_add(observation._replace(survey=survey).judge_for_members(), inventory, request), Plan)

    steps = suggest_wiping(observation.survey, retired_in(observation.survey), is_allowed)
    return refusal._replace(next=(*steps, Suggestion(request.command, AFTER_THAT))) if steps else refusal


def _with_misfits(ensemble: Ensemble, topology: Topology, hosts: Sequence[InventoryHost], refusal: Blocker) -> Blocker:
    """The members need restarts first, so the operator learns now what the new containers lack too."""
    addresses = [server.address.host for server in topology.live_servers]
    evidence = list(refusal.evidence)
    for host in hosts:
        recreation = next_container(ensemble, host.name)
        if recreation is not None and recreation.config is not None and not recreation.rewrites_config:
            # it will take this setting from the members, if they need it
            listening = replace(host, settings=host.settings | {LISTEN_ON_ALL: "true"})
            evidence += misfits_of_joiner(NewContainer(listening, recreation), addresses)
    return refusal._replace(evidence=tuple(evidence))


def non_member_hosts(ensemble: Ensemble, survey: Survey) -> tuple[str, ...]:
    """The present hosts that are not members. Raises `NotHealthyError` if no server reports the configuration."""
    live = topology_of(survey).live
    if live is None:
        remedy = (STATUS, *only_if("you want a new ensemble", Verb.BOOTSTRAP.command()))
        raise NotHealthyError("no server reports the configuration", place=ensemble.inventory.ensemble, remedy=remedy)
    members = {host.name for host, _ in members_on_hosts(ensemble, live)}
    return tuple(host.name for host in ensemble.inventory.present_hosts if host.name not in members)


def _role_of(ensemble: Ensemble, names: Sequence[str]) -> Role:
    """The `zkprov_role` of the named hosts. Raises `BadInput` if they differ, because a plan has one role."""
    roles = {name: find_host_to_add(ensemble, name).role for name in names}
    if len(set(roles.values())) > 1:
        descriptions = [f"{name} will be {role}" for name, role in roles.items()]
        raise BadInput(
            "the hosts have different roles: " + ", ".join(descriptions[:MAX_HOSTS_IN_ERROR]),
            place=ensemble.inventory.path,
            remedy="add them separately, or set --role",
        )
    return roles[names[0]]


def find_host_to_add(ensemble: Ensemble, name: str) -> InventoryHost:
    """The inventory host with this name. Raises `BadInput` if it is absent or unknown, and never proposes a member."""
    inventory = ensemble.inventory
    host = inventory.host(name)
    if host is not None and host.is_absent:
        problem = f"{name} has {STATE}: {ABSENT}, so the next sync would remove it again"
        remedy = f"to make {name} a member, remove {STATE} from its variables"
        raise BadInput(problem, place=inventory.path, remedy=remedy)
    if host is not None:
        return host

    try:
        survey = ensemble.survey()
        found = ensemble.inventory.found - {facts.name for facts in topology_of(survey).members}
        similar = get_close_matches(name, [*non_member_hosts(ensemble, survey), *found], n=1)
    except NotHealthyError:
        similar = []  # the members are unknown
    remedy = how_to_list(inventory, name)
    if similar:
        remedy = f"did you mean {similar[0]}? If not, {remedy}"
    raise BadInput(f"no host {name!r}", place=inventory.path, remedy=remedy)


def find_named_host(inventory: Inventory, name: str) -> InventoryHost:
    """The inventory host with this name. Raises `BadInput` if there is none, and never proposes another one."""
    host = inventory.host(name)
    if host is None:
        remedy = (manual_step(how_to_list(inventory, name)), SHOW_SERVERS)
        raise BadInput(f"no host {name!r}", place=inventory.path, remedy=remedy)
    return host


def check_resolves(ensemble: Ensemble, host: InventoryHost, *, is_new: bool = False) -> None:
    """Raises `NotHealthyError` if this machine cannot resolve the host's address."""
    if host.tunnel or (is_new and ensemble.inventory.may_tunnel(host)):
        return  # only the far end of the tunnel must resolve its name
    try:
        ensemble.machines.resolve(host.address)
    except (OSError, UnicodeError) as error:
        reason = getattr(error, "strerror", None) or error
        remedy = "set its ansible_host, zkprov_address or zkprov_tunnel in the inventory, or correct your DNS"
        raise NotHealthyError(f"{host.address} does not resolve: {reason}", place=host.name, remedy=remedy) from None
