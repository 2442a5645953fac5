"""Takes the surveys of an ensemble, and remembers the last one."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence

from zkprov.checks.changes.data_size import DataSize, data_size
from zkprov.checks.cluster.time_limits import QUICK_S, cut_short
from zkprov.ensemble.servers.protocol import Questions
from zkprov.ensemble.targets import SurveyTargets
from zkprov.model.errors import BadInput
from zkprov.model.inventory.dependents import Dependent
from zkprov.model.survey.facts import KEEPER, FactOutcome, Survey
from zkprov.model.survey.ledger_entries import Retired
from zkprov.observe.questions import WORDS
from zkprov.system.clock import Clock

MOST_SURVEYS = 3
"""How often a full survey is taken at most, while answers are late."""
WORDS_WITHOUT_CLIENTS = ("mntr", "conf")


class Surveys:
    """`ensemble.surveys`. A full survey asks every known address; the others ask only some hosts."""

    def __init__(
        self,
        targets: SurveyTargets,
        ask: Callable[[Questions], Survey],
        own_session_ids: Callable[[], frozenset[str]],
        clock: Clock,
    ) -> None:
        self.targets = targets
        self.dependents: tuple[Dependent, ...] = ()
        """The systems whose znodes every survey reads."""
        self.retired: tuple[Retired, ...] = ()
        """The removed servers, whose addresses every full survey asks (R7)."""
        self.last: Survey | None = None
        """The last full survey."""
        self._last_ended_at = -math.inf
        self._last_has_clients = False
        self._last_with_serving: Survey | None = None
        self._ask = ask
        self._own_session_ids = own_session_ids
        self._clock = clock

    def take(self, names: Sequence[str] | None = None, *, clients: bool = True) -> Survey:
        """Survey the hosts in `names`, or all. A full survey is repeated while it ends before late answers have come."""
        taken = 1
        survey = self.take_once(names, clients=clients)
        while names is None and should_ask_again(survey, taken):
            taken += 1
            survey = self.take_once(clients=clients)
        return survey

    def take_once(self, names: Sequence[str] | None = None, *, clients: bool = True) -> Survey:
        """A single survey, for a loop that repeats it anyway.

        `clients`: whether to ask for each server's clients, which no gate needs.
        A full survey raises `BadInput` if it finds ClickHouse Keeper, and no ZooKeeper.
        """
        survey = self._ask(self.questions(names, clients=clients))
        if names is not None:
            return survey

        _refuse_keeper(survey)
        if not self.accept(survey):
            return self.take_once(clients=clients)
        self._last_has_clients = clients
        return survey

    def recent(self, *, clients: bool = True) -> Survey:
        """The last full survey if it ended within `QUICK_S`, otherwise a new one. For plans, which a run checks again."""
        is_recent = self._clock.monotonic() - self._last_ended_at <= QUICK_S
        lacks_clients = clients and not self._last_has_clients
        if self.last is not None and is_recent and not lacks_clients:
            return self.last
        return self.take(clients=clients)

    def forget_recent(self) -> None:
        """Make `recent` take a new survey, because a run has changed something since the last one."""
        self._last_ended_at = -math.inf

    def take_patiently(self) -> Survey:
        return self.take()

    def questions(self, names: Sequence[str] | None = None, *, clients: bool = True) -> Questions:
        """What `take` asks with these arguments."""
        is_full = names is None
        targets = self.targets.of_hosts(names)
        if is_full:
            targets += self.targets.of_retired(self.retired)
        return Questions(
            targets,
            self.targets.ensemble_name,
            words=WORDS if clients else WORDS_WITHOUT_CLIENTS,
            discover=is_full,
            own_sessions=self._own_session_ids(),
            dependents=self.dependents,
        )

    def accept(self, survey: Survey) -> bool:
        """Make a full survey the `last` one.

        Returns False instead if its ledger names retired servers that were not asked. The next survey asks them.
        """
        retired = _retired_in(survey)
        if not retired.issubset(self.retired):
            self.retired = tuple(sorted(retired, key=lambda server: server.id))
            return False

        self.last = survey
        self._last_ended_at = self._clock.monotonic()
        if any(facts.srvr.value for facts in survey.servers):
            self._last_with_serving = survey
        return True

    def data_size(self) -> DataSize | None:
        """The size of the data in the last full survey in which a server served."""
        return data_size(self._last_with_serving) if self._last_with_serving else None


def should_ask_again(survey: Survey, taken: int) -> bool:
    """Whether another full survey may bring answers that came too late for this one. `taken`: the surveys so far."""
    return taken < MOST_SURVEYS and cut_short(survey)


def _refuse_keeper(survey: Survey) -> None:
    keepers = [facts.name for facts in survey.servers if facts.is_keeper]
    of_zookeeper = (FactOutcome.OK, FactOutcome.NOT_SERVING, FactOutcome.CLOSED)
    if keepers and not any(facts.srvr.outcome in of_zookeeper for facts in survey.servers):
        raise BadInput(KEEPER, place=", ".join(keepers), remedy="name the servers of an Apache ZooKeeper ensemble")


def _retired_in(survey: Survey) -> set[Retired]:
    ledgers = [facts.ledger.value for facts in survey.servers if facts.ledger.value]
    return {server for ledger in ledgers for server in ledger.retired}
