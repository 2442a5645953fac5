"""A web server on loopback that gives prepared answers, also broken ones."""

from __future__ import annotations

import contextlib
import socket
import struct
import threading
from collections.abc import Iterator
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import NamedTuple


class Answer(NamedTuple):
    """`missing`: bytes that are announced, but not sent. `resets`: whether the connection ends with a reset."""

    body: bytes = b""
    status: int = 200
    retry_after: str = ""
    missing: int = 0
    resets: bool = False


@contextlib.contextmanager
def answering(*answers: Answer) -> Iterator[int]:
    """Yields the port. The last answer is repeated."""
    remaining = iter(answers)

    class Handler(BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            answer = next(remaining, answers[-1])
            self.send_response_only(answer.status)
            self.send_header("Content-Length", str(len(answer.body) + answer.missing))
            if answer.retry_after:
                self.send_header("Retry-After", answer.retry_after)
            self.end_headers()
            self.wfile.write(answer.body)
            if answer.resets:
                self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                self.connection.close()

    with HTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield server.server_port
        finally:
            server.shutdown()
