"""How long a survey of very many servers takes, and how much memory: stubs in another process answer each word after one second.

`python -m bench.survey [COUNT …]`: by default 200 and 1000. Each figure comes from a fresh process. The limits are for
its processor time, for its memory, and for the time in which it only waits, counted in answers in a row.
`session` stubs open sessions and hold an ensemble's list too; `words` stubs answer four letter words and close on the rest.
"""

from __future__ import annotations

import argparse
import asyncio
import json
import math
import resource
import struct
import subprocess
import sys
import time

from bench._figures import on_this_machine

PROCESSOR_S_PER_SERVER = 0.01
MEMORY_MB = 200
ANSWERS_IN_A_ROW = {200: 3.0, 1000: 15.0}
"""Servers → the limit. The time of the stubs' own work counts as waiting too."""
DELAY_S = 1.0
SRVR = b"Zookeeper version: 3.9.5-1, built on x\nConnections: 1\nZxid: 0x100000002\nMode: follower\nNode count: 7\n"
CONFIG = b"server.1=127.0.0.1:1:2:participant;127.0.0.1:1\nversion=100000000"
MNTR = b"zk_version\t3.9.5\nzk_server_state\tfollower\n"
CONF = b"clientPort=1\nserverId=0\n"
ANSWERS = {b"srvr": SRVR, b"mntr": MNTR, b"conf": CONF, b"cons": b"\n"}


async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter, sessions: bool) -> None:
    """Serve one connection: a four-letter word, or a session. In a session, the answer to
    each request is delayed as well.
    """
    try:
        head = await reader.readexactly(4)
        await asyncio.sleep(DELAY_S)
        if head in ANSWERS:
            writer.write(ANSWERS[head])
        elif sessions:
            await reader.readexactly(struct.unpack("!i", head)[0])
            # close session ids would show one server under many names
            session = writer.get_extra_info("sockname")[1] << 24
            reply(writer, struct.pack("!iiqi16sb", 0, 10_000, session, 16, bytes(16), 0))
            while True:
                request = await reader.readexactly(struct.unpack("!i", await reader.readexactly(4))[0])
                xid, operation = struct.unpack_from("!ii", request)
                if operation == -11:
                    break
                body = struct.pack("!i", len(CONFIG)) + CONFIG + bytes(68) if operation == 4 else bytes(68)
                reply(writer, struct.pack("!iqi", xid, 1, 0) + body)
        await writer.drain()
    except (OSError, asyncio.IncompleteReadError):
        pass
    finally:
        writer.close()


def reply(writer: asyncio.StreamWriter, data: bytes) -> None:
    writer.write(struct.pack("!i", len(data)) + data)


async def stubs(count: int, sessions: bool) -> None:
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))  # the stubs must not run out of sockets
    servers = [
        await asyncio.start_server(lambda r, w: serve(r, w, sessions), "127.0.0.1", 0, backlog=64) for _ in range(count)
    ]
    print(json.dumps([s.sockets[0].getsockname()[1] for s in servers]), flush=True)
    await asyncio.get_running_loop().run_in_executor(None, sys.stdin.read)  # until the parent ends


def survey(ports: list[int], timeout_s: float) -> None:
    from zkprov.model.cluster.server import HostPort
    from zkprov.observe.survey import take_survey
    from zkprov.observe.target import Target

    targets = [Target(f"s{p}", HostPort("127.0.0.1", p)) for p in ports]
    began = time.perf_counter()
    before = time.process_time()
    seen = take_survey(targets, ensemble="bench", timeout_s=timeout_s, discover=False)
    took = time.perf_counter() - began
    processor = time.process_time() - before
    facts = [f for s in seen.servers for f in (s.srvr, s.mntr, s.conf, s.cons, s.config)]
    print(
        json.dumps(
            {
                "took": took,
                "processor": processor,
                "mb": resource.getrusage(resource.RUSAGE_SELF).ru_maxrss / 1024,
                "srvr": sum(s.srvr.value is not None for s in seen.servers),
                "session": sum(s.config.value is not None for s in seen.servers),
                "late": sum(f.outcome == "timeout" for f in facts),
                "facts": len(facts),
            }
        )
    )


def measure(count: int, kind: str, timeout_s: float) -> bool:
    command = [sys.executable, "-m", "bench.survey"]
    with subprocess.Popen(
        [*command, "--stubs", str(count), kind],
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        text=True,
    ) as server:
        assert server.stdin and server.stdout
        ports = server.stdout.readline()
        try:
            done = subprocess.run(
                [*command, "--survey", str(timeout_s)], input=ports, capture_output=True, text=True, check=True
            )
        finally:
            server.stdin.close()
            server.wait(10)
    got = json.loads(done.stdout)
    limit_s = on_this_machine(PROCESSOR_S_PER_SERVER * count)
    in_a_row = max(0.0, got["took"] - got["processor"]) / DELAY_S
    most_in_a_row = ANSWERS_IN_A_ROW.get(count, math.inf)
    within = got["processor"] <= limit_s and got["mb"] <= MEMORY_MB and in_a_row <= most_in_a_row
    good = bool(within and got["srvr"] == count)
    print(
        f"{count:5} {kind:8} {got['took']:5.2f} s: processor {got['processor']:.2f} (limit {limit_s:.1f}), "
        f"waiting {in_a_row:.1f} (limit {most_in_a_row:g}); {got['mb']:.0f} MB; srvr {got['srvr']}, "
        f"sessions {got['session']}, {got['late']} of {got['facts']} facts late  {'' if good else 'BEYOND A LIMIT'}"
    )
    return good


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("count", nargs="*", type=int, default=[200, 1000])
    parser.add_argument("--stubs", nargs=2)
    parser.add_argument("--survey", type=float)
    asked = parser.parse_args()
    if asked.stubs:
        asyncio.run(stubs(int(asked.stubs[0]), asked.stubs[1] == "session"))
        return 0
    if asked.survey:
        survey(json.loads(sys.stdin.readline()), asked.survey)
        return 0
    results = [measure(n, kind, 3.0 if n <= 200 else 15.0) for n in asked.count for kind in ("words", "session")]
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main())
