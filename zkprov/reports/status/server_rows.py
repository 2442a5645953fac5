"""The row of one server in the documents of `zkprov status`."""

from __future__ import annotations

import msgspec

from zkprov.checks.gates.data_consistency import zxid_of
from zkprov.checks.gates.membership import SERVED_IN_PART
from zkprov.checks.health import Health
from zkprov.checks.topology.observer_masters import leader_followed, observer_master
from zkprov.checks.topology.server_reports import client_of, leads
from zkprov.checks.topology.topology import ServerStanding
from zkprov.model.cluster.server import Server
from zkprov.model.host.disk_facts import Recreation
from zkprov.model.survey.facts import BEYOND_REPLICAS, MARKED_ABSENT, FactOutcome, ServerFacts
from zkprov.model.text.durations import duration_text, in_whole_minutes
from zkprov.model.text.printable import printable

KNOWN = (FactOutcome.OK, FactOutcome.ABSENT)


class CauseRow(msgspec.Struct, frozen=True):
    """Why a member does not serve. `text` is for people, and may quote its log.

    `kind`: empty-disk, full-disk, damaged-data, cannot-start, configuration, later-epoch, dead-proposal, port-taken,
    network, frozen, hangs, logged-error, crashed, stopped, starting, pending (`check` waits for it) or unknown. More kinds
    may be added.
    """

    kind: str
    text: str


