"""Reads one HTTP response with h11, within limits on its size.

h11 parses the headers and finds the end of the body. It judges a head only once that is complete, and a server of
another protocol may never complete it. So the head is collected line by line, and a line that cannot be HTTP ends it.
"""

from __future__ import annotations

import re
from asyncio import StreamReader
from typing import NamedTuple

import h11

from zkprov.connect.dial import QuestionFailed
from zkprov.model.limits import MAX_ANSWER
from zkprov.model.survey.facts import FactOutcome
from zkprov.observe.four_letter_words import excerpt

MAX_HEAD = 64 * 1024
MAX_HEADERS = 100
Headers = dict[str, str]

_PIECE = 64 * 1024
_STATUS_LINE = re.compile(rb"HTTP/1\.[01] \d{3}( [^\r\n]*)?\r?\n")
_CONTENT_LENGTH = re.compile(r"^content-length:(.*)$", re.IGNORECASE | re.MULTILINE)


class HttpResponse(NamedTuple):
    """`headers` has the names in lower case. Of equal names, the first counts."""

    status: int
    headers: Headers
    body: bytes

    @property
    def keeps_connection(self) -> bool:
        """Whether the server has confirmed keep-alive. Otherwise it closes the connection of an HTTP/1.0 client."""
        return "content-length" in self.headers and self.headers.get("connection", "").lower() == "keep-alive"


async def read_response(reader: StreamReader) -> HttpResponse:
    """The response to a GET request. Raises `QuestionFailed`."""
    head = await _read_status_line(reader)
    head += await _read_header_lines(reader)

    parser = h11.Connection(h11.CLIENT)
    parser.send(h11.Request(method="GET", target="/", headers=[("Host", "")]))  # only tells h11 what to expect
    parser.receive_data(head)
    try:
        event = parser.next_event()
    except h11.RemoteProtocolError as error:
        raise _invalid_head(head, error) from None
    if not isinstance(event, h11.Response | h11.InformationalResponse):
        raise QuestionFailed(FactOutcome.TRUNCATED, "incomplete answer")

    headers = _headers_of(event)
    if isinstance(event, h11.InformationalResponse):
        return HttpResponse(event.status_code, headers, b"")
    body = await _read_body(reader, parser, headers.get("content-length"))
    return HttpResponse(event.status_code, headers, body)


async def _read_status_line(reader: StreamReader) -> bytes:
    line = await _read_line(reader)
    if _STATUS_LINE.fullmatch(line):
        return line
    if not line:
        raise QuestionFailed(FactOutcome.TRUNCATED, "closed the connection without an answer")
    begins_like_http = line.startswith(b"HTTP/1."[: len(line)])
    if begins_like_http and not line.endswith(b"\n"):
        raise QuestionFailed(FactOutcome.TRUNCATED, "incomplete answer")
    raise _not_http(line)


async def _read_header_lines(reader: StreamReader) -> bytes:
    """The headers, with the empty line that ends them."""
    lines = bytearray()
    while True:
        line = await _read_line(reader)
        lines += line
        if line in (b"\r\n", b"\n"):
            return bytes(lines)
        if not line.endswith(b"\n"):
            raise QuestionFailed(FactOutcome.TRUNCATED, "incomplete answer: ends within its headers")
        if len(lines) > MAX_HEAD:
            raise QuestionFailed(FactOutcome.TOO_LARGE, f"more than {MAX_HEAD} bytes of headers")
        if b":" not in line:
            raise _not_http(line)


async def _read_line(reader: StreamReader) -> bytes:
    """One line with its end, or the rest of the stream."""
    try:
        return await reader.readline()
    except ValueError:  # longer than the reader's buffer
        raise QuestionFailed(FactOutcome.JUNK, "a line of more than 64 KiB") from None


def _headers_of(event: h11.Response | h11.InformationalResponse) -> Headers:
    headers: Headers = {}
    for name, value in event.headers:
        if len(headers) >= MAX_HEADERS:
            raise QuestionFailed(FactOutcome.JUNK, "not HTTP: too many headers")
        headers.setdefault(name.decode("latin-1"), value.decode("latin-1"))
    return headers


async def _read_body(reader: StreamReader, parser: h11.Connection, content_length: str | None) -> bytes:
    announced = None if content_length is None else int(content_length)
    if announced is not None and announced > MAX_ANSWER:
        raise QuestionFailed(FactOutcome.TOO_LARGE, f"{announced} bytes announced")

    body = bytearray()
    received = 0
    while True:
        try:
            event = parser.next_event()
        except h11.RemoteProtocolError:
            extent = "" if announced is None else f": {len(body)} of {announced} bytes"
            raise QuestionFailed(FactOutcome.TRUNCATED, f"incomplete answer{extent}") from None

        if isinstance(event, h11.Data):
            body += event.data
        elif event is h11.NEED_DATA:
            piece = await reader.read(_PIECE)
            received += len(piece)
            if received > MAX_ANSWER:
                raise QuestionFailed(FactOutcome.TOO_LARGE, f"more than {MAX_ANSWER} bytes")
            parser.receive_data(piece)  # an empty piece tells h11 that the stream has ended
        else:
            return bytes(body)


def _not_http(line: bytes) -> QuestionFailed:
    return QuestionFailed(FactOutcome.JUNK, f"not HTTP: {excerpt(line.decode('latin-1'))}")


def _invalid_head(head: bytes, error: h11.RemoteProtocolError) -> QuestionFailed:
    """Why h11 has refused `head`. Its own message does not quote a bad Content-Length."""
    header = _CONTENT_LENGTH.search(head.decode("latin-1"))
    length = header[1].strip() if header else "0"
    if not re.fullmatch(r"[0-9]{1,18}", length):
        return QuestionFailed(FactOutcome.JUNK, f"Content-Length is not a number: {excerpt(length)}")
    return QuestionFailed(FactOutcome.JUNK, f"not HTTP: {excerpt(str(error))}")
