"""Checks whether a plan is still valid: the ensemble, the inventory, the templates and the hosts must not have changed."""

from __future__ import annotations

from zkprov.checks.cluster.time_limits import patience_s
from zkprov.checks.cluster.topology import release_of, topology_of
from zkprov.checks.cluster.zoo_cfg_digests import digests, renewed
from zkprov.checks.health import check_health
from zkprov.checks.verdict import Purpose
from zkprov.engine.journal.result import Result
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.hosts.server_files import render_joiner
from zkprov.ensemble.ledger.store import RunDocument
from zkprov.hosts.own_files import same_own_files
from zkprov.model.errors import NotHealthyError, StaleError, Unsafe
from zkprov.model.exit_codes import ExitCode
from zkprov.model.survey.facts import Survey
from zkprov.plan.already_done import find_final_list, other_releases, why_other_history
from zkprov.plan.plan import Plan
from zkprov.plan.run_state import State
from zkprov.plan.step import StepKind
from zkprov.plan.traits import Traits
from zkprov.system.clock import sleep

REST_S = 2.0
"""How long to wait until a survey shows that a plan was applied completely, because a survey may be a moment behind."""
LOOK_S = 0.2


def check_rendering(ensemble: Ensemble, plan: Plan, survey: Survey) -> None:
    """Renders the files of each joiner before anything is changed. Raises `BadInput` if a template breaks a rule."""
    release = release_of(topology_of(survey))
    for step in plan.steps if release else ():
        if step.kind is StepKind.START:
            render_joiner(ensemble, step.host, plan.joiner(step.server).server, step.before, release)


def check_unchanged(ensemble: Ensemble, plan: Plan, traits: Traits, survey: Survey, *, waited: bool = False) -> None:
    """Raises `StaleError` if the ensemble has changed since the plan was made, or the inventory or the templates.

    `waited`: whether the run has waited for another one
    """
    check_same_sources(ensemble, plan)
    topology = check_health(survey, Purpose.LOOK).topology
    live = topology.live
    if live is None:
        raise NotHealthyError("no server reports the configuration", place=plan.ensemble, remedy="zkprov status")
    # if the other run has handed over leadership, the version is higher, but nothing else has changed
    later = waited and traits.fits_later_versions
    if not (live.same_list(plan.base) if later else live.same_config(plan.base)):
        made_for = f"the plan was made for {plan.base} (config {plan.base.version_hex})"
        raise _outdated(plan, traits, f"the members are {live} (config {live.version_hex}), but {made_for}")
    _check_same_history(plan, survey)
    if others := other_releases(plan, topology):
        raise _outdated(plan, traits, "; ".join(others))
    now = digests(topology)
    planned = renewed(plan.zoo_cfgs, survey)
    if other := [x.host for x in plan.restarted if planned.get(x.server.id) not in (None, now.get(x.server.id))]:
        what = f"zoo.cfg of {', '.join(other)} has changed since the plan was made"
        raise _outdated(plan, traits, what, first="find out who changed it, then ")


def _outdated(plan: Plan, traits: Traits, why: str, first: str = "") -> StaleError:
    """`first`: what the operator must do before making a new plan."""
    remedy = f"{first}make a new plan: zkprov plan {traits.plan_arguments(plan)}"
    return StaleError(why, place=f"plan {plan.id}", remedy=remedy)