class ServerRow(msgspec.Struct, frozen=True):
    """One server. `role`: voter, newcomer, observer, joiner, ROGUE, stranger, spare, unreachable or down.

    `age_s`: how old its facts are at the end.

    `observer_master`: the id of the follower that serves this observer (`observerMasterPort`).
    `outdated`: whether its container was made from another definition than the present one; null without a container.
    `next_start`: how zkprov knows what a new container starts with: from the running one (unchanged, harmless-change),
    from the start script (predicted), from another pod with the same definition (other-pod), or from the running pod and the
    number of servers in the template (assumed). Null if it does not.
    `cause`: null if it serves, only waits for a quorum, or its host was not asked.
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
    outdated: bool | None = None
    next_start: str | None = None
    cause: CauseRow | None = None


def server_row(facts: ServerFacts, health: Health) -> ServerRow:
    topology = health.topology
    srvr = facts.srvr.value
    zab = facts.zabstate.value
    member_id = topology.member_id(facts)
    leader = member_id if leads(facts) else leader_followed(facts, topology.survey)
    zxid = zxid_of(facts)
    words = facts.srvr, facts.mntr, facts.conf, facts.cons
    asked = (*words, facts.zabstate, facts.leader, facts.hash, facts.config, facts.identity, facts.disk)
    latest = max(fact.at for fact in asked)
    unseen = [f"{fact.question}: {fact.detail or fact.outcome}" for fact in asked if fact.outcome not in KNOWN]
    epoch_source = zab or srvr
    recreation = facts.disk.value.recreation if facts.disk.value else None
    cause = health.causes.get(facts.name)
    return ServerRow(
        id=member_id if member_id >= 0 else facts.id,
        name=facts.name,
        client=str(facts.client) if facts.client else None,
        role=_role(facts, health, member_id),
        mode=_mode(facts),
        leader=leader if leader is not None and leader >= 0 else None,
        epoch=epoch_source.epoch if epoch_source else None,
        zxid=None if zxid is None else f"{zxid:#x}",
        config_version=facts.config.value.version_hex if facts.config.value else None,
        voting=zab.voting if zab else None,
        release=srvr.release if srvr else None,
        history=_history(facts),
        clients=len(facts.cons.value) if facts.cons.value is not None else None,
        age_s=round(max(0.0, topology.survey.took - latest), 3),
        note="; ".join(filter(None, (_note(facts, health, member_id), _note_of_container(recreation)))),
        unseen=unseen,
        observer_master=observer_master(facts, topology.survey),
        outdated=recreation.is_outdated if recreation else None,
        next_start=recreation.evidence if recreation and recreation.config else None,
        cause=CauseRow(cause.kind.value, printable(cause.text)) if cause else None,
    )


def _mode(facts: ServerFacts) -> str | None:
    if srvr := facts.srvr.value:
        return str(srvr.mode)
    if mntr := facts.mntr.value:
        return mntr.get("zk_server_state", "")[:20] or None
    return None


def _history(facts: ServerFacts) -> str | None:
    if facts.identity.value:
        return facts.identity.value.tag
    return "none" if facts.identity.outcome is FactOutcome.ABSENT else None


def unasked_row(server: Server) -> ServerRow:
    """A member of which only its line in the configuration is known."""
    return ServerRow(
        id=server.id,
        name=str(client_of(server) or server.address),
        client=None,
        role="voter" if server.votes else "observer",
        mode=None,
        leader=None,
        epoch=None,
        zxid=None,
        config_version=None,
        voting=None,
        release=None,
        history=None,
        clients=None,
        age_s=0.0,
        note="not asked",
        unseen=[],
    )


def is_rogue(facts: ServerFacts, health: Health) -> bool:
    """Whether the server is a rogue.

    An unrelated server counts as one if it is a side of an incident, because clients that
    look for this ensemble find it.
    """
    standing = health.topology.standing[facts.name]
    if standing is ServerStanding.STRANGER:
        return any(facts.name in side.servers for incident in health.incidents for side in incident.sides)
    return standing is ServerStanding.ROGUE


def _role(facts: ServerFacts, health: Health, member_id: int) -> str:
    match health.topology.standing[facts.name]:
        case ServerStanding.MEMBER:
            server = health.topology.live.get(member_id) if health.topology.live else None
            if any(n.id == member_id for n in health.known_newcomers):
                return "newcomer"
            return "observer" if server and not server.votes else "voter"
        case ServerStanding.ROGUE:
            return "ROGUE"
        case ServerStanding.STRANGER if is_rogue(facts, health):
            return "ROGUE"
        case ServerStanding.DOWN if _may_run_unseen(facts):
            return "unreachable"
        case other:
            return str(other)


def _may_run_unseen(facts: ServerFacts) -> bool:
    """Whether the server gives no answer, although its process runs, or its host is alive and only refuses the login."""
    return (
        not facts.up and not facts.has_no_listener and (facts.has_process or facts.disk.outcome is FactOutcome.DENIED)
    )


def _note(facts: ServerFacts, health: Health, member_id: int) -> str:
    why = health.topology.why[facts.name]
    if health.topology.standing[facts.name] is ServerStanding.MEMBER:
        absence = next((mark for mark in (BEYOND_REPLICAS, MARKED_ABSENT) if mark in facts.known_as), "")
        notes = [absence, _note_of_member(facts, health, member_id)]
        return "; ".join(filter(None, notes))
    if facts.up or facts.disk.value:
        return facts.pod_state or why
    return facts.srvr.detail or why


def _note_of_container(recreation: Recreation | None) -> str:
    if recreation is None or not recreation.is_outdated:
        return ""
    has_other_image = recreation.running_image not in ("", recreation.image)
    return f"outdated: next image {recreation.image}" if has_other_image else "outdated"


def _note_of_member(facts: ServerFacts, health: Health, member_id: int) -> str:
    if not facts.serving:
        return "its disk is empty" if facts.has_empty_disk else facts.srvr.detail or str(facts.srvr.outcome)
    if facts.why_ending:
        return facts.why_ending
    if facts.contradiction:
        return SERVED_IN_PART
    if _mode(facts) is None:
        return "serves; its mode is unknown"
    if newcomer := next((n for n in health.known_newcomers if n.id == member_id), None):
        return f"newcomer for another {duration_text(in_whole_minutes(newcomer.left_s))}"
    master = observer_master(facts, health.topology.survey)
    return "" if master is None else f"served by {health.topology.name_of(master)}"
