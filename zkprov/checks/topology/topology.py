"""A survey with its live configuration, and with what each server is to the ensemble. Every gate starts from this.

It is built in three steps: what one server says of itself (`server_reports.py`), which configuration
is the live one (`live_config.py`), and the standing of each server (`standing.py`).
"""

from __future__ import annotations

from collections.abc import Iterable
from functools import cached_property

import msgspec

from zkprov.checks.topology.change_by_one import ChangeByOne, change_by_one
from zkprov.checks.topology.identities import is_on_host
from zkprov.checks.topology.last_result import keeps_last_result
from zkprov.checks.topology.live_config import live_config_of
from zkprov.checks.topology.server_reports import member_at
from zkprov.checks.topology.standing import NO_ANSWER, Classification, StandingClassifier
from zkprov.checks.topology.standing import ServerStanding as ServerStanding  # noqa: PLC0414 - callers need both names
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import FactOutcome, ServerFacts, Survey


class Topology(msgspec.Struct, frozen=True, dict=True):
    """A survey with the standing of every server.

    `live`: the live configuration; None if none could be read
    `why`: name → the reason for its standing
    `unclear`: names of joiners that may belong to another ensemble, because they do not report
        their leader, or led until they were removed
    `beside`: names of unrelated servers at hosts of the inventory, where clients expect our
        ensemble
    """

    survey: Survey
    live: Members | None
    standing: dict[str, ServerStanding]
    why: dict[str, str]
    unclear: frozenset[str] = frozenset()
    beside: frozenset[str] = frozenset()

    @property
    def live_servers(self) -> tuple[Server, ...]:
        """The server lines of the live configuration; none if it is unknown."""
        return self.live.servers if self.live else ()

    @property
    def live_voters(self) -> frozenset[int]:
        """The ids of the voters of the live configuration; none if it is unknown."""
        return self.live.voters if self.live else frozenset()

    @cached_property
    def change(self) -> ChangeByOne | None:
        """The change of a static configuration by one server that is half done, if there is one."""
        return change_by_one(self.survey, self.live)

    def live_server(self, server_id: int | None) -> Server | None:
        """The line of the live configuration with this id."""
        if self.live is None or server_id is None:
            return None
        return self.live.get(server_id)

    def with_standing(self, *standings: ServerStanding) -> tuple[ServerFacts, ...]:
        return tuple(facts for facts in self.survey.servers if self.standing[facts.name] in standings)

    @cached_property
    def members(self) -> tuple[ServerFacts, ...]:
        """The surveyed members in the order of their ids."""
        return tuple(sorted(self.with_standing(ServerStanding.MEMBER), key=self.member_id))

    @property
    def serving_ids(self) -> set[int]:
        """The ids of the members that serve."""
        return {self.member_id(facts) for facts in self.members if facts.serving}

    @property
    def zones(self) -> dict[int, str]:
        """Id → zone, for the members whose hosts have one."""
        of_hosts = self.survey.zones
        return {self.member_id(facts): of_hosts[facts.name] for facts in self.members if facts.name in of_hosts}

    @property
    def unasked(self) -> tuple[ServerFacts, ...]:
        """The members that were not asked. They may well serve.

        Their lines do not say where they serve clients, or their names do not resolve here.
        """
        return tuple(facts for facts in self.members if facts.srvr.outcome is FactOutcome.NOT_ASKED)

    def member_id(self, facts: ServerFacts) -> int:
        """The server's id in the live configuration, otherwise the one that it reports; −1 if there is none."""
        surveyed, server_id = self._ids_by_name.get(facts.name, (None, -1))
        return server_id if surveyed is facts else self._find_id(facts)

    @cached_property
    def _ids_by_name(self) -> dict[str, tuple[ServerFacts, int]]:
        """Cached, because each gate asks for the ids, and finding one searches the configuration."""
        return {facts.name: (facts, self._find_id(facts)) for facts in self.survey.servers}

    def _find_id(self, facts: ServerFacts) -> int:
        server = member_at(self.live, facts) if self.live else None
        if server is not None:
            return server.id
        return -1 if facts.id is None else facts.id

    def member(self, server_id: int) -> ServerFacts | None:
        return self._members_by_id.get(server_id)

    @cached_property
    def _members_by_id(self) -> dict[int, ServerFacts]:
        """Of two members with one id, the first."""
        return {self.member_id(facts): facts for facts in reversed(self.members)}

    def member_on(self, host: InventoryHost) -> Server | None:
        """The member on the host: by what its server or its disk shows, otherwise by its server line."""
        facts = self.survey.by_name(host.name)
        if facts is not None and self.standing[facts.name] is ServerStanding.MEMBER:
            server_id = self.member_id(facts)
            may_be_copy = sum(self.member_id(other) == server_id for other in self.members) > 1
            if facts.serving or not may_be_copy:
                return self.live_server(server_id)
        return next((server for server in self.live_servers if is_on_host(server, host, self.survey)), None)

    def is_gone(self, host: InventoryHost) -> bool:
        """Whether the host is absent, and has neither a member nor a running server."""
        facts = self.survey.by_name(host.name)
        if facts is None or self.live is None:
            return False
        is_down = self.standing[facts.name] is ServerStanding.DOWN
        return facts.is_gone_as_wanted and is_down and self.member_on(host) is None

    def name_of(self, server_id: int) -> str:
        """How messages name a member: `server 4` if the survey has no name for it."""
        facts = self.member(server_id)
        return f"server {server_id}" if facts is None else facts.name

    def names_of(self, ids: Iterable[int]) -> str:
        return ", ".join(self.name_of(server_id) for server_id in sorted(ids))

    def id_and_name(self, facts: ServerFacts) -> str:
        """How documents for programs name a server: `4 (zk4)`, or its name if the id is unknown."""
        server_id = self.member_id(facts)
        return facts.name if server_id < 0 else f"{server_id} ({facts.name})"


