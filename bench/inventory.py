"""Measures how long it takes to read and check an inventory, and to survey its hosts,
with stubs that answer at once.

`python -m bench.inventory [COUNT]`: the reading, in a fresh process and without the cache, is compared with a bare
`ansible-inventory --list`, which it includes.
"""

from __future__ import annotations

import asyncio
import json
import os
import statistics
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

LIMIT = 2.0
ROUNDS = 3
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
    return int(read / bare > LIMIT)


if __name__ == "__main__":
    if sys.argv[1:2] == ["--look"]:
        look(sys.argv[2])
    else:
        sys.exit(main())
