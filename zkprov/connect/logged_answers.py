"""Summaries of facts for the debug log. Only the fields named here are shown, so a new kind of answer shows nothing."""

from __future__ import annotations

from typing import Any

from zkprov.model.cluster.members import Members
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.kafka import BrokerFacts
from zkprov.model.survey.facts import (
    IN_WORDS,
    Conf,
    Digests,
    Fact,
    FactOutcome,
    HistoryIdentity,
    LeaderView,
    Srvr,
    ZabState,
)
from zkprov.model.survey.ledger_entries import LedgerEntries

_QUESTIONS = {
    "zabstate": "AdminServer zabstate",
    "leader": "AdminServer leader",
    "hash": "AdminServer hash",
    "voting_view": "AdminServer voting_view",
    "monitor": "AdminServer monitor",
    "connections": "AdminServer connections",
    "identity": "read the oldest znode",
    "top level": "read the stat of /",
    "next start": "read what would start",
    "session": "open a session",
    "disk": "read its files",
    "dependents": "read the znodes of dependents",
}
_RUNNING = {True: "a server runs", False: "no server runs", None: ""}


def connect_text(*, has_tls: bool, tunnel: str) -> str:
    """How a connection is made. `tunnel`: what it leads through, if anything."""
    text = "connect with TLS" if has_tls else "connect"
    return f"{text} through {tunnel}" if tunnel else text


def place_and_question(source: str) -> tuple[str, str]:
    """Splits the source of a fact, such as `srvr@10.0.0.1:2181`."""
    question, _, place = source.rpartition("@")
    if not question:
        return "zkprov", source
    if question.startswith("/"):
        return place, f"read {question}"
    return place, _QUESTIONS.get(question, question)


def summary_of(fact: Fact[Any]) -> tuple[str, str]:
    """The state and the figures, as `debug_log.Exchange.answer` takes them."""
    if fact.outcome is FactOutcome.TIMEOUT:
        return IN_WORDS[fact.outcome], ""
    if fact.outcome is not FactOutcome.OK:
        return fact.detail or IN_WORDS[fact.outcome], ""
    if isinstance(fact.value, Fact):
        return summary_of(fact.value)
    return _state_of(fact.value), _figures_of(fact.value)


def _state_of(value: object) -> str:
    state = "ok"
    match value:
        case Srvr():
            state = f"{value.mode}, {value.release}, epoch {value.epoch}"
        case ZabState():
            voting = "voting" if value.voting else "not voting"
            state = f"id {value.server_id}, {value.phase}, {voting}"
        case LeaderView():
            state = "no leader" if value.leader_id < 0 else f"the leader is id {value.leader_id}"
        case Conf():
            configuration = value.members.config_text if value.members else "standalone"
            state = f"id {value.server_id}, {configuration}"
        case Members():
            state = value.config_text
        case HistoryIdentity():
            state = f"{value.path}, czxid {value.czxid:#x}"
        case LedgerEntries():
            lock = f"locked by {value.lock_holder}" if value.lock_holder else "not locked"
            state = f"{lock}, paused" if value.paused else lock
        case Disk():
            parts = [f"myid {value.my_id}", _RUNNING[value.active], *value.problems[:1]]
            state = ", ".join(part for part in parts if part)
        case BrokerFacts():
            state = f"broker {value.id}, {value.mode}"
    return state


def _figures_of(value: object) -> str:
    match value:
        case Srvr():
            return f"zxid {value.zxid:#x}, {value.znodes} znodes"
        case Digests():
            return f"{len(value.by_zxid)} checksums"
        case dict() | tuple() | list():
            return "1 entry" if len(value) == 1 else f"{len(value)} entries"
    return ""
