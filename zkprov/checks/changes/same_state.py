"""Checks whether two surveys show the same state.

What the rules allowed after the first is then allowed after the second.
"""

from __future__ import annotations

from zkprov.checks.changes.stop_or_remove import voters_in_sync
from zkprov.checks.gates.leaders import our_leaders
from zkprov.checks.health import Health


def what_changed(before: Health, now: Health) -> str:
    """The first difference, in words; empty if there is none.

    The rules of a step depend on the configuration, the leader and the voters in sync. An election
    changes the epoch, so it shows even if it was over before the second survey.
    """
    live_before = before.topology.live
    live = now.topology.live
    if live_before is None or live is None or not live.same_config(live_before):
        return f"the members are {live}, and were {live_before}"
    if _leaders_and_epochs(now) != _leaders_and_epochs(before):
        return f"the leader is {_leaders_text(now)}, and was {_leaders_text(before)}"
    lost = sorted(voters_in_sync(before) - voters_in_sync(now))
    return f"no longer in sync: {now.topology.names_of(lost)}" if lost else ""


def _leaders_and_epochs(health: Health) -> list[tuple[str, int | None]]:
    return [(leader.name, leader.epoch) for leader in our_leaders(health.leaders)]


def _leaders_text(health: Health) -> str:
    return ", ".join(f"{name} in epoch {epoch}" for name, epoch in _leaders_and_epochs(health)) or "unknown"
