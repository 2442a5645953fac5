"""The gate `preflight`, before a server is installed: host names, network paths and clocks agree."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import Evidence, GateResult, gate_result, unknown_from
from zkprov.model.cluster.server import loopback
from zkprov.model.suggestion import manual_step
from zkprov.model.survey.facts import Reach

CLOCKS_S = 60.0
"""The largest allowed difference between two clocks.

Above it, logs and ages cannot be compared, and certificates may not be valid yet.
"""
REACHED = ("open", "refused")
"""The outcomes of a connection that show a network path. Before a server runs, its ports refuse."""


def preflight(seen: Sequence[Reach]) -> GateResult:
    """Checks how the joiner and the members see each other.

    ZooKeeper listens at the address to which its own name resolves on its host. If that is a loopback
    address, no other server can connect.
    """
    unreached = [reach for reach in seen if reach.problem]
    return gate_result(
        Gate.PREFLIGHT,
        failed=[*_unresolved_names(seen), *_unusable_addresses(seen), *_blocked_ports(seen), *_clocks_apart(seen)],
        unknown=[unknown_from(reach.host, reach.problem, is_unanswered=reach.was_asked) for reach in unreached],
        passed=f"names, ports and clocks agree on {len(seen) - len(unreached)} hosts",
        sources=("name resolution and connections on each host, over SSH",),
        required=False,
        if_failed=manual_step("correct names, firewall or clocks, then repeat the command"),
        if_unknown=manual_step("check the SSH access to these hosts"),
    )


def _unresolved_names(seen: Sequence[Reach]) -> Iterator[Evidence]:
    for reach in seen:
        for name, why in reach.unresolved.items():
            yield Evidence(reach.host, f"{name} does not resolve there ({why})")


def _unusable_addresses(seen: Sequence[Reach]) -> Iterator[Evidence]:
    """Names that mean different addresses on different hosts, or a loopback address on all."""
    for name in sorted({name for reach in seen for name in reach.names}):
        resolving = [reach for reach in seen if name in reach.names]
        addresses = resolving[0].names[name]
        if any(reach.names[name] != addresses for reach in resolving):
            by_host = ", ".join(f"{reach.host}: {' '.join(reach.names[name])}" for reach in resolving)
            yield Evidence(name, f"resolves to different addresses ({by_host})")
            continue
        is_loopback_address = loopback(name) and name != "localhost"
        if len(seen) > 1 and not is_loopback_address and all(map(loopback, addresses)):
            what = f"resolves to {' '.join(addresses)}, a loopback address, so no other host can connect"
            yield Evidence(name, what)


def _blocked_ports(seen: Sequence[Reach]) -> Iterator[Evidence]:
    for reach in seen:
        for (host, port), outcome in reach.ports.items():
            if outcome not in REACHED:
                yield Evidence(reach.host, f"does not reach {host}:{port} ({outcome})")


def _clocks_apart(seen: Sequence[Reach]) -> Iterator[Evidence]:
    reached = [reach for reach in seen if not reach.problem]
    if len(reached) < 2:
        return
    slowest, *_, fastest = sorted(reached, key=lambda reach: reach.ahead_s)
    apart_s = fastest.ahead_s - slowest.ahead_s
    if apart_s > CLOCKS_S:
        yield Evidence(fastest.host, f"its clock is {apart_s:.0f} s ahead of {slowest.host}'s")
