"""The row of one server in the documents of `zkprov status`."""

from __future__ import annotations

import msgspec

from zkprov.checks.cluster.observer_masters import leader_followed, observer_master
from zkprov.checks.cluster.server_reports import client_of, leads
from zkprov.checks.cluster.topology import ServerStanding
from zkprov.checks.health import Health
from zkprov.model.cluster.server import Server
from zkprov.model.survey.facts import Outcome, ServerFacts
from zkprov.model.text.durations import short_duration

KNOWN = (Outcome.OK, Outcome.ABSENT)


class ServerRow(msgspec.Struct, frozen=True):
    """One server. `role`: voter, newcomer, observer, joiner, ROGUE, stranger, spare or down. `age_s`: how old its facts are at the end.

    `observer_master`: the id of the follower that serves this observer (`observerMasterPort`).
    """

    id: int | None
    name: str
    client: str | None
    role: str
    mode: str | None
    leader: int | None
    epoch: int | None
    zxid: str | None
    config_version: str | None
    voting: bool | None
    release: str | None
    history: str | None
    clients: int | None
    age_s: float
    note: str
    unseen: list[str]
    observer_master: int | None = None


def server_row(facts: ServerFacts, health: Health) -> ServerRow:
    topology = health.topology
    srvr = facts.srvr.value
    zab = facts.zabstate.value
    member_id = topology.member_id(facts)
    mode = str(srvr.mode) if srvr else None
    if mode is None and facts.mntr.value:
        mode = facts.mntr.value.get("zk_server_state", "")[:20] or None
    leader = member_id if leads(facts) else leader_followed(facts, topology.survey)
    zxid = srvr.zxid if srvr else (zab.zxid if zab else None)
    words = facts.srvr, facts.mntr, facts.conf, facts.cons
    asked = (*words, facts.zabstate, facts.leader, facts.hash, facts.config, facts.identity, facts.disk)
    latest = max(f.at for f in asked)
    history = "none" if facts.identity.outcome is Outcome.ABSENT else None
    return ServerRow(
        id=member_id if member_id >= 0 else facts.id,
        name=facts.name,
        client=str(facts.client) if facts.client else None,
        role=_role(facts, health, member_id),
        mode=mode,
        leader=leader if leader is not None and leader >= 0 else None,
        epoch=zab.epoch if zab else (srvr.epoch if srvr else None),
        zxid=None if zxid is None else f"{zxid:#x}",
        config_version=facts.config.value.version_hex if facts.config.value else None,
        voting=zab.voting if zab else None,
        release=srvr.release if srvr else None,
        history=facts.identity.value.tag if facts.identity.value else history,
        clients=len(facts.cons.value) if facts.cons.value is not None else None,
        age_s=round(max(0.0, topology.survey.took - latest), 3),
        note=_note(facts, health, member_id),
        unseen=[f"{f.source.split('@')[0]}: {f.detail or f.outcome}" for f in asked if f.outcome not in KNOWN],
        observer_master=observer_master(facts, topology.survey),
    )


def unasked_row(server: Server) -> ServerRow:
    """A member of which only its line in the configuration is known."""
    known = {
        "id": server.id,
        "name": str(client_of(server) or server.address),
        "role": "voter" if server.votes else "observer",
        "age_s": 0.0,
        "note": "not asked",
        "unseen": [],
    }
    return msgspec.convert(dict.fromkeys(ServerRow.__struct_fields__) | known, ServerRow)


def is_rogue(facts: ServerFacts, health: Health) -> bool:
    """Whether the server is a rogue.

    An unrelated server counts as one if it is a side of an incident, because clients that
    look for this ensemble find it.
    """
    standing = health.topology.standing[facts.name]
    sides = (s for i in health.incidents for s in i.sides)
    return standing is ServerStanding.ROGUE or (
        standing is ServerStanding.STRANGER and any(facts.name in s.servers for s in sides)
    )


def _role(facts: ServerFacts, health: Health, member_id: int) -> str:
    match health.topology.standing[facts.name]:
        case ServerStanding.MEMBER:
            server = health.topology.live.get(member_id) if health.topology.live else None
            if any(n.id == member_id for n in health.newcomers):
                return "newcomer"
            return "observer" if server and not server.votes else "voter"
        case ServerStanding.ROGUE:
            return "ROGUE"
        case ServerStanding.STRANGER if is_rogue(facts, health):
            return "ROGUE"
        case other:
            return str(other)


def _note(facts: ServerFacts, health: Health, member_id: int) -> str:
    newcomer = next((n for n in health.newcomers if n.id == member_id), None)
    why = health.topology.why[facts.name]
    if health.topology.standing[facts.name] is ServerStanding.MEMBER:
        if not facts.serving:
            return facts.srvr.detail or str(facts.srvr.outcome)
        if newcomer:
            return f"newcomer for another {short_duration(newcomer.left_s)}"
        master = observer_master(facts, health.topology.survey)
        return "" if master is None else f"served by {health.topology.name_of(master)}"
    if facts.up or facts.disk.value:
        return why
    return facts.srvr.detail or why
