"""Sends requests to the API server, and opens websockets to it. Each has a time limit.

The client's generated methods are not used. They are slow to import, and they turn objects into classes. Its
`stream` and `portforward` have no time limit for the connection, and patch the shared client while they run.
"""

from __future__ import annotations

import json
import ssl
import threading
import time
from collections.abc import Callable, Sequence
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, NamedTuple, TypeVar
from urllib.parse import urlencode

from zkprov.kubernetes.connect.errors import ApiError, Failure, unreachable
from zkprov.kubernetes.connect.login import Headers, Login
from zkprov.kubernetes.connect.proxy import proxy_for, websocket_options
from zkprov.model.limits import KUBERNETES_ANSWER
from zkprov.model.survey.facts import FactOutcome
from zkprov.system.clock import sleep
from zkprov.system.waiting import Deadline

if TYPE_CHECKING:
    from websocket import WebSocket

T = TypeVar("T")
Query = Sequence[tuple[str, str]]

CHANNELS = "v4.channel.k8s.io"
"""The protocol of `exec` and `portforward`: the first byte of each message is the number of a channel."""
PIECE = 65536
KEPT_CONNECTIONS = 20
SHORTEST_PAUSE_S = 1.0


class ApiResponse(NamedTuple):
    status: int
    body: bytes
    pause_s: float = SHORTEST_PAUSE_S

    @property
    def is_success(self) -> bool:
        return HTTPStatus.OK <= self.status < HTTPStatus.MULTIPLE_CHOICES


class _Transport(NamedTuple):
    """What depends on the client certificate, which a new login may replace."""

    credentials: Any
    pool: Any
    tls: ssl.SSLContext
    websocket_options: dict[str, Any]


class Wire:
    """Thread-safe. Its methods raise `ApiError` if there is no answer."""

    def __init__(self, login: Login) -> None:
        self.login = login
        self.last_opened = (0.0, 0.0)
        """When the last websocket was opened, by the monotonic clock, and how long that took."""
        self._configuration = login.configuration
        self._transport: _Transport | None = None
        self._lock = threading.Lock()

    def close(self) -> None:
        """Close the idle connections. A later request opens new ones."""
        with self._lock:
            if self._transport is not None:
                self._transport.pool.clear()

    def request(self, path: str, query: Query, timeout_s: float, body: object = None) -> ApiResponse:
        """GET; PATCH if the `body` is a list, which is a JSON patch; POST for any other `body`."""
        # for an eviction, 429 is the answer of a disruption budget
        waits = not path.endswith("/eviction")
        return self._repeated(lambda left_s: self._request(path, query, left_s, body), timeout_s, waits=waits)

    def open_websocket(self, path: str, query: Query, timeout_s: float) -> WebSocket | ApiResponse:
        """The open websocket, which the caller closes; or the answer with which the API server has rejected it."""
        return self._repeated(lambda left_s: self._open_websocket(path, query, left_s), timeout_s, waits=True)

    def _repeated(self, send: Callable[[float], T], timeout_s: float, *, waits: bool) -> T:
        """Sends again after a new login (401), and after a pause (429). With both answers, the API server has done nothing."""
        credentials = self.login.credentials
        deadline = Deadline(timeout_s)
        answer = send(timeout_s)
        is_rejected = isinstance(answer, ApiResponse) and answer.status == HTTPStatus.UNAUTHORIZED
        if is_rejected and self.login.replace(credentials):
            answer = send(timeout_s)
        while waits and isinstance(answer, ApiResponse) and answer.status == HTTPStatus.TOO_MANY_REQUESTS:
            left_s = deadline.left_s - answer.pause_s
            if left_s < SHORTEST_PAUSE_S:
                break
            sleep(deadline.clock, answer.pause_s)
            answer = send(left_s)
        return answer

    def _request(self, path: str, query: Query, timeout_s: float, body: object) -> ApiResponse:
        import urllib3
        from urllib3._collections import HTTPHeaderDict  # public only since urllib3 2

        headers = HTTPHeaderDict({"Accept": "application/json, */*", "Content-Type": "application/json"})
        for name, value in self._login_headers():
            # the API server reads UTF-8, and Python sends Latin-1
            headers.add(name, value.encode().decode("latin-1"))
        method = "GET" if body is None else "POST"
        if isinstance(body, list):
            method = "PATCH"
            headers["Content-Type"] = "application/json-patch+json"
        # A kept connection may have been closed by now, so a GET is repeated once.
        retries = urllib3.Retry(total=1, connect=0, other=0, respect_retry_after_header=False)
        deadline = Deadline(timeout_s)
        try:
            response = self._present_transport().pool.urlopen(
                method,
                self._url(path, query),
                body=None if body is None else json.dumps(body),
                headers=headers,
                timeout=timeout_s / 2,
                retries=retries,
                redirect=False,
                preload_content=False,
            )
            return ApiResponse(response.status, _read_body(response, deadline), _pause_s(response.headers))
        except (urllib3.exceptions.HTTPError, OSError, ValueError) as error:
            raise unreachable(error, self.login.server) from None

    def _open_websocket(self, path: str, query: Query, timeout_s: float) -> WebSocket | ApiResponse:
        import websocket

        headers = [f"{name}: {value}" for name, value in self._login_headers()]
        transport = self._present_transport()
        tls = {"context": transport.tls, "server_hostname": self._configuration.tls_server_name}
        opened = websocket.WebSocket(sslopt=tls, skip_utf8_validation=True)
        began = time.monotonic()
        try:
            opened.connect(
                self._url(path, query).replace("http", "ws", 1),
                header=headers,
                subprotocols=[CHANNELS],
                timeout=timeout_s,
                redirect_limit=0,
                **transport.websocket_options,
            )
        except websocket.WebSocketBadStatusException as rejection:
            return ApiResponse(rejection.status_code, rejection.resp_body or b"", _pause_s(rejection.resp_headers))
        except (websocket.WebSocketException, OSError, ValueError) as error:
            raise unreachable(error, self.login.server) from None

        status = opened.getstatus()
        if status != HTTPStatus.SWITCHING_PROTOCOLS:
            opened.shutdown()
            return ApiResponse(status or 0, b"")
        now = time.monotonic()
        self.last_opened = (now, now - began)
        return opened

    def _login_headers(self) -> Headers:
        return [*self.login.headers().items(), *self.login.impersonation]

    def _url(self, path: str, query: Query) -> str:
        url = f"{self._configuration.host}{path}"
        return f"{url}?{urlencode(query)}" if query else url

    def _present_transport(self) -> _Transport:
        with self._lock:
            if self._transport is None or self._transport.credentials is not self.login.credentials:
                self._transport = _new_transport(self.login)
            return self._transport


