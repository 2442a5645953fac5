"""An API server on the loopback address, with `exec` and `portforward` as the kubelet speaks them."""

from __future__ import annotations

import base64
import contextlib
import hashlib
import json
import ssl
import struct
import threading
from collections.abc import Callable, Iterator
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any
from urllib.parse import parse_qs, urlsplit

import pytest
import yaml

from zkprov.kubernetes.connect.statefulset import access_to
from zkprov.kubernetes.ensemble.pods import pods_of

Document = dict[str, Any]
NAMESPACE = "ns"
TOKEN = "planted-token-4711"
_WEBSOCKET_GUID = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"
_BINARY = 0x82
_CLOSE = 0x88


class Channels:
    """The server's end of a websocket."""

    def __init__(self, request: BaseHTTPRequestHandler, pod: str, query: dict[str, list[str]]) -> None:
        self.pod = pod
        self.query = query
        self._request = request

    def send(self, channel: int, data: bytes) -> None:
        self._send_frame(_BINARY, bytes([channel]) + data)

    def hang_up(self) -> None:
        self._send_frame(_CLOSE, struct.pack("!H", 1000))

    def end(self) -> None:
        """The regular end. Without it, the connection is cut when the handler returns."""
        self.hang_up()
        while self.receive():
            pass

    def exit_with(self, code: int) -> None:
        details = {"causes": [{"reason": "ExitCode", "message": str(code)}]}
        failure = {"status": "Failure", "reason": "NonZeroExitCode", "details": details}
        self.send(3, json.dumps(failure if code else {"status": "Success"}).encode())
        self.end()

    def fail_to_start(self, message: str) -> None:
        self.send(3, json.dumps({"status": "Failure", "reason": "InternalError", "message": message}).encode())
        self.end()

    def refuse_connection(self) -> None:
        self.send(
            1, b"error forwarding port 2181 to pod 1f, uid : dial tcp4 127.0.0.1:2181: connect: connection refused"
        )
        self.end()

    def receive(self) -> bytes:
        """The data of the next message; empty at the end."""
        read = self._request.rfile.read
        head = read(2)
        if len(head) < 2 or head[0] == _CLOSE:
            return b""
        size = head[1] & 0x7F
        if size > 125:
            size = int.from_bytes(read(2 if size == 126 else 8))
        mask = read(4)
        return bytes(byte ^ mask[place % 4] for place, byte in enumerate(read(size)))[1:]

    def _send_frame(self, kind: int, data: bytes) -> None:
        size = bytes([len(data)]) if len(data) < 126 else b"\x7f" + struct.pack("!Q", len(data))
        self._request.wfile.write(bytes([kind]) + size + data)


class FakeKubernetes:
    """`objects`: (plural, name) → object. `forbidden`: resources as a Role names them, such as `pods/exec`.

    `answers`: the end of a path → a status and a body, in place of the usual answer
    """

    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        self.objects: dict[tuple[str, str], Document] = {}
        self.forbidden: set[str] = set()
        self.answers: dict[str, tuple[int, object]] = {}
        self.token = TOKEN
        self.on_exec: Callable[[Channels], None] = lambda channels: channels.exit_with(0)
        self.on_forward: Callable[[Channels], None] = Channels.refuse_connection
        self.asked: list[str] = []
        self.posted: list[Document] = []
        self.last_headers: list[tuple[str, str]] = []
        self._server = _Server(("127.0.0.1", 0), _Request)
        self._server.cluster = self
        self.url = f"http://127.0.0.1:{self._server.server_port}"
        if tls is not None:
            self._server.socket = tls.wrap_socket(self._server.socket, server_side=True)
            self.url = self.url.replace("http", "https")
        threading.Thread(target=self._server.serve_forever, args=(0.01,), daemon=True).start()

    def stop(self) -> None:
        self._server.shutdown()
        self._server.server_close()

    def add(self, plural: str, document: Document) -> Document:
        self.objects[plural, document["metadata"]["name"]] = document
        return document


