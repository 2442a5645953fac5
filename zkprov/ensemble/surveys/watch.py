"""Surveys an ensemble repeatedly, and judges each survey with what the earlier ones showed."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import NamedTuple

import msgspec

from zkprov.checks.causes.cause import Cause
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.digests import awaits_digest
from zkprov.checks.gates.leaders import Leader, deposed_limit_s
from zkprov.checks.health import Condition, Health, check_health
from zkprov.checks.incidents.incident import Shape
from zkprov.checks.incidents.lost_history import LastHealthy
from zkprov.checks.incidents.stuck_leader import SHUT_S, has_leader_without_sessions
from zkprov.checks.readiness.risks import Readiness
from zkprov.checks.topology.topology import Topology, topology_of
from zkprov.checks.verdict import Purpose, Verdict
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.causes import RecentCauses
from zkprov.ensemble.surveys.dependents import watch_brokers
from zkprov.ensemble.surveys.logged_gates import log_gates
from zkprov.ensemble.surveys.next_digest import trigger_new_digest
from zkprov.ensemble.surveys.readiness import measure_readiness, why_not_now
from zkprov.ensemble.surveys.recent_readiness import RecentReadiness
from zkprov.model.host.start_facts import StartChange
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.survey.facts import Mode, Survey
from zkprov.model.survey.znode_stats import Compared, Scope
from zkprov.system.clock import Clock, sleep
from zkprov.system.waiting import Deadline

AGAIN_S = 0.5
MOST_SURVEYS = 3
"""After this many surveys, a suspicion is reported as it is."""
STILL_S = 10.0
"""After this long without a write, the leader is asked for a session, which it cannot open without its quorum."""


class _Unchanged(NamedTuple):
    """A leader has shown this zxid since that time."""

    leader: str
    zxid: int
    since: float


class Watcher:
    """Repeated surveys over the same sessions. Use it with `with`."""

    def __init__(self, ensemble: Ensemble, *, clients: bool = True, starts: StartChange | None = None) -> None:
        """`clients`: whether to ask for each server's clients.

        `starts`: how to judge the next starts; None to ask neither for latent faults nor why members are out
        """
        self._causes = RecentCauses(ensemble, starts) if starts else None
        self._readiness = RecentReadiness(ensemble, starts) if starts else None
        self._ensemble = ensemble
        self._clients = clients
        self._last: Survey | None = None
        self._before: Survey | None = None
        self._doubted_since: float | None = None
        self._confirmed: LastHealthy | None = None
        self._shut_since: float | None = None
        self._unchanged: _Unchanged | None = None

    def __enter__(self) -> Watcher:
        return self

    def __exit__(self, *_: object) -> None:
        self._ensemble.close()

    @property
    def inventory(self) -> Inventory:
        return self._ensemble.inventory

    @property
    def clock(self) -> Clock:
        return self._ensemble.clock

    def once(self) -> Health:
        """Survey and judge. If a server has begun or ceased to serve meanwhile, a second survey shows which."""
        # missing sessions are the sign of a leader that cannot commit, which only judged surveys can prove
        survey = self._ensemble.surveys.take(clients=self._clients, is_enough=has_leader_without_sessions)
        has_new_brokers = self._clients and watch_brokers(self._ensemble, survey)
        if has_new_brokers or any(facts.contradiction for facts in survey.servers):
            survey = self._ensemble.survey(clients=self._clients)
        return self.judge(survey)

    def follow(self) -> Health:
        """Like `once`, for a watch that lasts while the members change."""
        health = self.once()
        self._ensemble.surveys.targets.follow(health.topology)
        return health

    def with_trees(self, health: Health, scope: Scope, report: Callable[[int], None]) -> tuple[Health, Compared]:
        """The same survey, judged again with a comparison of the members' trees.

        `report`: takes the number of znodes that were read so far
        """
        from zkprov.ensemble.surveys.compare_trees import compare

        compared = compare(self._ensemble, health.topology, scope, report)
        return self.judge(health.topology.survey, compared), compared

    def with_brokers(self, health: Health) -> Health:
        """The same result, with the answers of the Kafka brokers that the inventory names."""
        from zkprov.ensemble.surveys.brokers import with_broker_gate

        return with_broker_gate(self._ensemble, health)

    def with_passwords(self, health: Health) -> Health:
        """The same result, with the gate `passwords`."""
        from zkprov.checks.masked_passwords import with_password_gate
        from zkprov.ensemble.write.super_password import members_password_gate

        return with_password_gate(health, members_password_gate(self._ensemble, health))

    def with_readiness(self, health: Health, changes: Mapping[str, StartChange]) -> Health:
        """The same survey, judged again with the latent faults. `changes`: see `measure_readiness`."""
        topology = health.topology
        readiness = measure_readiness(self._ensemble, topology, changes, why_not_now(topology))
        return self.judge(topology.survey, readiness=readiness)

    def judge(self, survey: Survey, trees: Compared | None = None, readiness: Readiness | None = None) -> Health:
        """Judge a survey that was just taken, and remember for how long there are several leaders."""
        now = self.clock.monotonic()
        doubted = 0.0 if self._doubted_since is None else now - self._doubted_since
        # With trees, a survey is judged a second time. Compared with itself, its followers would seem to be stuck.
        earlier = self._before if survey is self._last else self._last
        commits = self._commits(survey, now)
        measured, causes = self._measure(topology_of(survey))
        health = check_health(
            survey,
            Purpose.LOOK,
            earlier=earlier,
            doubted_s=doubted,
            confirmed=self._confirmed,
            commits=commits,
            trees=trees,
            shut_s=0.0 if self._shut_since is None else now - self._shut_since,
            credentials=self._ensemble.credentials.are_configured,
            readiness=readiness or measured,
        )
        health = msgspec.structs.replace(health, causes=causes)
        log_gates(health)
        self._before = earlier
        self._last = survey
        self._note_doubts(health, survey, now)
        self._remember_if_healthy(health)
        return health

    def _measure(self, topology: Topology) -> tuple[Readiness | None, dict[str, Cause]]:
        """The latent faults, and at the same time the causes. The inquiry about a member also reads its next start."""
        if self._readiness is None or self._causes is None:
            return None, {}
        readiness = self._readiness.of(topology, without=self._causes.ask(topology))
        causes, starts = self._causes.results(topology)
        return readiness._replace(starts={**readiness.starts, **starts}), causes

    def _note_doubts(self, health: Health, survey: Survey, now: float) -> None:
        """Remember since when there are several leaders, and since when the leader seems unable to commit."""
        if len(_own_leaders(health)) > 1:
            self._doubted_since = self._doubted_since or now
        else:
            self._doubted_since = None

        if health.suspected or any(incident.shape is Shape.CANNOT_COMMIT for incident in health.incidents):
            self._shut_since = self._shut_since or now - survey.took
        else:
            self._shut_since = None

    def _remember_if_healthy(self, health: Health) -> None:
        """Later surveys are compared with the last healthy one."""
        leaders = _own_leaders(health)
        is_healthy = health.condition in (Condition.SAFE, Condition.DEGRADED) and not health.suspected
        if not (is_healthy and len(leaders) == 1 and leaders[0].established):
            return

        survey = health.topology.survey
        facts = survey.by_name(leaders[0].name)
        zxid = facts.srvr.value.zxid if facts and facts.srvr.value else 0
        earlier_zxid = self._confirmed.zxid if self._confirmed else 0
        self._confirmed = LastHealthy(survey, max(zxid, earlier_zxid))

    def _commits(self, survey: Survey, now: float) -> bool | None:
        """Whether the leader can write; None if it was not asked."""
        leaders = [facts for facts in survey.servers if facts.srvr.value and facts.srvr.value.mode is Mode.LEADER]
        if len(leaders) != 1:
            return None
        leader = leaders[0]
        if leader.srvr.value is None or leader.client is None:
            return None

        zxid = leader.srvr.value.zxid
        unchanged = self._unchanged
        if unchanged is None or unchanged.leader != leader.name or unchanged.zxid != zxid:
            self._unchanged = _Unchanged(leader.name, zxid, since=now)
            return None
        if now - unchanged.since < STILL_S:
            return None
        return self._ensemble.probes.opens_session(leader.client)

    def watch_until_clear(self) -> Health:
        """Survey until it is clear whether there are two leaders, for at most (syncLimit + 1) × tickTime.

        The survey is also repeated if it cannot tell an incident from an election.
        """
        health = self._first_clear_survey()
        deadline = Deadline(deposed_limit_s(health.topology.survey) + 2 * AGAIN_S, self.clock)
        suspicion_deadline = Deadline(2 * SHUT_S, self.clock)
        surveys = 1
        while deadline.left_s > 0:
            suspicion_is_young = surveys < MOST_SURVEYS or suspicion_deadline.left_s > 0
            if not (self.doubts(health) or (health.suspected and suspicion_is_young)):
                break
            sleep(self.clock, AGAIN_S)
            health = self.once()
            surveys += 1
        return self._with_facts_for_advice(health)

    def _with_facts_for_advice(self, health: Health) -> Health:
        """Without a quorum, the advice depends on whether a backup has newer data, and on whether silent servers run."""
        if self._causes is None or health.leaders:
            return health
        from zkprov.ensemble.surveys.checked_data import with_backups, with_signs_of_life

        survey = with_backups(self._ensemble, health.topology.survey)
        survey = with_signs_of_life(self._ensemble, survey)
        return msgspec.structs.replace(health, topology=msgspec.structs.replace(health.topology, survey=survey))

    def _first_clear_survey(self) -> Health:
        """Like `once`, but surveys again if one survey cannot tell a fault from the effect of writes.

        How far a follower may be behind depends on the rate of writes, which takes two surveys. A
        digest that may date from a sync is decided by the next one.
        """
        health = self.once()
        for _ in range(MOST_SURVEYS):
            may_be_in_sync = health.gate(Gate.SYNCED).verdict is Verdict.FAIL and self._before is None
            if not may_be_in_sync and not awaits_digest(health.gates):
                break
            trigger_new_digest(self._ensemble, health)
            sleep(self.clock, AGAIN_S)
            health = self.once()
        return health

    def doubts(self, health: Health) -> bool:
        """Whether one of several leaders may not have noticed yet that it was deposed, so that another survey helps."""
        return self._doubted_since is not None and health.gate(Gate.ONE_LEADER).verdict is Verdict.UNKNOWN


def _own_leaders(health: Health) -> list[Leader]:
    """The leaders, except unrelated servers."""
    return [leader for leader in health.leaders if not leader.stranger]
