"""The parts of a sync that restart members. One restart gives a member both its new release and its new files."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import msgspec

from zkprov.checks.blocker import Blocker
from zkprov.checks.changes.stop_or_remove import Leaver as NamedServer
from zkprov.checks.changes.stop_or_remove import MemberPart
from zkprov.model.suggestion import Command
from zkprov.operations.restart.plan import RestartRequest, append_restarts, in_restart_order
from zkprov.operations.restart.security_rounds import Round
from zkprov.operations.sync.comparison import Comparison, HostedMember
from zkprov.operations.sync.draft import SyncDraft
from zkprov.operations.sync.settings import NewFiles
from zkprov.operations.sync.traits import COMMAND
from zkprov.operations.upgrade.plan import DowngradeRequest, UpgradeRequest
from zkprov.operations.upgrade.release_switch import SwitchRequest, append_release
from zkprov.plan.kinds import PlanKind
from zkprov.plan.step import Step
from zkprov.plan.step_kinds import StepKind


class SyncRestartRequest(RestartRequest, frozen=True):
    @property
    def command(self) -> Command:
        return COMMAND


class SyncUpgradeRequest(UpgradeRequest, frozen=True, kw_only=True):
    @property
    def command(self) -> Command:
        return COMMAND.with_options(accept=list(self.options.accepted))


class SyncDowngradeRequest(DowngradeRequest, frozen=True, kw_only=True):
    @property
    def command(self) -> Command:
        return COMMAND.with_options(allow_downgrade=True, accept=list(self.options.accepted), reason=...)


def _in_order(draft: SyncDraft, members: Sequence[HostedMember]) -> list[NamedServer]:
    """If the leader is unknown by then, the last voter stands for it. The run restarts the real leader last."""
    asked = in_restart_order([draft.named(member) for member in members])
    if draft.leader is None and asked[-1].part == MemberPart.VOTER:
        asked[-1] = msgspec.structs.replace(asked[-1], part=MemberPart.LEADER)
    return asked


def plan_restarts(
    draft: SyncDraft, comparison: Comparison, files: NewFiles, request: RestartRequest, switch: SwitchRequest | None
) -> Blocker | None:
    """Gives the members their release and their files. `switch`: the request for another release, if they need one."""
    members = [member for member in comparison.members if member.server.id in draft.members.ids]
    rounds = files.rounds
    if switch is not None:
        behind = [member for member in members if draft.releases.get(member.server.id) != str(switch.target)]
        first_round = rounds[0] if rounds else Round({})
        if refusal := _plan_release(draft, behind, switch, first_round):
            return refusal
        rounds = (_without(first_round, behind), *rounds[1:])

    draft.notes += [f"not corrected by the restart: {line}" for line in files.remaining]
    return plan_rounds(draft, members, rounds, request)


def _without(round_: Round, members: Sequence[HostedMember]) -> Round:
    names = {member.host.name for member in members}
    files: Mapping[str, tuple[str, ...]] = {name: files for name, files in round_.files.items() if name not in names}
    return round_._replace(files=files)


def plan_rounds(
    draft: SyncDraft, members: Sequence[HostedMember], rounds: Sequence[Round], request: RestartRequest
) -> Blocker | None:
    """Restarts those of the members that the rounds name, one round after the other."""
    named = [member for member in members if any(member.host.name in round_.files for round_ in rounds)]
    if not named:
        return None
    with draft.part(PlanKind.RESTART):
        return append_restarts(draft, _in_order(draft, named), msgspec.structs.replace(request, rounds=tuple(rounds)))


def _plan_release(
    draft: SyncDraft, behind: Sequence[HostedMember], switch: SwitchRequest, round_: Round
) -> Blocker | None:
    """Changes the release of these members. The restart that starts the target also does the work of `round_`."""
    if not behind:
        return None  # only members that have left had another release
    earlier = len(draft.steps)
    with draft.part(switch.kind):
        refusal = append_release(draft, _in_order(draft, behind), switch)
    draft.steps[earlier:] = [_with_round(step, round_, str(switch.target)) for step in draft.steps[earlier:]]
    return refusal


def _with_round(step: Step, round_: Round, target: str) -> Step:
    if step.kind is not StepKind.RESTART or step.release != target or step.host not in round_.files:
        return step
    return msgspec.structs.replace(
        step,
        files=round_.files[step.host],
        settings=(*step.settings, *round_.settings),
        undo=f"restore its former files, and {step.undo}",
    )
