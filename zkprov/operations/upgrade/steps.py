"""The steps of an upgrade or downgrade: each release is installed next to the one that runs, before the restarts."""

from __future__ import annotations

import contextlib
from collections.abc import Mapping, Sequence

import msgspec

from zkprov.engine.abort import Abort, with_missing_members
from zkprov.engine.handler import StepHandler, Summary, nothing_to_undo
from zkprov.engine.journal.event_kinds import Acting
from zkprov.engine.journal.result import Result
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.texts import server_names
from zkprov.engine.steps.intent import take_fence
from zkprov.ensemble.ensemble import Ensemble
from zkprov.model.errors import NotSwitchable, ZkprovError
from zkprov.model.exit_codes import ExitCode
from zkprov.model.release.release import Release
from zkprov.model.suggestion import Suggestion
from zkprov.operations.restart.releases import allowed_releases, runs_now
from zkprov.operations.restart.steps import RollingHandler
from zkprov.operations.upgrade.release_switch import commands_to_one_release
from zkprov.plan.plan import Plan
from zkprov.plan.restarts import owning_step, releases_before, target_release
from zkprov.plan.step import Step, StepKind


def installed_releases(ensemble: Ensemble, names: Sequence[str]) -> tuple[dict[str, tuple[str, ...]], dict[str, str]]:
    """(host → installed releases, host → why zkprov cannot switch it). Hosts that the inventory excludes are not asked."""
    laid = {}
    fixed = {}
    for name in names:
        host = ensemble.inventory.host(name)
        if host is None or host.why_no_switch:
            continue
        try:
            laid[name] = ensemble.host(name).releases.installed()
        except NotSwitchable as problem:
            fixed[name] = f"{problem.problem}: {problem.remedy}"
    return laid, fixed


def install_releases(run: ActiveRun, step: Step, *, any_unit: bool = False) -> str:
    """Install the release on each host of the step. No server is stopped, and the release stays there after an abort.

    `any_unit`: also if the unit does not start `current` yet
    """
    run.gates.wait_until_passed()
    for name in step.hosts:
        run.checkpoint()
        host = run.ensemble.host(name)
        take_fence(run, host, step)
        run.events.emit(Acting(what=f"{name}: install {step.release}"))
        run.meters.start("installing", name)
        host.releases.install(step.release, run.holder, any_unit=any_unit)
    return f"{step.release} installed on {len(step.hosts)} hosts"


STEPS = {StepKind.LAY_OUT: StepHandler(install_releases, nothing_to_undo)}


class UpgradeHandler(RollingHandler):
    """For plans that run another release on all members, newer or older."""

    def prepare(self, run: ActiveRun, step: Step) -> Step:
        run.gates.releases = allowed_releases(run, step)
        return super().prepare(run, step)

    def summary(self, run: ActiveRun) -> Summary:
        """The new release, and what to change in the inventory."""
        target = target_release(run.plan)
        others = [h.name for h in run.ensemble.inventory.hosts if h.release != target]
        write = f"set zkprov_release: {target} in {run.ensemble.inventory.path}, or plan configure reports a difference"
        return Summary(f"all run {target}", next=(write,) if others else ())

    def turns(self, run: ActiveRun, step: Step) -> str:
        runs = _running_releases(run, step)
        return "; ".join(
            f"{release} on {server_names(run.plan, (i for i in sorted(runs) if runs[i] == release))}"
            for release in sorted(set(runs.values()))
        )

    def aborted(self, run: ActiveRun, abort: Abort) -> Result:
        """Adds the release of each member, and how to complete or roll back an upgrade."""
        result = super().aborted(run, abort)
        mixed, again = _releases(run.plan, runs_now(run.ensemble, run.plan, abort.step))
        result = msgspec.structs.replace(result, stands=f"{result.stands}; {mixed}", next=(*result.next, *again))
        if not again:
            return result
        return msgspec.structs.replace(with_missing_members(run, result), exit_code=ExitCode.NOT_HEALTHY)


def _running_releases(run: ActiveRun, step: Step) -> dict[int, str]:
    """Id → release. If the members cannot be asked, it is their release by the steps that are done."""
    if not run.stop.is_set():
        with contextlib.suppress(ZkprovError):
            return runs_now(run.ensemble, run.plan, step)
    return releases_before(run.plan, owning_step(run.plan, step).number)


def _releases(plan: Plan, runs: Mapping[int, str]) -> tuple[str, tuple[str, ...]]:
    """The release of each member in words, and commands that bring all to one release."""
    releases = sorted({Release.parse(r) for r in runs.values()})
    text = "; ".join(f"{r} on {server_names(plan, (i for i in sorted(runs) if runs[i] == str(r)))}" for r in releases)
    if len(releases) < 2:
        return text, ()
    # if no command is allowed, this one says what to do manually
    upgrade = Suggestion(f"zkprov upgrade --to {releases[-1]}", "")
    return text, tuple(command for command, _ in commands_to_one_release(releases) or (upgrade,))
