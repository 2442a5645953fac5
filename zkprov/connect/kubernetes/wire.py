"""Sends requests to the API server, and opens websockets to it. Each has a time limit.

The client's generated methods are not used. They are slow to import, and they turn objects into classes. Its
`stream` and `portforward` have no time limit for the connection, and patch the shared client while they run.
"""

from __future__ import annotations

import json
import ssl
import threading
import time
from collections.abc import Sequence
from http import HTTPStatus
from typing import TYPE_CHECKING, Any, NamedTuple
from urllib.parse import unquote, urlencode, urlsplit

from zkprov.connect.kubernetes.errors import ApiError, Failure, unreachable
from zkprov.connect.kubernetes.login import Headers, Login
from zkprov.model.limits import KUBERNETES_ANSWER
from zkprov.model.survey.facts import FactOutcome
from zkprov.system.waiting import Deadline

if TYPE_CHECKING:
    from websocket import WebSocket

Query = Sequence[tuple[str, str]]

CHANNELS = "v4.channel.k8s.io"
"""The protocol of `exec` and `portforward`: the first byte of each message is the number of a channel."""
PIECE = 65536


class ApiResponse(NamedTuple):
    status: int
    body: bytes

    @property
    def is_success(self) -> bool:
        return HTTPStatus.OK <= self.status < HTTPStatus.MULTIPLE_CHOICES


class _Transport(NamedTuple):
    """What depends on the client certificate, which a credential plugin may replace."""

    certificate: str | None
    pool: Any
    tls: ssl.SSLContext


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
        # A kept connection may have been closed by now, so a GET is repeated once. A 429 is an answer, and is not.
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
            return ApiResponse(response.status, _read_body(response, deadline))
        except (urllib3.exceptions.HTTPError, OSError, ValueError) as error:
            raise unreachable(error, self.login.server) from None

    def open_websocket(self, path: str, query: Query, timeout_s: float) -> WebSocket | ApiResponse:
        """The open websocket, which the caller closes; or the answer with which the API server has rejected it."""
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
                **_proxy_options(transport.pool),
            )
        except websocket.WebSocketBadStatusException as rejection:
            return ApiResponse(rejection.status_code, rejection.resp_body or b"")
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
            if self._transport is None or self._transport.certificate != self._configuration.cert_file:
                self._transport = _new_transport(self._configuration)
            return self._transport


def _new_transport(configuration: Any) -> _Transport:
    import urllib3
    from kubernetes.client.rest import RESTClientObject

    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    # Debian's Python leaves that to the system's configuration
    tls.minimum_version = ssl.TLSVersion.TLSv1_2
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
        if configuration.cert_file:
            tls.load_cert_chain(configuration.cert_file, configuration.key_file, password="")
    except OSError:
        problem = "a certificate or the key of the kubeconfig cannot be used"
        raise ApiError(Failure.UNAUTHORIZED, problem, remedy="get the present kubeconfig of the cluster") from None

    if (configuration.proxy or "").startswith("socks"):
        problem = "zkprov cannot reach the API server through a SOCKS proxy"
        raise ApiError(Failure.UNREACHABLE, problem, remedy="use an HTTP proxy, or run zkprov in a Job")
    return _Transport(configuration.cert_file, RESTClientObject(configuration).pool_manager, tls)


def _proxy_options(pool: Any) -> dict[str, Any]:
    """The options with which a websocket takes the same way as the requests of `pool`."""
    if pool.proxy is None:
        return {"http_no_proxy": ["*"]}
    proxy = urlsplit(pool.proxy.url)
    credentials = (unquote(proxy.username), unquote(proxy.password or "")) if proxy.username else None
    return {"http_proxy_host": proxy.hostname, "http_proxy_port": proxy.port, "http_proxy_auth": credentials}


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
