"""The connect string of servers that need not run yet."""

from __future__ import annotations

import msgspec
import pytest

from tests.support.surveys import host
from zkprov.checks.dependents.connect_string import connect_string_of
from zkprov.model.config.dynamic_config import parse_server_line
from zkprov.model.security.tls_mode import TlsMode

LINE = "10.0.0.1:2888:3888"
IPV6 = {"address": "2001:db8::1"}
CASES = {
    "wildcard": (f"{LINE};0.0.0.0:2181", {}, "10.0.0.1:2181"),
    "observer": (f"{LINE}:observer;2181", {}, "10.0.0.1:2181"),
    "own address for clients": (f"{LINE};10.9.0.1:2182", {}, "10.9.0.1:2182"),
    "adopted": (LINE, {"client_port": 2182}, "10.0.0.1:2182"),
    "adopted, with clientPortAddress": (LINE, {"client_host": "10.9.0.1"}, "10.9.0.1:2181"),
    "several addresses": (f"1.0.0.1:2888:3888|{LINE};2181", {}, "10.0.0.1:2181"),
    "IPv6": ("[2001:db8::1]:2888:3888;[::]:2181", IPV6, "[2001:db8::1]:2181"),
    "optional TLS": (f"{LINE};2181", {"posture": TlsMode.OPTIONAL}, "10.0.0.1:2181"),
    "TLS": (f"{LINE};127.0.0.1:2181", {"posture": TlsMode.TLS}, "10.0.0.1:2281"),
    "only TLS": (LINE, {"posture": TlsMode.TLS_ONLY, "secure_client_port": 2282}, "10.0.0.1:2282"),
    "TLS in a lab": (
        "127.0.0.1:2888:3888;127.0.0.1:2181",
        {"address": "127.0.0.1", "posture": TlsMode.TLS},
        "127.0.0.1:2281",
    ),
}


@pytest.mark.parametrize(("line", "variables", "string"), CASES.values(), ids=CASES)
def test_the_line_and_the_inventory_give_the_address(line: str, variables: dict[str, object], string: str) -> None:
    servers = [parse_server_line("1", line, "zoo.cfg")]
    assert connect_string_of(servers, [msgspec.structs.replace(host(1), **variables)]) == string