def already_applied(ensemble: Ensemble, plan: Plan, survey: Survey, standing: RunDocument | None) -> Result | None:
    """The result of a plan that was already applied, by any run; None if it was not.

    `standing`: the last run in the ledger, which has ended

    Raises `StaleError` if only the configuration is as planned, `NotHealthyError` if a member does not serve, and `Unsafe`.
    """
    ran = standing.run if standing is not None and standing.state is State.DONE else ""
    deadline = ensemble.clock.monotonic() + patience_s(survey, REST_S)
    while True:
        health = check_health(survey, Purpose.LOOK)
        found = find_final_list(plan, health, ran)
        if found is None or found.done or found.danger or found.lacks or ensemble.clock.monotonic() > deadline:
            break
        sleep(ensemble.clock, LOOK_S)
        survey = ensemble.survey(clients=False)
    if found is None:
        return None
    place = f"plan {plan.id}"
    live = plan.final
    if found.danger:
        what = f"the members are {live} already, but the ensemble is unsafe: {found.danger.summary}"
        raise Unsafe(what, place=place, remedy=f"zkprov status\n{found.danger.remedy}".rstrip())
    _check_same_history(plan, survey)
    if found.lacks:
        what = f"the members are {live} already, but not by this plan: {'; '.join(found.lacks)}"
        raise StaleError(what, place=place, remedy="zkprov status\nzkprov retired list")
    if found.weak:
        what = f"the members are {live} already, but: {'; '.join(found.weak)}"
        raise NotHealthyError(what, place=place, remedy="zkprov status")
    return Result(
        plan.id,
        State.DONE,
        ExitCode.DONE,
        f"nothing to do: plan {plan.id} has already been applied",
        found.said,
        stands=f"members {live}",
    )


def _check_same_history(plan: Plan, survey: Survey) -> None:
    if other := why_other_history(plan, survey):
        raise StaleError(
            other, place=f"plan {plan.id}", remedy="zkprov status  if it shows one ensemble, make a new plan"
        )


def check_same_place(ensemble: Ensemble, standing: RunDocument, traits: Traits) -> None:
    """Raises `StaleError` if the inventory lacks a host that `abort` must change, or has another address for the joiner.

    A server that is being removed may already be missing there.
    """
    plan = standing.plan
    step = standing.plan.steps[standing.head - 1]
    staying = {*plan.hosts, *(x.host for x in plan.moved)} - {x.host for x in plan.leavers}
    if gone := ", ".join(sorted(name for name in staying if ensemble.inventory.host(name) is None)):
        raise StaleError(
            f"{gone}: not in the inventory, but run {plan.id} may have left its fence and an unfinished server there",
            place=ensemble.inventory.path,
            remedy=f"put {gone} back into the inventory as it was, then: zkprov abort",
        )
    # zoo.cfg may have a member's name where the inventory has its address, and an unchanged inventory names the same hosts
    if not step.undone_on_host or (traits.rolls and ensemble.inventory.has_digest(plan.inventory_digest)):
        return
    host = ensemble.inventory_host(step.host)
    meant = standing.plan.server(step.server)
    port, ours = (part.port if part else None for part in (meant.client, host.client_part))
    # a static configuration usually has no client ports
    silent = traits.rolls and meant.client is None
    if host.server_address not in meant.addresses or (port != ours and not silent):
        raise StaleError(
            f"{step.host} is at {host.server_address} (client {host.client}) in the inventory, but the plan has {meant.line}",
            place=ensemble.inventory.path,
            remedy=f"give {step.host} the address and ports of the plan again, then: zkprov abort",
        )


def check_same_sources(ensemble: Ensemble, plan: Plan, otherwise: str = "or make a new plan") -> None:
    """Raises `StaleError` if the inventory, the templates or the playbooks have changed since the plan was made."""
    if not ensemble.inventory.has_digest(plan.inventory_digest):
        raise StaleError(
            "the inventory has changed since the plan was made",
            place=ensemble.inventory.path,
            remedy=f"use the former inventory, {otherwise}",
        )
    if same_own_files(plan.templates_digest, ensemble.templates_digest()):
        return
    folder = ensemble.templates or ensemble.playbooks
    if folder is None:
        raise StaleError(
            "the plan was made with your own playbooks or templates, but this command names none",
            place=f"plan {plan.id}",
            remedy="add --playbooks DIR or --templates DIR, as when the plan was made",
        )
    raise StaleError(
        "your own templates or playbooks have changed since the plan was made",
        place=str(folder),
        remedy=f"use the former files, {otherwise}",
    )
