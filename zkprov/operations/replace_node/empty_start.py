"""The start of a member without data, behind the vote barrier (`remote/files/vote_barrier.py`)."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager

from zkprov.checks.cluster.refill import NO_EMPTY_VOTE
from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import failed_gate
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.doors.start import StartBlocked
from zkprov.engine.run.doors.stop import NotServing, stop_server
from zkprov.engine.run.gates import GateFailed
from zkprov.hosts.host import Host
from zkprov.model.errors import NotHealthyError, UnreachableError
from zkprov.model.host.disk_facts import is_blank
from zkprov.model.rules import Rule
from zkprov.model.suggestion import manual_step
from zkprov.model.survey.facts import ServerFacts
from zkprov.plan.step import Step


def needs_barrier(run: ActiveRun, step: Step) -> bool:
    """zkprov knows what the entry point of a container writes, and some write myid only into an empty folder."""
    host = run.ensemble.inventory_host(step.host)
    return run.plan.server(step.server).votes and not host.container and not host.is_pod


@contextmanager
def explaining_barrier(run: ActiveRun, host: Host, step: Step) -> Iterator[None]:
    """If the start within `with` fails and zoo.cfg has lost its line, the error says so. The server may write no log."""
    try:
        yield
    except (UnreachableError, StartBlocked):
        raise
    except (GateFailed, NotHealthyError):
        if not needs_barrier(run, step):
            raise
        survey = run.ensemble.survey([step.host], clients=False)
        if not _has_lost_line(survey.by_name(step.host)):
            raise
        stop_server(host, because=NotServing(survey))  # systemd may try again and again
        what = f"{step.host} was kept from voting without data: its start removes {NO_EMPTY_VOTE} from zoo.cfg"
        keep = manual_step(f"add {NO_EMPTY_VOTE} to the script or template that writes zoo.cfg on {step.host}")
        raise GateFailed(failed_gate(Gate.RETURN, what, rule=Rule.EMPTY_JOINER, remedy=keep)) from None


def _has_lost_line(facts: ServerFacts | None) -> bool:
    """False for a server that answers, because it has read the line before another program removed it."""
    disk = facts.disk.value if facts and not facts.up else None
    if disk is None or disk.my_id is None or not disk.settings:
        return False  # the step has not got as far as the start
    return disk.autocreate and is_blank(disk)
