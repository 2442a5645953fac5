"""Plans to remove servers, one at a time: observers, then voters that are down, then the others, the leader last.

In every planned state there is only one quorum (R1), also after a crash, and even if a removed disk
is started. Newcomers are a quorum of no configuration (R2), and each step changes one vote (R3). The
remaining voters in sync are a quorum, and tolerate one failure or as many as before (R4).
"""

from __future__ import annotations

from collections.abc import Sequence, Set

import msgspec

from zkprov.checks.changes.stop_or_remove import (
    NO_MEMBER,
    Reason,
    configuration_unknown,
    in_removal_order,
    last_voter,
    member_named,
    voters_in_sync,
    why_may_be_up,
    why_vote_must_stay,
)
from zkprov.checks.changes.stop_or_remove import Leaver as Asked
from zkprov.checks.cluster.newcomers import ledger_in
from zkprov.checks.gate_names import Gate
from zkprov.checks.gates.one_quorum import prove_step
from zkprov.checks.gates.own_disk import how_to_find_server, why_not_its_disk
from zkprov.checks.health import Health
from zkprov.checks.verdict import first_stop
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role, Server
from zkprov.model.exit_codes import ExitCode
from zkprov.model.inventory.hosts import Inventory
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion
from zkprov.model.survey.ledger_entries import GONE, LEFT_BEHIND
from zkprov.operations.proved_steps import make_step, unproved, with_wait
from zkprov.plan.kinds import PlanKind
from zkprov.plan.names import listed, names_in
from zkprov.plan.observer_masters import refuse_observers_without_follower
from zkprov.plan.plan import Leaver, Options, Plan, Refusal
from zkprov.plan.provenance import Request, plan_of, with_backup
from zkprov.plan.refusals import AGAIN, refusal_for, why_state_forbids
from zkprov.plan.step import Step, StepKind

ATTEST_WHEN = "when that disk is wiped; --destroyed if it no longer exists"


class RemoveRequest(Request, frozen=True):
    """A request to remove these members, by their names in the survey."""

    names: tuple[str, ...]

    @property
    def command(self) -> str:
        return f"zkprov remove-node {' '.join(self.names)}"


def plan_remove(health: Health, inventory: Inventory, request: RemoveRequest) -> Plan | Refusal:
    """Plan to remove members one at a time. `health` must be checked for a change, with these members excused."""
    live = health.topology.live
    if live is None:
        return refusal_for(configuration_unknown(health), request.command)
    leavers = in_removal_order(member_named(health.topology, name) for name in request.names)
    stop = why_state_forbids(health, request.command)
    dead = [f.name for f in health.topology.members if not f.up and f.name not in request.names]
    if (
        stop
        and dead
        and health.gate(Gate.MEMBERS_ANSWER) == first_stop(health.gates)
        and not all(x.up for x in leavers)
    ):
        # if the hosts of both are lost, neither can be started, nor removed without the other
        both = (f"{request.command} {' '.join(dead)}", "removes these too, if they will not come back")
        return msgspec.structs.replace(stop, next=(*stop.next, both))
    refusal = stop or next((r for x in leavers if (r := why_not_remove(x, health, inventory, request.command))), None)
    if refusal:
        return refusal
    if live.voters <= {x.id for x in leavers}:
        # no override allows the removal of all voters
        last = next(x for x in reversed(leavers) if x.id in live.voters)
        return refusal_for(last_voter(last.name), request.command)
    walk = RemovePlanner(health, live, request.options)
    if why_not := walk.remove_all(leavers, inventory):
        if why_not.rule == Rule.NEWCOMERS:
            # a reason that remains when nobody is a newcomer any more is more important
            later = RemovePlanner(health, live, request.options)
            later.newcomers = frozenset()
            why_not = later.remove_all(leavers, inventory) or why_not
        return refusal_for(why_not, request.command)
    if len(live.voters) > 1 and (refusal := refuse_observers_without_follower(health.topology, walk.list)):
        return refusal
    plan = plan_of(health, live, inventory, request, kind=PlanKind.REMOVE, steps=walk.steps)
    notes = notes_of(health, request.options, walk.leavers)
    young = tuple(sorted(walk.newcomers))
    plan = msgspec.structs.replace(plan, leavers=tuple(walk.leavers), unseasoned=young, notes=notes)
    return with_backup(plan, health, inventory)


