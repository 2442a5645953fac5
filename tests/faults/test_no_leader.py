"""A firewall strikes when zkprov hands over leadership, after its last check. zkprov brings writes back, or says why it cannot."""

from __future__ import annotations

import subprocess
import sys
from pathlib import Path

import msgspec
import pytest

from tests.faults.firewalled_lab import NO_NAMESPACE, Played

pytestmark = [pytest.mark.real, pytest.mark.usefixtures("software")]

ROOT = Path(__file__).parents[2]
HANDOVER = ("healthy 3", "restart --only zk3", "at event act: close quorum port zk1, zk2")
OPEN = "open quorum port zk1, zk2"


def play(folder: Path, verdict: str, *lines: str) -> Played:
    command = (sys.executable, "-m", "tests.faults.firewalled_lab", str(folder), verdict, "|".join(lines))
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=False)
    if done.returncode == NO_NAMESPACE:
        pytest.skip(f"no network namespace: {done.stdout}")
    assert done.returncode == 0, done.stderr
    played = msgspec.json.decode(done.stdout, type=Played)
    assert played.lost == 0
    return played


def test_a_successor_whose_follower_has_given_up_is_restarted(tmp_path: Path) -> None:
    """A busy successor opens its port too late. It then waits for `initLimit`, although the port works."""
    played = play(tmp_path, "reject", *HANDOVER, f"at event mend: {OPEN}")
    assert played.lines == ["failed at step 1: one leader; undone; members {1,2,3}"], played.texts
    assert "leads now" in played.texts[0]


def test_the_closed_ports_are_named_if_no_voter_can_lead(tmp_path: Path) -> None:
    played = play(tmp_path, "drop", *HANDOVER, OPEN, "resume")
    stopped = "stopped at step 1: one leader; not undone; members {1,2} +3o"
    assert played.lines == [stopped, "done; members {1,2,3}"], played.texts
    assert "gets no answer from 127.0.0.1:" in played.texts[0]
    assert "zkprov cannot bring writes back" in played.texts[0]
