"""Parts of many steps: fence a host, record the intention, send a `reconfig` and confirm its outcome. Also the two steps that wait."""

from __future__ import annotations

import contextlib
from collections.abc import Set
from typing import TYPE_CHECKING

import msgspec

from zkprov.checks.changes.same_state import what_changed
from zkprov.checks.cluster.newcomers import is_another_disk, ledger_of, newcomers_in, newcomers_rule
from zkprov.checks.cluster.server_reports import has_list_on_disk
from zkprov.checks.cluster.topology import Topology
from zkprov.checks.gates.one_quorum import prove_step
from zkprov.checks.health import Health
from zkprov.checks.verdict import GateResult, Verdict
from zkprov.engine.run.gates import GateFailed
from zkprov.engine.run.texts import member_name
from zkprov.engine.run.time_limit import time_limit
from zkprov.engine.steps.uncommitted_reconfig import commit_pending
from zkprov.ensemble.ledger.members import ensure_ledger, has_unrecorded_voter
from zkprov.ensemble.write import reconfig
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.errors import InterruptedRun, ZkprovError
from zkprov.model.survey.ledger_entries import LedgerMember
from zkprov.model.text.durations import short_duration
from zkprov.plan.step import Step, StepKind

if TYPE_CHECKING:
    from zkprov.engine.run.active_run import ActiveRun, PlanRun
    from zkprov.hosts.host import Host


def take_fence(run: PlanRun, host: Host, step: Step) -> bool:
    """Fences the host. Returns whether an earlier attempt of this run had the fence. Raises `InterruptedRun` if the run was taken over."""
    mine = host.fence(run.plan.id, run.attempt)
    try:
        run.fence(step.number)
    except InterruptedRun:
        # the run may have ended elsewhere by now, so no other process would remove this fence
        if not mine:
            host.unfence(run.plan.id, run.attempt)
        raise
    return mine


def still_fresh_after_intent(run: ActiveRun, step: Step, deadline: float, health: Health) -> bool:
    """Records that the step begins. Returns whether it may then still act on the survey in `health`.

    These writes take time on a busy machine, over a slow link or during an election. If the survey is too old after them
    (`checks.time_limits`), there is another one, which must show the same state. If it does not, the caller must begin again with the
    gates. After `deadline`, raises `GateFailed` instead.
    """
    run.record_intent(step)
    run.checkpoint()
    written = run.clock.monotonic()
    if run.gates.fresh:
        return True
    age_s = run.gates.age_s
    again = run.gates.survey_again()
    # "one quorum" needs the disks of servers that do not answer, and these are not in this survey
    stop = run.gates.first_stop([g for g in again.gates if g.gate != "one quorum" or g.verdict is Verdict.FAIL])
    wrong = f"{stop.gate}: {stop.summary}" if stop else what_changed(health, again)
    # another zkprov can take the run over after the writes, so they must not be old either
    late_s = max(run.gates.age_s, run.clock.monotonic() - written)
    if not wrong and late_s > run.gates.allowed_s:
        wrong = f"another survey took {short_duration(round(late_s, 1))}; the limit is {short_duration(round(run.gates.allowed_s, 1))}"
    if not wrong:
        return True
    summary = f"recording the step took so long that the survey was {short_duration(round(age_s, 1))} old; {wrong}"
    late = GateResult("fresh look", Verdict.FAIL, summary, remedy="zkprov status")
    if run.clock.monotonic() > deadline:
        raise GateFailed(late)
    run.events.emit("gate", gate=late.gate, verdict=str(late.verdict), summary=late.summary)
    return False


def send_reconfig(run: ActiveRun, step: Step, want: Server, live: Members) -> None:
    seat = step.after.seat(want.id)
    placed = f" in {seat}" if seat is not None else ""
    what = f"reconfig joining {want.line}{placed} from config {live.version_hex}"
    run.events.emit("act", what=what, from_config=live.version_hex)
    await_reconfig(run, step, reconfig.join(run.client, want, live, seat=seat, stop=run.stop, clock=run.clock))


def await_reconfig(run: ActiveRun, step: Step, outcome: reconfig.Outcome) -> None:
    """Waits until the outcome of a reconfig is final. Raises `GateFailed` if ZooKeeper refused it."""
    run.events.emit("answer", answer=str(outcome.answer), why=outcome.why)
    if run.stop.is_set():
        raise InterruptedRun("stopped by a signal", remedy="zkprov resume")
    if outcome.answer is reconfig.Answer.UNKNOWN:
        commit_pending(run, step, run.gates.look())
        # ZooKeeper keeps the order of one session: after this write, the lost request is done, or never will be
        run.record_intent(step)
    if outcome.answer is reconfig.Answer.REFUSED:
        raise GateFailed(GateResult("reconfig", Verdict.FAIL, outcome.why, remedy="zkprov status"))


def check_one_quorum(topology: Topology, before: Members, after: Members, server: Server) -> None:
    """Raises `GateFailed` unless the change from `before` to `after` is proved to be safe (R1)."""
    for label, proof in prove_step(topology, before, after, server):
        if not proof.safe:
            what = f"{label}: {proof.verdict}"
            raise GateFailed(GateResult("R1 one quorum", Verdict.FAIL, what, remedy="zkprov prove"))


