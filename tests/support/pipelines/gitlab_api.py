"""A stand-in for the notes and the generic packages of GitLab's API, on the loopback interface."""

from __future__ import annotations

import re
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http import HTTPStatus
from http.server import BaseHTTPRequestHandler, HTTPServer
from typing import Any
from urllib.parse import parse_qs

PROJECT_ID = "7"
JOB_TOKEN = "the-token-of-the-job"
COMMENT_TOKEN = "the-token-for-comments"
_NOTES = re.compile(rf"/api/v4/projects/{PROJECT_ID}/merge_requests/\d+/notes")
_PACKAGE_FILE = re.compile(rf"/api/v4/projects/{PROJECT_ID}/packages/generic/[\w.-]+/[\w.-]+/[\w.-]+")


class Api(HTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.url = f"http://127.0.0.1:{self.server_port}/api/v4"
        self.notes: list[str] = []
        self.packages: dict[str, bytes] = {}


class _Handler(BaseHTTPRequestHandler):
    server: Api

    def do_POST(self) -> None:
        form = parse_qs(self._read_body().decode())
        if self._permits(_NOTES, "PRIVATE-TOKEN", COMMENT_TOKEN):
            self.server.notes += form["body"]
            self._answer(HTTPStatus.CREATED)

    def do_PUT(self) -> None:
        content = self._read_body()
        if self._permits(_PACKAGE_FILE, "JOB-TOKEN", JOB_TOKEN):
            self.server.packages[self.path] = content
            self._answer(HTTPStatus.CREATED)

    def do_GET(self) -> None:
        if self._permits(_PACKAGE_FILE, "JOB-TOKEN", JOB_TOKEN):
            content = self.server.packages.get(self.path)
            self._answer(HTTPStatus.NOT_FOUND if content is None else HTTPStatus.OK, content or b"")

    def log_message(self, *_: Any) -> None:
        """The job's log has the answers."""

    def _read_body(self) -> bytes:
        return self.rfile.read(int(self.headers.get("Content-Length", 0)))

    def _permits(self, path: re.Pattern[str], header: str, token: str) -> bool:
        if path.fullmatch(self.path) and self.headers[header] == token:
            return True
        self._answer(HTTPStatus.FORBIDDEN)
        return False

    def _answer(self, status: HTTPStatus, body: bytes = b"") -> None:
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


@contextmanager
def serving_api() -> Iterator[Api]:
    with Api() as api:
        thread = threading.Thread(target=api.serve_forever, kwargs={"poll_interval": 0.1})
        thread.start()
        try:
            yield api
        finally:
            api.shutdown()
            thread.join()
