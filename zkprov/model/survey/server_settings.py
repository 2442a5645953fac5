"""What the settings of a running server mean for a run. Sources: ZooKeeper's administrator's guide, and 3.9.5's code."""

from __future__ import annotations

from collections.abc import Iterator

from zkprov.model.config.starting import integer
from zkprov.model.survey.facts import FactOutcome, ServerFacts, Survey

SHOWN_BY_CONF = ("tickTime", "initLimit", "syncLimit", "maxClientCnxns", "minSessionTimeout", "maxSessionTimeout")
UPGRADING = "localSessionsUpgradingEnabled"
OBSERVER_DELAYS = ("observer.reconnectDelayMs", "observer.election.DelayMs")
DEFAULT_OUTSTANDING_LIMIT = 1000
AMPLE_CONNECTIONS = 10
"""From one address: the three sessions of a run, the four words of a survey, two passing sessions, and a pod's own probe."""
_ADMIN_ANSWERED = frozenset({FactOutcome.OK, FactOutcome.NOT_SERVING})


def settings_not_in_force(facts: ServerFacts) -> Iterator[tuple[str, str, str]]:
    """Each setting that `conf` shows with another value than zoo.cfg: its name, the running value, and the written one."""
    if facts.conf.value is None or facts.disk.value is None:
        return  # `conf` may be forbidden; the gates do not pass while an answer is lost
    for key in SHOWN_BY_CONF:
        written = facts.disk.value.settings.get(key, "")
        running = facts.conf.value.settings.get(key, "")
        # a negative value stands for a default
        if written.isdecimal() and running.isdecimal() and int(written) != int(running):
            yield key, running, written


def forbids_ephemeral_znodes(facts: ServerFacts) -> bool:
    """Whether the server's sessions are local, and cannot become global. False if its files were not read."""
    return _is_true(facts, "localSessionsEnabled") and not _is_true(facts, UPGRADING)


def serves_no_clients_as_leader(facts: ServerFacts) -> bool:
    return _setting(facts, "leaderServes") == "no"


def leads_without_clients(facts: ServerFacts) -> bool:
    """Whether the server is the leader, and for that reason has no sessions."""
    return facts.accepts_no_clients and serves_no_clients_as_leader(facts)


def may_lead_unseen(facts: ServerFacts) -> bool:
    """Whether the server may be the leader although it does not serve. Only its AdminServer could tell."""
    is_silent = facts.srvr.outcome is FactOutcome.NOT_SERVING and facts.zabstate.outcome not in _ADMIN_ANSWERED
    return is_silent and serves_no_clients_as_leader(facts)


def makes_no_digests(facts: ServerFacts) -> bool:
    return _setting(facts, "digest.enabled") not in ("", "true")


def allows_few_connections(facts: ServerFacts) -> bool | None:
    """Whether zkprov alone may reach the server's `maxClientCnxns`; None if its settings are unknown."""
    if facts.conf.value is None and not (facts.disk.value and facts.disk.value.settings):
        return None
    return 0 < (integer(_setting(facts, "maxClientCnxns")) or 0) < AMPLE_CONNECTIONS


def observer_delay_s(facts: ServerFacts) -> float:
    """The longest time that the server waits, as an observer, before it connects to the leader."""
    return sum(_seconds(facts, key) for key in OBSERVER_DELAYS)


def shortest_session_s(survey: Survey) -> float:
    """The session timeout that a client may get although it asks for less; 0 if no server's settings are known."""
    minimums = (_seconds(facts, "minSessionTimeout") or 2 * _seconds(facts, "tickTime") for facts in survey.servers)
    return max(minimums, default=0.0)


def sync_limit_s(facts: ServerFacts) -> float:
    """For how long a leader waits until a follower has logged a write; 0 if unknown."""
    return (integer(_setting(facts, "syncLimit")) or 0) * _seconds(facts, "tickTime")


def most_open_writes(facts: ServerFacts) -> int:
    """How many writes can wait for their commit. The leader accepts the limit, and all followers together do too."""
    return 2 * max(DEFAULT_OUTSTANDING_LIMIT, integer(_setting(facts, "globalOutstandingLimit")) or 0)


def _setting(facts: ServerFacts, key: str) -> str:
    """The value in lower case, by `conf` or the server's files; empty if it is not set or not known."""
    reported = facts.conf.value.settings if facts.conf.value else {}
    written = facts.disk.value.effective if facts.disk.value else {}
    return reported.get(key, written.get(key, "")).strip().lower()


def _is_true(facts: ServerFacts, key: str) -> bool:
    return _setting(facts, key) == "true"


def _seconds(facts: ServerFacts, key: str) -> float:
    """A setting in milliseconds, as seconds; 0 if it is not a positive number."""
    text = _setting(facts, key)
    return int(text) / 1000 if text.isascii() and text.isdigit() and len(text) < 19 else 0.0
