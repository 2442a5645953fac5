"""Chooses what each exploration plays, and divides that into jobs."""

from __future__ import annotations

import sys
from collections.abc import Callable, Collection, Iterator, Sequence
from functools import partial
from math import ceil
from random import Random
from typing import NamedTuple, TypeVar

from tests.simulation.explore import withheld_cases
from tests.simulation.explore.agreement import play_states, states
from tests.simulation.explore.branches import batches_of, play_together
from tests.simulation.explore.chains import chains
from tests.simulation.explore.changes import CHANGES, Change
from tests.simulation.explore.every_point import Scenario, combinations_of, draw_from
from tests.simulation.explore.fault_families import closed_ports, passwords
from tests.simulation.explore.findings import Findings, play_all
from tests.simulation.explore.hook_faults import WITH_HOOKS, all_hook_scenarios, draw_hook_scenarios
from tests.simulation.explore.lasting import broken_hosts, interrupted_runs, latent_faults, old_disks
from tests.simulation.explore.one_change import cases, play_cases
from tests.simulation.explore.repairs import play_repairs
from tests.simulation.explore.runbooks import play_runbooks, runbook_cases
from tests.simulation.explore.sequences import play_sequences
from tests.simulation.explore.short_scenarios import short_scenarios
from tests.simulation.explore.syncs import play_pairs
from tests.simulation.explore.withheld import play_withheld

T = TypeVar("T")

FAULTS = "faults"
HOOKS = "hooks"
RUNBOOKS = "runbooks"
SHORT = "short"
AGREEMENT = "agreement"
ONE_CHANGE = "one-change"
WITHHELD = "withheld"
WAY_OUT = "way-out"
INTERRUPTED = "interrupted"
LATENT = "latent"
OLD_DISKS = "old-disks"
CLOSED_PORTS = "closed-ports"
PASSWORDS = "passwords"
CHAINS = "chains"
REPAIRS = "repairs"
PAIRS = "pairs"
SEQUENCES = "sequences"
COST_S = {
    FAULTS: 0.13,
    HOOKS: 0.2,
    RUNBOOKS: 0.3,
    SHORT: 0.1,
    AGREEMENT: 0.5,
    ONE_CHANGE: 0.09,
    WITHHELD: 0.8,
    WAY_OUT: 1.5,
    INTERRUPTED: 0.1,
    LATENT: 0.4,
    OLD_DISKS: 0.3,
    CLOSED_PORTS: 0.25,
    PASSWORDS: 0.3,
    CHAINS: 0.65,
    REPAIRS: 4.0,
    PAIRS: 3.0,
    SEQUENCES: 0.7,
}
"""Exploration → the usual CPU time of one scenario, state, case, pair or sequence. It only serves to estimate the time."""
KINDS = (*COST_S, *(change.name for change in CHANGES), *(f"{HOOKS}-{change.name}" for change in WITH_HOOKS))
EVERY_POINT = sys.maxsize
JOB_S = 10.0
LASTING = 600
"""The scenarios of each exploration in `lasting.py`."""
BEHIND_FIREWALL = 200
WITH_PASSWORD = 360
DISASTERS = 100


class Selection(NamedTuple):
    """The defaults are those of `make explore`.

    `kinds`: explorations, or the changes whose faults are explored; with `hooks-`, the faults of their hooks
    `points`: how many scenarios are drawn from each combination of a change, a fault and a way to continue,
        and from the repair of each disaster.
        With `EVERY_POINT`, answers are also withheld in every way, and each hook has each fault on each host
    `scenarios`: if given, the number of all these scenarios. The short scenarios, the states, the cases and the sequences
        shrink in proportion
    `kills`: at how many points the sync of each pair is killed
    """

    kinds: Collection[str] = KINDS
    points: int = 7
    scenarios: int | None = None
    pairs: int = 150
    kills: int = 4
    sequences: int = 150
    shrink: bool = True
    seed: int = 1


class Job(NamedTuple):
    """`size`: how many scenarios, states, pairs or sequences it plays."""

    exploration: str
    size: int
    play: Callable[[], Findings]

    @property
    def cost_s(self) -> float:
        return self.size * COST_S[self.exploration]


