"""Makes a plan to change a member's ports or host name, from a fresh survey."""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.checks.cluster.topology import topology_of
from zkprov.checks.verdict import first_stop
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.hosts.preflight import run_preflight
from zkprov.ensemble.operator import new_provenance
from zkprov.ensemble.surveys.moved_members import look_where_they_are
from zkprov.ensemble.surveys.steady_health import steady_health
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.errors import BadInput, NotHealthyError
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.model.survey.facts import Outcome, Survey
from zkprov.operations.add_node.request import check_resolves, named_host
from zkprov.operations.remove_node.request import live_members
from zkprov.operations.set_address.plan import SetAddressRequest, plan_address, wanted_line
from zkprov.plan.plan import Options, Plan, Refusal
from zkprov.plan.refusals import AGAIN, as_command


def request_set_address(ensemble: Ensemble, name: str, options: Options, made_by: str | None = None) -> Plan | Refusal:
    """Plan to move the member on the host `name` (or with that id) to the address in the inventory.

    Raises `BadInput` for an unknown host, or one without a member's disk, `NotHealthyError` if its disk cannot be read.
    """
    by_id = next((h for h in ensemble.inventory.hosts if str(h.id) == name), None)
    host = ensemble.inventory.host(name) or by_id or named_host(ensemble.inventory, name)
    check_resolves(ensemble, host)
    survey = look_where_they_are(ensemble, ensemble.survey())
    live = live_members(topology_of(survey))
    server = _on_disk(survey, host, ensemble.inventory.hosts, live)
    ensemble.places[host.name] = server
    # that survey has asked at both addresses, and shows a server that answers at both as two
    ensemble.forget_survey()
    to = wanted_line(server, host, survey.disk(host.name))
    request = SetAddressRequest(new_provenance(ensemble, made_by), options, host.name, to)
    facts = survey.by_name(host.name)
    health = steady_health(ensemble, frozenset() if facts is not None and facts.up else frozenset({server.id}))
    made = plan_address(health, ensemble.inventory, request)
    if isinstance(made, Refusal) or not made.steps:
        return made
    stop = first_stop(run_preflight(ensemble, health.topology, host.name, live, to))
    if stop is None:
        return made
    evidence = tuple(str(e) for e in stop.evidence)
    headline = f"{host.name} and the members cannot use its new address yet."
    return Refusal(
        Rule.ASK_EVERY_SERVER,
        headline,
        evidence,
        (as_command(stop.remedy), Suggestion(request.command, AGAIN)),
        exit_code=ExitCode.NOT_HEALTHY,
    )


def _on_disk(survey: Survey, host: InventoryHost, hosts: Sequence[InventoryHost], live: Members) -> Server:
    """The member whose disk is on the host, as in the configuration. An id alone does not prove that it is the same server."""
    facts = survey.by_name(host.name)
    disk = facts.disk.value if facts is not None else None
    if facts is None or disk is None:
        why = facts.disk.detail if facts is not None else "it was not read"
        remedy = f"make its folders readable for zkprov (ansible_become), then: zkprov set-address {host.name}"
        if facts is not None and facts.disk.outcome is Outcome.ABSENT:
            remedy = f"if its disk is new, remove its old server (zkprov status shows the id), then: zkprov add-node {host.name}"
        raise NotHealthyError(f"its disk could not be read: {why}", place=host.name, remedy=remedy)
    server = live.get(disk.my_id) if disk.my_id is not None else None
    own = disk.acting.members.get(disk.my_id) if disk.acting is not None and disk.my_id is not None else None
    moved_already = server is not None and not facts.up and host.is_server(server)
    if server is None or own is None or not (own.same_place(server) or moved_already):
        what = f"the data on {host.name} does not belong to a member of {live}"
        raise BadInput(what, place=survey.ensemble, remedy="zkprov status  shows the members")
    other = next((h.name for h in hosts if h.name != host.name and h.is_server(server)), "")
    if other:
        what = f"the configuration has server {server.id} at {server.place}, which is {other}"
        remedy = "use one host for each server in the inventory; zkprov status  shows the members"
        raise BadInput(what, place=host.name, remedy=remedy)
    if host.id not in (None, server.id):
        what = f"zkprov_id of {host.name} is {host.id}, but its server has the id {server.id}"
        raise BadInput(what, place=host.name, remedy="correct zkprov_id")
    return server
