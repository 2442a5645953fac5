"""Checks whether two surveys show the same state.

What the rules allowed after the first is then allowed after the second.
"""

from __future__ import annotations

from zkprov.checks.changes.stop_or_remove import voters_in_sync
from zkprov.checks.health import Health


def what_changed(before: Health, now: Health) -> str:
    """The first difference, in words; empty if there is none.

    The rules of a step depend on the configuration, the leader and the voters in sync. An election
    changes the epoch, so it shows even if it was over before the second survey.
    """
    was = before.topology.live
    live = now.topology.live
    if was is None or live is None or not live.same_config(was):
        return f"the members are {live}, and were {was}"
    if (led := _leader_and_epoch(now)) != (leads := _leader_and_epoch(before)):
        return f"the leader is {led}, and was {leads}"
    lost = sorted(voters_in_sync(before) - voters_in_sync(now))
    return f"no longer in sync: {now.topology.names_of(lost)}" if lost else ""


def _leader_and_epoch(health: Health) -> str:
    ours = [x for x in health.leaders if not x.stranger]
    return ", ".join(f"{x.name} in epoch {x.epoch}" for x in ours) or "unknown"
