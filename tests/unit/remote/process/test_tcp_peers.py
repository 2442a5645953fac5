"""The sockets of a process, as /proc shows them."""

from __future__ import annotations

import os
import socket

from zkprov.remote.process import tcp_peers


def test_only_connections_that_the_process_has_opened_count_as_connected(monkeypatch):
    monkeypatch.setattr(tcp_peers, "MOST_OPEN_FILES", 100_000)
    with socket.create_server(("127.0.0.1", 0)) as server, socket.create_connection(server.getsockname()) as client:
        port = server.getsockname()[1]
        client_port = client.getsockname()[1]
        with server.accept()[0]:
            sockets = tcp_peers.sockets_of(os.getpid())
    assert port in sockets["listening"]
    assert port in sockets["connected"]
    assert client_port not in sockets["connected"]


def test_the_sockets_of_a_server_with_many_clients_are_not_read(monkeypatch):
    monkeypatch.setattr(tcp_peers, "MOST_OPEN_FILES", 1)
    with socket.create_server(("127.0.0.1", 0)):
        assert tcp_peers.sockets_of(os.getpid()) is None
