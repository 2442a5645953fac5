"""A download is repeated if its failure may pass, and only an intact file gets its name."""

from __future__ import annotations

import asyncio
import hashlib
from pathlib import Path

import pytest
import requests

from tests.support.peers import Handler, Stubs, stubs  # noqa: F401
from tests.unit.project.test_oversized_answers import downloaded
from zkprov.lab import download
from zkprov.model.errors import NotHealthyError

JAR = b"a jar"
INTACT = b"200 OK\r\n\r\n" + JAR
DAMAGED = b"200 OK\r\n\r\na tar"
CUT = b"200 OK\r\nContent-Length: 5\r\n\r\na"
BUSY = b"503 Busy\r\n\r\n"


@pytest.fixture(autouse=True)
def quickly(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("no_proxy", "127.0.0.1")
    monkeypatch.setattr(download, "PAUSES_S", (0, 0))


def repository(*answers: bytes) -> Handler:
    """Gives one of `answers` to each request for the jar."""
    remaining = iter(answers)
    checksum = b"200 OK\r\n\r\n" + hashlib.sha1(JAR).hexdigest().encode()

    async def handler(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        head = await reader.readuntil(b"\r\n\r\n")
        writer.write(b"HTTP/1.0 " + (checksum if b".sha1 " in head else next(remaining)))
        await writer.drain()

    return handler


@pytest.mark.parametrize("failure", [DAMAGED, CUT, BUSY], ids=["damaged", "cut", "busy"])
def test_a_failure_that_may_pass_is_repeated(stubs: Stubs, tmp_path: Path, failure: bytes) -> None:  # noqa: F811
    assert downloaded(stubs.listen(repository(failure, failure, INTACT)), tmp_path).read_bytes() == JAR


def test_a_file_that_stays_damaged_is_not_kept(stubs: Stubs, tmp_path: Path) -> None:  # noqa: F811
    with pytest.raises(NotHealthyError, match="its SHA-1 is wrong"):
        downloaded(stubs.listen(repository(DAMAGED, DAMAGED, DAMAGED, INTACT)), tmp_path)
    assert list(tmp_path.iterdir()) == []


def test_a_refusal_is_not_repeated(stubs: Stubs, tmp_path: Path) -> None:  # noqa: F811
    with pytest.raises(requests.HTTPError, match="403"):
        downloaded(stubs.listen(repository(b"403 Forbidden\r\n\r\n", INTACT)), tmp_path)
