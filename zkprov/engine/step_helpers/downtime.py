"""Keeps hooks and reboots from prolonging an outage: after the stop of a member, they begin only once the others serve."""

from __future__ import annotations

from zkprov.checks.changes.missing_leader import change_of_leader_s
from zkprov.checks.cluster.time_limits import patience_s
from zkprov.checks.gate_names import Gate
from zkprov.checks.start.rule import Start
from zkprov.checks.topology.topology import Topology
from zkprov.checks.verdict import Evidence, failed_gate
from zkprov.engine.journal.event_kinds import Acting
from zkprov.engine.run.active_run import PlanRun
from zkprov.engine.run.doors.other_members import OtherMembers
from zkprov.engine.run.doors.start import AfterOwnStop, start_at_once
from zkprov.engine.run.gates import GateFailed
from zkprov.hosts.host import Host
from zkprov.model.suggestion import STATUS, manual_step
from zkprov.model.text.durations import duration_text
from zkprov.plan.step import Step
from zkprov.system.waiting import Deadline

POLL_S = 0.2
SHORT_STOP_S = 10.0
"""In less time, no other voter can leave the quorum and return with an old disk."""
CHECK_ELECTIONS = manual_step(
    "if they run, read their logs; if a firewall drops idle connections, "
    "set tcpKeepAlive=true, and restart the followers first"
)


class Downtime:
    """The time in which the server of a step is stopped. `topology`: from before the stop."""

    def __init__(self, run: PlanRun, host: Host, step: Step, topology: Topology) -> None:
        self._run = run
        self._host = host
        self._step = step
        self._topology = topology
        self._live = topology.live or step.before
        self._others = OtherMembers(run.ensemble, run.plan, topology, self._live, step.server)
        self._waiting: list[str] = []
        """What waits for the others, in words."""
        self._short_stop = Deadline(SHORT_STOP_S, run.clock)

    def hold_hooks(self) -> bool:
        """Call it before the stop. Returns whether anything will wait. Nothing does if the others are no quorum."""
        if self._others.are_quorum:
            self._waiting = [f"the hook {hook}" for hook in self._host.service.hold_hooks()]
            if self._step.reboots:
                self._waiting.append("the patching and the reboot")
        return bool(self._waiting)

    def try_release_hooks(self) -> bool:
        """Call it after the stop. Returns False, and keeps holding the hooks, unless the others serve in time."""
        run = self._run
        # the start of this server is the mildest rescue, so it comes first
        with run.leader_watch.suspended():
            if self._waiting and not run.wait_until(self._others.serve, timeout_s=self._limit_s, every_s=POLL_S):
                return False
        self._host.service.release_hooks()
        return True

    def release_hooks(self) -> None:
        """Like `try_release_hooks`. Without the others, it starts the server again if that is safe, and raises `GateFailed`."""
        if self.try_release_hooks():
            return
        run = self._run
        name = self._step.host
        run.events.try_emit(Acting(what=f"{name}: start, because the others do not serve"))
        start_at_once(run.ensemble, self._host, Start(name, run.plan.server(self._step.server), self._live))
        limit = duration_text(round(self._limit_s))
        summary = f"{', '.join(self._others.ids)} did not serve within {limit} after the stop of {name}"
        skipped = Evidence(name, f"started again at once, without {', '.join(self._waiting)}")
        raise GateFailed(failed_gate(Gate.QUORUM, summary, evidence=[skipped], remedy=(STATUS, CHECK_ELECTIONS)))

    def reason_to_start(self, start: Start) -> AfterOwnStop:
        """Why the server may start again at the end of this time."""
        return AfterOwnStop(start, self._others, self._short_stop, has_waited=bool(self._waiting))

    @property
    def _limit_s(self) -> float:
        size = self._run.ensemble.surveys.data_size() or self._run.whole_plan.data
        return patience_s(self._topology.survey, change_of_leader_s(self._topology, size))
