"""The sessions in the AdminServer's answer `connections`."""

import json

from zkprov.observe.admin_server import parse_connections


def test_a_connection_without_an_operation_hides_no_session():
    """ZooKeeper 3.9.7 reports null for such a connection."""
    used = {"remote_socket_address": "10.0.0.9:4000", "session_id": 1, "last_operation": "PING"}
    unused = {"remote_socket_address": "10.0.0.9:4001", "session_id": 2, "last_operation": None}
    answer = {"command": "connections", "error": None, "connections": [unused], "secure_connections": [used]}
    sessions = parse_connections(json.dumps(answer).encode())
    assert [(one.session, one.is_new, one.is_secure) for one in sessions] == [
        ("0x2", True, False),
        ("0x1", False, True),
    ]
