"""Takes the surveys of an ensemble. A decision gets its survey as an argument, never from here."""

from __future__ import annotations

from collections.abc import Callable, Sequence, Set

from msgspec.structs import replace

from zkprov.checks.changes.data_size import DataSize, data_size
from zkprov.checks.cluster.time_limits import cut_short
from zkprov.checks.silence.unheard import may_answer_next_time, silent_servers
from zkprov.checks.topology.topology import topology_of
from zkprov.ensemble.machines.compose_hosts import ComposeHosts
from zkprov.ensemble.targets import SurveyTargets
from zkprov.model.disclosure import Withheld
from zkprov.model.errors import BadInput
from zkprov.model.inventory.dependents import Dependent
from zkprov.model.survey.facts import KEEPER, FactOutcome, ServerFacts, Survey
from zkprov.model.survey.ledger_entries import Retired
from zkprov.observe.questions import WORDS, Questions
from zkprov.observe.target import Target

MOST_SURVEYS = 3
"""How often a full survey is taken at most, while answers are late."""
WORDS_WITHOUT_CLIENTS = ("mntr", "conf")

MembersReader = Callable[[Survey], Survey]


class Surveys:
    """`ensemble.surveys`. A full survey asks every known address; the others ask only some hosts."""

    def __init__(self, targets: SurveyTargets, compose: ComposeHosts, ask: Callable[[Questions], Survey]) -> None:
        self.targets = targets
        self.compose = compose
        self.dependents: tuple[Dependent, ...] = ()
        """The systems whose znodes every survey reads."""
        self.read_last_members: MembersReader | None = None
        """Adds `Survey.last_members` and `served_members`, which only a command can read from the journal."""
        self._retired: tuple[Retired, ...] = ()
        """The removed servers, whose addresses every full survey asks (R7)."""
        self.for_canary: Survey | None = None
        """The newest full survey, by which the canary follows the members. Nothing else may read it."""
        self._running_hosts: frozenset[str] = frozenset()
        self._size: DataSize | None = None
        self._secrets: dict[str, Withheld] = {}
        self._ask = ask

    def take(
        self,
        names: Sequence[str] | None = None,
        *,
        clients: bool = True,
        is_enough: Callable[[Survey], bool] = lambda _: False,
        dead: Set[str] = frozenset(),
    ) -> Survey:
        """Survey the hosts in `names`, or all. A full survey is repeated while it ends before late answers have come.

        `is_enough`: whether the caller wants such a survey as it is
        `dead`: see `take_once`; a repetition waits for these hosts too
        """
        taken = [self.take_once(names, clients=clients, dead=dead)]
        while names is None and should_ask_again(taken) and not is_enough(taken[-1]):
            taken.append(self.take_once(clients=clients))
        return taken[-1]

    def take_once(
        self, names: Sequence[str] | None = None, *, clients: bool = True, dead: Set[str] = frozenset()
    ) -> Survey:
        """A single survey, for a loop that repeats it anyway.

        `clients`: whether to ask for each server's clients, which no gate needs.
        `dead`: hosts that are asked, but hardly waited for.
        A full survey raises `BadInput` if it finds ClickHouse Keeper, and no ZooKeeper.
        """
        questions = self.questions(names, clients=clients)
        targets = [replace(target, is_dead=True) if target.name in dead else target for target in questions.targets]
        survey = self.targets.identify(self._ask(questions._replace(targets=targets)))
        if names is not None:
            return survey

        _refuse_keeper(survey)
        if not self.accept(survey):
            return self.take_once(clients=clients, dead=dead)
        return self.with_last_members(survey)

    def with_last_members(self, survey: Survey) -> Survey:
        """Adds what the journal knows about the members to a full survey, if that can matter."""
        if self.read_last_members is None or not any(facts.may_hide_data for facts in survey.servers):
            return survey
        return self.read_last_members(survey)

    def repeat_answered(self, last: Survey) -> Survey:
        """A survey of the servers that ran in `last`, without the AdminServers, the sessions and the disks that were silent there."""
        running = {facts.name: facts for facts in last.servers if facts.up}
        questions = self.questions(list(running), clients=False)
        targets = [_without_silent_parts(target, running.get(target.name)) for target in questions.targets]
        survey = self._ask(questions._replace(targets=targets))
        servers = tuple(_with_lost_session(facts, running.get(facts.name)) for facts in survey.servers)
        return self.targets.identify(replace(survey, servers=servers))

    def questions(self, names: Sequence[str] | None = None, *, clients: bool = True) -> Questions:
        """What `take` asks with these arguments."""
        is_full = names is None
        targets = self.targets.of_hosts(names)
        if is_full:
            targets += self.targets.of_retired(self._retired)
        return Questions(
            targets,
            self.targets.ensemble_name,
            words=WORDS if clients else WORDS_WITHOUT_CLIENTS,
            discover=is_full,
            dependents=self.dependents,
        )

    def accept(self, survey: Survey) -> bool:
        """Take note of a full survey.

        Returns False instead if it shows servers that were not asked: retired ones in its ledger, or further services
        in a Compose project, or those that gain or lose a tunnel. The next survey asks them.
        """
        retired = retired_in(survey)
        lacks_services = self.compose.complete(survey, frozenset(server.host for server in retired))
        has_other_ways = self.targets.note_members(topology_of(survey))
        if not set(retired).issubset(self._retired):
            self._retired = retired
            return False
        if lacks_services or has_other_ways or any(map(_has_new_tunnel, survey.servers)):
            return False

        if any(facts.srvr.value for facts in survey.servers):
            self._size = data_size(survey)
        disks = {facts.name: facts.disk.value for facts in survey.servers if facts.disk.value}
        self._secrets |= {name: disk.withheld for name, disk in disks.items()}
        self._running_hosts = frozenset(name for name, disk in disks.items() if disk.active)
        self.for_canary = survey
        return True

    @property
    def has_surveyed(self) -> bool:
        """Whether a full survey was taken."""
        return self.for_canary is not None

    def data_size(self) -> DataSize | None:
        """For time limits: the size of the data in the last full survey in which a server served."""
        return self._size

    def saw_running(self, name: str) -> bool:
        """For credentials: whether the last full survey found the server's process on this host."""
        return name in self._running_hosts

    def secrets_seen(self) -> tuple[Withheld, ...]:
        """For messages: the secrets on the servers' disks."""
        return tuple(self._secrets.values())


