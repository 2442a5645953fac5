"""`python -m bench [NAME…]`: the benches, each in a process of its own, one after the other, and a table of how they ended."""

from __future__ import annotations

import argparse
import pkgutil
import subprocess
import sys
import time

import bench


def names() -> list[str]:
    return [found.name for found in pkgutil.iter_modules(bench.__path__) if not found.name.startswith("_")]


def run(module: str) -> int:
    return subprocess.run([sys.executable, "-m", "bench._run", module], check=False).returncode


def verdict_of(code: int) -> str:
    return {0: "within its limits", 1: "BEYOND A LIMIT"}.get(code, f"CRASHED, exit code {code}")


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m bench", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=f"of {', '.join(names())}; by default all")
    asked = parser.parse_args().names or names()
    if unknown := set(asked) - set(names()):
        parser.error(f"there is no bench {', '.join(sorted(unknown))}; there are {', '.join(names())}")
    lines = []
    codes = []
    for name in asked:
        print(f"{name}\n{'-' * len(name)}", flush=True)
        began = time.monotonic()
        codes.append(run(f"bench.{name}"))
        lines.append(f"{name:14} {time.monotonic() - began:5.0f} s  {verdict_of(codes[-1])}")
        print(f"{lines[-1]}\n", flush=True)
    print("\n".join(lines))
    return int(any(codes))


if __name__ == "__main__":
    sys.exit(main())
