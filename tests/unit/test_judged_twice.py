"""A survey that is judged a second time, with the members' trees, is not compared with itself."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import msgspec

from tests.unit.facts_made import ZXID, healthy
from zkprov.checks.verdict import Verdict
from zkprov.ensemble.clock import SYSTEM_CLOCK
from zkprov.ensemble.watch import Watcher
from zkprov.model.facts import Survey


def under_load() -> Survey:
    """Clients write. The followers were asked first, and the leader answered 0.05 s later, on a machine that is busy."""
    found = healthy(3).reading(1, zxid=ZXID - 2).survey
    servers = [
        msgspec.structs.replace(s, srvr=msgspec.structs.replace(s.srvr, at=0.05)) if s.name == "zk3" else s
        for s in found.servers
    ]
    return msgspec.structs.replace(found, servers=tuple(servers))


def test_a_follower_that_was_asked_before_the_leader_answered_is_in_sync() -> None:
    world: Any = SimpleNamespace(
        clock=SYSTEM_CLOCK, has_credentials=True, survey=lambda **_: under_load(), opens_session=lambda _: None
    )
    watcher = Watcher(world)
    first = watcher.once()
    again = watcher.judge(first.topology.survey)
    assert first.gate("synced").verdict is Verdict.PASS
    assert again.gate("synced").verdict is Verdict.PASS, again.gate("synced").summary