def topology_of(survey: Survey, live: Members | None = None) -> Topology:
    """Give every server in a survey its standing.

    `live` replaces what the survey says, because a run knows its configuration.
    """
    return _topology_of(survey, live)


@keeps_last_result
def _topology_of(survey: Survey, known: Members | None) -> Topology:
    live = known if known is not None else live_config_of(survey)
    classifier = StandingClassifier(survey, live) if live is not None else None
    classify = classifier.classify if classifier else _classify_without_config
    classified = {facts.name: classify(facts) for facts in survey.servers}
    standing = {name: classification.standing for name, classification in classified.items()}
    why = {name: classification.why for name, classification in classified.items()}
    if classifier is None:
        return Topology(survey, None, standing, why)

    joiners = [facts for facts in survey.servers if standing[facts.name] is ServerStanding.JOINER]
    unrelated = [facts for facts in survey.servers if standing[facts.name] is ServerStanding.STRANGER]
    return Topology(
        survey=survey,
        live=live,
        standing=standing,
        why=why,
        unclear=frozenset(facts.name for facts in joiners if not classifier.follows_our_leader(facts)),
        beside=frozenset(facts.name for facts in unrelated if classifier.may_get_our_clients(facts)),
    )


def _classify_without_config(facts: ServerFacts) -> Classification:
    if not facts.up:
        return NO_ANSWER
    if facts.is_from_connect and facts.srvr.outcome is FactOutcome.NOT_SERVING and not facts.serving:
        return Classification(ServerStanding.DOWN, "runs, but has no quorum")
    return Classification(ServerStanding.STRANGER, "the configuration of this ensemble is unknown")


def release_of(topology: Topology) -> str:
    """The release of the first member that reports one; empty if none does."""
    return next((facts.srvr.value.release for facts in topology.members if facts.srvr.value), "")
