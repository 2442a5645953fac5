"""Checks the options of a change, and gives it a newcomer period if the operator has chosen none.

A rule is overridden by name and with a reason; three rules never are.
"""

from __future__ import annotations

from math import ceil

from msgspec.structs import asdict

from zkprov.checks.cluster.newcomers import SEASON_S, least_season_of, longest_join_s
from zkprov.checks.topology.topology import Topology
from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.rules import Rule
from zkprov.model.text.durations import duration_text
from zkprov.plan.plan import Options

NEVER_OVERRIDDEN: dict[str, str] = {
    Rule.ONE_QUORUM: "one quorum",
    Rule.NEWCOMERS: "newcomers are never a quorum",
    Rule.NO_OTHER_ENSEMBLE: "a server that led or followed elsewhere is never promoted",
}
"""The rules that prevent a second leader, each in a few words."""
OVERRIDABLE = (Rule.SPARE_VOTER, Rule.BROKERS, Rule.DATA_FITS, Rule.LEADER_READY_IN_TIME)
"""The rules that an operator may override.

For the others of R1 to R15, an override would have no meaning here.
"""


class OptionsWithoutPeriod(Options, frozen=True):
    """The operator has not given `--season`. A planner takes the period from the members, so no plan has such options."""


def needed_period_s(topology: Topology, inventory: Inventory) -> float:
    """The inventory counts too, because new servers get its settings, and a sync gives them to the members."""
    return float(ceil(max(SEASON_S, least_season_of(topology), least_season_s(inventory))))


def with_needed_period(options: Options, topology: Topology, inventory: Inventory) -> Options:
    if not isinstance(options, OptionsWithoutPeriod):
        return options
    return Options(**asdict(options) | {"season_s": needed_period_s(topology, inventory)})


def period_notes(typed: Options, planned: Options) -> tuple[str, ...]:
    """A note if `with_needed_period` has made the period longer."""
    if planned.season_s == typed.season_s:
        return ()
    return (f"the members need a newcomer period of {duration_text(planned.season_s)} (2 × initLimit × tickTime)",)


def check_options(options: Options, inventory: Inventory) -> Options:
    """The same options. Raises BadInput (exit 2), which names the option."""
    _check_overrides(options)
    if options.reboot and options.reboot_timeout_s < 1:
        problem = "a host needs at least 1 s to come back"
        raise BadInput(problem, place="--reboot-timeout", remedy="--reboot-timeout 10m")
    if options.season_s < SEASON_S:
        _check_short_newcomer_period(options, inventory)
    return options


def _check_overrides(options: Options) -> None:
    for rule in options.overrides:
        if rule in NEVER_OVERRIDDEN:
            problem = f"{rule} ({NEVER_OVERRIDDEN[rule]}) cannot be overridden"
            raise BadInput(problem, place="--override", remedy="change the plan instead")
        if rule not in OVERRIDABLE:
            allowed = ", ".join(OVERRIDABLE)
            raise BadInput(f"{rule!r} cannot be overridden", place="--override", remedy=f"only {allowed} can be")
    if options.overrides and not options.reason.strip():
        raise BadInput("an override needs a reason", place="--override", remedy='add --reason "…"')


def _check_short_newcomer_period(options: Options, inventory: Inventory) -> None:
    if not options.reason.strip():
        raise BadInput(
            f"a newcomer period shorter than {duration_text(SEASON_S)} needs a reason",
            place="--season",
            remedy='add --reason "…"; the plan shows it',
        )
    _check_least_period(options, least_season_s(inventory), inventory)


def check_chosen_period(options: Options, topology: Topology, inventory: Inventory) -> None:
    """For a command that plans its additions only after its first server has started. Raises BadInput."""
    needed_s = needed_period_s(topology, inventory)
    if needed_s > SEASON_S:
        _check_least_period(with_needed_period(options, topology, inventory), needed_s, inventory)


def _check_least_period(options: Options, least_s: float, inventory: Inventory) -> None:
    if not inventory.lab and options.season_s < least_s:
        raise BadInput(
            f"{duration_text(options.season_s)} is less than 2 × initLimit × tickTime = {duration_text(least_s)}",
            place="--season",
            remedy=f"--season {least_s:.0f}s or more",
        )


def override_notes(options: Options) -> tuple[str, ...]:
    """A note for each rule that the operator has overridden, with the reason."""
    return tuple(f"override {rule}: {reason}" for rule, reason in sorted(options.overrides.items()))


def least_season_s(inventory: Inventory) -> float:
    """2 × initLimit × tickTime by the inventory's settings, with ZooKeeper's defaults (10 and 2000 ms)."""
    return longest_join_s(host.settings for host in inventory.hosts)
