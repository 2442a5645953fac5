"""The gate `preflight`, before a server is installed: host names, network paths and clocks agree."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from msgspec.structs import replace

from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.firewalls import closed_ports, describe_closed, suggest_opening, suggest_opening_untried
from zkprov.checks.verdict import Evidence, GateResult, gate_result, merged, names_in, unknown_from
from zkprov.model.cluster.server import loopback
from zkprov.model.suggestion import manual_step
from zkprov.model.survey.facts import Reach

CLOCKS_S = 60.0
"""The largest allowed difference between two clocks.

Above it, logs and ages cannot be compared, and certificates may not be valid yet.
"""


def preflight(seen: Sequence[Reach]) -> GateResult:
    """Checks how the joiner and the members see each other.

    ZooKeeper listens at the address to which its own name resolves on its host. If that is a loopback
    address, no other server can connect. A difference that the members have among themselves is no fault of a joiner.
    """
    seen = [_without_own_names(reach) if reach.listens_everywhere else reach for reach in seen]
    unreached = [reach for reach in seen if reach.problem]
    unresolved = list(_unresolved_names(seen))
    unusable = list(_unusable_addresses(seen))
    closed = closed_ports(seen)
    clocks = list(_clocks_apart(seen))

    remedies = []
    if unresolved:
        places = f"your DNS, or to /etc/hosts on {names_in(unresolved)}"
        remedies.append(manual_step(f"add these names to {places}; until then, their ports cannot be tried"))
        remedies += suggest_opening_untried(seen)
    if unusable:
        wanted = "one address on all hosts, and no loopback address"
        remedies.append(manual_step(f"give {names_in(unusable)} {wanted}: see /etc/hosts and your DNS"))
    remedies += suggest_opening(closed, seen)
    if clocks:
        remedies.append(manual_step("synchronize the clocks, for example with chrony or systemd-timesyncd"))
    return gate_result(
        Gate.PREFLIGHT,
        failed=[*merged(unresolved), *unusable, *describe_closed(closed), *clocks],
        unknown=[unknown_from(reach.host, reach.problem, is_unanswered=reach.was_asked) for reach in unreached],
        passed=f"names, ports and clocks agree on {len(seen) - len(unreached)} hosts",
        sources=("name resolution and connections on each host, over SSH",),
        required=False,
        if_failed=remedies,
        if_unknown=manual_step("check the SSH access to these hosts"),
    )


def _without_own_names(reach: Reach) -> Reach:
    """A server that listens on all addresses does not use them. Debian resolves a host's own name to 127.0.1.1."""
    own = {name for name, _ in reach.peer_ports}
    return replace(
        reach,
        names={name: addresses for name, addresses in reach.names.items() if name not in own},
        unresolved={name: why for name, why in reach.unresolved.items() if name not in own},
    )


def _unresolved_names(seen: Sequence[Reach]) -> Iterator[Evidence]:
    for reach in seen:
        for name, why in reach.unresolved.items():
            yield Evidence(reach.host, f"{name} does not resolve there ({why})")


def _unusable_addresses(seen: Sequence[Reach]) -> Iterator[Evidence]:
    """Names that mean a loopback address, or different addresses on different hosts."""
    members = [reach for reach in seen if not reach.is_new]
    may_differ = any(len(_meanings(name, members)) > 1 for reach in members for name, _ in reach.peer_ports)
    for name in sorted({name for reach in seen for name in reach.names}):
        meanings = _meanings(name, seen)
        is_loopback_address = loopback(name) and name != "localhost"
        on_loopback = [addresses for addresses in meanings if all(map(loopback, addresses))]
        if len(meanings) > 1 and (on_loopback or not may_differ):
            by_host = ", ".join(f"{reach.host}: {' '.join(reach.names[name])}" for reach in seen if name in reach.names)
            yield Evidence(name, f"resolves to different addresses ({by_host})")
        elif len(seen) > 1 and on_loopback and not is_loopback_address:
            what = f"resolves to {' '.join(on_loopback[0])}, a loopback address, so no other host can connect"
            yield Evidence(name, what)


def _meanings(name: str, seen: Sequence[Reach]) -> set[tuple[str, ...]]:
    return {reach.names[name] for reach in seen if name in reach.names}


def _clocks_apart(seen: Sequence[Reach]) -> Iterator[Evidence]:
    reached = [reach for reach in seen if not reach.problem]
    if len(reached) < 2:
        return
    slowest, *_, fastest = sorted(reached, key=lambda reach: reach.ahead_s)
    apart_s = fastest.ahead_s - slowest.ahead_s
    of_members = [reach.ahead_s for reach in reached if not reach.is_new]
    has_joiner = len(of_members) < len(reached)
    usual_s = max(of_members) - min(of_members) if of_members and has_joiner else 0.0
    if apart_s > usual_s + CLOCKS_S:
        yield Evidence(fastest.host, f"its clock is {apart_s:.0f} s ahead of {slowest.host}'s")
