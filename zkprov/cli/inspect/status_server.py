"""`status --watch --listen`: serves the last update of the watch. A request never causes a survey."""

from __future__ import annotations

import contextlib
import errno
import time
from collections.abc import Iterator
from http import HTTPStatus
from urllib.parse import parse_qsl

import click
import msgspec

from zkprov.cli.common.output import warn
from zkprov.model.cluster.server import HostPort
from zkprov.model.errors import BadInput
from zkprov.reports.documents import as_json
from zkprov.reports.status.fleet import FleetDocument
from zkprov.reports.status.live_page import live_page, page_policy
from zkprov.reports.status.monitoring import metrics_of_watch
from zkprov.reports.status.watch_update import WatchUpdate
from zkprov.system.web_server import Response, WebServer

_METRICS_TYPE = "text/plain; version=0.0.4; charset=utf-8"
_REMEDIES = {
    errno.EADDRINUSE: "stop the program that uses this port, or name another port with --listen",
    errno.EACCES: "name a port above 1023 with --listen",
}


class StatusSite:
    """The watch calls `publish`, and the threads of the server call `respond`. Neither waits for the other."""

    def __init__(self, stale_after_s: float) -> None:
        """`stale_after_s`: the data is stale if no update follows the last one within this time."""
        self._stale_after_s = stale_after_s
        self._last: WatchUpdate | None = None
        self._published_s = time.monotonic()

    def publish(self, update: WatchUpdate) -> None:
        self._last = update
        self._published_s = time.monotonic()

    def respond(self, target: str) -> Response:
        """Each path answers with 503 while its data is stale."""
        path, _, query = target.partition("?")
        age_s = time.monotonic() - self._published_s
        last = self._last
        # a large fleet is surveyed in several waves
        waves_s = last.document.took_s if last and isinstance(last.document, FleetDocument) else 0
        is_stale = age_s > self._stale_after_s + waves_s
        status = HTTPStatus.SERVICE_UNAVAILABLE if is_stale else HTTPStatus.OK

        if path == "/":
            selected = dict(parse_qsl(query)).get("ensemble", "")
            page = live_page(last, selected, age_s, is_stale=is_stale)
            return Response(page.encode(), "text/html; charset=utf-8", status, page_policy())
        if path not in ("/metrics", "/status.json"):
            return Response(b"zkprov serves /, /metrics and /status.json\n", status=HTTPStatus.NOT_FOUND)
        if last is None:
            return Response(b"the first survey has not ended yet\n", status=HTTPStatus.SERVICE_UNAVAILABLE)
        if is_stale:
            last = last.as_stale()
        if path == "/metrics":
            return Response(metrics_of_watch(last), _METRICS_TYPE, status)
        document = {"stale": is_stale, "age_s": round(age_s, 1), **msgspec.structs.asdict(last.document)}
        return Response(f"{as_json(document)}\n".encode(), "application/json", status)


@contextlib.contextmanager
def serving(site: StatusSite, address: HostPort) -> Iterator[None]:
    """Serve the site until the end of `with`. Raises `BadInput` if this machine cannot listen on the address."""
    try:
        server = WebServer(address, site.respond, lambda error: warn(f"cannot answer a request: {error}"))
    except (OSError, UnicodeError) as error:
        remedy = "name an address of this machine with --listen, or only the port"
        if isinstance(error, OSError):
            remedy = _REMEDIES.get(error.errno or 0, remedy)
        reason = error.strerror if isinstance(error, OSError) else "not a host name"
        raise BadInput(f"cannot listen on {address}: {reason}", remedy=remedy) from None
    with server.in_background():
        click.echo(f"serving http://{address}/", err=True)
        yield
