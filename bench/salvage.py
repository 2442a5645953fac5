"""Measures how long it takes to salvage 400 MB of transaction log, and to compare
two trees of 1,000,000 znodes.

`python -m bench.salvage [MEGABYTES [ZNODES]]`: each runs in a fresh process, whose processor time and memory have
limits. The log is larger than that limit of memory. It needs about 1 GB of disk space.
"""

from __future__ import annotations

import os
import random
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from bench._figures import children_s, on_this_machine
from tests.support import zookeeper_files as zk

MEGABYTES = 400
ZNODES = 1_000_000
START_S = 2.0
SALVAGE_S_PER_MB = 0.14
SALVAGE_MB = 300
COMPARE_S = 40.0
COMPARE_MB = 1000
E1 = 1 << 32
ROOT = [zk.node(""), zk.node("/zookeeper"), zk.node("/app")]


def losing(folder: Path, megabytes: int) -> Path:
    """A disk whose log has so many megabytes of transactions of 1 kB, in files like ZooKeeper's.

    Half of the transactions create a znode, the others write one again, and
    none is on the kept side.
    """
    rng = random.Random(1)
    count = megabytes * 1000
    disk = zk.disk(folder, [], nodes=ROOT)
    filler = rng.randbytes(1 << 20)
    file = None
    for n in range(1, count + 1):
        if n % 100_000 == 1:
            if file:
                file.close()
            file = (disk / f"version-2/log.{E1 + n:x}").open("wb", buffering=1 << 20)
            file.write(zk.log(padding=0))
        at = rng.randrange(1 << 19)
        data = filler[at : at + 900]
        again = n % 2 == 0
        path = f"/app/{rng.randrange(1, n, 2) if again else n:012}"
        file.write(zk.record(zk.body(E1 + n, zk.put(path, data, n) if again else zk.create(path, data, cversion=n))))
    file.close()
    return disk


def side(folder: Path, znodes: int, seed: int) -> Path:
    """A disk with a snapshot of that many znodes. One in a thousand has random data,
    so it differs between two seeds.
    """
    rng = random.Random(seed)

    def node(n: int) -> zk.Node:
        data = b"%d" % n if n % 1000 else rng.randbytes(8)
        return zk.node(f"/app/topics/topic-{n // 100}/partition-{n}", data, czxid=E1 + n, mzxid=E1 + n, version=n % 3)

    inner = [zk.node("/app/topics"), *(zk.node(f"/app/topics/topic-{n}") for n in range(znodes // 100 + 1))]
    disk = zk.disk(folder, [], nodes=None)
    (disk / f"version-2/snapshot.{E1 + znodes:x}").write_bytes(
        zk.snapshot([*ROOT, *inner, *(node(n) for n in range(znodes))])
    )
    return disk


def in_a_process(work: Callable[[], object]) -> object:
    """Run `work` in a child process, because the memory for making the files must not count."""
    child = os.fork()
    if not child:
        work()
        os._exit(0)
    assert os.waitpid(child, 0)[1] == 0
    return None


class Found(NamedTuple):
    """The figures of one zkprov process: CPU time and elapsed time in seconds, the most memory in
    MB, and the first line of its output.

    The limit applies to CPU time, which is what the single thread needs if nothing else runs.
    """

    took_s: float
    clock_s: float
    memory: float
    said: str


def measured(*arguments: str, codes: tuple[int, ...] = (0,)) -> Found:
    code = (
        "import resource, sys; from zkprov.cli import main\n"
        "try: main()\n"
        "finally: print(resource.getrusage(resource.RUSAGE_SELF).ru_maxrss, file=sys.stderr)"
    )
    began = time.perf_counter()
    before = children_s()
    done = subprocess.run([sys.executable, "-c", code, *arguments], capture_output=True, text=True, check=False)
    clock = time.perf_counter() - began
    took = children_s() - before
    assert done.returncode in codes, done.stderr
    return Found(took, clock, int(done.stderr.split()[-1]) / 1024, done.stdout.splitlines()[0])


def told(what: str, found: Found, limit_s: float, limit_mb: float, said: str) -> bool:
    late = found.took_s > limit_s or found.memory > limit_mb
    figures = f"{found.took_s:6.1f} s of {limit_s:.0f} ({found.clock_s:.1f} by the clock), {found.memory:5.0f} MB of {limit_mb:.0f}"
    print(f"{what:22}{figures}   {said}{'   BEYOND' if late else ''}", flush=True)
    return late


def main() -> int:
    megabytes = int(sys.argv[1]) if len(sys.argv) > 1 else MEGABYTES
    znodes = int(sys.argv[2]) if len(sys.argv) > 2 else ZNODES
    late = False
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        zk.disk(folder / "kept", [zk.body(E1 + 1, zk.create("/kept"))], nodes=ROOT)
        in_a_process(lambda: losing(folder / "lost", megabytes))
        out = folder / "letters"
        found = measured("salvage", str(folder / "lost"), "--kept", str(folder / "kept"), "-o", str(out))
        said = f"{found.said.split()[0]} letters, a file of {out.stat().st_size / 1e6:.0f} MB"
        late |= told(
            f"{megabytes} MB of log", found, on_this_machine(START_S + SALVAGE_S_PER_MB * megabytes), SALVAGE_MB, said
        )
        for path in (out, *(folder / "lost/version-2").iterdir()):
            path.unlink()
        for n in (1, 2):
            in_a_process(lambda n=n: side(folder / f"side{n}", znodes, n))  # type: ignore[misc]
        found = measured(
            "salvage", "compare", str(folder / "side1"), str(folder / "side2"), "--max-entries", "1", codes=(4,)
        )
        late |= told(
            f"{znodes} znodes twice", found, on_this_machine(COMPARE_S), COMPARE_MB, found.said.rpartition(": ")[2]
        )
    return int(late)


if __name__ == "__main__":
    raise SystemExit(main())