def half_removed(asked: Asked, health: Health, inventory: Inventory) -> Leaver | None:
    """A server that was removed from the configuration, but never stopped. The plan finishes its removal."""
    known = ledger_in(health.topology)
    host = inventory.host(asked.name)
    owed = next((r for r in (known.retired if known else ()) if r.host == asked.name and r.fate == LEFT_BEHIND), None)
    if asked.part != NO_MEMBER or owed is None or host is None:
        return None
    return Leaver(host.name, Server(owed.id, host.server_addresses, Role.PARTICIPANT, host.client_part), asked.up)


def excused(leavers: Sequence[Asked]) -> frozenset[int]:
    """The ids that need not pass the gates: servers that are down, and a running one if it is the only one to remove.

    Of several running ones, each must be healthy while another is removed.
    """
    few = sum(x.up for x in leavers) < 2
    return frozenset(x.id for x in leavers if x.id is not None and (few or not x.up))


def why_not_remove(leaver: Asked, health: Health, inventory: Inventory, command: str) -> Refusal | None:
    """R7: zkprov must be able to stop the server, and the files on its host must be its own."""
    topology = health.topology
    live = health.topology.live
    server = live.get(leaver.id) if live is not None and leaver.id is not None else None
    if server is None:
        return None
    again = Suggestion(command, AGAIN)
    host = inventory.host(leaver.name)
    known = ledger_in(topology)
    before = next((r for r in known.retired if r.id == server.id and r.fate not in GONE), None) if known else None
    if before is not None:
        evidence = (f"{before.host}: {before.fate}" + (f", {before.where}" if before.where else ""),)
        attest = Suggestion(f"zkprov retired attest {server.id} --wiped --reason …", ATTEST_WHEN)
        return Refusal(
            Rule.COMPLETE_REMOVAL, f"an older disk with id {server.id} could still vote.", evidence, (attest, again)
        )
    if not leaver.up and (why := why_may_be_up(topology, leaver)):
        ways = (("", f"make sure that {leaver.name} is stopped, or that it answers"), again)
        return Refusal(
            Rule.ASK_EVERY_SERVER,
            f"cannot determine whether {leaver.name} is down.",
            (why,),
            ways,
            exit_code=ExitCode.NOT_HEALTHY,
        )
    if leaver.up and host is None:
        evidence = (f"it is running, and it is not in the group {inventory.ensemble}",)
        first = (
            ("", f"add it to {inventory.path}, so that zkprov can stop it and move its data aside"),
            Suggestion(f"zkprov ok-to-stop {leaver.name}", "or, if this says yes, stop it manually"),
        )
        then = (command, "after that; zkprov remembers a disk that it did not move aside")
        headline = f"zkprov cannot stop {leaver.name}, because it is not in the inventory."
        return Refusal(Rule.COMPLETE_REMOVAL, headline, evidence, (*first, then))
    facts = topology.survey.by_name(leaver.name)
    disk = topology.survey.disk(leaver.name)
    if leaver.up and (why := why_not_its_disk(disk, server)):
        correct = f"correct zkprov_config_dir and zkprov_data_dir of {leaver.name}"
        if facts is not None and disk is None:
            why = str(facts.disk)
            correct = f"check the access to {leaver.name}, and its zkprov_config_dir and zkprov_data_dir"
        ways = (("", how_to_find_server(disk, correct)), again)
        return Refusal(Rule.COMPLETE_REMOVAL, f"the files on {leaver.name} may belong to another server.", (why,), ways)
    return None


