"""The gates: each asks a survey one question and answers pass, fail or unknown, with evidence.

A gate names its sources in the order in which it trusts them. For a change it requires more facts
(R8).
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Set
from typing import Any

import msgspec

from zkprov.checks.cluster.newcomers import invalid_entries
from zkprov.checks.cluster.quorum_state import QuorumState, quorum_state
from zkprov.checks.cluster.server_reports import client_of, is_standalone, list_in_force, reported_release, reports_mode
from zkprov.checks.cluster.standalone import how_to_convert, lone_standalone
from zkprov.checks.cluster.topology import ServerStanding, Topology, how_to_ask_all, how_to_bring_back
from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import OPEN_SRVR, REPEAT, Evidence, GateResult, Purpose, gate_result, names_in
from zkprov.model.cluster.quorum import tolerated_failures, tolerated_text
from zkprov.model.cluster.server import Server
from zkprov.model.cluster.server_ids import EXTENDED_TYPES, HIGHEST_WITH_TTL, has_extended_types
from zkprov.model.release.release import TABLE, Release
from zkprov.model.survey.facts import NO_RIGHT, Fact, Mode, Outcome, ServerFacts
from zkprov.model.survey.ledger_entries import HOW_TO_CREATE_FIRST_ENTRY, LedgerEntries, how_to_clear

READ_DISKS = "make configuration and data of every member readable for zkprov (ansible_become)"
SHUT_OUT = "another client has taken the rights to /zkprov; to take them back: ZKPROV_SUPER_PASSWORD=… zkprov unpause"
NO_LIST = Evidence("", "no configuration could be read from any server")


def members_to_check(topology: Topology, excused: Set[int] = frozenset()) -> list[tuple[Server, ServerFacts | None]]:
    """The members that a gate asks about, each with its facts, or None if it was not asked."""
    servers = topology.live.servers if topology.live else ()
    return [(s, topology.member(s.id)) for s in servers if s.id not in excused]


def why_unknown(server: Server, facts: ServerFacts | None, *wanted: Fact[Any]) -> Evidence:
    """Why a fact about a member is unknown: the first of `wanted` without a value."""
    if facts is None:
        return Evidence(f"server {server.id}", f"was not asked, or is not at {server.address}")
    missing = next((f for f in wanted if f.value is None and f.outcome is not Outcome.NOT_ASKED), None)
    missing = missing or next((f for f in wanted if f.value is None), None)
    return Evidence(facts.name, str(missing or facts.srvr))


def members_answer(topology: Topology, purpose: Purpose, excused: Set[int] = frozenset()) -> GateResult:
    """Whether every member serves."""
    asked = members_to_check(topology, excused)
    silent = [(server, facts) for server, facts in asked if not (facts and facts.serving)]
    never = {f.name for f in topology.unasked}
    unknown = [why_unknown(server, facts, facts.srvr) for server, facts in silent if facts and facts.name in never]
    failed = [_no_answer(server, facts) for server, facts in silent if not (facts and facts.name in never)]
    remedy = how_to_bring_back(topology, excused)
    if other := next((f.name for server, f in silent if f is not None and _port_by_line(server, f)), ""):
        move = f"or, to move the server to that port: zkprov set-address {other}"
        remedy = f"correct zkprov_client_port in the inventory; {move}"
    return gate_result(
        Gate.MEMBERS_ANSWER,
        failed,
        unknown if topology.live else [NO_LIST],
        f"{len(asked)} of {len(asked)} members serve",
        ("srvr", "zabstate", "client session"),
        remedy=remedy,
        to_know=how_to_ask_all(topology) if unknown else "",
    )


def _no_answer(server: Server, facts: ServerFacts | None) -> Evidence:
    if facts is None:
        return why_unknown(server, None)
    found = why_unknown(server, facts, facts.srvr)
    port = _port_by_line(server, facts)
    if port is None:
        return found
    return Evidence(found.server, f"{found.what}; its client port in the configuration is {port} (zkprov_client_port)")


def _port_by_line(server: Server, facts: ServerFacts | None) -> int | None:
    """The client port in the server's line, if another port was asked and nothing listens there."""
    at = client_of(server)
    if facts is None or facts.srvr.outcome is not Outcome.REFUSED or at is None or not facts.client:
        return None
    return at.port if at.port != facts.client.port else None


