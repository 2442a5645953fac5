"""The gate `preflight`, before a server is installed: host names, network paths and clocks agree."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import Evidence, GateResult, gate_result
from zkprov.model.cluster.server import loopback
from zkprov.model.survey.facts import Reach

CLOCKS_S = 60.0
"""The largest allowed difference between two clocks.

Above it, logs and ages cannot be compared, and certificates may not be valid yet.
"""
THROUGH = ("open", "refused")


def preflight(seen: Sequence[Reach], joiner: str) -> GateResult:
    """Checks how the joiner and the members see each other.

    A member that cannot be asked is reported as unknown. ZooKeeper listens at the address to which
    its own name resolves on its host. If that is a loopback address, no other server can connect.
    """
    asked = sum(not r.problem for r in seen)
    return gate_result(
        Gate.PREFLIGHT,
        [*_names(seen), *_ports(seen), *_clocks(seen)],
        [Evidence(r.host, r.problem) for r in seen if r.problem],
        f"names, ports and clocks agree on {asked} hosts",
        ("name resolution and connections on each host, over SSH",),
        required=any(r.host == joiner and r.problem for r in seen),
        remedy="correct names, firewall or clocks, then repeat the command",
        to_know="check the SSH access to these hosts",
    )


def _names(seen: Sequence[Reach]) -> Iterator[Evidence]:
    for reach in seen:
        for name, why in reach.unresolved.items():
            yield Evidence(reach.host, f"{name} does not resolve there ({why})")
    for name in sorted({n for r in seen for n in r.names}):
        meant = [(r.host, r.names[name]) for r in seen if name in r.names]
        if len({addresses for _, addresses in meant}) > 1:
            by_host = ", ".join(f"{host}: {' '.join(addresses)}" for host, addresses in meant)
            yield Evidence(name, f"resolves to different addresses ({by_host})")
        elif (
            (name == "localhost" or not loopback(name))
            and len(seen) > 1
            and meant
            and all(loopback(a) for a in meant[0][1])
        ):
            yield Evidence(
                name, f"resolves to {' '.join(meant[0][1])}, a loopback address, so no other host can connect"
            )


def _ports(seen: Sequence[Reach]) -> Iterator[Evidence]:
    for reach in seen:
        for (host, port), what in reach.ports.items():
            if what not in THROUGH:
                yield Evidence(reach.host, f"does not reach {host}:{port} ({what})")


def _clocks(seen: Sequence[Reach]) -> Iterator[Evidence]:
    clocks = sorted((r for r in seen if not r.problem), key=lambda r: r.ahead_s)
    if len(clocks) > 1 and clocks[-1].ahead_s - clocks[0].ahead_s > CLOCKS_S:
        apart = clocks[-1].ahead_s - clocks[0].ahead_s
        yield Evidence(clocks[-1].host, f"its clock is {apart:.0f} s ahead of {clocks[0].host}'s")
