"""Answers that do not reach zkprov in time, although the servers and their hosts work."""

from __future__ import annotations

from collections import Counter
from dataclasses import dataclass, field
from enum import StrEnum
from typing import NamedTuple

LATE_S = 8.0

IN_SESSION = ("config", "identity", "ledger")
TO_ADMIN_SERVER = ("zabstate", "leader", "hash")
IN_SURVEY = ("srvr", "mntr", "conf", "cons", *IN_SESSION, *TO_ADMIN_SERVER)
TO_SERVER = (*IN_SURVEY, "pace", "new-session", "znodes")
TO_HOST = (
    "disk",
    "next-start",
    "links",
    "listener",
    "jvm",
    "capacity",
    "installed",
    "stores",
    "reachability",
    "logins",
    "log",
    "program",
)
"""`program` is any other program that only reads, or a request that reads from Kubernetes' API."""
GROUPS = {
    "session": IN_SESSION,
    "admin-server": TO_ADMIN_SERVER,
    "survey": (*IN_SURVEY, "disk"),
    "server": TO_SERVER,
    "host": TO_HOST,
    "everything": (*TO_SERVER, *TO_HOST),
}
QUESTIONS = {question: (question,) for question in GROUPS["everything"]} | GROUPS
"""A word of a scenario → the single questions that it names."""


class Way(StrEnum):
    LATE = "late"
    """The answer takes `LATE_S`. It is lost unless zkprov waits so long."""
    LOST = "lost"
    """zkprov waits until its time limit."""
    FAILING = "failing"
    """The connection or the program ends at once."""


class Withholding(NamedTuple):
    """`question`: a key of `QUESTIONS`. `time`: which answer to each of these questions, from 1; 0 for all."""

    question: str
    way: Way
    time: int = 0


@dataclass
class Answers:
    """`withheld`: each with the name of its machine.

    `asked`: (question, machine) → how often, since the last of them was added. `missed`: those that were withheld.
    """

    withheld: list[tuple[str, Withholding]] = field(default_factory=list)
    asked: Counter[tuple[str, str]] = field(default_factory=Counter)
    missed: set[tuple[str, str]] = field(default_factory=set)

    @property
    def is_once(self) -> bool:
        return all(withholding.time for _, withholding in self.withheld)

    def withhold(self, name: str, withholding: Withholding) -> None:
        self.withheld.append((name, withholding))
        self.asked.clear()
        self.missed.clear()

    def ask(self, question: str, name: str) -> Way | None:
        """Counts a question to a machine. Returns how its answer is withheld, or None if it is not."""
        self.asked[question, name] += 1
        for machine, (word, way, time) in self.withheld:
            if machine == name and question in QUESTIONS[word] and time in (0, self.asked[question, name]):
                self.missed.add((question, name))
                return way
        return None