def no_standalone(topology: Topology, purpose: Purpose) -> GateResult:
    """Whether no member, and no server that names our members, serves alone.

    Such a server accepts writes of its own.
    """
    concerned = topology.with_standing(ServerStanding.MEMBER, ServerStanding.ROGUE, ServerStanding.JOINER)
    if topology.live is None:
        concerned = tuple(f for f in topology.survey.servers if f.up)
    alone = [Evidence(f.name, "runs as a standalone server (Mode: standalone)") for f in concerned if is_standalone(f)]
    unknown = [
        Evidence(f.name, f"may run standalone: it reports neither its mode nor a configuration ({f.srvr})")
        for f in concerned
        if f.up and not (reports_mode(f) or f.config.value or f.zabstate.value or f.srvr.outcome is Outcome.NOT_SERVING)
    ]
    lone = lone_standalone(topology.survey)
    return gate_result(
        Gate.NO_STANDALONE,
        alone,
        unknown if concerned else [Evidence("", "no server of this ensemble answers")],
        "no server runs standalone",
        ("srvr Mode", "mntr", "/zookeeper/config"),
        unsafe=len(concerned) > 1,
        remedy=how_to_convert(lone) if lone else "stop the standalone server: it accepts writes of its own",
    )


def voting_as_planned(topology: Topology, purpose: Purpose, excused: Set[int] = frozenset()) -> GateResult:
    """Whether participants vote and observers do not. `Mode: follower` alone does not prove either.

    If another server's AdminServer answers, the result is unknown whatever other sources say,
    because the inventory must be corrected before a change.
    """
    failed: list[Evidence] = []
    unknown: list[Evidence] = [] if topology.live else [NO_LIST]
    for server, facts in members_to_check(topology, excused):
        zab = facts.zabstate.value if facts else None
        if facts and zab is not None:
            if zab.phase != "BROADCAST":
                failed.append(Evidence(facts.name, f"is in phase {zab.phase}, not yet in BROADCAST"))
            elif zab.voting != server.votes:
                what = "votes" if zab.voting else "does not vote"
                failed.append(Evidence(facts.name, f"{what}, but its role is {server.role}"))
        elif facts and facts.zabstate.outcome is Outcome.ANOTHERS:
            unknown.append(why_unknown(server, facts, facts.zabstate))
        elif facts and facts.srvr.value is not None and (in_force := list_in_force(facts)) is not None:
            own = in_force.get(server.id)
            mode = facts.srvr.value.mode
            if own is None or own.role is not server.role:
                failed.append(Evidence(facts.name, f"is no {server.role} in its own configuration"))
            elif (mode is Mode.OBSERVER) == server.votes:
                failed.append(Evidence(facts.name, f"reports mode {mode}, but its role is {server.role}"))
        else:
            wanted = (facts.zabstate, facts.srvr, facts.config) if facts else ()
            unknown.append(why_unknown(server, facts, *wanted))
    remedy = f"read the server log on {names_in(failed)}"
    if unable := _unable_to_lead(topology, excused):
        failed += unable
        remedy = f"remove {EXTENDED_TYPES} on {names_in(unable)} and restart it manually, before the next election"
    return gate_result(
        Gate.VOTING,
        failed,
        unknown,
        "all participants vote, observers do not",
        ("AdminServer zabstate", "srvr Mode with /zookeeper/config"),
        required=purpose is Purpose.CHANGE,
        remedy=remedy,
        to_know=OPEN_SRVR,
    )


def _unable_to_lead(topology: Topology, excused: Set[int]) -> list[Evidence]:
    """Voters that follow well, but fail whenever they are elected. Their large ids make them win each election again."""
    what = f"cannot lead with {EXTENDED_TYPES}, because its id is above {HIGHEST_WITH_TTL}"
    return [
        Evidence(facts.name, what)
        for server, facts in members_to_check(topology, excused)
        if server.votes and server.id > HIGHEST_WITH_TTL
        if facts is not None and facts.disk.value is not None and has_extended_types(facts.disk.value.effective)
    ]


