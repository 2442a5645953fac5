"""Ends an unfinished recovery or restore that has moved no data."""

from __future__ import annotations

from zkprov.checks.cluster.unread_hosts import how_to_reach, unread_hosts
from zkprov.engine.journal.event_kinds import RunEnded
from zkprov.engine.journal.events import Events
from zkprov.engine.journal.result import Result
from zkprov.engine.runner import Runner
from zkprov.model.errors import BusyError
from zkprov.model.exit_codes import ExitCode
from zkprov.model.survey.facts import Survey
from zkprov.operations.recover.progress import hosts_moved_aside
from zkprov.operations.recover.steps import RecoverRun
from zkprov.operations.recover.unfinished import UnfinishedRecovery
from zkprov.plan.run_state import State


def abort_recovery(runner: Runner, begun: UnfinishedRecovery, only: str = "", *, ledger_only: bool = False) -> Result:
    """Release the hosts and forget the recovery. Its backups remain, and servers that it has stopped stay down.

    `only`, `ledger_only`: as for `Runner.abort`

    Raises BusyError if the recovery is not what is meant, is running, or has moved data.
    """
    name = begun.recovery.ensemble
    noun = begun.recovery.noun
    go_on = f"{begun.recovery.command}    continues it"
    if ledger_only or only not in ("", begun.id):
        remedy = f"{go_on}\nzkprov abort {begun.id}    ends it, if it has moved no data"
        raise BusyError(f"its {noun} is unfinished", place=name, remedy=remedy)
    record = runner.journal.get_run(begun.id)
    if record is not None:
        runner.take_process_lock(record.id, record.attempt)
    survey = runner.ensemble.survey(clients=False)
    if has_moved_data(begun, survey):
        go_on = "\n".join((*how_to_reach(unread_hosts(survey, begun.needed_hosts)), go_on))
        if begun.recovery.restore:
            go_on += "\nzkprov backup list    shows other backups; a restore of one replaces it"
        raise BusyError(f"its {noun} has moved data aside, and cannot be aborted", place=name, remedy=go_on)

    left = RecoverRun(runner, begun, lambda _: None).give_up()
    headline = f"Aborted {noun} {begun.id}."
    if record is not None:
        runner.journal.finish(record.id, State.ABORTED, runner.clock.now())
        events = Events(record.id, runner.clock.now, [runner.journal.record])
        events.try_emit(
            RunEnded(
                state=str(State.ABORTED),
                exit_code=ExitCode.NOT_HEALTHY if left else ExitCode.DONE,
                headline=headline,
                next=[],
            )
        )
    stands = "its backups remain, and servers that it has stopped are still down"
    return Result(
        begun.id,
        State.ABORTED,
        ExitCode.NOT_HEALTHY if left else ExitCode.DONE,
        headline,
        tuple(left),
        stands=stands,
        next=("zkprov status",),
    )


def has_moved_data(begun: UnfinishedRecovery, survey: Survey) -> bool:
    """Whether it is too late for `abort`."""
    if begun.recovery.restore:
        return begun.moving
    return begun.restored or bool(hosts_moved_aside(begun.recovery, survey))
