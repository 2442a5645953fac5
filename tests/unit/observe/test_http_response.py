"""A bad HTTP response has an outcome and a message."""

from __future__ import annotations

import asyncio

import pytest

from zkprov.connect.dial import QuestionFailed
from zkprov.model.limits import MAX_ANSWER
from zkprov.model.survey.facts import FactOutcome
from zkprov.observe.http_response import HttpResponse, read_response

OK = b"HTTP/1.1 200 OK\r\n"


def read(data: bytes, *, ends: bool = True) -> HttpResponse:
    async def feed_and_read() -> HttpResponse:
        reader = asyncio.StreamReader()
        reader.feed_data(data)
        if ends:
            reader.feed_eof()
        return await asyncio.wait_for(read_response(reader), 10)

    return asyncio.run(feed_and_read())


def distinct_headers(count: int) -> bytes:
    return b"".join(b"X%d: y\r\n" % number for number in range(count))


BAD_RESPONSES = [
    (b"", FactOutcome.TRUNCATED, "closed the connection without an answer"),
    (b"HTTP/1.1 20", FactOutcome.TRUNCATED, "incomplete answer"),
    (OK + b"Content-Le", FactOutcome.TRUNCATED, "incomplete answer"),
    (OK + b"Content-Length: 500\r\n\r\n{}", FactOutcome.TRUNCATED, "incomplete answer"),
    (OK + b"Content-Length: 4294967296\r\n\r\n", FactOutcome.TOO_LARGE, "4294967296 bytes announced"),
    (OK + b"Content-Length: -1\r\n\r\n{}", FactOutcome.JUNK, "not HTTP: 'bad Content-Length'"),
    (OK + b"no colon\r\n\r\n", FactOutcome.JUNK, """not HTTP: "illegal header line: bytearray(b'no colo\""""),
    (b"HTTP/1.1 100 Continue\r\n\r\n", FactOutcome.JUNK, "an interim answer to an HTTP/1.0 request"),
    (OK + b"X: " + b"y" * 70_000, FactOutcome.TOO_LARGE, "more than 65536 bytes of headers"),
    (OK + b"X: y\r\n" * 11_000, FactOutcome.TOO_LARGE, "more than 65536 bytes of headers"),
    (OK + b"\r\n" + bytes(MAX_ANSWER + 1), FactOutcome.TOO_LARGE, f"more than {MAX_ANSWER} bytes"),
]


@pytest.mark.parametrize(("data", "outcome", "detail"), BAD_RESPONSES, ids=[case[2] for case in BAD_RESPONSES])
def test_a_bad_response_is_explained(data: bytes, outcome: FactOutcome, detail: str) -> None:
    with pytest.raises(QuestionFailed) as caught:
        read(data)
    assert (caught.value.outcome, caught.value.detail) == (outcome, detail)


def test_another_protocol_is_recognized_while_its_connection_stays_open() -> None:
    with pytest.raises(QuestionFailed, match="not HTTP: an SSH server"):
        read(b"SSH-2.0-OpenSSH_9.6\r\n", ends=False)


def test_a_response_at_the_limits_is_read() -> None:
    response = read(OK + distinct_headers(100) + b"\r\n" + bytes(MAX_ANSWER))
    assert (response.status, len(response.headers), len(response.body)) == (200, 100, MAX_ANSWER)


def test_lines_may_end_without_a_carriage_return() -> None:
    assert read(b"HTTP/1.0 200\nContent-Length: 2\n\n{}", ends=False) == HttpResponse(
        200, {"content-length": "2"}, b"{}"
    )


def test_a_response_may_arrive_byte_by_byte(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("zkprov.observe.http_response._PIECE", 1)
    response = read(OK + b"X: first\r\nx: second\r\nContent-Length: 2\r\n\r\n{}", ends=False)
    assert response == HttpResponse(200, {"x": "first", "content-length": "2"}, b"{}")