def _new_transport(login: Login) -> _Transport:
    """The client's own pool is not used, because its rules for certificates and proxies are not those of kubectl."""
    import urllib3

    cluster = login.configuration
    credentials = login.credentials
    proxy = proxy_for(cluster.host, login.proxy_url)
    # urllib3 may change its context, and then check names itself, so websockets get another one
    tls = _tls_context(cluster, credentials)
    options: dict[str, Any] = {"ssl_context": tls, "cert_reqs": tls.verify_mode, "maxsize": KEPT_CONNECTIONS}
    if cluster.tls_server_name:
        options["server_hostname"] = cluster.tls_server_name
    if proxy is not None:
        options |= {"proxy_url": proxy.url, "proxy_headers": proxy.headers}
    pool = urllib3.ProxyManager(**options) if proxy else urllib3.PoolManager(**options)
    return _Transport(credentials, pool, _tls_context(cluster, credentials), websocket_options(proxy))


def _tls_context(configuration: Any, credentials: Any) -> ssl.SSLContext:
    """Like kubectl, it trusts a named CA that is no root, or lacks the extensions that Python demands from 3.13 on."""
    import urllib3

    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    # Debian's Python leaves that to the system's configuration
    tls.minimum_version = ssl.TLSVersion.TLSv1_2
    tls.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
    tls.hostname_checks_common_name = False
    if not configuration.verify_ssl:
        tls.check_hostname = False
        tls.verify_mode = ssl.CERT_NONE
        # the kubeconfig asks for it, and kubectl does not warn either
        urllib3.disable_warnings(urllib3.exceptions.InsecureRequestWarning)
    try:
        if configuration.ssl_ca_cert:
            tls.load_verify_locations(configuration.ssl_ca_cert)
        else:
            tls.load_default_certs()
        if credentials.cert_file:
            tls.load_cert_chain(credentials.cert_file, credentials.key_file, password="")
    except OSError:
        problem = "a certificate or the key of the kubeconfig cannot be used"
        raise ApiError(Failure.UNAUTHORIZED, problem, remedy="get the present kubeconfig of the cluster") from None
    return tls


def _pause_s(headers: Any) -> float:
    """For how long an overloaded API server wants to be left alone."""
    text = (headers or {}).get("retry-after", "")
    return max(SHORTEST_PAUSE_S, float(text)) if text.isdecimal() else SHORTEST_PAUSE_S


def _read_body(response: Any, deadline: Deadline) -> bytes:
    body = bytearray()
    try:
        for piece in response.stream(PIECE):
            body += piece
            if len(body) > KUBERNETES_ANSWER.most:
                problem = f"the API server's answer is larger than {KUBERNETES_ANSWER}"
                raise ApiError(Failure.OTHER, problem, outcome=FactOutcome.TOO_LARGE)
            if deadline.is_over:
                raise TimeoutError
    except BaseException:
        response.close()
        raise
    finally:
        response.release_conn()
    return bytes(body)
