"""Which member a host of the inventory is, although the configuration has another name for it."""

from __future__ import annotations

import msgspec

from tests.support.surveys import healthy, host
from zkprov.checks.verdict import Purpose
from zkprov.operations.configure.plan import configure_plan


def test_a_member_is_found_by_what_its_server_answers() -> None:
    health = healthy(3).spare("zk4").health(Purpose.LOOK)
    hosts = [msgspec.structs.replace(host(n), address=f"zk{n}.example.org") for n in (1, 2, 3, 4)]
    found = [health.topology.member_on(one) for one in hosts]
    assert [m.id if m else None for m in found] == [1, 2, 3, None]
    assert configure_plan(health, [], hosts=hosts).beside == ()
    assert configure_plan(health, [], hosts=hosts[:2]).beside == (3,)


def test_a_member_that_is_down_is_found_by_its_address() -> None:
    health = healthy(3).down(2, disk=True).health(Purpose.LOOK)
    assert (found := health.topology.member_on(host(2))) is not None and found.id == 2
