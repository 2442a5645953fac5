"""Decides what each server in a survey is to the ensemble: a member, a joiner, a rogue, unrelated, or down."""

from __future__ import annotations

from enum import StrEnum
from typing import NamedTuple

from zkprov.checks.topology.observer_masters import leader_followed
from zkprov.checks.topology.server_reports import (
    config_in_force,
    config_on_disk,
    epoch_of,
    is_at,
    leads,
    member_at,
    our_ids_in,
    own_config,
    reported_config,
    same_server,
    two_histories,
)
from zkprov.checks.topology.static_lists import differs_by_one
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.survey.facts import CONNECTED, FactOutcome, ServerFacts, Survey

MOMENTARY = frozenset({FactOutcome.TIMEOUT, FactOutcome.TRUNCATED, FactOutcome.REFUSED, FactOutcome.NOT_SERVING})
"""Outcomes of a question that may be answered in the next survey."""


class ServerStanding(StrEnum):
    """What a server is to the ensemble.

    A rogue claims to be part of it; a stranger is an unrelated server.
    """

    MEMBER = "member"
    JOINER = "joiner"  # follows our leader, and is not yet in the configuration, or no longer
    ROGUE = "rogue"
    STRANGER = "stranger"
    DOWN = "down"  # known, not a member, and serves no clients


class Classification(NamedTuple):
    """A server's standing, and the reason for it. A member needs no reason."""

    standing: ServerStanding
    why: str = ""


NO_ANSWER = Classification(ServerStanding.DOWN, "no server answers there")


def _joiner(why: str) -> Classification:
    return Classification(ServerStanding.JOINER, why)


def _rogue(why: str) -> Classification:
    return Classification(ServerStanding.ROGUE, why)


