"""Finds the clients that know no server which stays, by where their sessions appear.

zkprov cannot read the connect string of a client. So a server closes its connections, and each client shows what it
knows: it appears on another server, or it comes back. `try_budget.py` says how often.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Mapping, Set
from typing import NamedTuple

import msgspec

from zkprov.checks.topology.server_reports import epoch_of, uptime_s
from zkprov.model.survey.client_look import ClientSurvey, Connected
from zkprov.model.survey.facts import ServerFacts, Survey

STRANDED_CLIENTS = "stranded-clients"
"""The word with which an operator gives such clients up."""
RECONNECT_S = 5.0
"""Clients need up to 2 s to reconnect (measured for Java's and kazoo). After this long, a new session may replace one."""
CREATORS = 256
"""A session id has only the last byte of a server's id."""
EARLIER_ATTEMPT = -math.inf
"""The time of a sighting that an earlier attempt of the run has recorded."""
NO_SERVER = ""
"""The server of a recorded session that is not in doubt. If it has ended, a new session is first taken for its successor."""

Sessions = Mapping[int, Connected]


def creator_of(session: int) -> int:
    """The id of the server that has created the session. Since then, that id may have got another host or port."""
    return session >> 56


def from_old_servers(reading: ClientSurvey, in_doubt: Sessions, new_ids: Set[int], *, asks_brokers: bool) -> Sessions:
    """The sessions that no new server has created, except those of brokers that say which members they know."""
    new = {server_id % CREATORS for server_id in new_ids}
    asked = {
        session for system, state in reading.systems if asks_brokers and system.access for session in state.holders
    }
    old = {session: on for session, on in reading.sessions.items() if creator_of(session) not in new}
    return {session: on for session, on in {**in_doubt, **old}.items() if session not in asked}


class Term(NamedTuple):
    """A time in which a server has served without an election or a restart. `seen_at`: when a survey first showed that."""

    epoch: int | None
    process: str
    seen_at: float


def terms_after(terms: Mapping[str, Term], survey: Survey) -> dict[str, Term]:
    """Name → its term, for each server that serves in this survey. `terms`: those of the survey before."""
    serving = [facts for facts in survey.servers if facts.serving]
    # the zxid of a follower has the former epoch until the first write
    epoch = max(filter(None, map(epoch_of, serving)), default=None)
    found = {}
    for facts in serving:
        disk = facts.disk.value
        new = Term(epoch, disk.process.id if disk and disk.process else "", survey.began + survey.took)
        known = terms.get(facts.name, new)
        found[facts.name] = known if (known.epoch, known.process) == (new.epoch, new.process) else new
    return found


def with_all_their_clients(survey: Survey, terms: Mapping[str, Term], at: float) -> set[str]:
    """The servers that had all their clients at that time, which is the beginning of the survey or earlier.

    After a restart or an election, a server seems to have no clients until they have reconnected.
    `terms`: those of this survey. They count for a server that reports no uptime, as before 3.6 or without `mntr`.
    """

    def serves_since(facts: ServerFacts) -> float:
        uptime = uptime_s(facts)
        return terms[facts.name].seen_at if uptime is None else survey.began - uptime

    return {facts.name for facts in survey.servers if facts.serving and serves_since(facts) + RECONNECT_S <= at}


class Sighting(NamedTuple):
    """What the readings have shown of one session. Times are by the monotonic clock."""

    connection: Connected
    """The last one."""
    servers: frozenset[str]
    """All on which it has been."""
    first_s: float
    last_s: float
    missed_s: float = math.inf
    """The first reading since the last one that has it. The session may have been connected until just before that."""

    def has_expired(self, reading: ClientSurvey, now: float) -> bool:
        return now >= self.missed_s + reading.expiry_s(self.connection.timeout_s)


class Whereabouts(msgspec.Struct, frozen=True):
    """The sessions of all readings of a run, without those that have ended while their server was there for them."""

    sightings: Mapping[int, Sighting] = {}
    reading: ClientSurvey = ClientSurvey()
    """The last one."""
    read_at: float = -math.inf

    @classmethod
    def of_earlier_attempt(cls, sessions: Sessions) -> Whereabouts:
        sightings = {
            session: Sighting(connection, frozenset({connection.server}), EARLIER_ATTEMPT, EARLIER_ATTEMPT)
            for session, connection in sessions.items()
        }
        return cls(sightings)

    def after(
        self, reading: ClientSurvey, now: float, fully_seen: Mapping[str, float], creators: Mapping[int, str]
    ) -> Whereabouts:
        """`fully_seen`: server → `read_at` of the last reading that has shown it with all its clients.

        `creators`: id → name, for the servers on which a new session has been if they have created it
        """
        sightings = {}
        for session in self.sightings.keys() - reading.sessions.keys():
            sighting = self.sightings[session]
            sighting = sighting._replace(missed_s=min(sighting.missed_s, now))
            could_return = fully_seen.get(sighting.connection.server, -math.inf) >= sighting.missed_s
            is_over = sighting.last_s == EARLIER_ATTEMPT or sighting.has_expired(reading, now)
            if not (could_return and is_over):
                sightings[session] = sighting
        for session, connection in reading.sessions.items():
            first_server = creators.get(creator_of(session), connection.server)
            earlier = self.sightings.get(session, Sighting(connection, frozenset({first_server}), now, now))
            sightings[session] = Sighting(connection, earlier.servers | {connection.server}, earlier.first_s, now)
        return Whereabouts(sightings, reading, now)

    def without(self, sessions: Set[int]) -> Whereabouts:
        sightings = {session: sighting for session, sighting in self.sightings.items() if session not in sessions}
        return msgspec.structs.replace(self, sightings=sightings)

    def without_former_servers(self) -> Whereabouts:
        """As if each session had been only where it was seen last."""
        sightings = {
            session: sighting._replace(servers=frozenset({sighting.connection.server}))
            for session, sighting in self.sightings.items()
        }
        return msgspec.structs.replace(self, sightings=sightings)

    def in_doubt(self, leaving: Set[str], staying: Set[str]) -> dict[int, Connected]:
        """The sessions that were last seen on one of `leaving`, and never on one of `staying`. Some may be on no server now."""
        return {
            session: sighting.connection
            for session, sighting in self.sightings.items()
            if sighting.connection.server in leaving and not sighting.servers & staying
        }

    def away(self, sessions: Sessions, serving: Set[str] = frozenset()) -> set[int]:
        """Those that are on no server now, and have not expired, or whose server is `serving` and will show that they ended."""
        missing = (sessions.keys() & self.sightings.keys()) - self.reading.sessions.keys()
        expired = {session for session in missing if self.sightings[session].has_expired(self.reading, self.read_at)}
        return missing - {session for session in expired if sessions[session].server not in serving}

    def replaced(self) -> set[int]:
        """The missing sessions that have a successor, as after a restart of their client.

        A successor is a later session of the same kind, and stands for only one.
        """
        first_seen = defaultdict[tuple[str, float], list[float]](list)
        for sighting in sorted(self.sightings.values(), key=lambda sighting: sighting.first_s):
            first_seen[sighting.connection.kind].append(sighting.first_s)
        missing = [(session, seen) for session, seen in self.sightings.items() if session not in self.reading.sessions]
        missing.sort(key=lambda item: (item[1].last_s, item[1].connection.server == NO_SERVER), reverse=True)
        replaced = set()
        for session, sighting in missing:
            unused = first_seen[sighting.connection.kind]
            if unused[-1] > sighting.last_s:
                unused.pop()
                replaced.add(session)
        return replaced

    def for_next_attempt(self, leaving: Set[str], staying: Set[str]) -> dict[int, Connected]:
        """The sessions in doubt, and the other connected ones of their kinds, which must not pass for their successors."""
        in_doubt = self.without(self.replaced()).in_doubt(leaving, staying)
        kinds = {connection.kind for connection in in_doubt.values()}
        others = {session: on for session, on in self.reading.sessions.items() if on.kind in kinds}
        return {session: msgspec.structs.replace(on, server=NO_SERVER) for session, on in others.items()} | in_doubt

    def not_moved(self, sessions: Sessions, in_doubt: Sessions, *, since: float, have_expired: bool) -> Sessions:
        """The clients of `sessions` that came back after a try, also with a new session, and those that have no server.

        The sessions that have a successor must have been left out, also of those that are still `in_doubt`.
        `since`: the last reading before the try
        `have_expired`: whether sessions have expired since the first try. Otherwise clients have closed those that ended.
        """
        returned = {session: connection for session, connection in in_doubt.items() if session in sessions}
        ended = {session: was for session, was in sessions.items() if session not in self.sightings}
        new = {session: seen for session, seen in self.sightings.items() if seen.first_s > since}

        unaccounted = Counter(was.kind for was in ended.values())
        unaccounted -= Counter(seen.connection.kind for session, seen in new.items() if session not in in_doubt)
        renewed = {session: in_doubt[session] for session in new.keys() & in_doubt.keys()}
        cut_off = ended if have_expired else {}
        return returned | {session: its for session, its in (renewed | cut_off).items() if its.kind in unaccounted}