def jobs_of(selection: Selection) -> list[Job]:
    """In random order, so that a run that ends early has seen many kinds, and its pace predicts its end."""
    random = Random(selection.seed)
    share = _share_of_default(selection)
    jobs = [Job(FAULTS, len(batch), partial(play_together, batch)) for batch in batches_of(fault_scenarios(selection))]
    of_hooks = _draw_share(hook_scenarios(selection), share, random)
    jobs += [Job(HOOKS, len(batch), partial(play_together, batch)) for batch in batches_of(of_hooks)]
    if RUNBOOKS in selection.kinds:
        jobs += _divide(
            RUNBOOKS, _draw_share(runbook_cases(selection.points, selection.seed), share, random), play_runbooks
        )
    if SHORT in selection.kinds:
        jobs += _divide(SHORT, _draw_share(short_scenarios(), share, random), play_all)
    if AGREEMENT in selection.kinds:
        jobs += _divide(AGREEMENT, _draw_share(list(states()), share, random), play_states)
    if ONE_CHANGE in selection.kinds:
        jobs += _divide(ONE_CHANGE, _draw_share(list(cases()), share, random), play_cases)
    if WITHHELD in selection.kinds:
        play = partial(play_withheld, seed=selection.seed, is_complete=selection.points == EVERY_POINT)
        jobs += _divide(WITHHELD, sorted(_draw_share(withheld_cases.cases(), share, random)), play)
    lasting = {WAY_OUT: broken_hosts, INTERRUPTED: interrupted_runs, LATENT: latent_faults, OLD_DISKS: old_disks}
    for kind, draw in lasting.items():
        if kind in selection.kinds:
            jobs += _divide(kind, draw(ceil(LASTING * share), selection.seed), play_all)
    for kind, draw, count in ((CLOSED_PORTS, closed_ports, BEHIND_FIREWALL), (PASSWORDS, passwords, WITH_PASSWORD)):
        if kind in selection.kinds:
            jobs += _divide(kind, draw(ceil(count * share), selection.seed), play_all)
    if CHAINS in selection.kinds:
        jobs += _divide(CHAINS, _draw_share(chains(selection.seed), share, random), play_all)
    if REPAIRS in selection.kinds:
        play = partial(play_repairs, seed=selection.seed, points=selection.points)
        jobs += _divide(REPAIRS, range(ceil(DISASTERS * share)), play)
    if PAIRS in selection.kinds:
        seeds = Random(selection.seed).sample(range(1 << 32), selection.pairs)
        jobs += _divide(PAIRS, seeds, partial(play_pairs, kills=selection.kills))
    if SEQUENCES in selection.kinds:
        jobs += _sequence_jobs(selection, ceil(selection.sequences * share))
    random.shuffle(jobs)
    return jobs


def fault_scenarios(selection: Selection) -> list[Scenario]:
    """The same number of scenarios from each combination, as far as `selection.scenarios` allows."""
    combinations = [combination for change in _changes_in(selection) for combination in combinations_of(change)]
    if not combinations:
        return []
    if selection.scenarios is None:
        counts = dict.fromkeys(combinations, selection.points)
    else:
        each, rest = divmod(selection.scenarios, len(combinations))
        with_one_more = set(Random(selection.seed).sample(combinations, rest))
        counts = {combination: each + (combination in with_one_more) for combination in combinations}
    drawn = (draw_from(combination, count, selection.seed) for combination, count in counts.items() if count)
    return [scenario for scenarios in drawn for scenario in scenarios]


def hook_scenarios(selection: Selection) -> list[Scenario]:
    changes = [change for change in WITH_HOOKS if {HOOKS, f"{HOOKS}-{change.name}"}.intersection(selection.kinds)]
    draw = all_hook_scenarios if selection.points == EVERY_POINT else partial(draw_hook_scenarios, seed=selection.seed)
    return [scenario for change in changes for scenario in draw(change)]


def _changes_in(selection: Selection) -> list[Change]:
    return [change for change in CHANGES if FAULTS in selection.kinds or change.name in selection.kinds]


def _share_of_default(selection: Selection) -> float:
    if selection.scenarios is None:
        return 1.0
    by_default = Selection().points * sum(len(combinations_of(change)) for change in CHANGES)
    return min(1.0, selection.scenarios / by_default)


def _draw_share(items: Sequence[T], share: float, random: Random) -> list[T]:
    return random.sample(items, ceil(len(items) * share))


def _job_size(exploration: str) -> int:
    return ceil(JOB_S / COST_S[exploration])


def _divide(exploration: str, items: Sequence[T], play: Callable[[Sequence[T]], Findings]) -> Iterator[Job]:
    size = _job_size(exploration)
    for first in range(0, len(items), size):
        part = items[first : first + size]
        yield Job(exploration, len(part), partial(play, part))


def _sequence_jobs(selection: Selection, count: int) -> Iterator[Job]:
    random = Random(selection.seed)
    for done in range(0, count, _job_size(SEQUENCES)):
        size = min(_job_size(SEQUENCES), count - done)
        yield Job(SEQUENCES, size, partial(play_sequences, size, random.getrandbits(32), shrink=selection.shrink))
