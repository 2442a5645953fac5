"""Puts a distance between this machine and a set of test machines, which stay near each other.

Not every kernel has `netem`. So a process passes the frames between two tap devices, each after half of the round trip.
"""

from __future__ import annotations

import fcntl
import os
import select
import struct
import subprocess
import sys
import time
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from tests.hosts.place import MachineFailed, Place, run

_TUNSETIFF = 0x400454CA
_TAP_WITHOUT_HEADER = 0x0002 | 0x1000
_LARGEST_FRAME = 65_600


@contextmanager
def at_distance(place: Place, round_trip_s: float) -> Iterator[None]:
    """Open connections stay open, on the way in and on the way out."""
    command = ["ip", "netns", "exec", place.id, sys.executable, "-m", __name__, str(round_trip_s / 2)]
    checkout = Path(__file__).parents[2]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, cwd=checkout) as relay:
        if not relay.stdout or not relay.stdout.readline():
            raise MachineFailed("a distance needs tap devices, and /dev/net/tun gives none")
        splice = ["link add far type bridge", "link set far up"]
        splice += ["link set ours master far txqueuelen 10000", "link set ours up"]
        splice += ["link set theirs master bridge txqueuelen 10000", "link set theirs up"]
        splice += ["link set control master far"]
        run("ip", "-n", place.id, "-batch", "-", text="\n".join(splice))
        try:
            yield
        finally:
            run("ip", "-n", place.id, "-batch", "-", text="link set control master bridge\nlink del far")


def _open_tap(name: str) -> int:
    tap = os.open("/dev/net/tun", os.O_RDWR | os.O_NONBLOCK)
    fcntl.ioctl(tap, _TUNSETIFF, struct.pack("16sH", name.encode(), _TAP_WITHOUT_HEADER))
    return tap


def _relay(delay_s: float) -> None:
    """Runs until its stdin ends."""
    ours = _open_tap("ours")
    theirs = _open_tap("theirs")
    other_end = {ours: theirs, theirs: ours}
    under_way: deque[tuple[float, int, bytes]] = deque()
    print("ready", flush=True)
    while True:
        while under_way and under_way[0][0] <= time.monotonic():
            _, tap, frame = under_way.popleft()
            with suppress(OSError):
                os.write(tap, frame)
        wait_s = max(0.0, under_way[0][0] - time.monotonic()) if under_way else None
        for source in select.select([ours, theirs, sys.stdin.fileno()], [], [], wait_s)[0]:
            if source not in other_end:
                return
            with suppress(BlockingIOError):
                for _ in range(64):
                    under_way.append((time.monotonic() + delay_s, other_end[source], os.read(source, _LARGEST_FRAME)))


if __name__ == "__main__":
    _relay(float(sys.argv[1]))
