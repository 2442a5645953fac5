"""Surveys an ensemble, again if two leaders cannot be told from one that was deposed."""

from __future__ import annotations

from collections.abc import Callable

from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.digests import awaits_digest
from zkprov.checks.gates.leaders import deposed_limit_s
from zkprov.checks.health import Condition, Health, check_health
from zkprov.checks.incidents.lost_history import LastHealthy
from zkprov.checks.incidents.recognize import Shape
from zkprov.checks.incidents.stuck_leader import SHUT_S
from zkprov.checks.verdict import Purpose, Verdict
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.surveys.dependents import watch_brokers
from zkprov.ensemble.surveys.logged_gates import log_gates
from zkprov.ensemble.surveys.next_digest import cause_digest
from zkprov.model.survey.facts import Mode, Survey
from zkprov.model.survey.znode_stats import Compared, Scope
from zkprov.system.clock import Clock, sleep

AGAIN_S = 0.5
LOOKS = 3
"""After this many surveys, a suspicion is reported as it is."""
STILL_S = 10.0
"""After this long without a write, the leader is asked for a session, which it cannot open without its quorum."""


class Watcher:
    """Repeated surveys over the same sessions. Use it with `with`."""

    def __init__(self, ensemble: Ensemble, *, clients: bool = True, starts: bool = False) -> None:
        """`clients`: whether to ask for each server's clients. `starts`: whether to read what would start on each host."""
        ensemble.surveys.targets.reads_next_starts = starts
        self._ensemble = ensemble
        self._clients = clients
        self._last: Survey | None = None
        self._before: Survey | None = None
        self._doubted_since: float | None = None
        self._confirmed: LastHealthy | None = None
        self._shut_since: float | None = None
        self._still: tuple[str, int, float] = "", 0, 0.0

    def __enter__(self) -> Watcher:
        return self

    def __exit__(self, *_: object) -> None:
        self._ensemble.close()

    @property
    def clock(self) -> Clock:
        return self._ensemble.clock

    def once(self) -> Health:
        survey = self._ensemble.survey(clients=self._clients)
        if self._clients and watch_brokers(self._ensemble, survey):
            survey = self._ensemble.survey(clients=self._clients)
        return self.judge(survey)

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

    def judge(self, survey: Survey, trees: Compared | None = None) -> Health:
        """Judge a survey that was just taken, and remember for how long there are several leaders."""
        now = self.clock.monotonic()
        doubted = 0.0 if self._doubted_since is None else now - self._doubted_since
        # With trees, a survey is judged a second time. Compared with itself, its followers would seem to be stuck.
        earlier = self._before if survey is self._last else self._last
        health = check_health(
            survey,
            Purpose.LOOK,
            earlier=earlier,
            doubted_s=doubted,
            confirmed=self._confirmed,
            commits=self._commits(survey, now),
            trees=trees,
            shut_s=0.0 if self._shut_since is None else now - self._shut_since,
            credentials=self._ensemble.credentials.are_configured,
        )
        log_gates(health)
        several = sum(not x.stranger for x in health.leaders) > 1
        self._doubted_since = (self._doubted_since or now) if several else None
        self._before = earlier
        self._last = survey
        stuck = health.suspected or any(i.shape is Shape.CANNOT_COMMIT for i in health.incidents)
        self._shut_since = (self._shut_since or now - survey.took) if stuck else None
        self._keep(health)
        return health

    def _keep(self, health: Health) -> None:
        """Remember a healthy survey, to compare later ones with it."""
        ours = [x for x in health.leaders if not x.stranger]
        well = health.condition in (Condition.SAFE, Condition.DEGRADED) and not health.suspected
        if not (well and len(ours) == 1 and ours[0].established):
            return
        facts = health.topology.survey.by_name(ours[0].name)
        zxid = facts.srvr.value.zxid if facts and facts.srvr.value else 0
        self._confirmed = LastHealthy(health.topology.survey, max(zxid, self._confirmed.zxid if self._confirmed else 0))

    def _commits(self, survey: Survey, now: float) -> bool | None:
        """Whether the leader can write; None if it was not asked."""
        leading = [f for f in survey.servers if f.srvr.value and f.srvr.value.mode is Mode.LEADER]
        if len(leading) != 1 or leading[0].srvr.value is None or leading[0].client is None:
            return None
        name = leading[0].name
        zxid = leading[0].srvr.value.zxid
        if self._still[:2] != (name, zxid):
            self._still = name, zxid, now
            return None
        return self._ensemble.probes.opens_session(leading[0].client) if now - self._still[2] >= STILL_S else None

    def watch_until_clear(self) -> Health:
        """Survey until it is clear whether there are two leaders, for at most (syncLimit + 1) × tickTime.

        The survey is also repeated if it cannot tell an incident from an election.
        """
        health = self._first_clear_survey()
        deadline = self.clock.monotonic() + deposed_limit_s(health.topology.survey) + 2 * AGAIN_S
        looks = 1
        until = self.clock.monotonic() + 2 * SHUT_S
        while (
            self.doubts(health) or (health.suspected and (looks < LOOKS or self.clock.monotonic() < until))
        ) and self.clock.monotonic() < deadline:
            sleep(self.clock, AGAIN_S)
            health = self.once()
            looks = looks + 1
        return health

    def _first_clear_survey(self) -> Health:
        """Like `once`, but surveys again if one survey cannot tell a fault from the effect of writes.

        How far a follower may be behind depends on the rate of writes, which takes two surveys. A
        digest that may date from a sync is decided by the next one.
        """
        health = self.once()
        for _ in range(LOOKS):
            may_be_in_sync = health.gate(Gate.SYNCED).verdict is Verdict.FAIL and self._before is None
            if not may_be_in_sync and not awaits_digest(health.gates):
                break
            cause_digest(self._ensemble, health)
            sleep(self.clock, AGAIN_S)
            health = self.once()
        return health

    def doubts(self, health: Health) -> bool:
        """Whether one of several leaders may not have noticed yet that it was deposed, so that another survey helps."""
        return self._doubted_since is not None and health.gate(Gate.ONE_LEADER).verdict is Verdict.UNKNOWN
