"""After a restart, the running server must show the values of its new files."""

from __future__ import annotations

import pytest

from tests.support.surveys import disk_of, healthy
from zkprov.checks.changes.effects import why_not_in_force, why_other_heap
from zkprov.model.host.capacity import HostCapacity
from zkprov.model.survey.facts import Conf


@pytest.mark.parametrize(("written", "fails"), [("4000", False), ("04000", False), ("-1", False), ("6000", True)])
def test_conf_shows_the_written_value(written: str, fails: bool) -> None:
    made = healthy(3)
    disk = disk_of(1, made.live, settings={"minSessionTimeout": written})
    made = made.having(1, disk=disk, conf=Conf({"minSessionTimeout": "4000"}, made.live))
    assert (why_not_in_force(made.survey.by_name("zk1")) is not None) is fails


@pytest.mark.parametrize(("running", "fails"), [("-Xmx2048m", False), ("-Xmx1g", True)])
def test_the_process_has_the_heap_of_the_unit(running: str, fails: bool) -> None:
    assert (why_other_heap("zk1", HostCapacity(running=(running,), in_unit=("-Xmx2g",))) is not None) is fails
