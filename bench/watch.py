"""Measures how soon `zkprov status --watch --interval 1` shows a second leader.

`python -m bench.watch [ROUNDS]`: each round starts a server whose configuration names only itself,
on a host of the inventory. The watch must show it within two intervals of its first answer.
"""

from __future__ import annotations

import json
import os
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

from bench._busy import await_answer
from zkprov.hosts.transport import FenceHolder

SEEN_S = 2.0


class Watched:
    """The surveys of a watch, each with the time at which its line was read."""

    def __init__(self, inventory: Path, told: Path) -> None:
        command = [sys.executable, "-m", "zkprov", "-i", str(inventory), "status", "--watch", "--interval", "1"]
        command += ["--output", "json", "--notify", f"tee -a {told}"]
        self.process = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)
        self.looks: list[tuple[float, dict]] = []
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self) -> None:
        assert self.process.stdout
        for line in self.process.stdout:
            self.looks.append((time.monotonic(), json.loads(line)))

    def first(self, verdict: str, after: int) -> float:
        """When the first survey with that verdict arrived, after the first `after` surveys."""
        until = time.monotonic() + 30
        while time.monotonic() < until:
            for at, look in self.looks[after:]:
                if look["ensemble"]["verdict"] == verdict:
                    return at
            time.sleep(0.01)
        raise SystemExit(f"no look that is {verdict} within 30 s")


def measured(rounds: int, folder: Path) -> tuple[list[float], list[float], int]:
    from zkprov.hosts.local.host import LocalHost
    from zkprov.lab import founding
    from zkprov.lab.lab import Lab

    lab = Lab.create("watch", 3)
    seen = []
    told = folder / "told"
    watch = None
    try:
        lab.up()
        watch = Watched(lab.inventory_path, told)
        watch.first("safe", 0)
        host = lab.host(4)
        local = LocalHost(host)
        for number in range(rounds):
            local.fence.take(FenceHolder("bench"))
            local.new_server.configure(founding.founders_files(host, [host]), FenceHolder("bench"))
            local.fence.release(FenceHolder("bench"))
            before = len(watch.looks)
            local.service.start()
            await_answer(host, b"srvr", b"Mode: leader")
            served = time.monotonic()
            seen.append(max(0.0, watch.first("unsafe", before) - served))
            local.service.stop(0)
            local.data.set_aside(f"round-{number}")
            watch.first("safe", len(watch.looks))
        watch.process.terminate()
        watch.process.wait(10)
        took = [look["ensemble"]["took_s"] for _, look in watch.looks]
        return seen, took, told.read_text().count('"verdict":"unsafe"') if told.exists() else 0
    finally:
        if watch is not None:
            watch.process.kill()
        lab.down()


def main() -> int:
    rounds = int(sys.argv[1]) if len(sys.argv) > 1 else 5
    with tempfile.TemporaryDirectory() as folder:
        os.environ["XDG_STATE_HOME"] = folder
        seen, took, told = measured(rounds, Path(folder))
    good = max(seen) <= SEEN_S
    print(f"second leader in the watch after {', '.join(f'{s:.2f}' for s in seen)} s  {'' if good else 'TOO LATE'}")
    print(f"a look takes {min(took):.2f} to {max(took):.2f} s; lines of notifications that tell it: {told}")
    return 0 if good else 1


if __name__ == "__main__":
    sys.exit(main())