def kubeconfig(url: str, context: str = "fake", user: Document | None = None) -> Document:
    return {
        "current-context": context,
        "contexts": [{"name": context, "context": {"cluster": context, "user": context}}],
        "clusters": [{"name": context, "cluster": {"server": url}}],
        "users": [{"name": context, "user": user or {"token": TOKEN}}],
    }


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[FakeKubernetes]:
    """The cluster that `KUBECONFIG` names."""
    fake = FakeKubernetes()
    file = tmp_path / "kubeconfig"
    file.write_text(yaml.safe_dump(kubeconfig(fake.url)))
    monkeypatch.setenv("KUBECONFIG", str(file))
    monkeypatch.setenv("no_proxy", "*")
    monkeypatch.delenv("KUBERNETES_SERVICE_HOST", raising=False)
    yield fake
    fake.stop()
    forget_clusters()


def forget_clusters() -> None:
    """Makes the next command begin like a new process."""
    access_to.cache_clear()
    pods_of.cache_clear()


class _Server(ThreadingHTTPServer):
    request_queue_size = 200
    cluster: FakeKubernetes


class _Request(BaseHTTPRequestHandler):
    """HTTP/1.0 would do for objects, but a websocket needs 1.1."""

    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: _Server

    def log_message(self, *_: object) -> None:
        pass

    def handle(self) -> None:
        with contextlib.suppress(OSError):
            self.handle_one_request()

    def do_POST(self) -> None:
        self.server.cluster.posted.append(json.loads(self.rfile.read(int(self.headers["Content-Length"]))))
        self.do_GET()

    def do_GET(self) -> None:
        cluster = self.server.cluster
        url = urlsplit(self.path)
        query = parse_qs(url.query)
        wanted = url.path.partition(f"/namespaces/{NAMESPACE}/")[2] or url.path.rpartition("/")[2]
        plural, name, subresource, *_ = (*wanted.split("/"), "", "")
        resource = f"{plural}/{subresource}" if subresource else plural
        cluster.asked.append(wanted)
        cluster.last_headers = self.headers.items()

        if cluster.token and self.headers["Authorization"] != f"Bearer {cluster.token}":
            self._answer(401, {"kind": "Status", "message": "Unauthorized"})
        elif resource in cluster.forbidden:
            verb = "create" if self.command == "POST" else "get" if name else "list"
            message = f'{plural} is forbidden: User "u" cannot {verb} resource "{resource}" in API group ""'
            self._answer(403, {"kind": "Status", "message": message})
        elif wanted in cluster.answers:
            self._answer(*cluster.answers[wanted])
        elif not name:
            items = [item for (kind, _), item in list(cluster.objects.items()) if kind == plural]
            self._answer(200, {"kind": "List", "items": [item for item in items if _is_selected(item, query)]})
        elif (plural, name) not in cluster.objects:
            self._answer(404, {"kind": "Status", "message": f'{plural} "{name}" not found'})
        elif subresource in ("exec", "portforward"):
            self._open(Channels(self, name, query), subresource)
        else:
            self._answer(200, {"kind": "Object", **cluster.objects[plural, name]})

    def _answer(self, status: int, body: object) -> None:
        content = body if isinstance(body, bytes) else json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(content)))
        self.send_header("Connection", "close")
        if status == 429:
            self.send_header("Retry-After", "10")
        self.end_headers()
        self.wfile.write(content)

    def _open(self, channels: Channels, subresource: str) -> None:
        digest = hashlib.sha1((self.headers["Sec-WebSocket-Key"] + _WEBSOCKET_GUID).encode()).digest()
        self.send_response(101)
        self.send_header("Upgrade", "websocket")
        self.send_header("Connection", "Upgrade")
        self.send_header("Sec-WebSocket-Accept", base64.b64encode(digest).decode())
        self.send_header("Sec-WebSocket-Protocol", "v4.channel.k8s.io")
        self.end_headers()
        if subresource == "exec":
            self.server.cluster.on_exec(channels)
            return
        for channel in (0, 1):
            channels.send(channel, struct.pack("<H", int(channels.query["ports"][0])))
        self.server.cluster.on_forward(channels)


def _is_selected(item: Document, query: dict[str, list[str]]) -> bool:
    labels = {f"{key}={value}" for key, value in item["metadata"].get("labels", {}).items()}
    labels.add(f"metadata.name={item['metadata']['name']}")
    selectors = [*query.get("labelSelector", ()), *query.get("fieldSelector", ())]
    return all(wanted in labels for selector in selectors for wanted in selector.split(","))
