"""Whether a server that catches up makes progress."""

from tests.support.surveys import ZXID, healthy
from zkprov.checks.changes.start_progress import Backlog


def test_only_a_backlog_that_shrinks_is_progress():
    def behind(by):
        made = healthy(3).reading(1, zxid=ZXID + 500_000).reading(3, zxid=ZXID + 500_000)
        return made.reading(2, zxid=ZXID + 500_000 - by).survey

    backlog = Backlog()
    distances = (90_000, 60_000, 95_000, 70_000, 30_000)
    assert [backlog.see(behind(by)) for by in distances] == [False, True, False, False, True]
    assert (backlog.server, backlog.left, backlog.most) == ("zk2", 30_000, 95_000)
    assert not backlog.see(behind(200))
    assert backlog.server == ""
