"""Finds out what each server in a survey is: the live configuration, its members, and the servers outside it.

The live configuration is the one that the ensemble uses now. If it is static, `conf` is trusted
more than `/zookeeper/config`. That znode has what the last leader wrote: a leader that was
restarted with other members still shows the former ones there (measured on 3.9.5).
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Set
from enum import StrEnum
from functools import cached_property

import msgspec

from zkprov.checks.cluster.last_result import keeps_last_result
from zkprov.checks.cluster.observer_masters import leader_followed
from zkprov.checks.cluster.server_reports import (
    epoch_of,
    expected_elsewhere,
    is_at,
    leads,
    list_on_disk,
    member_at,
    names_us,
    own_list,
    reported_list,
    same_server,
    two_histories,
)
from zkprov.checks.gate_names import Gate
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Server
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.facts import CONNECTED, Outcome, ServerFacts, Survey
from zkprov.model.survey.server_settings import may_lead_unseen

MOMENTARY = frozenset({Outcome.TIMEOUT, Outcome.TRUNCATED, Outcome.REFUSED, Outcome.NOT_SERVING})
"""Outcomes of a question that may be answered in the next survey."""


ASK_ALL = (
    "name the client port of each member, at an address that works from this machine: "
    "--connect ADDRESS:PORT,ADDRESS:PORT,…, or zkprov_address in the inventory"
)
"""What to do if members could not be asked."""


class ServerStanding(StrEnum):
    """What a server is to the ensemble.

    A rogue claims to be part of it; a stranger is an unrelated server.
    """

    MEMBER = "member"
    JOINER = Gate.JOINER  # follows our leader, and is not yet in the configuration, or no longer
    ROGUE = "rogue"
    STRANGER = "stranger"
    DOWN = "down"  # known, not a member, and serves no clients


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

    def with_standing(self, *standings: ServerStanding) -> tuple[ServerFacts, ...]:
        return tuple(s for s in self.survey.servers if self.standing[s.name] in standings)

    @cached_property
    def members(self) -> tuple[ServerFacts, ...]:
        """The surveyed members in the order of their ids."""
        return tuple(sorted(self.with_standing(ServerStanding.MEMBER), key=self.member_id))

    @property
    def unasked(self) -> tuple[ServerFacts, ...]:
        """The members that were not asked. They may well serve.

        Their lines do not say where they serve clients, or their names do not resolve here.
        """
        return tuple(f for f in self.members if f.srvr.outcome is Outcome.NOT_ASKED)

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
        return server.id if server else (facts.id if facts.id is not None else -1)

    def member(self, server_id: int) -> ServerFacts | None:
        return self._members_by_id.get(server_id)

    @cached_property
    def _members_by_id(self) -> dict[int, ServerFacts]:
        """Of two members with one id, the first."""
        return {self.member_id(facts): facts for facts in reversed(self.members)}

    def member_on(self, host: InventoryHost) -> Server | None:
        """The member on the host: by its server line, otherwise by the server that answers there.

        The line may have a name where the inventory has an address.
        """
        if self.live is None:
            return None
        facts = self.survey.by_name(host.name)
        serves = facts is not None and facts.serving and self.standing[facts.name] is ServerStanding.MEMBER
        by_line = next((s for s in self.live.servers if host.is_server(s)), None)
        return by_line or (self.live.get(self.member_id(facts)) if facts is not None and serves else None)

    def name_of(self, server_id: int) -> str:
        """How messages name a member: `server 4` if the survey has no name for it."""
        facts = self.member(server_id)
        return f"server {server_id}" if facts is None else facts.name

    def names_of(self, ids: Iterable[int]) -> str:
        return ", ".join(self.name_of(i) for i in sorted(ids))

    def id_and_name(self, facts: ServerFacts) -> str:
        """How documents for programs name a server: `4 (zk4)`, or its name if the id is unknown."""
        ident = self.member_id(facts)
        return facts.name if ident < 0 else f"{ident} ({facts.name})"


def how_to_ask_all(topology: Topology) -> str:
    """What to do about members that were not asked. One with a known client port has a name that does not resolve."""
    names = dict.fromkeys(f.client.host for f in topology.unasked if f.client and not _is_address(f.client.host))
    return f"this machine cannot resolve {', '.join(names)}; {ASK_ALL}" if names else ASK_ALL


def _is_address(host: str) -> bool:
    return ":" in host or host.replace(".", "").isdigit()


def how_to_bring_back(topology: Topology, excused: Set[int] = frozenset()) -> str:
    """What to do about members that do not serve: start those that are down, otherwise read their logs."""
    asked = [(s.id, topology.member(s.id)) for s in (topology.live.servers if topology.live else ())]
    silent = [(i, f) for i, f in asked if i not in excused and not (f and f.serving)]
    down = [i for i, f in silent if f is None or not f.up]
    if (
        down
        and topology.live
        and not topology.live.quorums.contains_quorum(topology.live.voters - {i for i, _ in silent})
    ):
        hung = {i for i, f in silent if i in down and f is not None and f.srvr.outcome is Outcome.TIMEOUT}
        ended = topology.names_of(i for i in down if i not in hung)
        start = [f"start ZooKeeper on the hosts of {ended}, with the disks that they had"] if ended else []
        processes = "its process" if len(hung) == 1 else "their processes"
        check = [f"{topology.names_of(hung)} may hang or be cut off: look at {processes}"] if hung else []
        return "; ".join([*start, *check])
    if down:
        moved = next((f.name for _, f in silent if f is not None and expected_elsewhere(f)), "")
        other = f"; if its host has a new address: zkprov set-address {moved}" if moved else ""
        hangs = all(f is not None and f.srvr.outcome is Outcome.TIMEOUT for i, f in silent if i in down)
        look = f": {'it' if len(down) == 1 else 'they'} may hang or be cut off" if hangs and not other else ""
        return f"bring {topology.names_of(down)} back{look}{other}"
    if len(silent) == 1 and (only := silent[0][1]) is not None and may_lead_unseen(only):
        return (
            f"{only.name} may be the leader: with leaderServes=no, only its AdminServer shows that; "
            "enable the AdminServer on all members, and set zkprov_admin_port"
        )
    return f"read the server log on {topology.names_of(i for i, _ in silent)}: the server runs, but does not serve"


def release_of(topology: Topology) -> str:
    """The release of the first member that reports one; empty if none does."""
    return next((f.srvr.value.release for f in topology.members if f.srvr.value), "")


def live_list(survey: Survey) -> Members | None:
    """The configuration that the ensemble uses now.

    It is in the memory of a server that serves; without any, the newest on a disk counts.

    If servers disagree, these properties decide, in this order: the inventory knows most of its
    members, zkprov has written into its history, its leader answers, its servers are a quorum of
    it, its history is older, its version is higher, more servers have it. The inventory comes
    first: an ensemble that merely has one of our hosts is not ours, whatever its data. The gates
    report the disagreement itself.
    """
    holders: dict[Members, list[ServerFacts]] = defaultdict(list)
    for facts in survey.servers:
        held = reported_list(facts) if facts.config.value else None
        if held is not None and held.servers:
            holders[held].append(facts)

    def rank(item: tuple[Members, list[ServerFacts]]) -> tuple[bool, bool, bool, bool, int, int, int]:
        members, held_by = item
        at_home = {m.id for f in survey.servers if "inventory" in f.known_as and (m := member_at(members, f))}
        identities = [f.identity.value for f in held_by if f.identity.value]
        ours = any(i.path == "/zkprov/ensemble" for i in identities)
        inside = [f for f in held_by if f.id in members.ids]
        quorum = members.quorums.contains_quorum(frozenset(f.id for f in inside if f.id is not None))
        oldest = min((i.ctime_ms for i in identities), default=2**62)
        home = 2 * len(at_home) > len(members.servers)
        return home, ours, any(leads(f) for f in inside), quorum, -oldest, members.version, len(inside)

    if len(holders) == 1:
        return next(iter(holders))
    if holders:
        return max(holders.items(), key=rank)[0]
    shown = [
        f.conf.value.members
        for f in survey.servers
        if f.conf.value and f.conf.value.members and f.conf.value.members.servers
    ]
    on_disk = [
        f.disk.value.acting.members
        for f in survey.servers
        if f.disk.value and f.disk.value.acting and f.disk.value.my_id in f.disk.value.acting.members.ids
    ]
    return max((*shown, *on_disk), key=lambda m: m.version, default=None)


def topology_of(survey: Survey, live: Members | None = None) -> Topology:
    """Give every server in a survey its standing.

    `live` replaces what the survey says, because a run knows its configuration.
    """
    return _topology_of(survey, live)


@keeps_last_result
def _topology_of(survey: Survey, live: Members | None) -> Topology:
    members = live if live is not None else live_list(survey)
    if members is None:
        return Topology(
            survey,
            None,
            {f.name: ServerStanding.STRANGER if f.up else ServerStanding.DOWN for f in survey.servers},
            {
                f.name: "the configuration of this ensemble is unknown" if f.up else "no server answers there"
                for f in survey.servers
            },
        )
    around = _Classifier(survey, members)
    stands = {f.name: around.classify(f) for f in survey.servers}
    return Topology(
        survey,
        members,
        {name: standing for name, (standing, _) in stands.items()},
        {name: why for name, (_, why) in stands.items()},
        frozenset(
            f.name for f in survey.servers if stands[f.name][0] is ServerStanding.JOINER and not around.follows(f)
        ),
        frozenset(
            f.name for f in survey.servers if stands[f.name][0] is ServerStanding.STRANGER and around.is_beside(f)
        ),
    )


class _Classifier:
    """A survey and its live configuration, used only here to find the standing of each server."""

    def __init__(self, survey: Survey, live: Members) -> None:
        self.survey = survey
        self.live = live
        at = [(f, member_at(live, f)) for f in survey.servers]
        self.holders = [f for f, m in at if m and f.identity.value]
        self.identities = {f.identity.value for f, m in at if m and f.identity.value}
        self.leaders = [f for f, m in at if m and leads(f)]
        ledgers = [x for f in survey.servers if (x := f.ledger.value)]
        self.retired = {p for x in ledgers for r in x.retired for p in (r.client, r.host) if p}
        self.by_endpoint = {m.id: f for f, m in at if m and is_at(f, m)}

    def classify(self, facts: ServerFacts) -> tuple[ServerStanding, str]:
        member = member_at(self.live, facts)
        own = own_list(facts)
        # the `myid` of a server that is down may be wrong; it is still the member that is expected there
        is_expected = member is not None and not facts.up and is_at(facts, member)
        if member is not None and (facts.id in (None, member.id) or is_expected):
            outside = leads(facts) and own is not None and own.servers and member.id not in own.ids
            if outside and not self._led_until_removed(facts):
                return ServerStanding.ROGUE, "leads, but is not in its own configuration"
            if self._is_copy(facts, self.by_endpoint.get(member.id)):
                return ServerStanding.ROGUE, f"reports id {member.id}, but another server with this id is the member"
            return ServerStanding.MEMBER, ""
        if not facts.up:
            return ServerStanding.DOWN, "no server answers there"
        if not facts.serving:
            return ServerStanding.DOWN, "runs, but does not serve"
        if member is not None:
            return ServerStanding.ROGUE, f"reports id {facts.id}, but is at the address of server {member.id}"
        follows = self.follows(facts)
        if follows:
            return ServerStanding.JOINER, "follows our leader, but is not in the configuration"
        if follows is None and facts.config.value is None:
            return ServerStanding.JOINER, f"serves, but its configuration could not be read ({facts.config})"
        if follows is None:
            return ServerStanding.JOINER, f"has the members {own}, but does not report its leader"
        if self._led_until_removed(facts):
            return ServerStanding.JOINER, "was the leader until it was removed, and still claims to lead"
        if facts.identity.value is not None and facts.identity.value in self.identities:
            return ServerStanding.ROGUE, "is not in the configuration, but has the data of this ensemble"
        if ids := names_us(own, self.live) or names_us(list_on_disk(facts), self.live):
            names = ", ".join(f.name if (f := self.by_endpoint.get(i)) else f"server {i}" for i in ids)
            return ServerStanding.ROGUE, f"has a configuration of its own, which also contains {names}"
        if leads(facts) and self._unread(facts):
            return ServerStanding.JOINER, f"leads, but its configuration could not be read ({facts.config})"
        return ServerStanding.STRANGER, "is unrelated: it has neither the configuration nor the data of this ensemble"

    def is_beside(self, facts: ServerFacts) -> bool:
        """Whether an unrelated server is at a host of the inventory, or connected to our servers.

        Clients may then reach another ensemble. The place of a retired server does not count,
        because another ensemble may use it now.
        """
        connected = any(k.startswith(CONNECTED) for k in facts.known_as)
        if (
            not ("inventory" in facts.known_as or connected)
            or facts.client in self.retired
            or facts.name in self.retired
        ):
            return False
        own = own_list(facts)
        return facts.serving and (leads(facts) or (own is not None and bool(own.servers)))

    def _unread(self, facts: ServerFacts) -> bool:
        """Whether this survey did not show if the server is ours.

        It showed nothing that belongs to another ensemble, either. A session that could not be
        opened in time proves nothing. If a server never grants one, the next survey will not show
        more either.
        """
        identity = facts.identity.outcome in MOMENTARY
        if facts.config.value is not None:
            return identity and bool(names_us(facts.config.value, self.live)) and epoch_of(facts) in self._epochs()
        if not (facts.config.outcome in MOMENTARY and (identity or facts.identity.value in self.identities)):
            return False
        lists = [x for x in (own_list(facts), list_on_disk(facts)) if x is not None and x.servers]
        return not lists or any(names_us(x, self.live) for x in lists)

    def _epochs(self) -> set[int | None]:
        return {epoch_of(f) for f in self.leaders}

    def _led_until_removed(self, facts: ServerFacts) -> bool:
        """Whether this leader was removed by its own reconfig, and says `leader` until it notices.

        Its epoch is the one in which the configuration without it was committed. Its own
        configuration and the live one are that one, or the one before. The gate `one leader`
        decides whether this lasts too long, or whether a quorum still follows it.
        """
        own = own_list(facts)
        identity = facts.identity.value
        if not leads(facts) or own is None or facts.id is None:
            return False
        if identity not in self.identities and facts.identity.outcome not in MOMENTARY:
            return False
        before, after = sorted((own, self.live), key=lambda m: m.version)
        if epoch_of(facts) != after.version >> 32:
            return False
        if own.same_config(self.live):
            return facts.id not in own.ids
        led = before.get(facts.id)
        return led is not None and led.votes and before.without(facts.id).same_list(after)

    def _is_copy(self, facts: ServerFacts, member: ServerFacts | None) -> bool:
        """Whether this is another server with a member's id, and not that member under a second name."""
        if member is None or member is facts or not (facts.serving and member.serving):
            return False
        modes = facts.srvr.value is not None and member.srvr.value is not None
        return (modes and leads(facts) != leads(member)) or two_histories(facts, member)

    def follows(self, facts: ServerFacts) -> bool | None:
        """Whether the server follows our leader; None if unknown."""
        if leads(facts) or not facts.serving:
            return False
        identity = facts.identity.value
        if any(two_histories(facts, f) for f in self.holders):
            return False
        # another creation of a znode that may be recreated: either server may lag behind
        behind = identity is not None and any(i.path == identity.path and i != identity for i in self.identities)
        own = facts.config.value
        same_list = own is not None and own.same_list(self.live)
        ours = same_list or (identity is not None and identity in self.identities)
        followed = leader_followed(facts, self.survey)
        leader_id = -1 if followed is None else followed
        leader = self.live.get(leader_id)
        if leader_id >= 0 and (leader is None or not leader.votes):
            return False
        if not (ours and own) and self._unread(facts):
            return None
        if leader_id >= 0:
            if not ours:
                return None if behind else False
            # the leader's own answer may be from a moment before or after
            return True if any(member_at(self.live, f) == leader for f in self.leaders) else None
        if same_list:
            return True
        # an older configuration, or that of an ensemble that began as a copy of ours: unknown while
        # its epoch is our leader's
        led_here = own is not None and any(
            (m := member_at(self.live, f)) and same_server(own.get(m.id), m) for f in self.leaders
        )
        return None if (ours or behind) and led_here and epoch_of(facts) in self._epochs() else False
