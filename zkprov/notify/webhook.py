"""Posts JSON to a webhook. Only a status of 2xx counts as delivered.

No redirect is followed. After 301, 302 or 303, the receiver would get an empty GET. After 307 or 308, the document would
go to an address that the operator did not name.
"""

from __future__ import annotations

import contextlib
import os
import re
import socket
import threading
from pathlib import Path
from typing import Any
from urllib.parse import unquote_to_bytes, urljoin, urlsplit

import msgspec
import requests
from requests.adapters import HTTPAdapter
from requests.auth import HTTPBasicAuth
from requests.utils import get_environ_proxies
from urllib3.exceptions import InvalidHeader
from urllib3.util import Retry

from zkprov import __version__
from zkprov.notify.authorities import MachineAdapter, named_bundle
from zkprov.notify.failure import NO_ANSWER, NO_CONNECTION, Failure, FailureKind, network_failure, status_failure
from zkprov.notify.receiver import shown_host, webhook_problem
from zkprov.system.waiting import Deadline, wait_until

HEADERS = {"Content-Type": "application/json", "User-Agent": f"zkprov/{__version__}"}
_HOST = re.compile(r"[\w.:\[\]-]{1,100}")


def post(address: str, body: bytes, stop: threading.Event, timeout_s: float) -> Failure | None:
    """Returns None if the webhook has accepted `body`. Returns after `timeout_s` or `stop` at the latest."""
    if remedy := webhook_problem(address):
        return Failure(f"its address is not valid: {remedy}")
    url, _ = _split_credentials(address)
    proxy = _proxy_for(url)
    failure = _post_in_time(address, body, proxy, stop, timeout_s)
    if failure is None or not proxy:
        return failure
    return msgspec.structs.replace(failure, cause=f"{failure.cause} (proxy {_shown_proxy(proxy)})")


def _proxy_for(url: str) -> str:
    """The proxy in `http_proxy` or `https_proxy`; empty if none applies. `all_proxy` is often a SOCKS proxy for other tools."""
    return str(get_environ_proxies(url).get(urlsplit(url).scheme, ""))


def _shown_proxy(proxy: str) -> str:
    """Its host and port. The scheme is optional, and the password may have any character."""
    without_credentials = proxy.rpartition("@")[2]
    without_scheme = without_credentials.rpartition("://")[2]
    host = without_scheme.partition("/")[0]
    return host if _HOST.fullmatch(host) else "with an invalid address"


def _post_in_time(address: str, body: bytes, proxy: str, stop: threading.Event, timeout_s: float) -> Failure | None:
    adapter = _AbortableAdapter()
    results: list[Failure | None] = []

    def work() -> None:
        results.append(_post(adapter, address, body, proxy, timeout_s))

    # in a thread, because the time limit of requests covers neither a name lookup nor an answer that comes byte by byte
    thread = threading.Thread(target=work, daemon=True, name="zkprov-webhook")
    thread.start()
    wait_until(lambda: not thread.is_alive(), Deadline(timeout_s), every_s=0.1, pause=thread.join, stop=stop)
    if results:
        return results[0]
    failure = NO_ANSWER if adapter.has_connected else NO_CONNECTION
    adapter.abort()
    return failure


def _post(adapter: HTTPAdapter, address: str, body: bytes, proxy: str, timeout_s: float) -> Failure | None:
    scheme = urlsplit(address).scheme
    bundle = named_bundle(os.environ)
    if scheme == "https" and bundle and not Path(bundle).exists():
        return Failure(f"the CA certificates are missing: {bundle}", FailureKind.UNREACHABLE)
    # without a session, which would take credentials from ~/.netrc, and read the whole body of a redirect
    try:
        url, credentials = _split_credentials(address)
        request = requests.Request("POST", url, HEADERS, data=body, auth=credentials).prepare()
        proxies = {scheme: proxy} if proxy else {}
        with adapter.send(request, stream=True, timeout=timeout_s, verify=bundle or True, proxies=proxies) as answer:
            return _judge(answer, url)
    except Exception as error:  # the traceback of a thread would print the address
        return network_failure(error)
    finally:
        adapter.close()


def _split_credentials(address: str) -> tuple[str, HTTPBasicAuth | None]:
    """The address without its user and password, and these as Basic authentication."""
    parts = urlsplit(address)
    url = parts._replace(netloc=parts.netloc.rpartition("@")[2]).geturl()
    if not parts.username and not parts.password:
        return url, None
    return url, HTTPBasicAuth(unquote_to_bytes(parts.username or ""), unquote_to_bytes(parts.password or ""))


def _judge(answer: requests.Response, url: str) -> Failure | None:
    """Decides by the status and the headers. The body is never read, because it may have no end."""
    if 200 <= answer.status_code < 300:
        return None
    if answer.is_redirect:
        target = _redirect_target(url, answer.headers["Location"])
        return Failure(f"HTTP {answer.status_code} redirects to {target}; name the final address")
    return msgspec.structs.replace(status_failure(answer.status_code), pause_s=_retry_after_s(answer))


def _retry_after_s(answer: requests.Response) -> float:
    """The pause that the header `Retry-After` asks for; 0 if it is missing or invalid."""
    try:
        return Retry().parse_retry_after(answer.headers["Retry-After"])
    except (KeyError, InvalidHeader, ValueError, OverflowError):
        return 0.0


def _redirect_target(url: str, location: str) -> str:
    """Where a redirect leads, without the path, the query and the credentials, which may be secret."""
    try:
        target = urljoin(url, location)
    except ValueError:
        return "an invalid address"
    if webhook_problem(target) or not _HOST.fullmatch(shown_host(target)):
        return "an invalid address"
    old = urlsplit(url)
    new = urlsplit(target)
    if (old.scheme, old.hostname, old.port) == (new.scheme, new.hostname, new.port):
        return "another path"
    port = f":{new.port}" if new.port else ""
    return f"{new.scheme}://{shown_host(target)}{port}/…"


class _AbortableAdapter(MachineAdapter):
    """Lets another thread end one request. Otherwise each attempt at a slow receiver would leave a thread and a socket."""

    has_connected = False
    """Tells a receiver that is slow from one that is unreachable."""
    _connection: Any = None
    _is_aborted = False

    def get_connection_with_tls_context(self, *args: Any, **kwargs: Any) -> Any:
        """The pool of requests, changed so that its connection is recorded for `abort`."""
        pool: Any = super().get_connection_with_tls_context(*args, **kwargs)
        adapter = self

        class RecordedConnection(pool.ConnectionCls):  # type: ignore[misc]
            def connect(self) -> None:
                adapter._connection = self
                super().connect()
                adapter.has_connected = True
                # `abort` could not end a connection that did not exist yet, and the notification will be sent again
                if adapter._is_aborted:
                    raise ConnectionAbortedError

        pool.ConnectionCls = RecordedConnection
        return pool

    def abort(self) -> None:
        self._is_aborted = True
        # there is no socket before the request is connected, and after it is closed
        with contextlib.suppress(OSError, AttributeError):
            self._connection.sock.shutdown(socket.SHUT_RDWR)
