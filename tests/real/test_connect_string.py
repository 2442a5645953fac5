"""`connect-string` on real servers: while one is added, while one is removed, and after both."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest

from tests.real.driver import QUICK, Done, Zkprov, client, live_config, wait_for

pytestmark = pytest.mark.real


@contextmanager
def held(zkprov: Zkprov, folder: Path, hook: str, *change: str, code: int = 0) -> Iterator[list[Done]]:
    """The change, held at this hook for the time of the block. Then it ends with this exit code, and is in the list."""
    ended: list[Done] = []
    folder.mkdir()
    script = folder / hook
    reached = folder / "reached"
    go_on = folder / "go-on"
    script.write_text(f"#!/bin/sh\ntouch {reached}\nwhile [ -d {folder} ] && [ ! -e {go_on} ]; do sleep 0.1; done\n")
    script.chmod(0o755)
    running = zkprov.start(*change, *QUICK, "--playbooks", str(folder))
    try:
        wait_for(lambda: reached.exists() or running.process.poll() is not None, 120, hook)
        assert reached.exists(), running.wait()
        yield ended
    finally:
        go_on.touch()
        done = running.wait(120)
    ended.append(done.expect(code))


def test_the_connect_string_is_right_at_each_moment_of_a_change(make_lab, tmp_path: Path) -> None:
    lab = make_lab(3)
    zkprov = Zkprov(lab, tmp_path / "runs")

    def string(*ids: int) -> str:
        return ",".join(str(lab.host(i).client) for i in ids)

    kafka = ("connect-string", "--for", "kafka", "--chroot", "/kafka")
    assert zkprov(*kafka).expect(0, "the chroot /kafka does not exist").out == f"{string(1, 2, 3)}/kafka\n"
    with client(*lab.founders) as session:
        session.create("/kafka")
    assert not zkprov(*kafka).expect(0).err

    with held(zkprov, tmp_path / "adding", "after-promote", "add-node", "zk4"):
        assert "server.4" in live_config(*lab.founders), "it votes, but the step is not recorded as done"
        during = zkprov("connect-string").expect(0, "zk4 is not in the string", "has not confirmed it yet")
        assert during.out == f"{string(1, 2, 3)}\n"
    assert zkprov("connect-string").expect(0).out == f"{string(1, 2, 3, 4)}\n"

    with held(zkprov, tmp_path / "removing", "before-remove", "remove-node", "zk1", "--drain", "0"):
        assert "server.1" in live_config(*lab.founders)
        assert zkprov("connect-string").expect(0, "removes it").out == f"{string(2, 3, 4)}\n"
    assert zkprov("connect-string").expect(0).out == f"{string(2, 3, 4)}\n"