def tolerates_failures(topology: Topology, purpose: Purpose, excused: Set[int] = frozenset()) -> GateResult:
    """Whether the ensemble tolerates as many failures as it should while `excused` members are down.

    Fewer is a weakness. Less than a quorum is a lost ensemble.
    """
    live = topology.live
    up = serving_voters(topology)
    failed: list[Evidence] = []
    unknown = [] if live else [NO_LIST]
    now = tolerated_failures(live.quorums, up) if live else -1
    # a server that does not trust our certificate, or whose certificate we do not trust, runs and
    # may serve others
    denied = [f for f in topology.members if f.srvr.outcome is Outcome.DENIED] + list(topology.unasked)
    if (
        live
        and now < 0
        and tolerated_failures(live.quorums, up | ({topology.member_id(f) for f in denied} & live.voters)) >= 0
    ):
        unknown = [Evidence(f.name, str(f.srvr)) for f in denied]
    if live and now < 0 and not unknown:
        # a server that does not answer in time may still serve others (R9)
        late = [
            f for f in topology.members if f.srvr.outcome is Outcome.TIMEOUT and topology.member_id(f) in live.voters
        ]
        if quorum_state(topology) is QuorumState.LOST:
            seen = f"quorum lost: {topology.names_of(up) or 'no voter'} in sync"
        elif late:
            servers = f"{len(live.voters)} server{'s' * (len(live.voters) != 1)}"
            seen = f"no answer from {len(late)} of {servers} in {max(f.srvr.at for f in late):.0f} s"
        else:
            seen = f"no quorum seen: {topology.names_of(up) or 'no voter'} in sync"
        failed.append(Evidence("", f"{seen}; {live.quorums.describe()}"))
    elif live and not unknown and now < (full := tolerated_failures(live.quorums, live.voters - excused)):
        failed.append(Evidence("", f"{tolerated_text(now)}; with all voters up: {full}"))
    return gate_result(
        Gate.SPARE,
        failed,
        unknown,
        tolerated_text(now),
        ("members that serve", "the quorum rule of the configuration"),
        remedy=how_to_bring_back(topology, excused),
        to_know=how_to_ask_all(topology) if topology.unasked else "",
    )


def serving_voters(topology: Topology) -> frozenset[int]:
    """The voters of the live configuration that serve."""
    voters = topology.live.voters if topology.live else frozenset()
    return frozenset(i for f in topology.members if f.serving and (i := topology.member_id(f)) in voters)


def release_allowed(
    topology: Topology,
    purpose: Purpose,
    excused: Set[int] = frozenset(),
    planned: Mapping[int, Set[str]] | None = None,
) -> GateResult:
    """Whether all members run one release; during an upgrade or downgrade, those that are `planned` at this moment."""
    failed: list[Evidence] = []
    unknown: list[Evidence] = [] if topology.live else [NO_LIST]
    seen: dict[str, list[str]] = defaultdict(list)
    for server, facts in members_to_check(topology, excused):
        release = reported_release(facts) if facts else None
        if facts is None or release is None:
            unknown.append(why_unknown(server, facts, *((facts.srvr, facts.mntr) if facts else ())))
            continue
        seen[str(release)].append(facts.name)
        if planned is None:
            if purpose is Purpose.CHANGE and not release.allows_membership_changes:
                failed.append(Evidence(facts.name, f"runs {release}; {release.least_advice}"))
        elif not (meant := planned.get(server.id)):
            failed.append(Evidence(facts.name, "was added since the plan was made"))
        elif str(release) not in meant:
            failed.append(Evidence(facts.name, f"runs {release}, not {' or '.join(sorted(meant))} as planned"))
    if planned is None and len(seen) > 1:
        failed.extend(Evidence(", ".join(who), f"runs {text}") for text, who in sorted(seen.items()))
    remedy = "zkprov status    compare the releases of all members"
    return gate_result(
        Gate.RELEASE,
        failed,
        unknown,
        f"all run {'' if planned is None else 'the planned release: '}{', '.join(seen)}",
        ("srvr Zookeeper version", "mntr zk_version"),
        required=planned is not None or purpose is Purpose.CHANGE,
        remedy=f"zkprov upgrade --to {_newest(seen)}" if planned is None else remedy,
    )


def _newest(seen: Iterable[str]) -> Release:
    """The release to upgrade to: the newest that runs, or the recommended one if that is too old for changes."""
    newest = max((r for text in seen if (r := Release.read(text))), default=TABLE.best)
    return newest if newest.allows_membership_changes else TABLE.best


