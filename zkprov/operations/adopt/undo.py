"""Takes an adoption back: on all members before the first restart, later only on the member that is restarting.

Once members with `reconfigEnabled` have elected a leader, a member without it cannot rejoin. So the new lines
stay in every other zoo.cfg, and a member that fails can return.
"""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.checks.cluster.topology import topology_of
from zkprov.engine.handler import UndoCause
from zkprov.engine.journal.event_kinds import Undoing
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.texts import NOTHING_CHANGED
from zkprov.operations.restart.undo import restart_as_before
from zkprov.plan.plan import Plan, Restarted
from zkprov.plan.restarts import has_stopped_no_server
from zkprov.plan.step import Step, StepKind


def undo_adoption(run: ActiveRun, step: Step, cause: UndoCause) -> str | None:
    """Returns what was undone, in words; None if the new settings must stay."""
    if step.kind is StepKind.BACKUP:
        return ""
    if has_stopped_no_server(run.plan):
        return _put_back(run, run.plan.restarted)
    if step.kind is not StepKind.RESTART:
        return None
    static = not run.plan.base.version
    # as long as the configuration is static, a member may use its former settings
    back = not static or _still_static(run)
    host = run.ensemble.host(step.host)
    written = host.files.has_replaced(run.plan.id)
    done = restart_as_before(run, step, asked=cause is UndoCause.ABORT, back=back)
    if not static or any(s.begun for s in run.plan.steps if s.number != step.number):
        return done
    if done is not None and written and not host.files.has_replaced(run.plan.id) and _still_static(run):
        others = tuple(x for x in run.plan.restarted if x.server.id != step.server)
        return "; ".join(filter(None, (done, _put_back(run, others))))
    return None


def _put_back(run: ActiveRun, members: Sequence[Restarted]) -> str | None:
    """Restore zoo.cfg of running members. Returns that in words; None if the configuration has become dynamic."""
    if not run.plan.base.version and not _still_static(run):
        return None
    back = []
    restarted_hosts = _restarted_since(run, members)
    for member in members:
        host = run.ensemble.host(member.host)
        if host.fence.held_by() != run.plan.id:
            continue
        host.fence.take(run.holder)
        if member.host in restarted_hosts and host.files.has_replaced(run.plan.id):
            run.keeps_what_was_written.append(member.host)
        if host.files.put_back(run.holder, running=True):
            run.events.emit(Undoing(what=f"{member.host} has its former zoo.cfg again"))
            back.append(member.host)
    if not back:
        return NOTHING_CHANGED
    restored = f"{', '.join(back)} {'has its' if len(back) == 1 else 'have their'} former zoo.cfg again"
    restarted = run.keeps_what_was_written
    if not restarted:
        return restored
    were, use = ("was", "uses") if len(restarted) == 1 else ("were", "use")
    since = f"{were} restarted meanwhile, not by zkprov, and {use} the new settings until the next restart"
    return f"{restored}; {', '.join(restarted)} {since}"


def _restarted_since(run: ActiveRun, members: Sequence[Restarted]) -> frozenset[str]:
    """The hosts whose servers have started with the zoo.cfg that this run wrote."""
    survey = run.ensemble.survey(clients=False)
    seen = {m.host: f.disk.value for m in members if (f := survey.by_name(m.host)) is not None}
    return frozenset(host for host, disk in seen.items() if disk is not None and disk.written_since is False)


def _still_static(run: ActiveRun) -> bool:
    """Whether the members report a configuration, and none a dynamic one."""
    members = topology_of(run.ensemble.survey(clients=False)).members
    versions = [f.config.value.version for f in members if f.config.value is not None]
    return bool(versions) and not any(versions)


def unfinished_adoption(plan: Plan, step: Step, undone: str | None) -> str:
    """The state of an adoption that was aborted at `step`, in words; empty if all of it was undone."""
    if has_stopped_no_server(plan) or (
        undone is not None and not any(s.begun for s in plan.steps if s.number != step.number)
    ):
        return ""
    roll = [s for s in plan.steps if s.kind is StepKind.RESTART]
    begun = ", ".join(s.host for s in roll if s.begun)
    left = ", ".join(s.host for s in roll if not s.begun)
    stays = "the new lines in zoo.cfg remain on every host"
    return "; ".join(filter(None, (f"restarted: {begun}", f"not yet: {left}" * bool(left), stays)))
