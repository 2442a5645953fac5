"""Proves R1: whether two leaders could be elected at once, by the configurations that each server may use.

The conditions (a) to (d) are in docs/reference/rules.md, "The proof". Where they leave room, the
source of release 3.9.5 decides:

- With a newer `.next`, a server needs a quorum of both configurations
  (`FastLeaderElection.getVoteTracker`). It accepts votes from voters of either (`validVoter`,
  `getCurrentAndNextConfigVoters`), but proposes itself only as a voter of the one that it uses
  (`getInitId`). A `.next` that is not newer has no effect.
- A notification contains the sender's committed configuration, never its `.next`, whether the
  sender votes or not, leads, follows or looks for a leader. So a server with `reconfigEnabled` may
  adopt the configuration of any other server that is not destroyed, also of one outside its set, if
  the version is strictly higher than its own (`WorkerReceiver.run`). It keeps a `.next` that is
  newer still (`setQuorumVerifier`).
- In a history of reconfigs, adopting adds no second quorum, because it leads only to higher
  versions that were committed. Each committed configuration left a mark (itself, or as `.next`) on
  a quorum of its predecessor, and adopting never removes such a mark. So every set that can elect a
  leader contains a quorum of the latest committed configuration.
- Nothing is assumed about the moment: any server may be up, down or looking for a leader. So a
  proof holds until a configuration changes.
- Quorums count ids, but servers are disks: an old zk4 on a retired host and a new zk4 are two
  servers with one id.

Tests compare the proof with a brute force that shares no code with it, and with a formula for
static configurations that are edited one by one. With a = |V1−V2|, b = |V2−V1|, c = |V1∩V2| and the
quorum sizes q1 and q2, two disjoint quorums exist halfway exactly if max(0, q1−a) + max(0, q2−b) ≤
c. So n → n+1 is always safe, n → n+2 only for even n, and {1,2,3} → {1,2,4} in one step is not.

Random histories of one-server changes, with servers that are down, crashed halfway or behind, must
always be safe.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from enum import StrEnum
from functools import lru_cache

import msgspec

from zkprov.proof.partition import Budget, OutOfBudget
from zkprov.proof.possible_configs import ServerUnderProof
from zkprov.proof.search import Search
from zkprov.proof.witness import ProofCase, Witness

STEPS = 100_000
NOTHING_READ = "no configuration could be read from any server"


class Verdict(StrEnum):
    SAFE = "safe"
    UNSAFE = "unsafe"
    UNKNOWN = "unknown"


class ProofResult(msgspec.Struct, frozen=True):
    """The answer.

    `reason`, `fetch` (the files to look at): set if the verdict is unknown
    `steps`: search steps that it took
    `smallest`: whether the counterexample has only servers that it needs. The limit may end the
        search for a smaller one
    """

    verdict: Verdict
    witness: Witness | None = None
    reason: str = ""
    fetch: tuple[str, ...] = ()
    servers: int = 0
    lists: int = 0
    steps: int = 0
    smallest: bool = True

    @property
    def safe(self) -> bool:
        return self.verdict is Verdict.SAFE


def prove(
    servers: Sequence[ServerUnderProof],
    *,
    steps: int = STEPS,
    clock: Callable[[], float] | None = None,
    budget_s: float | None = None,
) -> ProofResult:
    """Whether R1 holds: no two disjoint sets of `servers` can each elect a leader. The answer is exact.

    It is unknown, never safe, if two leaders are possible only by assumed configurations, or if the
    search did not end within `steps` steps (about 20 to 200 µs each) or `budget_s` seconds of
    `clock`.
    """
    if clock is None and budget_s is None:
        return _prove_in_steps(tuple(servers), steps)
    return _prove(servers, Budget(steps, clock, budget_s))


@lru_cache(maxsize=256)
def _prove_in_steps(servers: tuple[ServerUnderProof, ...], steps: int) -> ProofResult:
    """Without a clock, the answer depends only on the arguments.

    It is cached, because most surveys show the same servers as the one before.
    """
    return _prove(servers, Budget(steps))


def _prove(servers: Sequence[ServerUnderProof], budget: Budget) -> ProofResult:
    case = ProofCase(servers)
    unread = tuple(server.to_fetch() for server in case.servers if not server.seen)
    if unread and not any(server.lists or server.supposed for server in case.servers):
        return ProofResult(Verdict.UNKNOWN, reason=NOTHING_READ, fetch=unread, servers=len(case.servers))

    witness: Witness | None = None
    verdict = Verdict.SAFE
    reason = ""
    try:
        # first with all assumptions: a state that is safe even then, the usual case, needs only one
        # search
        for assume in (True, False):
            split = Search(case.actors(assume), case.lists, budget).find()
            if split is None:
                break
            witness = case.witness(split, assume, budget)
            verdict = Verdict.UNKNOWN if witness.assumed else Verdict.UNSAFE
            if verdict is Verdict.UNSAFE:
                break
        if witness and witness.assumed:
            reason = f"the files of {', '.join(witness.assumed)} were not read"
    except OutOfBudget as limit:
        verdict = Verdict.UNKNOWN
        reason = f"the search reached its limit ({limit}) after {budget.spent} steps"

    doubts = [f"{server.name}: {server.why_unknown}" for server in servers if server.why_unknown and not server.gone]
    if doubts and verdict is Verdict.SAFE:
        verdict = Verdict.UNKNOWN
        reason = doubts[0]

    assumed = witness.assumed if witness else ()
    return ProofResult(
        verdict=verdict,
        witness=witness,
        reason=reason,
        fetch=tuple(server.to_fetch() for server in case.servers if server.name in assumed),
        servers=len(case.servers),
        lists=len(case.lists),
        steps=budget.spent,
        smallest=not budget.ended,
    )