def no_rogue(topology: Topology, purpose: Purpose) -> GateResult:
    """Whether no server outside the configuration has our identity, or names our members."""
    rogues = [Evidence(f.name, topology.why[f.name]) for f in topology.with_standing(ServerStanding.ROGUE)]
    unclear = [Evidence(name, topology.why[name]) for name in sorted(topology.unclear)]
    strangers = ", ".join(f.name for f in topology.with_standing(ServerStanding.STRANGER))
    return gate_result(
        Gate.NO_ROGUE,
        rogues,
        unclear if topology.live else [NO_LIST],
        "no server outside the configuration claims to be ours"
        + (f"; unrelated servers: {strangers}" if strangers else ""),
        ("all servers ever known",),
        unsafe=True,
        remedy=f"zkprov heal --plan    compare the sides; keep clients away from {names_in(rogues)}",
        to_know=REPEAT,
    )


SHOWN_ENTRIES = 3
"""How many invalid entries of the ledger get a warning. A client can write any number."""


def _nothing_yet(ledger: Fact[LedgerEntries]) -> bool:
    """Whether the ledger has no entry. A lock or a pause may exist before the first one."""
    held = ledger.value
    return held is not None and not (held.uuid or held.members or held.retired or ledger.detail)


def _lacks_first_entry(ledger: Fact[LedgerEntries]) -> bool:
    """Whether the whole ledger was read, and has entries, but not the first one."""
    held = ledger.value
    return held is not None and not ledger.detail and not held.uuid and bool(held.members or held.retired)


def ledger_read(topology: Topology, purpose: Purpose) -> GateResult:
    """Whether the ledger could be read completely, or there is none.

    zkprov does not guess which newcomers and retired ids it contains (R2, R5).
    """
    held = [f for f in topology.members if f.ledger.value is not None and f.ledger.value.uuid]
    none = [f for f in topology.members if f.ledger.outcome is Outcome.ABSENT or _nothing_yet(f.ledger)]
    unknown = [Evidence(f.name, f.ledger.detail) for f in held if f.ledger.detail]
    if not held:
        asked = [f for f in topology.members if f.serving and not f.accepts_no_clients]
        unknown += [Evidence(f.name, str(f.ledger)) for f in asked if f not in none]
        unknown += [] if none or unknown else [Evidence("", "the ledger (/zkprov) could not be read on any member")]
    denied = any(f.ledger.outcome is Outcome.DENIED or NO_RIGHT in f.ledger.detail for f in topology.members)
    invalid = invalid_entries(topology)
    to_know = "zkprov check    repeat it; if a newer zkprov has written the ledger, use that one"
    if denied:
        to_know = SHUT_OUT
    elif invalid:
        to_know = how_to_clear(invalid[0])
    elif not held and any(_lacks_first_entry(f.ledger) for f in topology.members):
        to_know = HOW_TO_CREATE_FIRST_ENTRY
    return gate_result(
        Gate.LEDGER,
        [],
        unknown,
        "read" if held else "no ledger yet, so no voter is a newcomer",
        ("/zkprov",),
        to_know=to_know,
    )


def ledger_rights(topology: Topology, credentials: bool | None = None) -> GateResult:
    """Whether only identities with rights can write the ledger.

    If any client can, this stops nothing: the next change corrects it, if zkprov has `credentials`.
    Invalid entries are warnings here, so that an operator learns of them before a change is refused.
    """
    held = [f.ledger.value for f in topology.members if f.ledger.value is not None]
    read = [ledger.open for ledger in held if ledger.open is not None]
    opened = sorted({path for paths in read for path in paths})
    unknown = list[Evidence]()
    passed = "only identities with rights can write /zkprov"
    if not held:
        passed = "no ledger yet"
        if all(f.ledger.outcome is not Outcome.ABSENT for f in topology.members):
            unknown.append(Evidence("", "the ledger (/zkprov) could not be read on any member"))
    elif not read:
        unknown.append(Evidence("", "the ACLs of /zkprov could not be read"))
    elif opened:
        passed = f"any client can write {', '.join(opened)}"
        if credentials is False:
            passed += ": zkprov has no credentials here, so no ACL can prevent it"
    result = gate_result(Gate.LEDGER_RIGHTS, [], unknown, passed, ("ACLs of /zkprov",), required=False)
    warnings = [
        Evidence("", f"{path} is invalid, and stops changes; {how_to_clear(path)}")
        for path in invalid_entries(topology)[:SHOWN_ENTRIES]
    ]
    if opened and credentials is not False:
        warnings.append(Evidence("", f"{passed}; the next change by zkprov corrects that"))
    return msgspec.structs.replace(result, warnings=tuple(warnings))
