"""Recognizes a server that was restarted before its run is resumed, so that it is not stopped a second time."""

from __future__ import annotations

from zkprov.checks.health import Health
from zkprov.engine.run.active_run import ActiveRun, PlanRun
from zkprov.engine.step_helpers.former_release import next_start_differs
from zkprov.hosts.parts.service import HOOKS_WHILE_STOPPED
from zkprov.model.errors import NotHealthyError
from zkprov.model.survey.facts import Survey
from zkprov.plan.restarts import former_release_of
from zkprov.plan.step import Step

STOPPED = "stopped"
"""In place of a process, if it is known that none runs."""


def process_of(survey: Survey, name: str) -> str:
    """The id of the server's process, or `STOPPED`; empty if unknown."""
    facts = survey.by_name(name)
    disk = survey.disk(name)
    if facts is None or disk is None:
        return ""
    if disk.process is not None:
        return disk.process.id
    return STOPPED if disk.active is False and not facts.up else ""


def rehearsed_hooks(run: PlanRun) -> tuple[str, ...]:
    """The hooks of a reboot, if a lab runs them without one while the server is stopped."""
    is_rehearsal = run.plan.options.reboot and run.ensemble.inventory.rehearses_reboots
    return ("before-reboot", "after-reboot") if is_rehearsal else ()


def has_hooks_to_record(run: PlanRun, step: Step) -> bool:
    """Whether the operator has hooks that only another stop of the server could make up for."""
    has_hooks = any(map(run.ensemble.hosts.has_hook, ("before-stop", *HOOKS_WHILE_STOPPED, *rehearsed_hooks(run))))
    return has_hooks and any(run.ensemble.host(name).runs_hooks for name in step.hosts or (step.host,))


def may_lack_hook_before_start(run: ActiveRun, step: Step) -> bool:
    """Whether zkprov may have started the server without that hook, as it does after a signal."""
    return not step.hooks_done and has_hooks_to_record(run, step) and run.ensemble.hosts.has_hook("before-start")


def was_restarted(run: ActiveRun, step: Step, health: Health) -> bool:
    """Whether another process runs than before the step's stop, with all that the step changes. It need not serve yet.

    Only the run's record shows the hooks, because zkprov itself starts the server again after one that fails.
    """
    return _runs_with_changes(run, step, health) and (step.hooks_done or not has_hooks_to_record(run, step))


def _runs_with_changes(run: ActiveRun, step: Step, health: Health) -> bool:
    """A release and files change only while no server runs, so a process that runs has been started with them."""
    running = process_of(health.topology.survey, step.host)
    if step.definition:
        return was_recreated(run, step, running)
    if not step.stopped_process or running in ("", STOPPED, step.stopped_process) or step.reboots:
        return False
    host = run.ensemble.host(step.host)
    try:
        if step.release and not next_start_differs(host, step, former_release_of(run.plan, step), run.plan.id):
            return False
        if step.files or step.settings:
            return step.files_written and host.files.has_replaced(run.plan.id)
    except NotHealthyError:
        return False
    return True


def was_recreated(run: ActiveRun, step: Step, process: str) -> bool:
    """Whether the container that the step has stopped is gone, and its host has started another one or will by itself.

    `process`: as `process_of` tells it now
    """
    if not step.begun or not step.stopped_process:
        return False
    if instance := run.ensemble.host(step.host).service.instance():
        return instance != step.stopped_process
    return process not in ("", STOPPED, step.stopped_process)
