"""Decides whether znodes of several servers differ, and what a comparison of their trees has shown."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from zkprov.checks.gate_names import Gate
from zkprov.checks.verdict import Evidence, GateResult, Verdict
from zkprov.model.survey.znode_stats import Compared, Difference, Reading, Znode

GATE = Gate.TREES
SOURCES = ("stats of the znodes, read on each member",)
CERTAIN = 3
"""So many equal readings in a row prove a difference.

Before each reading, a server applies all that the leader has committed. So the second reading of
one server lies between the first and the third of every other. If these are equal, the other
server held that znode at the moment of the second reading too, and no write explains the difference.
"""


class Suspect(msgspec.Struct, frozen=True):
    """A path at which the servers showed different znodes. `times`: how often in a row each has shown the same."""

    path: str
    on: dict[str, Reading]
    times: int = 1

    def after(self, reading: dict[str, Reading]) -> Suspect:
        """The suspect after another reading on all servers."""
        return Suspect(self.path, reading, self.times + 1 if reading == self.on else 1)

    @property
    def equal(self) -> bool:
        return len(set(map(_compared, self.on.values()))) == 1

    @property
    def differs(self) -> bool:
        return not self.equal and self.times >= CERTAIN

    @property
    def difference(self) -> Difference:
        return Difference(self.path, {name: z if isinstance(z, Znode) else None for name, z in self.on.items()})


def _compared(reading: Reading) -> Reading:
    return reading.compared if isinstance(reading, Znode) else reading


def equal_trees(compared: Compared) -> GateResult:
    """The gate. It passes only if all that was asked for was compared on all members.

    If nothing was compared, or a member that serves has failed, the state of the ensemble is unknown.
    """
    evidence = tuple(Evidence("", problem) for problem in compared.problems)
    summary = "; ".join((_result(compared), *compared.problems))
    if compared.differences:
        return GateResult(GATE, Verdict.FAIL, summary, evidence, SOURCES, unsafe=True)
    if compared.znodes and not compared.problems:
        return GateResult(GATE, Verdict.PASS, summary, (), SOURCES)
    required = not compared.znodes or bool(compared.failed)
    remedy = "zkprov check --trees    again, when all members answer" if compared.failed else ""
    return GateResult(GATE, Verdict.UNKNOWN, summary, evidence, SOURCES, required, remedy=remedy)


def _result(compared: Compared) -> str:
    servers = ", ".join(compared.servers)
    if len(compared.servers) < 2:
        return "nothing was compared: " + (f"only {servers} could be read" if servers else "no member could be read")
    if not compared.znodes:
        return f"nothing was compared: no member has a readable znode {compared.root}"
    znodes = f"{compared.znodes:,} znode" + ("" if compared.znodes == 1 else "s")
    part = znodes if compared.root == "/" else f"{znodes} of {compared.root}"
    if compared.differences:
        return f"{servers} differ at {len(compared.differences):,} of {part}"
    if compared.problems:
        return f"only a part was compared: no difference in {part} on {servers}"
    return f"no difference in {part} on {servers}"


def servers_by_equal_trees(servers: Sequence[str], differences: Sequence[Difference]) -> tuple[tuple[str, ...], ...]:
    """The servers grouped by equal trees, the largest group first."""
    groups: list[list[str]] = []
    for name in servers:
        home = next(
            (g for g in groups if all(_compared(d.on.get(name)) == _compared(d.on.get(g[0])) for d in differences)),
            None,
        )
        if home is None:
            groups.append([name])
        else:
            home.append(name)
    return tuple(tuple(g) for g in sorted(groups, key=lambda g: (-len(g), g)))
