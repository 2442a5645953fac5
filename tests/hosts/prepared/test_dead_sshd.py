"""A member serves, but its sshd is dead. Unlike in `test_way_out.py`, zkprov reaches the servers without a tunnel."""

import pytest

from tests.hosts.operator import Operator
from tests.hosts.test_way_out import lose_ssh
from tests.real.driver import Load

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]


def test_another_member_starts_and_the_silent_one_is_replaced(prepared: Operator) -> None:
    zkprov = prepared.of(4)
    hosts = prepared.hosts()
    members = ["zk1", "zk2", "zk3"]
    with Load(hosts, per_s=10) as load:
        lose_ssh(prepared, hosts, members, new="zk4")
    zkprov("status").expect(0, "SAFE", "3 of 3")
    assert load.acknowledged and not any(load.missing(host) for host in hosts if host.name in members)
