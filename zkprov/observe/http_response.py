"""Reads one HTTP response with h11, within limits on its size."""

from __future__ import annotations

from asyncio import StreamReader
from http import HTTPStatus
from typing import NamedTuple

import h11

from zkprov.connect.dial import QuestionFailed
from zkprov.model.limits import MAX_ANSWER
from zkprov.model.survey.facts import FactOutcome
from zkprov.observe.four_letter_words import excerpt

MAX_HEAD = 64 * 1024
Headers = dict[str, str]

_PIECE = 64 * 1024
_BEGINNING = b"HTTP/1."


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
    parser = h11.Connection(h11.CLIENT, max_incomplete_event_size=MAX_HEAD)
    parser.send(h11.Request(method="GET", target="/", headers=[("Host", "")]))  # only tells h11 what to expect
    parser.receive_data(await _read_beginning(reader))

    head = await _next_event(reader, parser)
    if not isinstance(head, h11.Response):
        raise QuestionFailed(FactOutcome.JUNK, "an interim answer to an HTTP/1.0 request")
    headers = {name.decode("latin-1"): value.decode("latin-1") for name, value in reversed(head.headers)}
    if (announced := int(headers.get("content-length", 0))) > MAX_ANSWER:
        raise QuestionFailed(FactOutcome.TOO_LARGE, f"{announced} bytes announced")

    body = bytearray()
    while isinstance(piece := await _next_event(reader, parser), h11.Data):
        body += piece.data
        if len(body) > MAX_ANSWER:
            raise QuestionFailed(FactOutcome.TOO_LARGE, f"more than {MAX_ANSWER} bytes")
    return HttpResponse(head.status_code, headers, bytes(body))


async def _read_beginning(reader: StreamReader) -> bytes:
    """The first bytes. h11 judges only a complete head, which a server of another protocol may never send."""
    first = await reader.read(_PIECE)
    if not first:
        raise QuestionFailed(FactOutcome.TRUNCATED, "closed the connection without an answer")
    if not first.startswith(_BEGINNING[: len(first)]):
        raise QuestionFailed(FactOutcome.JUNK, f"not HTTP: {excerpt(first.decode('latin-1'))}")
    return first


async def _next_event(reader: StreamReader, parser: h11.Connection) -> object:
    try:
        while (event := parser.next_event()) is h11.NEED_DATA:
            parser.receive_data(await reader.read(_PIECE))  # an empty piece tells h11 that the stream has ended
    except h11.RemoteProtocolError as error:
        _, has_ended = parser.trailing_data
        if has_ended:
            raise QuestionFailed(FactOutcome.TRUNCATED, "incomplete answer") from None
        if error.error_status_hint == HTTPStatus.REQUEST_HEADER_FIELDS_TOO_LARGE:
            raise QuestionFailed(FactOutcome.TOO_LARGE, f"more than {MAX_HEAD} bytes of headers") from None
        raise QuestionFailed(FactOutcome.JUNK, f"not HTTP: {excerpt(str(error))}") from None
    return event
