"""Repeated surveys read the next start of a host only when it may have changed."""

from __future__ import annotations

from zkprov.ensemble.parts.recent_starts import MAX_AGE_S, RecentStarts
from zkprov.model.host.disk_facts import Disk, ProcessFacts
from zkprov.model.host.start_facts import StartFacts
from zkprov.model.survey.facts import Fact, FactOutcome


def test_a_host_is_read_again_after_a_while_and_after_a_restart() -> None:
    now = 0.0
    read_at = []

    def read(_name: str) -> Fact[StartFacts]:
        read_at.append(now)
        return Fact("next start", FactOutcome.OK, StartFacts())

    starts = RecentStarts(read, lambda: now)
    for at, process in ((0.0, "7@1"), (1.0, "7@1"), (2.0, "8@2"), (3.0, "8@2"), (3.0 + MAX_AGE_S, "8@2")):
        now = at
        starts.of("zk1", Disk(1, {}, process=ProcessFacts(process)))
    assert read_at == [0.0, 2.0, 3.0 + MAX_AGE_S]
