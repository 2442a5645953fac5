"""`make soak`: rounds of random changes under random faults on busy ensembles, for a seed and a time."""

from __future__ import annotations

import argparse
import itertools
import logging
import signal
import sys
import tempfile
import time
from collections import Counter
from pathlib import Path

from tests.soak.network import enter_namespace
from tests.soak.play import Failed, Play
from tests.soak.rounds import Round, draw
from tests.support.pace import set_pace
from zkprov.lab.provision import DEFAULT_RELEASE, provision

ZNODES = 50_000


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.soak", description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--minutes", type=float, default=10, help="start no round after this time")
    parser.add_argument("--znodes", type=int, default=ZNODES, help="of each ensemble; 0 also leaves out the load")
    parser.add_argument("--round", type=int, help="play this round only")
    parser.add_argument("--only", help="play these actions of it only, such as 0,2")
    parser.add_argument(
        "--folder", type=Path, help="where the files of failed rounds stay (default: a new one in /tmp)"
    )
    given = parser.parse_args()
    provision(DEFAULT_RELEASE)  # the namespace has no way to download it
    if reason := enter_namespace("tests.soak", sys.argv[1:]):
        print(f"no server is cut off from the others in these rounds: {reason}")
    logging.getLogger("kazoo").setLevel(logging.CRITICAL)
    set_pace()
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    folder = given.folder or Path(tempfile.mkdtemp(prefix="zkprov-soak-"))
    soak = Soak(folder, given.znodes)
    try:
        if given.round is None:
            soak.rounds(given.seed, given.minutes)
        else:
            chosen = tuple(int(number) for number in given.only.split(",")) if given.only else None
            soak.passes(draw(given.seed, given.round), chosen)
    except KeyboardInterrupt:
        print("\ninterrupted; its servers are stopped")
        return 130
    finally:
        soak.report()
    return min(soak.failed, 1)


class Soak:
    """`counts`: commands, faults and exit codes by kind, and acknowledged writes."""

    def __init__(self, folder: Path, znodes: int) -> None:
        self.folder = folder
        self.znodes = znodes
        self.counts: Counter[str] = Counter()
        self.played = self.failed = 0

    def rounds(self, seed: int, minutes: float) -> None:
        """Starts rounds for that time. Of one that fails, it looks for the actions that are needed."""
        end = time.monotonic() + 60 * minutes
        for number in itertools.count():
            if time.monotonic() >= end:
                return
            drawn = draw(seed, number)
            failed_at = self.passes(drawn)
            if failed_at is not None:
                self._reduce(drawn, failed_at)

    def passes(self, drawn: Round, chosen: tuple[int, ...] | None = None) -> int | None:
        """Plays the round, or the `chosen` actions of it. Returns the number of the action that failed."""
        chosen = tuple(range(len(drawn.actions))) if chosen is None else chosen
        self.played += 1
        failed_at = self._play(drawn, chosen)
        self.failed += failed_at is not None
        return failed_at

    def report(self) -> None:
        writes = self.counts.pop("writes", 0)
        print(f"\n{self.played} rounds, {self.failed} failed, {writes} acknowledged writes")
        for name, times in sorted(self.counts.items()):
            print(f"  {name:<28} {times:>5}")

    def _reduce(self, drawn: Round, failed_at: int) -> None:
        """Leaves out one earlier action after the other, as long as the round still fails."""
        needed = tuple(range(failed_at + 1))
        for number in range(failed_at):
            fewer = tuple(other for other in needed if other != number)
            if self._play(drawn, fewer) is not None:
                needed = fewer
        print(f"  fewest  {self._again(drawn, needed)}", flush=True)

    def _play(self, drawn: Round, chosen: tuple[int, ...]) -> int | None:
        name = f"{drawn.seed}-{drawn.number}-{''.join(map(str, chosen))}"
        place = self.folder / name
        began = time.monotonic()
        place.mkdir(parents=True, exist_ok=True)
        record = self.folder / f"{name}.txt"
        with record.open("w") as out:

            def tell(line: str) -> None:
                out.write(f"{time.monotonic() - began:6.1f} {line}\n")
                out.flush()

            play = Play(drawn._replace(actions=tuple(drawn.actions[n] for n in chosen)), place, tell, self.znodes)
            try:
                play.play()
            except Failed as problem:
                tell(f"FAILED in action {problem.action}: {problem}")
                print(f"round {name} FAILED in action {chosen[problem.action]}: {str(problem)[:600]}")
                print(f"  record  {record}\n  again   {self._again(drawn, chosen)}", flush=True)
                return chosen[problem.action]
            finally:
                self.counts.update(play.counts)
                self.counts["writes"] += play.written
        actions = ", ".join(str(drawn.actions[n]) for n in chosen)
        print(f"round {name} passed after {time.monotonic() - began:.0f} s: {actions}", flush=True)
        return None

    def _again(self, drawn: Round, chosen: tuple[int, ...]) -> str:
        only = ",".join(map(str, chosen))
        return f"python -m tests.soak --znodes {self.znodes} --seed {drawn.seed} --round {drawn.number} --only {only}"


if __name__ == "__main__":
    sys.exit(main())
