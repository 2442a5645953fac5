"""The traits of plans that restart members, or start them without a quorum."""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.checks.gate_names import Gate
from zkprov.model.suggestion import Command, Verb
from zkprov.plan.plan import Options, Plan
from zkprov.plan.traits import Permit, Traits


def _restart(plan: Plan) -> Command:
    if plan.joiners:
        return Verb.ADD_NODE.command(*(joiner.host for joiner in plan.joiners))
    restarts_all = len(plan.restarted) >= len(plan.base.servers)
    only = () if restarts_all else [member.host for member in plan.restarted]
    return restart_command(only, plan.options).with_options(accept=sorted(plan.options.accepted))


def _start(plan: Plan) -> Command:
    only = ",".join(member.host for member in plan.restarted)
    return Verb.RESTART.command(only=only, accept=sorted(plan.options.accepted))


def restart_command(only: Sequence[str], options: Options) -> Command:
    """`zkprov restart` with the options that change more than the process. `only`: empty for all members."""
    return Verb.RESTART.command(only=",".join(only) or None, config=options.configure, reboot=options.reboot)


RESTART = Traits(
    plain_command=_restart,
    permits=Permit.CHANGE_SECURITY | Permit.REBOOT | Permit.RECREATE,
    rolls=True,
    fits_later_versions=True,
    # members with a static configuration or an old release can be restarted too
    needs_only_to_reconfigure=frozenset({Gate.DYNAMIC, Gate.RELEASE}),
)
START = Traits(plain_command=_start)