def promoted_recently(run: ActiveRun) -> set[int]:
    """The voters that this run has made and that are still newcomers, even if the leader's clock has jumped."""
    now = run.clock.monotonic()
    season_s = run.plan.options.season_s
    return {server_id for server_id, came in run.promoted_at.items() if now - came < season_s}


def record_newcomer(
    run: ActiveRun, health: Health, live: Members, server_id: int, host: str, *, new_disk: bool = False
) -> frozenset[int]:
    """Records a voter that is new in the ledger, or has a `new_disk`. Returns its id, or nothing if it was known already."""
    facts = health.topology.member(server_id)
    disk = facts.disk.value.disk_id if facts and facts.disk.value else None
    known = ledger_of(health.topology.survey)
    entry = known.members.get(server_id) if known else None
    came = new_disk or entry is None or is_another_disk(entry, disk)
    if came:
        season = run.plan.options.season_s
        founder = known is not None and known.founding
        if not founder:
            run.promoted_at[server_id] = run.clock.monotonic()
        run.ledger.add_member(server_id, LedgerMember(0, disk or "", live.version, founder, season))
    # it has data now, so a wipe of that data alone can be detected from now on
    with contextlib.suppress(ZkprovError):
        run.ensemble.host(host).mark_disk()
    return frozenset({server_id}) if came else frozenset()


def confirm_on_disks(run: ActiveRun, health: Health, live: Members, new: Set[int] = frozenset()) -> None:
    """Records which voters have this configuration on disk. If one falls silent, it acts under this version or a later one (R1).

    `new`: voters whose entries are newer than the survey
    """
    known = ledger_of(health.topology.survey)
    found: dict[int, LedgerMember] = {}
    for facts in health.topology.members:
        server_id = health.topology.member_id(facts)
        entry = known.members.get(server_id) if known and server_id not in new else None
        if (
            entry is not None
            and facts.disk.value is not None
            and entry.confirmed < live.version
            and has_list_on_disk(facts, live)
        ):
            found[server_id] = msgspec.structs.replace(entry, confirmed=live.version)
    run.ledger.update_members(found)


def settle(run: ActiveRun, step: Step) -> str:
    """Waits until the ensemble was healthy for `wait_s` seconds without a break. It may be unhealthy for the step's time limit in all.

    The last check begins after that time is over, so that it covers the end of the wait.
    """
    began = run.clock.monotonic()
    count = 0
    bad_s = 0.0
    limit_s = time_limit(run).seconds
    interval_s = max(1.0, run.plan.options.interval_s)
    while True:
        left = step.wait_s - (run.clock.monotonic() - began)
        run.gates.wait_until_passed(expect=step.after)
        if run.gates.failure is not None:
            bad_s += run.gates.failing_s
            if bad_s > limit_s:
                again = (
                    f"{run.gates.failure.summary}: not healthy for {short_duration(round(bad_s, 1))} "
                    f"of this wait; the limit is {short_duration(limit_s)} (--step-timeout)"
                )
                raise GateFailed(msgspec.structs.replace(run.gates.failure, summary=again))
            began = run.clock.monotonic()
            count = 0
            left = step.wait_s
        count += 1
        run.checkpoint()
        run.events.emit("settling", left_s=round(max(0.0, left), 1), of_s=step.wait_s, good=count)
        if left <= 0:
            break
        run.gates.pause(min(left, interval_s))
    return f"stable, {count} healthy checks in a row" if count > 1 else "stable, 1 healthy check"


def season(run: ActiveRun, step: Step) -> str:
    """Waits until R2 allows the next promotion, or until the step's server is no newcomer if there is none. Uses the ensemble's clock."""
    promotion = next((s for s in run.plan.steps[step.number :] if s.kind is StepKind.PROMOTE), None)
    while True:
        run.ledger.now_ms()
        health = run.gates.wait_until_passed()
        if has_unrecorded_voter(health.topology):
            # its newcomer period begins with its record, so without one this wait would never end
            ensure_ledger(run.ensemble, run.ledger, run.plan, health.topology.survey)
        new = newcomers_in(health.topology, run.plan.options.season_s)
        young = {n.id for n in new} | promoted_recently(run)
        unseasoned = newcomers_rule(promotion.after, young | {promotion.server}) if promotion is not None else None
        if unseasoned is None and (promotion is not None or step.server not in young):
            return f"newcomers now: {', '.join(member_name(health.topology, n.id) for n in new) or 'none'}"
        left = min((n.left_s for n in new), default=1.0)
        run.events.emit("seasoning", left_s=round(left, 1), of_s=step.wait_s, newcomers=[str(n.id) for n in new])
        run.checkpoint()
        run.gates.pause(min(max(left, 0.1), 2.0))


def agreement(live: Members, absent: int = 0) -> str:
    """`3 servers agree on config 100000074`. `absent`: how many members do not serve now."""
    count = len(live.servers) - absent
    return f"{f'{count} servers agree on' if count > 1 else '1 server has'} config {live.version_hex}"


def live_of(health: Health) -> Members:
    """The configuration, which is known once all gates have passed."""
    assert health.topology.live is not None  # noqa: S101
    return health.topology.live
