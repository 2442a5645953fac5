"""Whether clients of the dependents are connected to a server that is no member: a joiner, or a server that was removed.

A client stays with its server until that server closes the connection, and then goes to the next one in its connect string.
So the clients of a server that is being removed are no problem before it stops. After that, they must be elsewhere.
"""

from __future__ import annotations

from collections.abc import Mapping, Set

from zkprov.checks.cluster.topology import ServerStanding, Topology
from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import Evidence, GateResult, gate_result
from zkprov.model.inventory.dependents import Watch
from zkprov.model.survey.client_look import ClientLook
from zkprov.model.survey.facts import ServerFacts

GATE = Gate.CLIENTS_ON_MEMBERS
OWN = 2
"""Connections of zkprov itself to a server: its session, and the one that asks for their number."""
REMEDY = "let its connect string name only members: zkprov connect-string"


def clients_on_members(topology: Topology, look: ClientLook, excused: Set[int] = frozenset()) -> GateResult:
    """Whether no session that holds a znode of the dependents is on a server outside the configuration.

    `look`: has the dependents
    `excused`: ids of servers that the run has yet to stop
    """
    known = _sessions(look)
    failed = []
    unknown = []
    for facts in topology.with_standing(ServerStanding.JOINER, ServerStanding.ROGUE) if known else ():
        if facts.id in excused:
            continue
        if facts.cons.value is not None:
            clients = dict.fromkeys(known.get(int(c.session, 16), "") for c in facts.cons.value if c.session)
            failed += [
                Evidence(facts.name, f"is no member, but {client} is connected to it") for client in clients if client
            ]
        elif _may_have_clients(facts):
            unknown.append(Evidence(facts.name, f"is no member, and its clients are unknown ({facts.cons})"))
    passed = "no client of the dependents is on another server"
    allow = "add cons to 4lw.commands.whitelist"
    return gate_result(GATE, failed, unknown, passed, ("cons of each server",), remedy=REMEDY, to_know=allow)


def _may_have_clients(facts: ServerFacts) -> bool:
    return facts.serving and (facts.srvr.value is None or facts.srvr.value.connections > OWN)


def _sessions(look: ClientLook) -> Mapping[int, str]:
    """Session → the member or leader that holds a znode by it, for each system that may stop a run."""
    found = dict[int, str]()
    for dependent, state in look.systems:
        for session, (path, *_) in state.holders.items() if dependent.watch is not Watch.WARN else ():
            address = next(iter(state.members.get(path, ())), "")
            found[session] = f"{address} ({dependent.chroot}{path})" if address else f"{dependent.chroot}{path}"
    return found