class StandingClassifier:
    """Compares each server of a survey with the live configuration, and with the members that were seen."""

    def __init__(self, survey: Survey, live: Members) -> None:
        self._survey = survey
        self._live = live

        members = [(facts, member) for facts in survey.servers if (member := member_at(live, facts))]
        self._members_with_identity = [facts for facts, _ in members if facts.identity.value]
        self._our_identities = {facts.identity.value for facts, _ in members if facts.identity.value}
        self._our_leaders = [facts for facts, _ in members if leads(facts)]
        self._at_endpoint_of = {member.id: facts for facts, member in members if is_at(facts, member)}

        ledgers = [facts.ledger.value for facts in survey.servers if facts.ledger.value]
        retired = [server for ledger in ledgers for server in ledger.retired]
        self._gone = [server for server in retired if server.is_confirmed_gone]
        self._retired_places = {place for server in retired for place in (server.client, server.host) if place}

    def classify(self, facts: ServerFacts) -> Classification:
        member = member_at(self._live, facts)
        if member is not None and _has_id_of(facts, member):
            return self._classify_member(facts, member)
        if not facts.up:
            return NO_ANSWER
        if not facts.serving:
            return Classification(ServerStanding.DOWN, "runs, but does not serve")
        if member is not None:
            return _rogue(f"reports id {facts.id}, but is at the address of server {member.id}")
        return self._as_joiner(facts) or self._classify_outsider(facts)

    def _classify_member(self, facts: ServerFacts, member: Server) -> Classification:
        """Classifies a server that has the address and the id of `member`."""
        own = own_config(facts)
        is_outside_own_config = own is not None and bool(own.servers) and member.id not in own.ids
        if leads(facts) and is_outside_own_config and not self._led_until_removed(facts):
            return _rogue("leads, but is not in its own configuration")
        if _is_copy(facts, self._at_endpoint_of.get(member.id)):
            return _rogue(f"reports id {member.id}, but another server with this id is the member")
        return Classification(ServerStanding.MEMBER)

    def _as_joiner(self, facts: ServerFacts) -> Classification | None:
        """Classifies a server that serves and is no member. None unless it may be on its way in or out."""
        follows = self.follows_our_leader(facts)
        if follows:
            return _joiner("follows our leader, but is not in the configuration")
        if follows is None and facts.config.value is None:
            return _joiner(f"serves, but its configuration could not be read ({facts.config})")
        if follows is None:
            return _joiner(f"has the members {own_config(facts)}, but does not report its leader")
        if self._led_until_removed(facts):
            return _joiner("was the leader until it was removed, and still claims to lead")
        return None

    def _classify_outsider(self, facts: ServerFacts) -> Classification:
        """Classifies a server that serves, is no member, and does not follow our leader."""
        if facts.identity.value in self._our_identities:
            return _rogue("is not in the configuration, but has the data of this ensemble")
        our_ids = our_ids_in(own_config(facts), self._live) or our_ids_in(config_on_disk(facts), self._live)
        if our_ids:
            names = ", ".join(self._name_of(server_id) for server_id in our_ids)
            return _rogue(f"has a configuration of its own, which also contains {names}")
        if self._was_given_up_by_rebuild(facts):
            return _rogue("was confirmed as gone, but serves alone with its former id")
        if leads(facts) and self._is_undecided(facts):
            return _joiner(f"leads, but its configuration could not be read ({facts.config})")
        return Classification(
            ServerStanding.STRANGER, "is unrelated: it has neither the configuration nor the data of this ensemble"
        )

    def _was_given_up_by_rebuild(self, facts: ServerFacts) -> bool:
        """Whether a server that was confirmed as gone is alone in a later configuration, as a first server is.

        It has another identity than ours if the rebuild has created the ledger.
        """
        own = own_config(facts)
        if own is None or len(own.servers) != 1:
            return False
        (alone,) = own.servers
        last_configs = [gone.last_list for gone in self._gone if gone.id == alone.id and gone.last_list]
        return any(own.version > last.version and same_server(last.get(alone.id), alone) for last in last_configs)

    def _name_of(self, server_id: int) -> str:
        facts = self._at_endpoint_of.get(server_id)
        return facts.name if facts else f"server {server_id}"

    def may_get_our_clients(self, facts: ServerFacts) -> bool:
        """Whether an unrelated server is at a host of the inventory or an address of `--connect`, or connected to our servers.

        Clients may then reach another ensemble. The place of a retired server counts only with `--connect`,
        because another ensemble may use it now.
        """
        is_connected = any(source.startswith(CONNECTED) for source in facts.known_as)
        is_retired = facts.client in self._retired_places or facts.name in self._retired_places
        is_our_place = ("inventory" in facts.known_as or is_connected) and not is_retired
        if not is_our_place and not facts.is_from_connect:
            return False
        own = own_config(facts)
        has_config = own is not None and bool(own.servers)
        return facts.serving and (leads(facts) or has_config)

    def follows_our_leader(self, facts: ServerFacts) -> bool | None:
        """Whether the server follows our leader; None if unknown."""
        if leads(facts) or not facts.serving:
            return False
        if any(two_histories(facts, member) for member in self._members_with_identity):
            return False

        leader = None
        leader_id = leader_followed(facts, self._survey)
        if leader_id is not None and leader_id >= 0:
            leader = self._live.get(leader_id)
            if leader is None or not leader.votes:
                return False

        is_known_as_ours = self._has_our_config_or_data(facts) and facts.config.value is not None
        if not is_known_as_ours and self._is_undecided(facts):
            return None
        if leader is None:
            return self._follows_by_config(facts)
        return self._follows_by_report(facts, leader)

    def _follows_by_report(self, facts: ServerFacts, leader: Server) -> bool | None:
        """Whether a server that reports the id of our voter `leader` as its leader really follows that voter."""
        if not self._has_our_config_or_data(facts):
            return None if self._may_lag_behind(facts) else False
        if any(member_at(self._live, claimant) == leader for claimant in self._our_leaders):
            return True
        return None  # the leader's own answer may be from a moment before or after

    def _follows_by_config(self, facts: ServerFacts) -> bool | None:
        """Whether a server that does not report its leader follows ours, judged by its configuration."""
        own = facts.config.value or config_in_force(facts)
        if own is None:
            return False
        if own.same_list(self._live):
            return True
        if self._has_only_added_itself(facts):
            return True if self._our_leaders else None
        # an older configuration, or that of an ensemble that began as a copy of ours: unknown while
        # its epoch is our leader's
        may_be_ours = self._has_our_config_or_data(facts) or self._may_lag_behind(facts)
        if may_be_ours and self._contains_our_leader(own) and self._is_in_our_epoch(facts):
            return None
        return False

    def _has_our_config_or_data(self, facts: ServerFacts) -> bool:
        own = facts.config.value
        has_our_config = own is not None and own.same_list(self._live)
        return has_our_config or self._has_only_added_itself(facts) or facts.identity.value in self._our_identities

    def _has_only_added_itself(self, facts: ServerFacts) -> bool:
        """Whether its static configuration is ours with one more server: itself. So it can follow only one of our members."""
        own = reported_config(facts) or config_in_force(facts)
        return own is not None and own.ids - self._live.ids == {facts.id} and differs_by_one(own, self._live)

    def _may_lag_behind(self, facts: ServerFacts) -> bool:
        """Whether it shows another creation of a znode that may be recreated. Either server may then lag behind."""
        identity = facts.identity.value
        if identity is None:
            return False
        return any(ours.path == identity.path and ours != identity for ours in self._our_identities)

    def _contains_our_leader(self, config: Members) -> bool:
        leaders = (member_at(self._live, facts) for facts in self._our_leaders)
        return any(same_server(config.get(leader.id), leader) for leader in leaders if leader)

    def _is_in_our_epoch(self, facts: ServerFacts) -> bool:
        return epoch_of(facts) in {epoch_of(leader) for leader in self._our_leaders}

    def _is_undecided(self, facts: ServerFacts) -> bool:
        """Whether this survey did not show if the server is ours.

        It showed nothing that belongs to another ensemble, either. A session that could not be
        opened in time proves nothing. If a server never grants one, the next survey will not show
        more either.
        """
        identity_may_come = facts.identity.outcome in MOMENTARY
        if facts.config.value is not None:
            has_our_members = bool(our_ids_in(facts.config.value, self._live))
            return identity_may_come and has_our_members and self._is_in_our_epoch(facts)

        if facts.config.outcome not in MOMENTARY:
            return False
        if not identity_may_come and facts.identity.value not in self._our_identities:
            return False
        configs = [config for config in (own_config(facts), config_on_disk(facts)) if config and config.servers]
        return not configs or any(our_ids_in(config, self._live) for config in configs)

    def _led_until_removed(self, facts: ServerFacts) -> bool:
        """Whether this leader was removed by its own reconfig, and says `leader` until it notices.

        Its epoch is the one in which the configuration without it was committed. Its own
        configuration and the live one are that one, or the one before. The gate `one leader`
        decides whether this lasts too long, or whether a quorum still follows it.
        """
        own = own_config(facts)
        if not leads(facts) or own is None or facts.id is None:
            return False
        if facts.identity.value not in self._our_identities and facts.identity.outcome not in MOMENTARY:
            return False

        before, after = sorted((own, self._live), key=lambda config: config.version)
        if epoch_of(facts) != after.version >> 32:
            return False
        if own.same_config(self._live):
            return facts.id not in own.ids
        former_line = before.get(facts.id)
        return former_line is not None and former_line.votes and before.without(facts.id).same_list(after)


def _has_id_of(facts: ServerFacts, member: Server) -> bool:
    """The `myid` of a server that is down may be wrong. It is still the member that is expected at its address."""
    return facts.id in (None, member.id) or (not facts.up and is_at(facts, member))


def _is_copy(facts: ServerFacts, member: ServerFacts | None) -> bool:
    """Whether this is another server with a member's id, and not that member under a second name."""
    if member is None or member is facts or not (facts.serving and member.serving):
        return False
    both_report_mode = facts.srvr.value is not None and member.srvr.value is not None
    return (both_report_mode and leads(facts) != leads(member)) or two_histories(facts, member)
