"""Checks the options of a change.

A rule is overridden by name and with a reason; three rules never are.
"""

from __future__ import annotations

from zkprov.checks.cluster.newcomers import SEASON_S, longest_join_s
from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.rules import Rule
from zkprov.model.text.durations import short_duration
from zkprov.plan.plan import Options

NEVER: dict[str, str] = {
    Rule.ONE_QUORUM: "one quorum",
    Rule.NEWCOMERS: "newcomers are never a quorum",
    Rule.NO_OTHER_ENSEMBLE: "a server that led or followed elsewhere is never promoted",
}
OVERRIDABLE = (Rule.SPARE_VOTER, Rule.BROKERS, Rule.DATA_FITS, Rule.LEADER_READY_IN_TIME)
"""The rules that an operator may override.

For the others of R1 to R15, an override would have no meaning here.
"""


def check_options(options: Options, inventory: Inventory) -> Options:
    """The same options. Raises BadInput (exit 2), which names the option."""
    for rule in options.overrides:
        if rule in NEVER:
            raise BadInput(
                f"{rule} ({NEVER[rule]}) cannot be overridden", place="--override", remedy="change the plan instead"
            )
        if rule not in OVERRIDABLE:
            raise BadInput(
                f"{rule!r} cannot be overridden", place="--override", remedy=f"only {', '.join(OVERRIDABLE)} can be"
            )
    if options.overrides and not options.reason.strip():
        raise BadInput("an override needs a reason", place="--override", remedy='add --reason "…"')
    if options.reboot and options.reboot_timeout_s < 1:
        what = "a host needs at least 1 s to come back"
        raise BadInput(what, place="--reboot-timeout", remedy="--reboot-timeout 10m")
    if options.season_s < SEASON_S:
        if not options.reason.strip():
            raise BadInput(
                f"a newcomer period shorter than {short_duration(SEASON_S)} needs a reason",
                place="--season",
                remedy='add --reason "…"; the plan shows it',
            )
        least = least_season_s(inventory)
        if not inventory.lab and options.season_s < least:
            raise BadInput(
                f"{short_duration(options.season_s)} is less than 2 × initLimit × tickTime = {short_duration(least)}",
                place="--season",
                remedy=f"--season {least:.0f}s or more",
            )
    return options


def least_season_s(inventory: Inventory) -> float:
    """2 × initLimit × tickTime by the inventory's settings, with ZooKeeper's defaults (10 and 2000 ms)."""
    return longest_join_s(host.settings for host in inventory.hosts)
