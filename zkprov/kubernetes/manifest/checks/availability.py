"""Whether the ensemble keeps a quorum while its pods are removed, added and replaced (R4)."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from zkprov.checks.blocker import Blocker
from zkprov.checks.verdict import listed
from zkprov.kubernetes.manifest.checks.blockers import danger, danger_by_members
from zkprov.kubernetes.manifest.checks.servers import Incarnation, Outlook, PodServer, under_proof
from zkprov.kubernetes.manifest.checks.starts import SHOW_SERVERS, USE_ON_DELETE
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.proof.witness import ProofCase

Running = Mapping[str, Incarnation]
"""The servers that run at one moment, by name."""


def check_availability(outlook: Outlook) -> Iterator[Blocker]:
    """At most one finding, for the first moment without a quorum. None if the ensemble has no quorum even now."""
    up = [server.present for server in outlook.servers if server.present and not server.is_down]
    now = {run.name: run for run in (*outlook.outside, *up)}
    if not _has_quorum(now):
        return
    simulation = _Simulation(outlook, now)
    finding = simulation.remove_pods()
    if all(server.following for server in outlook.wanted):
        simulation.add_pods()
        finding = finding or simulation.update_pods() or simulation.restart_pods()
    if finding:
        yield finding


class _Simulation:
    """The steps of a rollout, to be called in their order. A server that is down stays down until it is replaced."""

    def __init__(self, outlook: Outlook, now: Running) -> None:
        self._outlook = outlook
        self._running = dict(now)
        self._tolerated_failure = _fatal_failure(now) is None

    def remove_pods(self) -> Blocker | None:
        removed = [server for server in self._outlook.servers if server.pod.is_removed]
        self._running = _without(self._running, removed)
        if _has_quorum(self._running):
            return None
        evidence = self._describe(self._running)
        if not self._outlook.rollout.after.states_replicas:
            evidence.insert(0, "the manifest has no replicas, which means 1")
        what = f"the ensemble would lose its quorum when Kubernetes removes {_names(removed)}"
        return danger_by_members(Rule.SPARE_VOTER, what, evidence)

    def add_pods(self) -> None:
        for server in self._outlook.wanted:
            if server.pod.is_added:
                self._start(server)

    def update_pods(self) -> Blocker | None:
        """The rolling update of Kubernetes, from the last pod to the first."""
        statefulset = self._outlook.rollout.after
        rolled = [server for server in reversed(self._outlook.wanted) if server.pod.is_rolled]
        if rolled and not statefulset.is_parallel:
            self._await_unready_pods()

        for position, server in enumerate(rolled):
            stopped = rolled[position : position + statefulset.max_unavailable]
            left = _without(self._running, stopped)
            if not _has_quorum(left):
                return self._lost_by_update(stopped, left)
            self._start(server)

        has_probes = all(server.pod.following and server.pod.following.has_probe for server in rolled)
        if not has_probes and not statefulset.min_ready_s and not _has_quorum(_without(self._running, rolled)):
            return danger(
                Rule.SPARE_VOTER,
                "the rolling update could stop a quorum of the servers",
                ["without a readinessProbe, Kubernetes stops the next pod before the last one has joined"],
                USE_ON_DELETE,
            )
        return None

    def restart_pods(self) -> Blocker | None:
        """The states before and after the restarts that the operator must add. Their planner judges those between."""
        until_then = self._check_tolerance(self._running)
        for server in self._outlook.wanted:
            if server.name in self._running or server.pod.needs_restart:
                self._start(server)
        return self._check_result() or until_then

    def _check_result(self) -> Blocker | None:
        result = self._running
        if not _has_quorum(result):
            what = "the new pods would have no quorum"
            return danger_by_members(Rule.SPARE_VOTER, what, self._describe(result))
        return self._check_tolerance(result)

    def _check_tolerance(self, running: Running) -> Blocker | None:
        if self._tolerated_failure and (name := _fatal_failure(running)):
            what = f"the ensemble would tolerate no failure: it would lose its quorum if {name} fails"
            return danger_by_members(Rule.SPARE_VOTER, what, self._describe(running))
        return None

    def _await_unready_pods(self) -> None:
        """With `OrderedReady`, Kubernetes replaces no pod while another one is not Ready."""
        for server in self._outlook.wanted:
            if not server.pod.is_ready and server.present is not None:
                self._running.setdefault(server.name, server.present)

    def _lost_by_update(self, stopped: Sequence[PodServer], left: Running) -> Blocker:
        evidence = self._describe(left)
        remedy: list[Suggestion] = [USE_ON_DELETE]
        if len(stopped) > 1:
            evidence.insert(0, f"maxUnavailable lets Kubernetes replace {len(stopped)} pods at once")
        if any(server.is_down and not server.pod.is_added for server in self._outlook.wanted):
            remedy.insert(0, SHOW_SERVERS)
        what = f"the ensemble would lose its quorum when Kubernetes replaces {_names(stopped)}"
        return danger_by_members(Rule.SPARE_VOTER, what, evidence, *remedy)

    def _start(self, server: PodServer) -> None:
        self._running.pop(server.name, None)
        if server.following is not None and server.following.can_start:
            self._running[server.name] = self._joined(server.following)

    def _joined(self, run: Incarnation) -> Incarnation:
        live = self._outlook.live
        return replace(run, members=live) if live is not None and self._outlook.adopts_live(run) else run

    def _describe(self, running: Running) -> list[str]:
        """Which servers would run with which configuration, and which would not run."""
        lines = []
        in_order = sorted(running.values(), key=lambda run: run.id)
        for config in {run.config.voters: run.config for run in in_order}.values():
            names = listed(run.name for run in in_order if run.config.voters == config.voters)
            lines.append(f"{names} would run with config {config}; {config.quorums.describe()}")
        for server in self._outlook.wanted:
            if server.name in running or server.pod.is_added:
                continue
            if server.is_down:
                lines.append(f"{server.name} is down or behind now")
            elif server.following is not None and not server.following.can_start:
                lines.append(f"{server.name} could not start again: its id {server.id} is not among its members")
        return lines or ["no server would run"]


def _has_quorum(running: Running) -> bool:
    return ProofCase([under_proof([run]) for run in running.values()]).has_quorum()


def _without(running: Running, stopped: Sequence[PodServer]) -> dict[str, Incarnation]:
    names = {server.name for server in stopped}
    return {name: run for name, run in running.items() if name not in names}


def _fatal_failure(running: Running) -> str | None:
    """The first server without which the others have no quorum; None if they tolerate the failure of each one."""
    for failing in sorted(running):
        if not _has_quorum({name: run for name, run in running.items() if name != failing}):
            return failing
    return None


def _names(servers: Sequence[PodServer]) -> str:
    return listed(server.name for server in servers)
