"""Changes the configuration in a step: proves the change, sends the `reconfig`, and waits for its outcome."""

from __future__ import annotations

from typing import TYPE_CHECKING

from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.one_quorum import prove_step
from zkprov.checks.health import Health
from zkprov.checks.verdict import GateResult, Verdict
from zkprov.engine.journal.event_kinds import Acting, Answered
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.steps.uncommitted_reconfig import commit_pending
from zkprov.ensemble.write import reconfig
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.errors import InterruptedRun
from zkprov.plan.step import Step

if TYPE_CHECKING:
    from zkprov.engine.run.active_run import ActiveRun


def live_of(health: Health) -> Members:
    """The configuration, which is known once all gates have passed."""
    assert health.topology.live is not None  # noqa: S101
    return health.topology.live


def check_one_quorum(topology: Topology, before: Members, after: Members, server: Server) -> None:
    """Raises `GateFailed` unless the change from `before` to `after` is proved to be safe (R1)."""
    for label, proof in prove_step(topology, before, after, server):
        if not proof.safe:
            what = f"{label}: {proof.verdict}"
            raise GateFailed(GateResult("R1 one quorum", Verdict.FAIL, what, remedy="zkprov prove"))


def send_reconfig(run: ActiveRun, step: Step, want: Server, live: Members) -> None:
    seat = step.after.seat(want.id)
    placed = f" in {seat}" if seat is not None else ""
    what = f"reconfig joining {want.line}{placed} from config {live.version_hex}"
    run.events.emit(Acting(what=what, from_config=live.version_hex))
    await_reconfig(run, step, reconfig.join(run.client, want, live, seat=seat, stop=run.stop, clock=run.clock))


def await_reconfig(run: ActiveRun, step: Step, outcome: reconfig.Outcome) -> None:
    """Waits until the outcome of a reconfig is final. Raises `GateFailed` if ZooKeeper refused it."""
    run.events.emit(Answered(answer=str(outcome.answer), why=outcome.why))
    if run.stop.is_set():
        raise InterruptedRun("stopped by a signal", remedy="zkprov resume")
    if outcome.answer is reconfig.Answer.UNKNOWN:
        commit_pending(run, step, run.gates.look())
        # ZooKeeper keeps the order of one session: after this write, the lost request is done, or never will be
        run.record_intent(step)
    if outcome.answer is reconfig.Answer.REFUSED:
        raise GateFailed(GateResult(Gate.RECONFIG, Verdict.FAIL, outcome.why, remedy="zkprov status"))


def agreement(live: Members, absent: int = 0) -> str:
    """`3 servers agree on config 100000074`. `absent`: how many members do not serve now."""
    count = len(live.servers) - absent
    return f"{f'{count} servers agree on' if count > 1 else '1 server has'} config {live.version_hex}"
