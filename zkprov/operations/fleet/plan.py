"""Decides in which order many ensembles are changed, how many at once, and when to stop after failures.

Each ensemble has its own process with an approved plan file. So exit codes, locks, fences and signals
are those of a single run.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence, Set
from typing import NamedTuple

import msgspec

from zkprov.model.errors import BadInput
from zkprov.model.exit_codes import HAS_CHANGES, ExitCode

WORST = (
    ExitCode.UNSAFE,
    ExitCode.FAILED,
    ExitCode.INTERRUPTED,
    ExitCode.NOT_HEALTHY,
    ExitCode.STALE_PLAN,
    ExitCode.BUSY,
    ExitCode.WRONG_USAGE,
    HAS_CHANGES,
    ExitCode.DONE,
)
"""Exit codes, the worst first: danger, unexpected errors, unfinished runs, then what may be tried later."""


def worst_exit_code(codes: Sequence[int]) -> int:
    """The worst exit code of several ensembles: unsafe comes before unknown, and unknown before safe."""
    return min(codes, key=_rank, default=ExitCode.DONE)


def _rank(code: int) -> int:
    """The place in `WORST`. An unknown code counts as an unexpected error."""
    return WORST.index(code if code in WORST else ExitCode.FAILED)


class FleetOptions(msgspec.Struct, frozen=True):
    """`canaries`: the ensembles to change first, one at a time.

    `max_fail`: after more failures than that, no other ensemble is started
    """

    parallel: int = 1
    max_fail: int = 0
    canaries: tuple[str, ...] = ()


class EnsembleOrder(NamedTuple):
    canaries: tuple[str, ...]
    others: tuple[str, ...]


def ordered(names: Sequence[str], marked: Set[str], options: FleetOptions) -> EnsembleOrder:
    """The canaries and the others, each in the inventory's order.

    Canaries are those that the operator names, otherwise those that the inventory marks, otherwise the
    first ensemble. Raises BadInput for an unknown one.
    """
    for name in options.canaries:
        if name not in names:
            problem = f"{name!r} is none of the ensembles to change: {', '.join(names[:5])}"
            raise BadInput(problem, place="--canary", remedy="name one of them")
    chosen = set(options.canaries) or set(names) & marked or set(names[:1])
    canaries = tuple(name for name in names if name in chosen)
    others = tuple(name for name in names if name not in chosen)
    return EnsembleOrder(canaries, others)


def with_changed_canary(
    order: EnsembleOrder, *, unchanged: Set[str], created: Set[str], changed: Set[str]
) -> EnsembleOrder:
    """The order in which the first ensemble that changes is a canary too, if all canaries are unchanged or new.

    An ensemble that stays as it is, or that is created, says nothing about the change of a running one.
    If no running ensemble changes, a new one is the canary of the other new ones.
    """
    candidates = changed or created
    uninformative = unchanged | created if changed else unchanged
    first = next((name for name in order.others if name in candidates), None)
    if first is None or not uninformative >= set(order.canaries):
        return order
    return EnsembleOrder((*order.canaries, first), tuple(name for name in order.others if name != first))


def may_begin(
    canaries: Sequence[str], others: Sequence[str], ended: Mapping[str, int], running: Set[str], options: FleetOptions
) -> tuple[str, ...]:
    """The ensembles that may be started now.

    A canary runs alone. If one fails, no other ensemble is started, whatever `max_fail` is.

    `ended`: the exit code of each ensemble that has ended
    """
    if is_over(canaries, ended, options):
        return ()
    begun = {*ended, *running}
    for name in canaries:
        if name not in ended:
            return () if running else (name,)
    waiting = [name for name in others if name not in begun]
    free_slots = max(0, options.parallel - len(running))
    return tuple(waiting[:free_slots])


def is_over(canaries: Sequence[str], ended: Mapping[str, int], options: FleetOptions) -> bool:
    """Whether so many ensembles have failed that no other is started."""
    failed = [name for name, code in ended.items() if code]
    return len(failed) > options.max_fail or any(name in canaries for name in failed)


def outlook(
    canaries: Sequence[str], others: Sequence[str], refused: Mapping[str, int], options: FleetOptions
) -> tuple[str, ...]:
    """The ensembles that will not be started, as far as this is known before the first one starts.

    This assumes that they run one after the other, and that all others succeed.

    `refused`: the exit code of each ensemble without a plan
    """
    ended: dict[str, int] = {}
    one_by_one = msgspec.structs.replace(options, parallel=1)
    while to_start := may_begin(canaries, others, ended, running=frozenset(), options=one_by_one):
        (name,) = to_start
        ended[name] = refused.get(name, ExitCode.DONE)
    return tuple(name for name in (*canaries, *others) if name not in ended)


def dry_run_exit_code(refusals: Sequence[int], *, has_plans: bool, detailed: bool) -> int:
    """That of the first refusal. Otherwise 10 if there is something to change and `--detailed-exitcode` asks for that."""
    if refusals:
        return refusals[0]
    return HAS_CHANGES if has_plans and detailed else ExitCode.DONE


def exit_code(ended: Sequence[tuple[str, int]], *, whole: bool) -> int:
    """The exit code of the whole change: that of the first failure, or 7 if none failed but not all were started."""
    for _, code in ended:
        if code != ExitCode.DONE:
            return code
    return ExitCode.DONE if whole else ExitCode.INTERRUPTED
