"""Which client ports a new line or new settings close."""

import pytest

from zkprov.model.cluster.closed_ports import ClosedPort, closed_ports
from zkprov.model.cluster.server import ClientAddress, HostPort, Server, ServerAddress


def line(port: int | None = None, host: str | None = None, address: str = "zk1") -> Server:
    return Server(1, (ServerAddress(address, 2888, 3888),), client=ClientAddress(port, host) if port else None)


def plain(host: str, port: int) -> list[ClosedPort]:
    return [ClosedPort(is_secure=False, instead=HostPort(host, port))]


@pytest.mark.parametrize(
    ("old", "new", "closed"),
    [
        (line(2181), line(2182), plain("zk1", 2182)),
        (line(2181, "10.0.0.1"), line(2181, "10.0.0.2"), plain("10.0.0.2", 2181)),
        (line(2181), line(2181, "127.0.0.1"), plain("127.0.0.1", 2181)),
        (line(2181), line(2181, "0.0.0.0", address="zk1.example"), []),
        (line(2181, "10.0.0.1"), line(2181), []),
        (line(2181, "::1"), line(2181, "0:0:0:0:0:0:0:1"), []),
        (line(), line(2181), []),
    ],
)
def test_a_new_line(old, new, closed):
    assert list(closed_ports(old, {}, new, {})) == closed


@pytest.mark.parametrize(
    ("new", "closed"),
    [
        ({}, []),
        ({"clientPortAddress": "10.0.0.1"}, plain("10.0.0.1", 2181)),
        ({"secureClientPort": "2282"}, [ClosedPort(is_secure=True, instead=HostPort("zk1", 2282))]),
        ({"secureClientPort": ""}, [ClosedPort(is_secure=True, instead=None)]),
    ],
)
def test_new_settings(new, closed):
    old = {"clientPort": "2181", "secureClientPort": "2281"}
    assert list(closed_ports(line(), old, line(), old | new)) == closed
