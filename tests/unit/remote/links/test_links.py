"""zkprov's listener and its connections, on the loopback address."""

from __future__ import annotations

import contextlib
import os
import select
import socket
import struct
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from zkprov.remote.links.connect import connect, try_links
from zkprov.remote.links.listen import listen
from zkprov.remote.links.ports import listeners_beside
from zkprov.remote.links.quorum_tls import ALERT, provoke_alert, try_plain_text

HERE = "127.0.0.1"


def request(port, **more):
    usual = {"places": [[HERE, port]], "test": "ours", "reply": "zk2", "expected": 1, "seconds": 120, "pid": 0}
    return usual | {"planned_flags": []} | more


def attempt(port, test="ours", reply="zk2", host=HERE, flags=()):
    wanted = {"host": host, "port": port, "reply": reply, "protocol": ""}
    asked = {"attempts": [wanted], "test": test, "timeout_s": 60, "pid": 0, "planned_flags": flags}
    return try_links(asked)["outcomes"][0]


@pytest.fixture
def port():
    """Bound, so that no other test gets it. A socket that does not listen leaves it to one that does."""
    with socket.socket() as reserved:
        reserved.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        reserved.bind((HERE, 0))
        yield reserved.getsockname()[1]


@contextlib.contextmanager
def listening(port):
    ready = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        listener = pool.submit(listen, request(port), ready.set)
        assert ready.wait(60)
        yield listener


def test_the_listener_answers_every_zkprov_and_ends_with_its_own(port):
    with listening(port) as listener:
        assert attempt(port, test="another", reply="zk3") == "something else answers"
        assert port not in [row["port"] for row in listeners_beside(os.getpid(), None)]
        assert attempt(port) == "open"
        assert listener.result() == {"state": "listened", "detail": HERE}
    assert attempt(port) == "refused"


def test_the_listener_gives_way_to_a_follower_and_tells_it_nothing(port):
    with listening(port) as listener, socket.create_connection((HERE, port)) as follower:
        follower.sendall(b"\0\0\0\x0b")
        assert follower.recv(1) == b""
        assert listener.result()["state"] == "given up"


def test_the_listener_ends_by_itself(port):
    assert listen(request(port, seconds=0.01), lambda: None)["state"] == "listened"
    assert connect(HERE, port, 60) == "refused"


@pytest.mark.parametrize(
    ("host", "outcome"),
    [
        ("ZK2.example.invalid", "refused"),
        (HERE, "refused"),
        ("zk3.example.invalid", "the name does not resolve"),
        ("localhost", "the name does not resolve"),
    ],
)
def test_a_jvm_with_its_own_hosts_file_resolves_only_through_it(port, tmp_path, host, outcome):
    names = tmp_path / "names"
    names.write_text(f"::1 zk2.example.invalid\n{HERE}\tzk2 zk2.example.invalid # zk3.example.invalid\n\n")
    flags = [f"-Djdk.net.hosts.file={names}"]
    assert attempt(port, host=host, flags=flags) == outcome
    state = listen(request(port, places=[[host, port]], expected=0, planned_flags=flags), lambda: None)["state"]
    assert state == ("listened" if outcome == "refused" else "no such address")


def test_one_of_several_addresses_is_enough(port):
    elsewhere = ["192.0.2.1", port]
    assert listen(request(port, places=[elsewhere], expected=0), lambda: None)["state"] == "no such address"
    assert listen(request(port, places=[elsewhere, [HERE, port]], expected=0), lambda: None)["state"] == "listened"


def test_a_port_in_use_is_left_alone():
    with socket.create_server((HERE, 0)) as server:
        port = server.getsockname()[1]
        assert listen(request(port), lambda: pytest.fail("it listens"))["state"] == "in use"
        assert connect(HERE, port, 60) == "open"
        assert port in [row["port"] for row in listeners_beside(os.getpid(), None)]


class SlowCaller(socket.socket):
    """Continues after it has sent something only when `server` has read it, has answered, and has reset the connection."""

    server: socket.socket
    answer: bytes

    def sendall(self, data):
        super().sendall(data)
        self.server.recv(len(data))
        self.server.sendall(self.answer)
        self.server.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        self.server.close()
        ended = select.poll()
        ended.register(self, select.POLLHUP)
        ended.poll()


@pytest.mark.parametrize(
    ("talk", "answer", "outcome"),
    [(provoke_alert, ALERT, "open"), (provoke_alert, b"", "reset"), (try_plain_text, b"", "runs with TLS only")],
)
def test_a_server_that_resets_the_connection_was_reached(talk, answer, outcome):
    with socket.create_server((HERE, 0)) as port, SlowCaller() as caller:
        caller.connect(port.getsockname())
        caller.server = port.accept()[0]
        caller.answer = answer
        assert talk(caller) == outcome
