"""Plays one scenario and prints all that zkprov said: `python -m tests.simulation 'healthy 3' 'spare zk4' 'add zk4'`.

The lines may also be separated by `|`. `--points` lists the points of the last command, for `at POINT: …`.
"""

from __future__ import annotations

import argparse
import sys

from tests.simulation.explore.checked_play import play_checked
from tests.simulation.explore.every_point import numbered


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.simulation", description=__doc__)
    parser.add_argument("lines", nargs="+", metavar="LINE")
    parser.add_argument("--points", action="store_true")
    asked = parser.parse_args()
    played = play_checked([line for text in asked.lines for line in text.split("|")])
    for outcome in played.player.stage.outcomes:
        print(f"$ {outcome!r}")
    if asked.points:
        print("\n".join(numbered(played.player.stage.points)), end="\n\n")
    print(f"----\n{played.text}")
    return 1 if played.violation else 0


if __name__ == "__main__":
    sys.exit(main())
