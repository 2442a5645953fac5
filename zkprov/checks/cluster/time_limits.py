"""How old a survey may be when zkprov acts on it, and ZooKeeper's own time limits.

An act relies on what a survey showed: the configuration, the leader, which voters are in sync, and
what is on the disks. Versions protect the configuration, because `reconfig` names the one that was
read (`from_config`). They protect the run too: another zkprov that took it over has changed
`/zkprov/run`, whose version each write names, and the fence on the host.

Only the survey's age protects the rest. If zk2 has failed since the survey and zkprov stops zk3,
the quorum is lost. So a survey that is older than `QUICK_S` is repeated just before the act. On a
busy machine or over a slow link, a constant limit would refuse every survey, so the allowed age
grows with the time that the servers took to answer.

Its upper bound is syncLimit × tickTime of the ensemble. For so long a leader counts a silent
follower as present, and a follower keeps its leader, so the survey is as good as what ZooKeeper's
own quorum relies on. Later, the leader may have dropped a voter that the survey shows in sync. An
ensemble that cannot be surveyed in this time is close to losing its quorum, and zkprov does not
change it.
"""

from __future__ import annotations

from zkprov.model.survey.facts import Fact, ServerFacts, Survey

QUICK_S = 2.0
"""Up to this age, a survey is not repeated before the act.

It leaves time for the writes in between.
"""
TIMES = 2
"""A survey may be this many times as old as its answers took."""
TICK_S = 2.0
SYNC_LIMIT = 5
"""ZooKeeper's defaults, if a server does not report its settings."""


def allowed_age_s(survey: Survey) -> float:
    """How long after its beginning an act may still rely on `survey`, in seconds.

    A server that did not answer adds nothing: the survey waited for it, but the other answers are
    no older because of that.
    """
    return min(patience_s(survey, QUICK_S, TIMES), sync_limit_s(survey))


def patience_s(survey: Survey, usual_s: float, surveys: int = 3) -> float:
    """How long to wait until surveys show something, in seconds.

    That is `usual_s`, or the time of `surveys` slow surveys. With a constant limit, a slow machine
    would survey once, and take the first moment of a change for its result.
    """
    return max(usual_s, surveys * answered_s(survey))


def cut_short(survey: Survey) -> bool:
    """Whether another survey may bring answers that this one lacks.

    A host that shows no life is not asked again, unless all are silent. Then the cause may be on this machine.
    """
    for facts in survey.servers:
        if facts.lost_answers or (facts.is_disk_unanswered and facts.disk.is_worth_repeating):
            return True
    return all(facts.srvr.is_lost and not facts.up and facts.disk.value is None for facts in survey.servers)


def answered_s(survey: Survey) -> float:
    """When the last answer came in, in seconds since the survey began."""
    answers = [fact for server in survey.servers for fact in _facts(server) if fact.value is not None]
    return max((answer.at for answer in answers), default=0.0)


def sync_limit_s(survey: Survey) -> float:
    """syncLimit × tickTime in seconds, the shortest of all servers that serve.

    After so much time without an answer, a leader drops a follower.
    """
    serving = [facts for facts in survey.servers if facts.serving]
    limits_s = [tick_s(facts) * number_of(facts, "syncLimit", SYNC_LIMIT) for facts in serving]
    return min(limits_s, default=TICK_S * SYNC_LIMIT)


def tick_s(facts: ServerFacts) -> float:
    """The server's tickTime in seconds."""
    return number_of(facts, "tickTime", TICK_S * 1000) / 1000


def number_of(facts: ServerFacts, name: str, default: float) -> float:
    """The server's setting `name`, or `default` if it reports no number above 0."""
    source = facts.conf.value or facts.disk.value
    text = source.settings.get(name, "") if source else ""
    return float(text) if text.isdecimal() and int(text) > 0 else default


def _facts(facts: ServerFacts) -> list[Fact[object]]:
    fields = (getattr(facts, name) for name in facts.__struct_fields__)
    return [field for field in fields if isinstance(field, Fact)]
