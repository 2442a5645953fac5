"""After a run is aborted, takes back what it did to other members, in a run of its own.

Members that an upgrade has upgraded are downgraded. Members that an adoption has changed are started as before.
"""

from __future__ import annotations

import msgspec

from zkprov.engine.journal.result import Result
from zkprov.engine.run.texts import server_names
from zkprov.engine.runner import Runner
from zkprov.model.errors import ZkprovError
from zkprov.model.release.release import Release
from zkprov.model.release.upgrade_path import may_downgrade
from zkprov.operations.adopt.request import request_revert
from zkprov.operations.restart.releases import runs_now
from zkprov.operations.upgrade.request import request_downgrade
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Plan
from zkprov.plan.restarts import owning_step
from zkprov.plan.run_state import State
from zkprov.plan.step import CURRENT, StepKind


def abort_and_roll_back(runner: Runner, *, stay: bool, only: str = "", ledger_only: bool = False) -> Result | None:
    """Like `Runner.abort`, with a rollback of the other members. An aborted downgrade stays as it is.

    `stay`: change no other member
    """
    result = runner.abort(only, ledger_only=ledger_only)
    if result is None or stay or ledger_only or result.state is not State.ABORTED:
        return result
    run = next((r for r in runner.journal.runs(runner.ensemble.inventory.ensemble) if r.id == result.run), None)
    if run is None:
        return result
    plan = run.plan
    if plan.kind == PlanKind.ADOPT and any(s.layout == CURRENT for s in plan.steps):
        return _revert(runner, plan, result)
    if plan.kind != PlanKind.UPGRADE:
        return result
    step = owning_step(plan, plan.steps[run.head - 1])
    runs = runs_now(runner.ensemble, plan, step)
    releases = sorted({Release.parse(r) for r in runs.values()})
    if len(releases) < 2:
        return result
    newest = str(releases[-1])
    turns = {s.server for s in plan.steps[: step.number] if s.kind is StepKind.RESTART and s.release == newest}
    # this plan may have continued another upgrade
    if others := [i for i in sorted(runs) if runs[i] == newest and i not in turns]:
        return _not_rolled_back(result, f"{server_names(plan, others)} had {newest} before run {plan.id}")
    if not (may := may_downgrade(releases[-1], releases[0])).allowed:
        return _not_rolled_back(result, may.reason)
    # the upgrade has made a backup, and the older release ran until now, so it needs no soak
    reason = plan.options.reason or f"run {plan.id} was aborted"
    options = msgspec.structs.replace(plan.options, soak_s=0.0, backup=False, reason=reason)
    try:
        made = request_downgrade(runner.ensemble, str(releases[0]), options, runner.who)
        if isinstance(made, Plan):
            return _apply(runner, made, result)
        why = (made.headline, *made.evidence) if made else ()
    except ZkprovError as problem:
        why = (str(problem),)
    return _not_rolled_back(result, *why)


def _apply(runner: Runner, made: Plan, aborted: Result) -> Result:
    back = runner.apply(made)
    headline = f"{aborted.headline} Rollback in run {made.id}: {back.headline}"
    undone = "; ".join(filter(None, (aborted.undone, back.undone)))
    return msgspec.structs.replace(back, headline=headline, undone=undone)


def _revert(runner: Runner, plan: Plan, result: Result) -> Result:
    options = msgspec.structs.replace(plan.options, backup=False, reason=f"run {plan.id} was aborted")
    # members that an earlier run has adopted stay adopted
    adopted = {step.host for step in plan.steps if step.layout == CURRENT}
    try:
        made = request_revert(runner.ensemble, options, runner.who, only=adopted)
        if made is None:
            return result
        if isinstance(made, Plan):
            return _apply(runner, made, result)
        why: tuple[str, ...] = (made.headline, *made.evidence)
    except ZkprovError as problem:
        why = (str(problem),)
    evidence = (*result.evidence, f"other members keep the new layout: {why[0]}", *why[1:])
    return msgspec.structs.replace(result, evidence=evidence, next=(*result.next, "zkprov adopt --revert"))


def _not_rolled_back(result: Result, *why: str) -> Result:
    evidence = (*(f"no other member was downgraded: {w}" for w in why[:1]), *why[1:])
    return msgspec.structs.replace(result, evidence=(*result.evidence, *evidence))
