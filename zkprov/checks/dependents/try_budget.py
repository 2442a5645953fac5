"""Decides how often a run may disconnect the clients that have not shown a server which stays.

A client with a list takes its next server. So it has shown all that it knows after one closing for each server that leaves. One
more is for an election, or for kazoo, which shuffles its list at the end. Behind a balancer that picks at random, no number is enough.
"""

from __future__ import annotations

import math
from collections import Counter
from collections.abc import Set

from zkprov.checks.dependents.stranded_clients import Sessions

FALSE_ALARMS = 0.002
"""How likely it may be that the last sessions behind a random balancer come back in all further tries."""
MOST_RETURNS = 10


def most_disconnects(leaving: int) -> int:
    return leaving + 1


class TryBudget:
    """`closings`: session → how often this attempt has disconnected it while it was in doubt."""

    def __init__(self, leaving: int, staying: int) -> None:
        leaving = max(leaving, 1)
        self.closings = Counter[int]()
        self._most = most_disconnects(leaving)
        chance = leaving / (leaving + max(staying, 1))
        self._returns_by_chance = min(MOST_RETURNS, math.ceil(math.log(FALSE_ALARMS, chance)))
        self._returns_left = Counter[str]()
        """For each address whose sessions keep moving, how many more may come back in a row."""

    def spent(self, sessions: Sessions) -> Sessions:
        """Those that must not be disconnected again."""
        return {
            session: on
            for session, on in sessions.items()
            if self.closings[session] >= self._most and on.host not in self._returns_left
        }

    def next_server(self, sessions: Sessions) -> str | None:
        """The server that may close the most of these sessions. It can only close all of its own."""
        spared = {on.server for on in self.spent(sessions).values()}
        counts = Counter(sorted(on.server for on in sessions.values() if on.server not in spared))
        return max(counts, key=counts.__getitem__, default=None)

    def note_try(self, server: str, before: Sessions, after: Sessions, connected: Set[int]) -> None:
        """`before`, `after`: the sessions in doubt. `connected`: all sessions after the try."""
        tried = {session: on.host for session, on in before.items() if on.server == server}
        self.closings.update(tried.keys())
        for successor in after.keys() - before.keys():
            self.closings[successor] = max(self.closings[session] for session in tried)

        self._returns_left -= Counter(tried.values())
        for moved in (tried.keys() & connected) - after.keys():
            # an early move is that of a list, which says nothing about the other clients of its host
            if self.closings[moved] >= max(2, self._most - 1):
                self._returns_left[tried[moved]] = self._returns_by_chance