def _has_new_tunnel(facts: ServerFacts) -> bool:
    """A target that is known to have a tunnel has an `address`, by which a survey finds its server line."""
    return facts.is_closed_here and facts.address is None and "inventory" in facts.known_as


def _without_silent_parts(target: Target, facts: ServerFacts | None) -> Target:
    if facts is None:
        return target
    if all(fact.is_lost for fact in (facts.zabstate, facts.leader, facts.hash)):
        target = replace(target, admin=None)
    if _has_lost_session(facts):
        target = replace(target, gets_session=False)
    return replace(target, disk=None) if facts.disk.is_unanswered else target


def _has_lost_session(facts: ServerFacts) -> bool:
    return facts.ledger in facts.lost_answers


def _with_lost_session(facts: ServerFacts, before: ServerFacts | None) -> ServerFacts:
    """The questions that were not repeated keep their results."""
    if before is None or not _has_lost_session(before):
        return facts
    return replace(facts, config=before.config, identity=before.identity, ledger=before.ledger)


def should_ask_again(taken: Sequence[Survey]) -> bool:
    """Whether another full survey may bring answers that came too late for the last of these."""
    *earlier, survey = taken
    was_silent = {facts.name for before in earlier for facts in silent_servers(before)}
    is_newly_silent = any(facts.name not in was_silent for facts in silent_servers(survey))
    if is_newly_silent and may_answer_next_time(topology_of(survey)):
        return True  # only once for each server, because a firewall may keep it silent for good
    return len(taken) < MOST_SURVEYS and cut_short(survey)


def _refuse_keeper(survey: Survey) -> None:
    keepers = [facts.name for facts in survey.servers if facts.is_keeper]
    of_zookeeper = (FactOutcome.OK, FactOutcome.NOT_SERVING, FactOutcome.CLOSED)
    if keepers and not any(facts.srvr.outcome in of_zookeeper for facts in survey.servers):
        raise BadInput(KEEPER, place=", ".join(keepers), remedy="name the servers of an Apache ZooKeeper ensemble")


def retired_in(survey: Survey) -> tuple[Retired, ...]:
    """The removed servers in the ledger of any server, by id."""
    ledgers = [facts.ledger.value for facts in survey.servers if facts.ledger.value]
    retired = {server for ledger in ledgers for server in ledger.retired}
    return tuple(sorted(retired, key=lambda server: server.id))
