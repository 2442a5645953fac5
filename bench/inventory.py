"""Measures how long it takes to read and check an inventory, and to survey its hosts,
with stubs that answer at once.

`python -m bench.inventory [COUNT]`: the reading, in a fresh process and without the cache, is compared with a bare
`ansible-inventory --list`, which it includes.

It then reads three hosts among 5,000 others with large variables, and compares the processor time with that of
`ansible-inventory --list --limit`: with the group, without it, and until the error where two groups are likely.
"""

from __future__ import annotations

import asyncio
import json
import os
import resource
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

LIMIT = 2.0
SHARED_LIMIT = 1.5
OTHER_HOSTS = 5000
ROUNDS = 3
READ = """
import sys
from zkprov.inventory.read import read_inventory
from zkprov.model.errors import BadInput
try:
    print(len(read_inventory(*sys.argv[1:]).hosts))
except BadInput as error:
    print(error.remedy)
"""
SRVR = b"Zookeeper version: 3.9.5-1, built on x\nConnections: 1\nZxid: 0x100000002\nMode: follower\nNode count: 7\n"


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    if await reader.read(4) == b"srvr":
        writer.write(SRVR)
    writer.close()


def stubs(count: int) -> list[int]:
    loop = asyncio.new_event_loop()
    threading.Thread(target=loop.run_forever, daemon=True).start()

    async def listen() -> int:
        server = await asyncio.start_server(serve, "127.0.0.1", 0)
        return int(server.sockets[0].getsockname()[1])

    return [asyncio.run_coroutine_threadsafe(listen(), loop).result() for _ in range(count)]


def text(ports: list[int], folder: Path) -> str:
    """An INI file, as many operators have it. All hosts are this machine, so the figure includes no SSH."""
    lines = ["[zk]"]
    for number, port in enumerate(ports, 1):
        own = f"{folder}/{number}"
        lines.append(
            f"zk{number} zkprov_address=127.0.0.1 zkprov_client_port={port} zkprov_quorum_port={2 * number + 20000} "
            f"zkprov_election_port={2 * number + 20001} zkprov_admin_port=0 zkprov_config_dir={own}/conf zkprov_data_dir={own}/data"
        )
    return "\n".join([*lines, "[zk:vars]", "ansible_connection=local", 'zkprov_release="3.9.5"', ""])


def look(path: str) -> None:
    began = time.perf_counter()
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.inventory.read import read_inventory

    inventory = read_inventory(path, "zk")
    read = time.perf_counter() - began
    with Ensemble(inventory) as ensemble:
        survey = ensemble.survey()
    whole = time.perf_counter() - began
    print(json.dumps([len(inventory.hosts), read, sum(s.srvr.value is not None for s in survey.servers), whole]))


def by_ansible(path: Path) -> float:
    command = [str(Path(sys.executable).with_name("ansible-inventory")), "-i", str(path), "--list"]
    environment = {**os.environ, "LC_ALL": "C.UTF-8"}
    began = time.perf_counter()
    subprocess.run(command, env=environment, stdin=subprocess.DEVNULL, capture_output=True, check=True)
    return time.perf_counter() - began


def by_zkprov(path: Path, count: int) -> tuple[float, float]:
    """Seconds until the inventory is read, and until its hosts are surveyed."""
    command = [sys.executable, "-m", "bench.inventory", "--look", str(path)]
    with tempfile.TemporaryDirectory() as cache:
        done = subprocess.run(command, env={**os.environ, "XDG_CACHE_HOME": cache}, stdout=subprocess.PIPE, check=True)
    hosts, read, answered, whole = json.loads(done.stdout)
    if hosts != count or answered != count:
        raise SystemExit(f"of {count} hosts, {hosts} were read and {answered} have answered")
    return read, whole


def write_shared(folder: Path, groups: list[str]) -> Path:
    """The inventory of a whole company, with an ensemble of three in each of these groups."""
    lines = []
    for group in groups:
        lines += [f"[{group}]", *(f"{group}{number} zookeeper_id={number}" for number in (1, 2, 3))]
    keys = "".join(f"  - ssh-rsa {'A' * 740} key{number}\n" for number in range(20))
    variables = "".join(f"variable_{number}: value {number}\n" for number in range(120))
    (folder / "group_vars").mkdir(parents=True)
    (folder / "group_vars/all.yml").write_text(f"zkprov_release: 3.9.5\nadmin_keys:\n{keys}{variables}")
    for team in range(50):
        lines.append(f"[team{team}]")
        lines += [f"web{team}-{number} ansible_host=10.1.{team}.{number}" for number in range(OTHER_HOSTS // 50)]
        (folder / f"group_vars/team{team}.yml").write_text(f"team_keys:\n{keys}{variables}")
    (folder / "hosts.ini").write_text("\n".join(lines))
    return folder / "hosts.ini"


def processor_s(command: list[str], expected: str) -> float:
    """Of a command and its children, with an empty cache. `expected`: a part of its output."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    with tempfile.TemporaryDirectory() as cache:
        environment = {**os.environ, "XDG_CACHE_HOME": cache, "LC_ALL": "C.UTF-8"}
        done = subprocess.run(command, env=environment, input="", capture_output=True, text=True, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    if expected not in done.stdout:
        raise SystemExit(f"expected {expected!r}, but got: {done.stdout[:300]}")
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def shared_ratio() -> float:
    """Prints the processor times for a shared inventory. Returns the worst ratio."""
    program = str(Path(sys.executable).with_name("ansible-inventory"))
    with tempfile.TemporaryDirectory() as folder:
        one = str(write_shared(Path(folder) / "one", ["zk"]))
        two = str(write_shared(Path(folder) / "two", ["zk_a", "zk_b"]))
        commands = {
            "ansible-inventory --limit": ([program, "-i", one, "--list", "--limit", "zk"], "zk3"),
            "read with -E": ([sys.executable, "-c", READ, one, "zk"], "3\n"),
            "read without -E": ([sys.executable, "-c", READ, one], "3\n"),
            "the error for a missing -E": ([sys.executable, "-c", READ, two], "-E zk_b"),
        }
        rounds = [[processor_s(*command) for command in commands.values()] for _ in range(ROUNDS)]
    times = [statistics.median(column) for column in zip(*rounds, strict=True)]
    print(f"processor time with {OTHER_HOSTS} other hosts (limit {SHARED_LIMIT:g}):")
    for name, seconds in zip(commands, times, strict=True):
        print(f"  {name + ':':28} {seconds:.2f} s; ratio {seconds / times[0]:.2f}")
    return max(times) / times[0]


def main() -> int:
    count = int(sys.argv[1]) if len(sys.argv) > 1 else 50
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder) / "hosts.ini"
        path.write_text(text(stubs(count), Path(folder)))
        rounds = [(by_ansible(path), *by_zkprov(path, count)) for _ in range(ROUNDS)]
    bare, read, whole = map(statistics.median, zip(*rounds, strict=True))
    print(f"ansible-inventory:        {bare:.2f} s")
    print(f"{count} hosts read, checked:   {read:.2f} s; ratio {read / bare:.2f}   (limit {LIMIT:g})")
    print(f"read, and each surveyed:  {whole:.2f} s")
    return int(shared_ratio() > SHARED_LIMIT or read / bare > LIMIT)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--look"]:
        look(sys.argv[2])
    else:
        sys.exit(main())
