"""The parts of a sync that restart members. One restart gives a member both its new release and its new files."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import msgspec

from zkprov.checks.changes.stop_or_remove import Leaver as NamedServer
from zkprov.checks.changes.stop_or_remove import MemberPart
from zkprov.model.release.release import Release
from zkprov.operations.restart.plan import (
    RestartRequest,
    RollingRestart,
    as_restarted,
    in_restart_order,
    leader_among,
    refuse_loss_of_quorum,
    refuse_restarts,
    restart_notes,
    rolling_steps,
    why_no_handover,
)
from zkprov.operations.restart.tls_rounds import Round
from zkprov.operations.sync.comparison import Comparison, HostedMember
from zkprov.operations.sync.draft import Draft
from zkprov.operations.sync.settings import NewFiles
from zkprov.operations.sync.traits import ALLOW_DOWNGRADE, COMMAND
from zkprov.operations.upgrade.plan import DowngradeRequest, UpgradeRequest
from zkprov.operations.upgrade.release_switch import (
    SwitchRequest,
    path_to_target,
    refuse_hosts,
    switch_notes,
    switch_steps,
)
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Refusal
from zkprov.plan.step import Step, StepKind


class SyncRestartRequest(RestartRequest, frozen=True):
    @property
    def command(self) -> str:
        return COMMAND


class SyncUpgradeRequest(UpgradeRequest, frozen=True, kw_only=True):
    @property
    def command(self) -> str:
        return f"{COMMAND}{self.accepts}"


class SyncDowngradeRequest(DowngradeRequest, frozen=True, kw_only=True):
    @property
    def command(self) -> str:
        return f"{COMMAND} {ALLOW_DOWNGRADE}{self.accepts} --reason …"


class _Roll:
    """A rolling restart of these members, after the steps of the draft so far."""

    def __init__(self, draft: Draft, members: Sequence[HostedMember], request: RestartRequest) -> None:
        self._draft = draft
        self._request = request
        self.asked = _in_order(draft, members)
        restarted = as_restarted(self.asked, draft.members)
        self.restart = RollingRestart(draft.health, draft.members, members=restarted, in_sync=frozenset(draft.in_sync))

        leader = leader_among(self.asked)
        self._no_handover = ""
        if leader is not None:
            self._no_handover = why_no_handover(draft.health, leader, draft.in_sync, request, draft.members)
        self.handing_over = None if self._no_handover else leader

    def append(self, kind: PlanKind, steps: Sequence[Step]) -> None:
        """Appends its steps to the draft."""
        draft = self._draft
        draft.notes += restart_notes(self.restart, self._request, self._no_handover)
        draft.restarted |= {member.server.id: member for member in self.restart.members}
        draft.append_part(kind, steps)


def _in_order(draft: Draft, members: Sequence[HostedMember]) -> list[NamedServer]:
    """If the leader is unknown by then, the last voter stands for it. The run restarts the real leader last."""
    asked = in_restart_order([draft.named(member) for member in members])
    if draft.leader is None and asked[-1].part == MemberPart.VOTER:
        asked[-1] = msgspec.structs.replace(asked[-1], part=MemberPart.LEADER)
    return asked


def plan_restarts(
    draft: Draft, comparison: Comparison, files: NewFiles, request: RestartRequest, switch: SwitchRequest | None
) -> Refusal | None:
    """Gives the members their release and their files. `switch`: the request for another release, if they need one."""
    members = [member for member in comparison.members if member.server.id in draft.members.ids]
    rounds = files.rounds
    if switch is not None:
        behind = [member for member in members if draft.releases.get(member.server.id) != str(switch.target)]
        first_round = rounds[0] if rounds else Round({})
        if refusal := _plan_release(draft, behind, switch, first_round):
            return refusal
        rounds = (_without(first_round, behind), *rounds[1:])

    if len(files.rounds) > 1:
        draft.notes.append("the TLS mode changes one setting at a time, so each member restarts up to three times")
    draft.notes += [f"not corrected by the restart: {line}" for line in files.remaining]
    return plan_rounds(draft, members, rounds, request)


def _without(round_: Round, members: Sequence[HostedMember]) -> Round:
    names = {member.host.name for member in members}
    files: Mapping[str, tuple[str, ...]] = {name: files for name, files in round_.files.items() if name not in names}
    return round_._replace(files=files)


def plan_rounds(
    draft: Draft, members: Sequence[HostedMember], rounds: Sequence[Round], request: RestartRequest
) -> Refusal | None:
    """Restarts those of the members that the rounds name, one round after the other."""
    named = [member for member in members if any(member.host.name in round_.files for round_ in rounds)]
    if not named:
        return None
    roll = _Roll(draft, named, request)
    if refusal := refuse_restarts(draft.health, draft.members, roll.asked, request, draft.in_sync):
        return refusal
    with_rounds = msgspec.structs.replace(request, rounds=tuple(rounds))
    roll.append(PlanKind.RESTART, rolling_steps(roll.restart, roll.handing_over, with_rounds))
    return None


def _plan_release(draft: Draft, behind: Sequence[HostedMember], switch: SwitchRequest, round_: Round) -> Refusal | None:
    """Changes the release of these members. The restart that starts the target also does the work of `round_`."""
    if not behind:
        return None  # only members that have left had another release
    path = path_to_target(draft.health, switch)
    if isinstance(path, Refusal):
        return path
    roll = _Roll(draft, behind, switch)
    if refusal := refuse_hosts(draft.health, roll.asked, path, draft.inventory, switch):
        return refusal
    if refusal := refuse_loss_of_quorum(draft.health, draft.members, roll.asked, switch, draft.in_sync):
        return refusal

    old = Release.parse(draft.releases[behind[0].server.id])
    steps = switch_steps(roll.restart, old, path, switch, hands_over=roll.handing_over is not None)
    draft.notes += switch_notes(draft.health, old, path, switch, steps)
    roll.append(switch.kind, [_with_round(step, round_, str(switch.target)) for step in steps])
    return None


def _with_round(step: Step, round_: Round, target: str) -> Step:
    if step.kind is not StepKind.RESTART or step.release != target or step.host not in round_.files:
        return step
    return msgspec.structs.replace(
        step,
        files=round_.files[step.host],
        settings=(*step.settings, *round_.settings),
        undo=f"restore its former files, and {step.undo}",
    )
