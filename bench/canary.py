"""Measures what `zkprov canary` costs, as a part of what a member can do: at most 1 %.

`python -m bench.canary [SECONDS]`: first the canary writes alone, then one client writes as fast as it can through one member.
Both are counted by the server: transactions of the ensemble, and packets that the member received.
"""

from __future__ import annotations

import asyncio
import os
import signal
import subprocess
import sys
import tempfile
import time

from bench._clients import word

MOST = 0.01
AT_ONCE = 500


def counters(port: int) -> tuple[float, int, int]:
    """The time, the member's last transaction, and how many packets it has received."""
    said = dict(line.split(": ", 1) for line in word(port, b"srvr").decode().splitlines() if ": " in line)
    return time.monotonic(), int(said["Zxid"], 16), int(said["Received"])


def per_second(before: tuple[float, int, int], after: tuple[float, int, int]) -> tuple[float, float]:
    took = after[0] - before[0]
    return (after[1] - before[1]) / took, (after[2] - before[2]) / took


def load(port: int, seconds: float) -> None:
    """Write through one member, with many requests on their way."""
    from kazoo.security import OPEN_ACL_UNSAFE

    from zkprov.connect.keyring import NO_KEYS
    from zkprov.ensemble.canary.member_session import MemberSession
    from zkprov.model.cluster.server import HostPort
    from zkprov.observe.sessions import Sessions

    async def write(sessions: Sessions) -> None:
        session = await sessions.open_separate(MemberSession, HostPort("127.0.0.1", port), NO_KEYS, 30.0)
        await session.create("/bench", OPEN_ACL_UNSAFE)
        until = time.monotonic() + seconds
        while time.monotonic() < until:
            await asyncio.gather(*(session.mark("/bench", b"x" * 100) for _ in range(AT_ONCE)))
        await session.close()

    with Sessions() as sessions:
        sessions.run(write(sessions), seconds + 60)


def measured(seconds: float) -> tuple[tuple[float, float], tuple[float, float]]:
    """Transactions and packets a second: of the canary, and of the load."""
    from zkprov.lab.lab import Lab

    lab = Lab.create("canary", 3)
    try:
        lab.up()
        port = lab.hosts[0].client_port
        command = [sys.executable, "-m", "zkprov", "-i", str(lab.inventory_path), "canary"]
        canary = subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE)
        assert canary.stderr
        canary.stderr.readline()  # it writes now
        before = counters(port)
        time.sleep(seconds)
        cost = per_second(before, counters(port))
        canary.send_signal(signal.SIGINT)
        if canary.wait():
            raise SystemExit(f"the canary failed: exit {canary.returncode}")
        load(port, 2.0)  # the server compiles its code meanwhile
        before = counters(port)
        load(port, seconds)
        return cost, per_second(before, counters(port))
    finally:
        lab.down()


def main() -> int:
    seconds = float(sys.argv[1]) if len(sys.argv) > 1 else 20.0
    with tempfile.TemporaryDirectory() as folder:
        os.environ["XDG_STATE_HOME"] = folder
        cost, most = measured(seconds)
    good = True
    for what, a, b in zip(("transactions", "packets"), cost, most, strict=True):
        good &= a <= MOST * b
        print(f"{what:12}  canary {a:6.1f}/s  member {b:8.0f}/s  {a / b:.2%}  {'' if a <= MOST * b else 'TOO MUCH'}")
    return 0 if good else 1


if __name__ == "__main__":
    sys.exit(main())
