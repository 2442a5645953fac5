"""What the benchmarks on busy ensembles share: their options, their lab, and the write pauses that its load saw."""

from __future__ import annotations

import argparse
import os
import signal
import tempfile
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import Any

import msgspec

from bench._clients import word
from tests.real.busy import PRODUCTION, busy_lab, fresh_record
from zkprov.lab import traffic
from zkprov.lab.busy.sizes import DEFAULT_ZNODE_BYTES, Data
from zkprov.lab.lab import Lab
from zkprov.lab.provision import DEFAULT_RELEASE
from zkprov.model.inventory.hosts import InventoryHost

SERVES_S = 600.0
STOP_S = 10.0
REST_S = 2.0
"""Between two measurements, the clients connect again and the servers finish their snapshots."""


def parser_of(name: str, description: str | None, sizes: Sequence[int]) -> argparse.ArgumentParser:
    parser = argparse.ArgumentParser(prog=f"python -m bench.{name}", description=description)
    parser.add_argument("--znodes", type=int, nargs="+", default=sizes, metavar="N", help=f"default: {sizes}")
    parser.add_argument("--znode-size", type=int, default=DEFAULT_ZNODE_BYTES, metavar="BYTES")
    parser.add_argument("--rounds", type=int, default=3)
    parser.add_argument("--rate", type=int, default=PRODUCTION.writes_per_s, metavar="WRITES_PER_S")
    parser.add_argument("--sessions", type=int, default=PRODUCTION.sessions)
    parser.add_argument("--release", default=DEFAULT_RELEASE)
    return parser


@contextmanager
def lab_for(options: argparse.Namespace, znodes: int, **choices: Any) -> Iterator[Lab]:
    """A busy lab of three servers, in a state folder of its own. `choices`: other fields of `LabSpec`."""
    signal.signal(signal.SIGTERM, signal.default_int_handler)
    data = Data(znodes, options.znode_size)
    load = msgspec.structs.replace(PRODUCTION, writes_per_s=options.rate, sessions=options.sessions)
    print(
        f"{znodes:,} znodes of {data.znode_bytes} bytes, {load.writes_per_s} writes a second, "
        f"{load.sessions} sessions, ZooKeeper {options.release}",
        flush=True,
    )
    with tempfile.TemporaryDirectory() as state:
        os.environ["XDG_STATE_HOME"] = state
        with busy_lab("bench", data, load, release=options.release, **choices) as lab:
            yield lab


def pauses_since(lab: Lab, moment: float) -> list[float]:
    """The write pauses that ended after `moment`, in seconds. One that still lasts is waited for."""
    record = fresh_record(traffic.load_of(lab), SERVES_S)
    return [pause.seconds for pause in record.pauses if pause.began + pause.seconds > moment]


def await_answer(host: InventoryHost, question: bytes, part: bytes) -> None:
    """Wait until the answer to a four letter word has `part`."""
    deadline = time.monotonic() + SERVES_S
    while part not in word(host.client_port, question).replace(b".0\n", b"\n"):
        if time.monotonic() > deadline:
            raise SystemExit(f"{host.name} does not answer {question!r} with {part!r} within {SERVES_S:.0f} s")
        time.sleep(0.01)


def await_serving(*hosts: InventoryHost) -> None:
    for host in hosts:
        await_answer(host, b"srvr", b"Mode: ")
