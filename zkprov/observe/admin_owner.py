"""Tells whose AdminServer answered: with a wrong `zkprov_admin_port`, it may be that of another server.

The ids that both ends report are compared. Two ensembles on the same hosts have the same ids, so
their client ports are compared too.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from zkprov.model.cluster.server import HostPort
from zkprov.model.cluster.server_ids import session_byte
from zkprov.model.survey.facts import Fact, FactOutcome, ServerFacts
from zkprov.observe.aliases import own_configuration

ANSWERS = ("zabstate", "leader", "voting_view", "hash")


def own_answers(servers: Sequence[ServerFacts]) -> list[ServerFacts]:
    """The servers, without AdminServer answers that belong to another server (`FactOutcome.ANOTHERS`).

    If the client port tells no id, the answers are dropped in one case only: another server has the
    same AdminServer address, and the id that they name. A server at a host's address must be seen,
    even if it has an unexpected id.

    If the AdminServer's own server was reached at another client port than the inventory names, the
    answers move to that server. Otherwise one leader would count as two.
    """
    own = [_without_foreign_answers(facts) if _is_anothers(facts, servers) else facts for facts in servers]
    for number, facts in enumerate(own):
        owner = next((position for position, other in enumerate(own) if _serves_for(other, facts)), None)
        if owner is None:
            continue
        answers = {name: getattr(facts, name) for name in ANSWERS}
        own[owner] = msgspec.structs.replace(own[owner], admin=facts.admin, **answers)
        detail = (
            f"AdminServer at {facts.admin} belongs to the server at {own[owner].client}: correct zkprov_client_port"
        )
        own[number] = _drop_admin_answers(facts, detail)
    return own


def _serves_for(server: ServerFacts, facts: ServerFacts) -> bool:
    """Whether the AdminServer answers of `facts` belong to `server`."""
    zab = facts.zabstate.value
    if zab is None or zab.client_port is None or facts.client is None or not facts.is_port_closed:
        return False
    at = HostPort(facts.client.host, zab.client_port)
    return (
        server is not facts
        and server.client == at
        and server.zabstate.value is None
        and zab.server_id in _own_ids(server)
    )


def _is_anothers(facts: ServerFacts, servers: Sequence[ServerFacts]) -> bool:
    owner = _owner_id(facts)
    if owner is None:
        return False
    if _own_ids(facts):
        return not _may_be(facts, owner) or _serves_elsewhere(facts)
    sharing = [other for other in servers if other is not facts and other.admin == facts.admin]
    return any(_has_id(other, owner) for other in sharing)


def _has_id(facts: ServerFacts, server_id: int) -> bool:
    """Whether the server reports this id, or is expected to have it if it reports none."""
    reported = _own_ids(facts)
    return server_id in reported if reported else facts.expected_id == server_id


def _owner_id(facts: ServerFacts) -> int | None:
    """The id of the server that the AdminServer belongs to, if it reports one."""
    if facts.zabstate.value:
        return facts.zabstate.value.server_id
    leader = facts.leader.value
    return leader.leader_id if leader and leader.is_leading else None


def _own_ids(facts: ServerFacts) -> set[int]:
    """The ids that the server at the client port reports by `conf`, `mntr` and the id of a session."""
    ids = set()
    if facts.conf.value and facts.conf.value.server_id is not None:
        ids.add(facts.conf.value.server_id)
    if facts.session.value is not None:
        ids.add(facts.session.value)
    in_mntr = (facts.mntr.value or {}).get("zk_server_id", "")
    if in_mntr.isdecimal():
        ids.add(int(in_mntr))
    return ids


def _may_be(facts: ServerFacts, server_id: int) -> bool:
    """Whether the server at the client port reports this id. A session has only its lowest byte."""
    ids = _own_ids(facts)
    if facts.session.value is not None and ids == {facts.session.value} and facts.conf.value is None:
        return session_byte(facts.session.value) == session_byte(server_id)
    return server_id in ids


def _serves_elsewhere(facts: ServerFacts) -> bool:
    """Whether the AdminServer names another client port than the asked server's configuration has for the same id."""
    zab = facts.zabstate.value
    members = own_configuration(facts)
    if facts.client is None or zab is None or not members:
        return False
    line = members.get(zab.server_id)
    if line is None or line.client is None:
        return False
    return line.client.port == facts.client.port and zab.client_port not in (None, facts.client.port)


def _without_foreign_answers(facts: ServerFacts) -> ServerFacts:
    owner = f"id {_owner_id(facts)}"
    if facts.zabstate.value and _serves_elsewhere(facts):
        owner += f", client port {facts.zabstate.value.client_port}"
    detail = (
        f"AdminServer at {facts.admin} belongs to another server ({owner}): correct zkprov_admin_port of {facts.name}"
    )
    return _drop_admin_answers(facts, detail)


def _drop_admin_answers(facts: ServerFacts, detail: str) -> ServerFacts:
    """`facts` without the answers of the AdminServer. Only the first of them gets `detail`."""
    first = facts.zabstate if facts.zabstate.value else facts.leader

    def unread(fact: Fact[object]) -> Fact[object]:
        if fact.outcome is not FactOutcome.OK:
            return fact
        reason = detail if fact is first else ""
        return Fact(fact.source, FactOutcome.ANOTHERS, at=fact.at, detail=reason, asked=fact.asked)

    return msgspec.structs.replace(facts, **{name: unread(getattr(facts, name)) for name in ANSWERS})