class RemovePlanner:
    """Makes the steps, and keeps the configuration and the voters in sync after each.

    `live`: the configuration to begin with, after `steps`
    `came`: the servers that these steps made voters
    """

    def __init__(
        self, health: Health, live: Members, options: Options, steps: Sequence[Step] = (), came: Set[int] = frozenset()
    ) -> None:
        self.health = health
        self.list = live
        self.options = options
        self.here = voters_in_sync(health) | came
        self.newcomers = frozenset(n.id for n in health.newcomers)
        self.steps: list[Step] = list(steps)
        self.leavers: list[Leaver] = []

    def remove_all(self, leavers: Sequence[Asked], inventory: Inventory) -> Reason | None:
        """Plan to remove them in this order. Returns the first reason not to."""
        for leaver in leavers:
            if left := half_removed(leaver, self.health, inventory):
                self.retire(left)
            elif why_not := self.remove(leaver, inventory):
                return why_not
        return None

    def remove(self, asked: Asked, inventory: Inventory) -> Reason | None:
        server = self.list.get(asked.id) if asked.id is not None else None
        if server is None:
            return Reason(Rule.NONE, f"{asked.name} is not a member of {self.list}")
        before = self.list
        after = self.list.without(server.id)
        here = self.here
        new = self.newcomers
        overrides = set(self.options.overrides)
        if server.votes and (
            reasons := why_vote_must_stay(
                before, after, here, new, server.id, up=asked.up, overrides=overrides, name=asked.name
            )
        ):
            first = ", ".join(x.host or f"server {x.server.id}" for x in self.leavers)
            what = f"after the removal of {first}: {reasons[0].what}" if first else reasons[0].what
            return msgspec.structs.replace(reasons[0], what=what)
        leaver = Leaver(asked.name if inventory.host(asked.name) else "", server, asked.up)
        self.leavers.append(leaver)
        self.here -= {server.id}
        if asked.part == "leader":
            observer = server.with_role(Role.OBSERVER)
            self._step(StepKind.HAND_OVER, leaver, before, before.with_server(observer), observer)
            before = before.with_server(observer)
        self._step(StepKind.REMOVE, leaver, before, after, server)
        self._step(StepKind.RETIRE, leaver, after, after, None)
        self.list = after
        self.steps += with_wait(self.steps[-1], self.options.settle_s)[1:]
        return self._why_not_proved()

    def retire(self, left: Leaver) -> None:
        """Finish the removal of a server that is no member any more."""
        self.leavers.append(left)
        self._step(StepKind.RETIRE, left, self.list, self.list, None)

    def _why_not_proved(self) -> Reason | None:
        for step in self.steps:
            if bad := unproved(step.proofs):
                seat = step.before.seat(step.server)
                if seat is not None and seat.weight > 1:
                    bad += (f"its weight is {seat.weight}, so that many votes would be removed at once",)
                return Reason(Rule.ONE_QUORUM, f"two quorums could exist in step {step.number} ({step.title})", bad)
        return None

    def _step(self, kind: StepKind, leaver: Leaver, before: Members, after: Members, about: Server | None) -> None:
        """`about`: the server's line, if the step changes the configuration."""
        number = len(self.steps) + 1
        server = leaver.server.id
        host = leaver.host
        proofs = prove_step(self.health.topology, before, after, about) if about else ()
        undo = f"{host or server} keeps its role" if about else ""
        self.steps.append(make_step(self.health, kind, server, host, before, after, self.here, proofs, undo, number))


def notes_of(health: Health, options: Options, leavers: Sequence[Leaver]) -> tuple[str, ...]:
    notes = []
    names = names_in(health.topology)
    for leaver in leavers:
        name = listed([leaver.server.id], names)
        facts = health.topology.member(leaver.server.id)
        if not leaver.up:
            why = "if its host cannot be reached" if leaver.host else "as it is not in the inventory"
            may = "can vote" if leaver.server.votes else "keeps the configuration"
            notes.append(f"R7: {name} is down; {why}, its disk {may} until you confirm it wiped or destroyed")
        elif facts is not None and facts.cons.value is None:
            notes.append(f"unknown number of clients on {name}: {facts.cons}")
        elif facts is not None and (count := len(facts.cons.value or ())):
            notes.append(f"{name} has " + ("1 client session" if count == 1 else f"{count} client sessions"))
    notes.extend(f"override {rule}: {reason}" for rule, reason in sorted(options.overrides.items()))
    return tuple(notes)
