"""The options that shape the steps of a plan: their pace, and the risks that the operator accepts."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

import click

from zkprov.cli.options.duration_types import Duration
from zkprov.cli.options.general import (
    Decorator,
    duration_option,
    number_option,
    operator_option,
    real_reason,
    with_options,
)
from zkprov.cli.options.target import source_options

if TYPE_CHECKING:
    from zkprov.model.inventory.hosts import Inventory
    from zkprov.plan.plan import Options


RISKS = {
    "other-release": "a server would start with another release",
    "older-data": "acknowledged writes may be lost",
    "silent-hosts": "hosts that give no answer may have a leader",
    "other-history": "the backup belongs to another ensemble",
    "stranded-clients": "clients that know no server which stays are cut off",
    "data-loss": "a server would start without a setting that its data needs",
    "digest-md5": "the release rejects clients that log in with DIGEST-MD5",
    "next-start": "a server might not start again, or not join the others",
    "unknown-release": "zkprov does not know the release",
    "weaker-security": "a server would lose protection, or have less than the members",
    "zone-loss": "afterwards, the loss of one zone may stop writes",
}
"""Word for `--accept` → what the operator accepts with it."""


OVERRIDE_HELP = (
    "Ignore a rule; repeatable, and needs --reason.\n"
    "R4: the other voters are a quorum, and can carry on.\n"
    "R13: Kafka brokers know two members.\n"
    "R14: the data fits.\n"
    "R15: a new leader is ready within initLimit."
)


class StepOptions(NamedTuple):
    """The options that most plans have. Times are in seconds. `season_s`: None if the members decide."""

    settle_s: float
    samples: int
    sample_interval_s: float
    step_timeout_s: float
    accepted: tuple[str, ...]
    overrides: tuple[str, ...] = ()
    reason: str = ""
    season_s: float | None = None
    wait: bool = False

    def for_plan(self, inventory: Inventory, **own_fields: object) -> Options:
        """The options of a plan. `own_fields`: fields of `Options` that only this command sets. Raises `BadInput`."""
        import msgspec

        from zkprov.checks.cluster.newcomers import SEASON_S
        from zkprov.plan.options import OptionsWithoutPeriod, check_options
        from zkprov.plan.plan import Options

        kind = OptionsWithoutPeriod if self.season_s is None else Options
        shared = kind(
            season_s=SEASON_S if self.season_s is None else self.season_s,
            settle_s=self.settle_s,
            samples=self.samples,
            interval_s=self.sample_interval_s,
            step_timeout_s=self.step_timeout_s,
            wait=self.wait,
            reason=self.reason,
            overrides={rule.upper(): self.reason for rule in self.overrides},
            accepted=self.accepted,
        )
        return check_options(msgspec.structs.replace(shared, **own_fields), inventory)


def step_options(settle: str = "30s", risks: tuple[str, ...] = (), *, has_override: bool = True) -> Decorator:
    """The options for the steps of a plan. `risks`: more words for `--accept`."""
    override = click.option("--override", "overrides", multiple=True, metavar="RULE", help=OVERRIDE_HELP)
    return with_options(
        pace_options(settle),
        *([override] if has_override else []),
        accept_option(
            *risks, "data-loss", "digest-md5", "next-start", "unknown-release", "weaker-security", "zone-loss"
        ),
        click.option(
            "--reason",
            default="",
            callback=real_reason,
            help="Why you make the change. It is recorded with the plan and the run.",
        ),
        source_options(),
        operator_option,
    )


def pace_options(settle: str) -> Decorator:
    """Options for the pace of a run. `settle`: the default of `--settle`."""
    return with_options(
        duration_option(
            "--settle", settle, "After each server, wait until stable: the ensemble must stay healthy for this long."
        ),
        number_option(
            "--samples",
            click.IntRange(1, 1000),
            3,
            "Healthy checks in a row that a step needs, such as before a promotion and after a restart.",
        ),
        duration_option("--sample-interval", "0.5s", "Time between the checks of --samples."),
        duration_option(
            "--step-timeout",
            "60s",
            "Stop the run if a wait shows no progress for this long. zkprov adds time for large data.",
        ),
    )


def accept_option(*risks: str) -> Decorator:
    """`--accept`, for these keys of `RISKS`."""
    meanings = [f"{risk}: {RISKS[risk]}." for risk in risks]
    text = "\n".join(["Accept a risk that zkprov reported; repeatable.", *meanings])
    return click.option("--accept", "accepted", multiple=True, type=click.Choice(risks), metavar="RISK", help=text)


def season_option(newcomers: str = "a new voter") -> Decorator:
    text = (
        f"Newcomer period: how long {newcomers} counts as new. Newcomers must never be a quorum on their own (R2). "
        "A shorter period needs --reason. [default: 15m, or what the members need]"
    )
    return click.option("--season", "season_s", type=Duration(), default=None, help=text)


def drain_option(server: str) -> Decorator:
    return duration_option(
        "--drain",
        "0s",
        f"If clients of {server} know no server that stays, wait at most this long for them to leave, "
        "before the run stops.",
    )


no_backup_option = click.option("--no-backup", is_flag=True, help="Skip the backup of configuration, epochs and data.")


no_handover_option = click.option(
    "--no-handover", is_flag=True, help="Stop the leader without handing over leadership first."
)
