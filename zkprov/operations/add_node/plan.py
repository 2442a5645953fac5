"""Plans to add servers, one at a time.

In every planned state there is only one quorum (R1), also after a crash. Newcomers and joiners are a
quorum of no configuration (R2), and each step changes one vote (R3). The voters in sync are a quorum
of the new configuration *without* the joiner (R4).

A plan waits for newcomers that it makes itself, because the operator has asked for all of them.
Because of earlier newcomers it is refused without `--wait`: the operator who adds a fourth server may
not know of the three before it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from math import ceil
from typing import ClassVar

import msgspec

from zkprov.checks.changes.stop_or_remove import configuration_unknown
from zkprov.checks.cluster.newcomers import (
    SEASON_S,
    least_season_of,
    ledger_of,
    newcomers_in,
    newcomers_rule,
    newcomers_to_await,
    why_season_too_short,
)
from zkprov.checks.gates.membership import serving_voters
from zkprov.checks.gates.one_quorum import prove_step
from zkprov.checks.health import Health
from zkprov.checks.verdict import GateResult, Verdict, first_stop
from zkprov.model.cluster.members import Members, Seat
from zkprov.model.cluster.server import Role, Server
from zkprov.model.errors import BadInput
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.release.release import Release
from zkprov.model.text.durations import short_duration
from zkprov.operations.proved_steps import make_step, refuse_two_quorums
from zkprov.plan.admission import joiner_of, why_id_not_new
from zkprov.plan.kinds import PlanKind
from zkprov.plan.names import listed, names_in, quorum_size
from zkprov.plan.observer_masters import refuse_observers_without_follower
from zkprov.plan.plan import Joiner, Plan, Refusal
from zkprov.plan.provenance import Request, plan_of
from zkprov.plan.quorum_groups import group_notes, margin, refuse_lone_quorum, seat_for
from zkprov.plan.refusals import (
    as_command,
    refusal_for,
    refuse_by_gate,
    refuse_closed_folder,
    refuse_static,
    start_members,
)
from zkprov.plan.step import Step, StepKind

TWO_LEADERS = ("one quorum", "one leader", "no rogue", "no standalone", "same history")
"""The gates that fail if there is, or may be, a second leader (R1)."""
SUMMED = ("one leader", "one quorum")
"""The gates whose summary says more than their evidence."""


SHORT_S = 120.0
"""The newcomer period to suggest to an operator who cannot wait for the default."""


class AddRequest(Request, frozen=True):
    """A request to add these hosts, in this order.

    `can_wait`: whether the command has `--wait`
    """

    hosts: tuple[InventoryHost, ...]
    can_wait: ClassVar[bool] = True

    @property
    def command(self) -> str:
        role = self.options.role
        typed = f" --role {role}" if any(h.role is not role for h in self.hosts) else ""
        return f"zkprov add-node {' '.join(h.name for h in self.hosts)}{typed}"

    def like(self, health: Health) -> Seat | None:
        """The seat of the server that is replaced, if there are groups."""
        return None


def plan_add(health: Health, inventory: Inventory, request: AddRequest) -> Plan | Refusal:
    """Plan to add servers one at a time.

    `health` must be checked for a change, by a survey that includes every new host. It is refused for the state of the
    ensemble, for a new host (`plan/admission.py`), for newcomers, or if a step cannot be proved. `request.py` then
    tests the new hosts themselves.
    """
    live = health.topology.live
    danger = next((g for g in health.gates if g.unsafe and g.verdict is Verdict.FAIL), None)
    first = danger or first_stop(health.gates)
    joiners = joiners_of(health, inventory, request)
    # if the disk or the server of a new host could form a second quorum, the refusal should name that host
    if isinstance(joiners, Refusal) and live and first and first.gate == "one quorum":
        return joiners
    # a wrong request is refused as such, and not because the member that it names is down
    if isinstance(joiners, Refusal) and joiners.exit_code == BadInput.exit_code and danger is None:
        return joiners
    refusal = _why_state_forbids(health, inventory, request, danger)
    if refusal or live is None:
        return refusal or refusal_for(configuration_unknown(health), request.command)
    if isinstance(joiners, Refusal):
        return joiners
    planner = AddPlanner(health, live, request)
    refusal = next((r for j in joiners if (r := why_id_not_new(j, health, inventory, request.command))), None)
    refusal = refusal or next((r for j in joiners if (r := planner.add(j))), None)
    if request.options.role is Role.OBSERVER:
        refusal = refusal or refuse_observers_without_follower(health.topology, planner.list, request.hosts)
    if refusal:
        return refusal
    plan = plan_of(health, live, inventory, request, kind=PlanKind.ADD, steps=planner.steps)
    return msgspec.structs.replace(
        plan,
        joiners=tuple(joiners),
        unseasoned=tuple(n.id for n in planner.first_newcomers),
        notes=(*group_notes(joiners, plan.steps), *notes_of(health, request)),
    )


def joiners_of(health: Health, inventory: Inventory, request: AddRequest) -> list[Joiner] | Refusal:
    joiners = list[Joiner]()
    live = health.topology.live or Members(())
    like = request.like(health)
    for host in request.hosts:
        joiner = joiner_of(host, health, inventory, joiners, request.options.role)
        if isinstance(joiner, Refusal):
            return joiner
        seat = seat_for(host, host.name, live, request.command, votes=joiner.server.votes, like=like)
        if isinstance(seat, Refusal):
            return seat
        joiners.append(msgspec.structs.replace(joiner, seat=seat))
    return joiners


def _why_state_forbids(
    health: Health, inventory: Inventory, request: AddRequest, danger: GateResult | None
) -> Refusal | None:
    """Why the present ensemble allows no joiner: danger first, then R12 and R4, then the other gates, then R2."""
    live = health.topology.live
    options = request.options
    if danger is not None:
        evidence = tuple(str(e) for e in danger.evidence)
        what = danger.summary if danger.gate in SUMMED else f"gate `{danger.gate}` failed"
        headline = f"the ensemble is unsafe: {what}."
        steps = (("zkprov status", "shows all servers"), as_command(danger.remedy))
        return Refusal("R1" if danger.gate in TWO_LEADERS else "R8", headline, evidence, steps)
    dynamic = health.gate("dynamic")
    if live is not None and dynamic.verdict is Verdict.FAIL:
        return refuse_static(dynamic, request.command)
    if refusal := refuse_closed_folder(health.topology, request.command) or _why_too_few_answer(health, request):
        return refusal
    if stop := first_stop(health.gates):
        return refuse_by_gate(stop, request.command, start_members(health))
    if inventory.lab:
        return None
    if options.role is Role.PARTICIPANT and (short := why_season_too_short(health.topology, options.season_s)):
        least = least_season_of(health.topology)
        again = (request.command, "without --season")
        if least > SEASON_S:
            again = (f"{request.command} --season {ceil(least)}s", "the shortest that is allowed here")
        return Refusal("R2", "the newcomer period is too short.", (short,), (again,))
    digests = health.gate("digests")
    if options.season_s < SEASON_S and digests.verdict is not Verdict.PASS:
        season = f"newcomer period {short_duration(options.season_s)} instead of {short_duration(SEASON_S)}"
        ways = ((request.command, "without --season"), ("zkprov check", "shows the digests"))
        return Refusal("R2", "a shorter newcomer period needs equal digests.", (season, digests.summary), ways)
    return None


def _why_too_few_answer(health: Health, request: AddRequest) -> Refusal | None:
    """R4 for the first new voter, if members do not answer."""
    live = health.topology.live
    answer = health.gate("members answer")
    host = request.hosts[0]
    if live is None or request.options.role is not Role.PARTICIPANT:
        return None
    server_id = max(live.ids, default=0) + 1 if host.id is None else host.id
    joiner = Server(server_id, host.server_addresses)
    seat = seat_for(host, host.name, live, request.command, votes=True)
    if answer.verdict is not Verdict.FAIL or isinstance(seat, Refusal) or joiner.id in live.ids:
        return None
    up = serving_voters(health.topology)
    missing = tuple(str(e) for e in answer.evidence)
    names = names_in(health.topology)
    short = margin(live, Joiner(host.name, joiner, seat), up, request.options, names, request.command, missing)
    return short and msgspec.structs.replace(short, next=(*start_members(health), *short.next))


class AddPlanner:
    """Makes the steps, and keeps the configuration and the newcomers after each.

    `live`: the configuration to begin with, after `steps`
    """

    def __init__(self, health: Health, live: Members, request: AddRequest, steps: Sequence[Step] = ()) -> None:
        self.health = health
        self.request = request
        self.options = request.options
        self.list = live
        self.first_newcomers = newcomers_in(health.topology, self.options.season_s)
        self.newcomers: dict[int, float] = {n.id: n.left_s for n in self.first_newcomers}
        self.names = names_in(health.topology)
        self.up = set(serving_voters(health.topology)) & live.voters
        self.made_newcomers = False
        known = ledger_of(health.topology.survey)
        self.founding = known is not None and known.founding
        self.steps: list[Step] = list(steps)

    def add(self, joiner: Joiner) -> Refusal | None:
        server = joiner.server
        before = self.list
        as_observer = before.with_server(server.with_role(Role.OBSERVER), joiner.seat)
        after = before.with_server(server, joiner.seat)
        if server.votes:
            # wait before the start, because a server that runs and waits for its vote can also fail
            refusal = self._season(joiner, after) or margin(
                before, joiner, self.up, self.options, self.names, self.request.command
            )
            if refusal:
                return refusal
        straight = server.votes and len(before.voters) == 1
        self.names[server.id] = joiner.host
        undo = f"stop {joiner.host}, move its data aside" + ("" if straight else "; remove it if it was added")
        self._step(StepKind.START, joiner, before, before, undo=undo, asks=("joiner",))
        if not straight:
            self._step(StepKind.ADMIT, joiner, before, as_observer, undo=undo)
        if server.votes:
            asks = (*(g.gate for g in self.health.gates), "steady")
            self._step(StepKind.PROMOTE, joiner, before if straight else as_observer, after, asks=asks)
            if not self.founding:
                self.newcomers[server.id] = self.options.season_s
                self.made_newcomers = True
            self.up.add(server.id)
        self.list = after
        if self.options.settle_s > 0:
            self._step(StepKind.SETTLE, joiner, after, after, wait_s=self.options.settle_s)
        return next(filter(None, map(refuse_two_quorums, self.steps)), None)

    def _season(self, joiner: Joiner, after: Members) -> Refusal | None:
        """R2. A plan waits for newcomers that it makes itself; for earlier ones it needs `--wait`."""
        if refusal := refuse_lone_quorum(after, joiner.server.id, joiner.host):
            return refusal
        while violated := newcomers_rule(after, {*self.newcomers, joiner.server.id}):
            soonest = min(self.newcomers, key=lambda i: self.newcomers[i])
            left = self.newcomers[soonest]
            if not self.options.wait and not self.made_newcomers:
                return self._refuse_newcomers(joiner, after, len(violated.unseasoned))
            self._step(StepKind.SEASON, joiner, self.list, self.list, wait_s=left, server=soonest, asks=())
            self.newcomers = {i: s - left for i, s in self.newcomers.items() if s > left}
        return None

    def _refuse_newcomers(self, joiner: Joiner, after: Members, count: int) -> Refusal:
        """`count`: newcomers among the voters, with the joiner."""
        young = listed({n.id for n in self.first_newcomers if n.id in after.voters}, self.names)
        season = short_duration(self.options.season_s)
        return Refusal(
            "R2",
            "the newest voters could elect a leader on their own.",
            (
                f"with {joiner.host} {quorum_size(after)}",
                f"{count} are newcomers (voters for less than {season}): {young} and {joiner.host}",
                "cut off from the others, they would become a second ensemble",
            ),
            tuple(self._when_allowed(joiner, after)),
        )

    def _when_allowed(self, joiner: Joiner, after: Members) -> Iterator[tuple[str, str]]:
        """The commands that R2 allows: later, or with a shorter newcomer period."""
        command = self.request.command
        can_wait = self.request.can_wait
        topology = self.health.topology
        awaited = newcomers_to_await(after, self.first_newcomers, joiner.server.id)
        left = short_duration(awaited[-1].left_s)
        if can_wait:
            are = "is a newcomer" if len(awaited) == 1 else "are newcomers"
            yield f"{command} --wait", f"waits {left}: {listed((n.id for n in awaited), self.names)} {are}"
        else:
            yield command, f"again, in {left}"
        equal = self.health.gate("digests").verdict is Verdict.PASS
        if self.options.season_s <= SHORT_S or not equal or why_season_too_short(topology, SHORT_S):
            return
        waits = bool(newcomers_to_await(after, newcomers_in(topology, SHORT_S), joiner.server.id))
        # a replacement removes the old server last, and that needs the newcomers' whole time
        if can_wait or (self.steps and not waits):
            shorter = f"{command}{' --wait' * waits} --season {SHORT_S / 60:g}m --reason …"
            yield shorter, "shorter newcomer period"

    def _step(self, kind: StepKind, joiner: Joiner, before: Members, after: Members, **other: object) -> None:
        """`other`: fields of the step with another value than `make_step` gives them."""
        server = joiner.server.id
        health = self.health
        number = len(self.steps) + 1
        up = self.up | {server} if kind is StepKind.PROMOTE else self.up
        proves = kind in (StepKind.START, StepKind.ADMIT, StepKind.PROMOTE)
        proofs = prove_step(health.topology, before, after, joiner.server) if proves else ()
        step = make_step(health, kind, server, joiner.host, before, after, up, proofs, number=number)
        self.steps.append(msgspec.structs.replace(step, **other))


def notes_of(health: Health, request: AddRequest) -> tuple[str, ...]:
    releases = [r for f in health.topology.members if f.srvr.value and (r := Release.read(f.srvr.value.release))]
    notes = []
    if any(not r.has_autocreate for r in releases):
        what = "an empty server can vote once it is listed as a voter"
        notes.append(f"R5: this release has no db.autocreate: {what}")
    if any(not r.has_digests for r in releases):
        notes.append("R8: this release has no digests, so zkprov cannot compare the data")
    notes.extend(f"override {rule}: {reason}" for rule, reason in sorted(request.options.overrides.items()))
    if request.options.season_s < SEASON_S:
        short = short_duration(request.options.season_s)
        usual = short_duration(SEASON_S)
        notes.append(f"newcomer period {short} instead of {usual}: {request.options.reason}")
    return tuple(notes)
