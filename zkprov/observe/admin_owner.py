"""Tells whose AdminServer answered: with a wrong `zkprov_admin_port`, it may be
that of another server.

The ids that both ends report are compared. Two ensembles on the same hosts have the same ids, so
their client ports are compared too.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from zkprov.model.cluster.server import HostPort
from zkprov.model.cluster.server_ids import session_byte
from zkprov.model.survey.facts import Fact, Outcome, ServerFacts

ANSWERS = ("zabstate", "leader", "voting_view", "hash")


def own_answers(servers: Sequence[ServerFacts]) -> list[ServerFacts]:
    """The servers, without AdminServer answers that belong to another server (`Outcome.ANOTHERS`).

    If the client port tells no id, the answers are dropped in one case only: another server has the
    same AdminServer address, and the id that they name. A server at a host's address must be seen,
    even if it has an unexpected id.

    If the AdminServer's own server was reached at another client port than the inventory names, the
    answers move to that server. Otherwise one leader would count as two.
    """
    own = [_without_foreign_answers(f) if _is_anothers(f, servers) else f for f in servers]
    for number, facts in enumerate(own):
        found = next((n for n, other in enumerate(own) if _serves_for(other, facts)), None)
        if found is not None:
            answers = {name: getattr(facts, name) for name in ANSWERS}
            own[found] = msgspec.structs.replace(own[found], admin=facts.admin, **answers)
            detail = (
                f"AdminServer at {facts.admin} belongs to the server at {own[found].client}: correct zkprov_client_port"
            )
            own[number] = _unread(facts, detail)
    return own


def _serves_for(server: ServerFacts, facts: ServerFacts) -> bool:
    """Whether the AdminServer answers of `facts` belong to `server`."""
    zab = facts.zabstate.value
    if zab is None or zab.client_port is None or facts.client is None or facts.srvr.outcome is not Outcome.REFUSED:
        return False
    at = HostPort(facts.client.host, zab.client_port)
    return (
        server is not facts
        and server.client == at
        and server.zabstate.value is None
        and zab.server_id in _own_ids(server)
    )


def _is_anothers(facts: ServerFacts, servers: Sequence[ServerFacts]) -> bool:
    owner = _owner(facts)
    if owner is None:
        return False
    if _own_ids(facts):
        return not _may_be(facts, owner) or _serves_elsewhere(facts)
    known = [o for o in servers if o is not facts and o.admin == facts.admin]
    return any(owner in _own_ids(o) or (o.expected_id == owner and not _own_ids(o)) for o in known)


def _owner(facts: ServerFacts) -> int | None:
    """The id of the server that the AdminServer belongs to, if it reports one."""
    if facts.zabstate.value:
        return facts.zabstate.value.server_id
    return facts.leader.value.leader_id if facts.leader.value and facts.leader.value.is_leading else None


def _own_ids(facts: ServerFacts) -> set[int]:
    """The ids that the server at the client port reports by `conf`, `mntr` and the id of a session."""
    mntr = (facts.mntr.value or {}).get("zk_server_id", "")
    reported = {facts.conf.value.server_id if facts.conf.value else None, facts.session.value}
    return {i for i in reported if i is not None} | ({int(mntr)} if mntr.isdecimal() else set())


def _may_be(facts: ServerFacts, server_id: int) -> bool:
    """Whether the server at the client port reports this id. A session has only its lowest byte."""
    ids = _own_ids(facts)
    if facts.session.value is not None and ids == {facts.session.value} and facts.conf.value is None:
        return session_byte(facts.session.value) == session_byte(server_id)
    return server_id in ids


def _serves_elsewhere(facts: ServerFacts) -> bool:
    """Whether the AdminServer names another client port than the asked server's
    configuration has for the same id.
    """
    own = facts.config.value or (facts.conf.value.members if facts.conf.value else None)
    line = own.get(facts.zabstate.value.server_id) if own and facts.zabstate.value else None
    if facts.client is None or facts.zabstate.value is None or line is None or line.client is None:
        return False
    return line.client.port == facts.client.port and facts.zabstate.value.client_port not in (None, facts.client.port)


def _without_foreign_answers(facts: ServerFacts) -> ServerFacts:
    port = facts.zabstate.value.client_port if facts.zabstate.value and _serves_elsewhere(facts) else None
    ident = f"id {_owner(facts)}" + (f", client port {port}" if port is not None else "")
    detail = (
        f"AdminServer at {facts.admin} belongs to another server ({ident}): correct zkprov_admin_port of {facts.name}"
    )
    return _unread(facts, detail)


def _unread(facts: ServerFacts, detail: str) -> ServerFacts:
    first = next(f for f in (facts.zabstate, facts.leader) if f.value)

    def unread(fact: Fact[object]) -> Fact[object]:
        if fact.outcome is not Outcome.OK:
            return fact
        return Fact(fact.source, Outcome.ANOTHERS, None, fact.at, detail if fact is first else "", fact.asked)

    return msgspec.structs.replace(facts, **{name: unread(getattr(facts, name)) for name in ANSWERS})
