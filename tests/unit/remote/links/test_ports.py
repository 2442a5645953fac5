"""The listening sockets of a server's host."""

import os

from zkprov.remote.links import ports


def test_the_last_of_many_listeners_is_reported(monkeypatch):
    rows = [f"0: 00000000:{port:04X} 00000000:0000 0A 0:0 0:0 0 0 0 {port}".split() for port in range(1, 6001)]
    monkeypatch.setattr(ports, "lasting_rows", lambda _pid: rows)
    assert ports.listeners_beside(os.getpid(), None)[-1]["port"] == 6000
