"""The ensemble's time, as a survey reads it from znodes."""

from __future__ import annotations

from kazoo.protocol.states import ZnodeStat

from zkprov.observe.znodes import EnsembleClock

TOMORROW_MS = 86_400_000


def test_the_ensembles_time_is_that_of_its_last_write() -> None:
    """An entry that a leader with a fast clock wrote does not make younger voters a day old."""
    clock = EnsembleClock()
    empty = ZnodeStat(*[0] * len(ZnodeStat._fields))
    for mzxid, mtime in ((5, 1_000), (7, TOMORROW_MS), (9, 2_000), (8, TOMORROW_MS)):
        clock.saw((b"", empty._replace(mzxid=mzxid, mtime=mtime, ctime=TOMORROW_MS)))
    assert clock.now_ms == 2_000
