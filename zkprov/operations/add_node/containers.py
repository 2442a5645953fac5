"""What `add-node` does first if the members run in containers: it finds the new service, and chooses how to add it."""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.checks.blocker import Blocker
from zkprov.checks.gates.new_container import recreation_of
from zkprov.checks.topology.topology import Topology, topology_of
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.machines.compose_hosts import shares_project
from zkprov.ensemble.preflight import next_container
from zkprov.ensemble.surveys.observation import Decision, Observation
from zkprov.model.cluster.server import Role, Server
from zkprov.model.exit_codes import ExitCode
from zkprov.model.suggestion import Command, Verb
from zkprov.model.survey.facts import Survey
from zkprov.model.text.shell import is_plain_name
from zkprov.operations.add_node.service_draft import ServiceDraft
from zkprov.operations.member_arguments import live_members
from zkprov.operations.restart.new_member import creation_blocker, unready_definitions
from zkprov.operations.restart.request import request_restart
from zkprov.plan.plan import Options, Plan, Unchanged
from zkprov.plan.rules.kept_config import refuse_unfit_container
from zkprov.plan.rules.new_service import Model, NewContainer, next_line


def request_in_containers(
    ensemble: Ensemble, survey: Survey, names: Sequence[str], options: Options, made_by: str | None
) -> Decision[Plan | Blocker | Unchanged | None] | None:
    """Static members get a plan of restarts, or a refusal with the lines to add. None if a `reconfig` must add the hosts."""
    topology = topology_of(survey)
    model = _model_in(ensemble, topology)
    name = names[0]
    if model is None or not is_plain_name(name) or name in {facts.name for facts in topology.members}:
        return None
    change = topology.change
    is_defined = change is not None and change.grows and tuple(names) == (change.names.get(change.extra),)
    if is_defined and change and change.extra_server == _wanted_line(topology, name, model, options.role):
        return request_restart(ensemble, (), options, made_by, first=survey)

    command = Verb.ADD_NODE.command(name)
    if new := _new_container(ensemble, survey, name):
        refusal = _refuse_container(ensemble, topology, new, model, options.role, command)
    else:
        refusal = _refuse_missing_service(ensemble, topology, name, model, options.role, command)
    return Decision(refusal, Observation(survey)) if refusal else None


def _model_in(ensemble: Ensemble, topology: Topology) -> Model | None:
    """The member in a container with the highest id."""
    for server in reversed(topology.live_servers):
        facts = topology.member(server.id)
        host = ensemble.inventory.host(facts.name) if facts else None
        if host is not None and host.container and (recreation := recreation_of(topology, host.name)):
            return Model(host, server, recreation)
    return None


def _new_container(ensemble: Ensemble, survey: Survey, name: str) -> NewContainer | None:
    if host := ensemble.inventory.host(name):
        recreation = next_container(ensemble, name)
    else:
        host, recreation = ensemble.surveys.compose.named(survey, name) or (None, None)
    return NewContainer(host, recreation) if host and recreation else None


def _has_members_in_definition(topology: Topology, model: Model) -> bool:
    is_static = topology.live is not None and not topology.live.version
    return is_static and not model.recreation.keeps_config and not model.recreation.has_new_config_mount


def _wanted_line(topology: Topology, name: str, model: Model, role: Role) -> Server:
    change = topology.change
    if change is not None and change.grows:
        return change.extra_server.with_role(role) if role is Role.OBSERVER else change.extra_server
    return next_line(name, model.server.id + 1, role, model)


def _refuse_container(  # noqa: PLR0913, PLR0917 - as `_refuse_missing_service`, with the container
    ensemble: Ensemble, topology: Topology, new: NewContainer, model: Model, role: Role, command: Command
) -> Blocker | None:
    host, recreation = new
    if _has_members_in_definition(topology, model) and (recreation.config is None or not recreation.keeps_config):
        server = _wanted_line(topology, host.address, model, role)
        if topology.change is None and host.id is not None and topology.live_server(host.id) is None:
            server = Server(host.id, host.server_addresses, role, server.client)
        return creation_blocker(topology, new, server, command)
    if ensemble.inventory.host(host.name) is None:
        addresses = [server.address.host for server in topology.live_servers]
        return refuse_unfit_container(new, addresses, command)
    return None


def _refuse_missing_service(  # noqa: PLR0913, PLR0917 - the ensemble, and the parts of the command
    ensemble: Ensemble, topology: Topology, name: str, model: Model, role: Role, command: Command
) -> Blocker | None:
    """None unless the members are services of one project, and no other host awaits `add-node`."""
    project = model.recreation.project
    inventory = ensemble.inventory
    has_spare_host = len(inventory.hosts) > len(topology.members)
    if inventory.host(name) or has_spare_host or project is None or not shares_project(model.host, inventory.hosts):
        return None
    draft = ServiceDraft(name, _wanted_line(topology, name, model, role), model, project, live_members(topology))
    missing = tuple(draft.lines())
    if _has_members_in_definition(topology, model):
        missing += tuple(draft.objections(topology))
    return unready_definitions(name, model.recreation.source, missing, command)._replace(code=ExitCode.WRONG_USAGE)
