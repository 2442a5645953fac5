"""A sync while it is planned: the steps so far, and the state that they lead to."""

from __future__ import annotations

from collections.abc import Iterable

import msgspec

from zkprov.checks.changes.leader_handover import leader_in
from zkprov.checks.changes.stop_or_remove import Leaver as NamedServer
from zkprov.checks.changes.stop_or_remove import MemberPart, voters_in_sync
from zkprov.checks.cluster.newcomers import ledger_in, newcomers_in
from zkprov.checks.health import Health
from zkprov.model.cluster.members import Members
from zkprov.model.inventory.hosts import Inventory
from zkprov.operations.sync.comparison import HostedMember
from zkprov.operations.upgrade.release_switch import releases_to_record
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import PARTS_FORMAT, Joiner, Leaver, Moved, Part, Plan, Restarted
from zkprov.plan.provenance import Request, plan_of, with_backup
from zkprov.plan.step import LEAVING_STEP_KINDS, Step, StepKind


class Draft:
    """Each change is planned from the state after the earlier ones, and is then appended as a part."""

    def __init__(self, health: Health, live: Members, inventory: Inventory, request: Request) -> None:
        self.health = health
        self.live = live
        self.inventory = inventory
        self.request = request
        self.options = request.options

        self.steps: list[Step] = []
        self.parts: list[Part] = []
        self.joiners: list[Joiner] = []
        self.leavers: list[Leaver] = []
        self.restarted: dict[int, Restarted] = {}
        self.moved: list[Moved] = []
        self.notes: list[str] = []

        # the state after the steps so far
        self.members = live
        self.in_sync = set(voters_in_sync(health))
        self.leader = leader_in(health)
        """None once the leader has restarted or left. The run finds out which member leads then."""
        self.releases = releases_to_record(health)
        self.newcomers = {
            newcomer.id: newcomer.left_s for newcomer in newcomers_in(health.topology, self.options.season_s)
        }
        """Id → the seconds that remain of its newcomer period."""
        ledger = ledger_in(health.topology)
        self.is_founding = not live.servers or (ledger is not None and ledger.founding)
        """Whether the ensemble is still being created. Then new voters are no newcomers."""

    @property
    def waited_s(self) -> float:
        """For how long the steps so far wait for newcomers."""
        return sum(step.wait_s for step in self.steps if step.kind is StepKind.SEASON)

    def named(self, member: HostedMember) -> NamedServer:
        """The member as the other planners need it, with its part in the ensemble after the steps so far."""
        server = self.members.get(member.server.id) or member.server
        part = MemberPart.VOTER if server.votes else MemberPart.OBSERVER
        if server.id == self.leader:
            part = MemberPart.LEADER
        was_started = any(moved.server.id == server.id for moved in self.moved)
        return NamedServer(member.host.name, id=server.id, part=part, up=member.serves or was_started)

    def append_part(self, kind: PlanKind, steps: Iterable[Step]) -> None:
        """Appends the steps of one change, whatever their numbers are. Without steps, there is no part."""
        first = len(self.steps) + 1
        releases = dict(self.releases)
        for step in steps:
            self.steps.append(msgspec.structs.replace(step, number=len(self.steps) + 1))
            self._follow(step)
        if len(self.steps) >= first:
            self.parts.append(Part(kind.value, first=first, last=len(self.steps), releases=releases))

    def _follow(self, step: Step) -> None:
        """Changes the state as the step will."""
        self.members = step.after.at_version(self.live.version)
        if step.kind in (StepKind.FOUND, StepKind.PROMOTE, StepKind.MOVE):
            self.in_sync.add(step.server)
        self.in_sync &= self.members.voters

        ends_leadership = step.kind is StepKind.RESTART or step.kind in LEAVING_STEP_KINDS
        if ends_leadership and step.server == self.leader:
            self.leader = None

        if step.kind is StepKind.RESTART and step.release:
            self.releases[step.server] = step.release
        elif step.kind is StepKind.REMOVE:
            self.releases.pop(step.server, None)
        elif step.kind in (StepKind.START, StepKind.MOVE) and self.releases:
            # servers are started only while all members run one release
            self.releases.setdefault(step.server, next(iter(self.releases.values())))

    def as_plan(self, kind: PlanKind) -> Plan:
        """The plan of all parts. If its options ask for a backup, the first part begins with that."""
        plan = plan_of(self.health, self.live, self.inventory, self.request, kind=kind, steps=self.steps)
        plan = msgspec.structs.replace(
            plan,
            format=PARTS_FORMAT,
            parts=tuple(self.parts),
            joiners=tuple(self.joiners),
            leavers=tuple(self.leavers),
            restarted=tuple(self.restarted.values()),
            moved=tuple(self.moved),
            unseasoned=tuple(newcomer.id for newcomer in self.health.newcomers),
            notes=tuple(dict.fromkeys(self.notes)),
        )
        # as under their own commands, only removals and other releases need a backup
        needs_backup = any(step.kind is StepKind.RETIRE or step.release for step in self.steps)
        if not needs_backup or not self.options.backup:
            return plan
        plan = with_backup(plan, self.health, self.inventory)
        return msgspec.structs.replace(plan, parts=_after_new_first_step(self.parts))


def _after_new_first_step(parts: list[Part]) -> tuple[Part, ...]:
    """The parts, if the first one gets another step at its beginning."""
    first, *others = parts
    later = [msgspec.structs.replace(part, first=part.first + 1, last=part.last + 1) for part in others]
    return msgspec.structs.replace(first, last=first.last + 1), *later
