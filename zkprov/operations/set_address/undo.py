"""Takes a member back to its former ports or host name."""

from __future__ import annotations

from zkprov.engine.abort import ServerState
from zkprov.engine.handler import UndoCause
from zkprov.engine.journal.event_kinds import Answered, Undoing
from zkprov.engine.run.active_run import ActiveRun
from zkprov.engine.run.texts import NOTHING_CHANGED
from zkprov.engine.run.time_limit import time_limit
from zkprov.engine.steps.server_start import GLANCE_S, log_of
from zkprov.ensemble.hosts.reachability import listening_places
from zkprov.ensemble.surveys.moved_members import look_where_it_is
from zkprov.ensemble.write import reconfig
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import HostPort, Server
from zkprov.model.errors import InterruptedRun
from zkprov.operations.set_address.plan import former_variables
from zkprov.plan.plan import Moved
from zkprov.plan.step import Step

TRIES = 3


def undo_move(run: ActiveRun, step: Step, cause: UndoCause) -> str | None:
    """Move the member back to its former address. None if that fails, or if it does not serve there.

    A server that has exited with the new address on its disk keeps it, because it would start there. So does one that was
    down: it could not serve at its former address.
    """
    moved = run.plan.moved_server(step.server)
    if not moved.up:
        run.fence(step.number)
        present = run.ledger.live().get(step.server)
        unchanged = present is not None and present.canonical == moved.server.canonical != moved.to.canonical
        return NOTHING_CHANGED if unchanged else None
    for tried in range(TRIES):
        # after this write, earlier requests of this session are decided
        run.fence(step.number)
        live = run.ledger.live()
        look_where_it_is(run.ensemble, run.plan, live)
        present = live.get(step.server)
        if present is not None and present.canonical == moved.server.canonical:
            if not _serves(run, step, moved.server):
                return None
            said = NOTHING_CHANGED if not tried else f"{step.host} is at {moved.server.place} again"
            address = former_variables(moved.server, moved.to)
            # zkprov looks for the member there
            return f"{said}; until it moves, the inventory must have the former address of {moved.host}: {address}"
        if present is None or present.canonical != moved.to.canonical or _exited_after_move(run, moved):
            return None
        what = f"reconfig joining {moved.server.line} from config {live.version_hex}"
        run.events.emit(Undoing(what=what, from_config=live.version_hex))
        outcome = reconfig.join(run.client, moved.server, live, stop=run.stop, clock=run.clock)
        run.events.emit(Answered(answer=str(outcome.answer), why=outcome.why))
        if run.stop.is_set():
            raise InterruptedRun("stopped by a signal", remedy="zkprov abort\nzkprov resume    continues it instead")
    return None


def _exited_after_move(run: ActiveRun, moved: Moved) -> bool:
    if run.ensemble.host(moved.host).service.is_active():
        return False
    disk = run.ensemble.survey([moved.host], clients=False).disk(moved.host)
    own = disk.acting.members.get(moved.server.id) if disk is not None and disk.acting is not None else None
    return own is not None and own.canonical == moved.to.canonical


def _serves(run: ActiveRun, step: Step, at: Server) -> bool:
    """Wait until the member serves and listens at its address `at`. False if it does not in time."""
    deadline = time_limit(run).deadline
    while not run.ensemble.quick_look(step.host).serving or silent_places(run, step, at):
        if run.clock.monotonic() > deadline or not run.ensemble.host(step.host).service.is_active():
            return False
        run.gates.pause(GLANCE_S)
    return True


def silent_places(run: ActiveRun, step: Step, at: Server) -> set[HostPort]:
    """The member's endpoints at which nothing listens. Its quorum port is left out: only a leader listens there."""
    wanted = at.listens_at - {HostPort(a.host, a.quorum_port) for a in at.addresses}
    return set(wanted - listening_places(run.ensemble, step.host, wanted))


def server_state(run: ActiveRun, step: Step, live: Members) -> ServerState:
    """The state of a server that was not moved back, after its name, and the commands that it needs."""
    moved = run.plan.moved_server(step.server)
    present = live.get(step.server)
    where = f"is at {present.place} in the configuration" if present else "is not a member"
    if present is None or run.ensemble.quick_look(step.host).serving:
        return ServerState(where)
    again = f"zkprov restart --only {step.host}  with this address in the inventory"
    if not moved.up:
        again = f"zkprov set-address {step.host}"
    log = log_of(run.ensemble.inventory_host(moved.host))
    return ServerState(f"{where}, but does not serve there", needs=(log, again))
