"""Measures how long `zkprov report last --html` takes for a run of 10,000
events, in a fresh process.

`python -m bench.report [EVENTS]`: the limits are 2 s of CPU time (the median of 3) and a page of 2
MB. CPU time is what the single thread needs if nothing else runs; the elapsed time is printed too.
"""

from __future__ import annotations

import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from bench._figures import children_s, on_this_machine
from tests.support.plans import plan
from tests.support.runs import RunStory
from zkprov.engine.journal.store import Journal
from zkprov.plan.kinds import PlanKind
from zkprov.plan.run_state import State
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind

EVENTS = 10_000
ROUNDS = 3
LIMIT_S = 2.0
LIMIT_BYTES = 2_000_000
PER_STEP = 50


def told(count: int) -> RunStory:
    """A rolling restart of many members that was resumed twice."""
    three = plan().base
    members = max(1, count // PER_STEP)
    steps = tuple(Step(n, StepKind.RESTART, n, f"zk{n}", three, three, 1) for n in range(1, members + 1))
    made = RunStory(of=plan(kind=PlanKind.RESTART.value, steps=steps, joiners=())).begin()
    for number in range(1, members + 1):
        if number in (members // 3, members // 2):
            made.resume(number, after_s=3600)
        made.step_begun(number)
        for sample in range(12):
            made.gates(leader=number % 5, epoch=number, config=f"{number:x}0000000{sample % 3}").say(
                "sample", 0.5, good=1, of=3
            )
            made.say("act", 0.1, what=f"zk{number}: stop").pause(0.1 + (number % 17) / 50)
        made.step_done("serves again after 1.1 s, in sync; 5 servers agree, memory and disk")
    return made.ended()


def main() -> int:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else EVENTS
    made = told(count)
    took = []
    by_clock = []
    with tempfile.TemporaryDirectory() as folder:
        page = Path(folder) / "page.html"
        path = Path(folder) / "journal.db"
        journal = Journal(path)
        journal.begin(made.plan, "hosts.yml", "you@here", made.time)
        journal._db.execute("BEGIN")
        for event in made.events:
            journal.record(event)
        journal._db.execute("COMMIT")
        journal.finish(made.plan.id, State.DONE, made.time)
        journal.close()
        command = [sys.executable, "-m", "zkprov", "--journal", str(path), "report", "last", "--html", str(page)]
        # the first start of the drawing library records which fonts there are
        subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
        for _ in range(ROUNDS):
            began = time.perf_counter()
            before = children_s()
            subprocess.run(command, check=True, stdout=subprocess.DEVNULL)
            took.append(children_s() - before)
            by_clock.append(time.perf_counter() - began)
        size = page.stat().st_size
    median = statistics.median(took)
    limit_s = on_this_machine(LIMIT_S)
    print(f"{len(made.events)} events, {len(made.plan.steps)} steps into a page:")
    print(f"processor: median {median:.2f} s, least {min(took):.2f} s   (limit {limit_s:.2f})")
    print(f"by the clock: median {statistics.median(by_clock):.2f} s, least {min(by_clock):.2f} s")
    print(f"{size / 1e6:.2f} MB   (limit {LIMIT_BYTES / 1e6:g})")
    return int(count <= EVENTS and (median > limit_s or size > LIMIT_BYTES))


if __name__ == "__main__":
    sys.exit(main())
