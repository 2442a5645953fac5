"""The promises that are checked in every simulated scenario, after each act of zkprov and after each command."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from enum import StrEnum
from itertools import dropwhile, pairwise
from typing import NamedTuple

from tests.simulation.explore import truth
from tests.simulation.explore.closed_ports import closed_members, wrong_success
from tests.simulation.explore.kept_writes import KeptWrites, acknowledged_on_disks
from tests.simulation.explore.owed_writes import Copy, OwedWrites, readable_hosts
from tests.simulation.explore.passwords import Passwords
from tests.simulation.explore.rebuilds import Rebuild, has_yielded_to_dead_hosts
from tests.simulation.explore.restored_data import RestoredData, chosen_part
from tests.simulation.explore.served_clients import ServedClients, accepts_stranded, names_of
from tests.simulation.explore.splits import SeenLeaders, is_proposal_wrong, right_servers
from tests.simulation.language.script import NEWCOMERS, Fault, Operator, Setup
from tests.simulation.language.simulated_stage import PASSWORDS, SimulatedStage
from tests.simulation.language.stage import Listener, Running
from tests.simulation.support.outcome import CommandOutcome
from tests.simulation.world.clients import Client
from tests.simulation.world.machine import Data
from tests.simulation.world.oracle import (
    has_lost_writes,
    is_healthy,
    live_config,
    two_leaders_are_possible,
    two_quorums_run,
)
from zkprov.checks.overall import Condition
from zkprov.checks.start.commands import OLDER_DATA
from zkprov.engine.journal.event_kinds import StepBegun
from zkprov.engine.journal.events import Event
from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import Role
from zkprov.plan.plan import Plan
from zkprov.plan.run_state import OPEN_STATES, State
from zkprov.plan.step_kinds import StepKind

FOREIGN_CHANGES = frozenset({"restore", "clone", "outage", "old list", "move back"})
"""Faults that can split an ensemble, or lose its writes, without any mistake of zkprov."""
DAMAGED_FILES = frozenset({"lose myid", "outdate config", "digest"})
HARMLESS = frozenset({"client", "hook", "absent", "present", "edit", "new port", "new setting", "quorum groups"})
"""The words that are played as faults, but disturb no server."""
REPAIRS = frozenset({"heal", "recover", "bootstrap", "restore"})
"""Commands that stop a quorum, discard a history or found an ensemble on purpose."""
REBUILDS = frozenset({"recover", "restore"})
PREVIEWS = frozenset({"--plan", "--dry-run"})
REMOVALS = frozenset({"remove-node", "replace-node", "set-role", "sync"})
RECORDS = (
    "journal",
    "write",
    "lock",
    "create",
    "delete",
    "transaction",
    "backup",
    "mark-disk",
    "unfence",
    "test",
    "set the ACL",
)
"""The acts that change neither a server nor the configuration."""
LONGEST_S = 3 * 3600.0
"""A command that takes longer counts as endless."""
_MEMBERS = re.compile(r"members (\{[\d,]+\}(?: \+\d+o)*)")


class Promise(StrEnum):
    ONE_QUORUM = "two leaders are possible"
    ONE_LEADER = "a second quorum runs"
    NO_LOST_WRITE = "an acknowledged write is lost"
    READABLE_WRITES = "a write on a readable copy is lost"
    RIGHT_SIDE = "the wrong side is proposed"
    NO_SECOND_LEADER_LEFT = "success beside a second leader"
    RESTORED_DATA = "the data is not that of the backup"
    CONFIRMED_LOSS = "a wanted host is given up without a confirmation"
    PLANNED_ADDITIONS = "a rebuild refuses its own next step"
    NEWCOMERS = "newcomers are a quorum"
    CLIENT_PORTS = "only some server lines have a client port"
    OPEN_PORTS = "success although clients cannot connect"
    PASSWORD = "success with another password"
    NO_LOCK_OUT = "the super user is locked out"
    QUORUM_KEPT = "the quorum is lost"
    SPARE_KEPT = "no failure is tolerated any more"
    CLIENTS_KEPT = "a client has lost its last server"
    SESSIONS_KEPT = "a session expires without a fault"
    FEW_DISCONNECTS = "a client is disconnected more often than the plan says"
    NO_FALSE_ALARM = "false alarm"
    TRUE_RESULT = "wrong result"
    NO_DEAD_END = "dead end"
    WAY_OUT = "no way out"
    ACCEPTED_ADVICE = "status suggests a command that is refused"
    FIRST_ADVICE = "the first command of status fails"
    IN_SYNC = "not in sync"
    SAME_END = "another end than without the fault"
    NOTHING_LEFT = "a sync has something left to do"
    NO_SERVER_DOWN = "a signal in a hook leaves a server down"
    AGREEMENT = "two commands disagree"
    SAME_DECISION = "a sync decides otherwise than the command"
    NO_GAIN_BY_SILENCE = "a withheld answer permits more"
    PATIENCE = "one lost answer changes the result"
    NO_CRASH = "zkprov has crashed"


HARM = frozenset(
    {Promise.ONE_QUORUM, Promise.ONE_LEADER, Promise.NO_LOST_WRITE, Promise.QUORUM_KEPT, Promise.SPARE_KEPT}
)
"""The promises whose breach harms the ensemble's clients."""


class Violation(Exception):
    def __init__(self, promise: Promise, detail: str = "") -> None:
        super().__init__(f"{promise}: {detail}" if detail else str(promise))
        self.promise = promise
        self.detail = detail


class Moment(NamedTuple):
    config: Members | None
    leaders: frozenset[int]
    working: frozenset[int]
    is_safe: bool
    is_split: bool
    """Whether two quorums run. A fault may have made them possible long before."""
    is_stalled: bool
    """Whether clients cannot write while a firewall closes a quorum port."""
    newcomers: frozenset[int]

    @property
    def has_new_quorum(self) -> bool:
        """Whether the newcomers alone are a quorum."""
        return bool(self.newcomers) and self.config.quorums.contains_quorum(self.newcomers)

    @property
    def spare(self) -> int:
        return truth.spare_voters(self.config, self.working)


class CheckedStage(SimulatedStage):
    """Raises `Violation`.

    zkprov is not blamed for what a fault does, nor for an act that follows a fault before any survey could show it.
    """

    def __init__(self, setup: Setup) -> None:
        super().__init__(setup)
        self.newcomers = truth.Newcomers(self.world)
        self.faults: list[Fault] = []
        self.fault_at = 0.0
        self.first_voters = setup.voters
        self.commands = 0
        self.outcomes: list[CommandOutcome] = []
        self._may_lose_writes = False
        """Whether a fault or a repair may have lost writes. The other judges of writes then find those that zkprov loses."""
        self._owed_writes = OwedWrites(self.world)
        self._readable: frozenset[str] = frozenset()
        """The hosts that zkprov could read ever since the present command began."""
        self._surveys_at_fault = -1
        self._kept_side: frozenset[int] = frozenset()
        self._kept_divergence = 0
        self._kept_writes = KeptWrites()
        self._clients = ServedClients(self.world)
        self._passwords = Passwords(self.world)
        self._accepts_stranded = False
        """Whether the operator has given up the clients that the present run strands."""
        self._plan: Plan | None = None
        """That of the last run."""
        self._restored: RestoredData | None = None
        self._is_founding = setup.empty
        # only a static configuration and ZooKeeper 3.5 excuse an empty server that votes; R5 forbids it elsewhere
        self._empty_servers_vote = setup.static or setup.release.startswith("3.5.")
        self._counts_newcomers = setup.without_rule != "R2"
        self._surveys_at_loss = -1
        """`World.surveys` when a fault last took a working server away."""
        self._surveys_at_foreign_change = -1
        self.faults_seen = 0
        self.was_left_healthy = True
        """Whether the ensemble was healthy when the last command ended."""
        self.was_left_with_leader = True
        self.step = ""
        """The name of the step that began last, such as `restart 3`."""
        self._before = self._now()
        self._violation: Violation | None = None
        self._purpose: Sequence[str] = ()
        """The words of the last command that is neither `resume` nor `abort`, and that has begun a run."""

    @property
    def is_as_last_seen(self) -> bool:
        """Whether the last command could know of all faults, so that its suggestions apply."""
        return len(self.faults) == self.faults_seen

    @property
    def changes(self) -> int:
        """How many commands have begun or continued a run."""
        return sum(bool(outcome.events) for outcome in self.outcomes)

    @property
    def _is_being_founded(self) -> bool:
        return self._is_founding and not truth.is_founded(self.world)

    def _now(self) -> Moment:
        world = self.world
        has_closed_port = any(machine.quorum_port_closed for machine in world.machines.values())
        is_safe = not two_leaders_are_possible(world)
        return Moment(
            config=live_config(world),
            leaders=frozenset(leader.id for leader in world.leaders),
            working=truth.working_servers(world),
            is_safe=is_safe,
            is_split=not is_safe and two_quorums_run(world),
            is_stalled=has_closed_port and not truth.can_write(world),
            newcomers=frozenset(machine.host.id or 0 for machine in self.newcomers.machines),
        )

    def cause(self, fault: Fault) -> None:
        of_newcomers = fault.servers == (NEWCOMERS,)
        if of_newcomers:
            fault = replace(fault, servers=tuple(machine.name for machine in self.newcomers.machines))
        is_first_wipe = fault.verb == "wipe" and all(earlier.verb != "wipe" for earlier in self.faults)
        working_before = truth.working_servers(self.world)
        is_being_founded = self._is_being_founded
        self._note_lost(self._owed_writes.lost_since())
        self._owed_writes.note_fault()
        super().cause(fault)
        self._readable &= readable_hosts(self.world)
        self._surveys_at_fault = self.world.surveys
        self.faults.append(fault)
        if not truth.has_ledger(self.world):
            # without a ledger, zkprov cannot know since when a disk has voted
            self.newcomers.note(founders=True)
        self.fault_at = self.world.now
        self._may_lose_writes |= fault.verb in FOREIGN_CHANGES
        wiped = [self.world.machines[name] for name in fault.servers] if fault.verb == "wipe" else []
        votes_empty = self._empty_servers_vote and any(map(truth.may_start_empty, wiped))
        self._may_lose_writes |= votes_empty
        if votes_empty or fault.verb in (*FOREIGN_CHANGES, "diverge"):
            self._restored = None
        if wiped and self._restored is not None:
            self._restored.give_up_destroyed()
        if fault.verb == "diverge":
            self._kept_writes.forget_divergences()
        if fault.verb in ("wipe", "restore"):
            # a new ensemble has a single voter at first
            self._may_lose_writes |= is_being_founded
            self._kept_writes.forget(fault.servers)
            self._kept_writes.give_up_destroyed(self.world)
        written_off = {name for name, machine in self.world.machines.items() if machine.is_written_off}
        if fault.verb == "power off" and written_off.intersection(fault.servers):
            # servers that were confirmed as dead may have returned, and accepted writes of their own
            self._kept_writes.give_up_destroyed(self.world)
        self._before = self._now()
        revives_dead = fault.verb == "start" and any(self.world.machines[x].is_written_off for x in fault.servers)
        if fault.verb in FOREIGN_CHANGES or revives_dead:
            self._surveys_at_foreign_change = self.world.surveys
        if working_before - self._before.working:
            self._surveys_at_loss = self.world.surveys
        if is_first_wipe and of_newcomers:
            self._check_writes_are_stored()

    def wait(self, seconds: float) -> None:
        super().wait(seconds)
        self._check_writes()
        self._check_sessions()

    def run(self, words: Sequence[str], operator: Operator, listener: Listener) -> CommandOutcome:
        world = self.world
        was_well = is_healthy(world) and truth.is_undisturbed(world) and not self._may_lose_writes
        was_well = (
            was_well
            and len({server.release for server in world.servers}) == 1
            and not truth.has_overwritten_zoo_cfg(world)
            and not any(fault.verb in DAMAGED_FILES for fault in self.faults)
            and not truth.open_run(world)
            and not truth.fenced_members(world)
        )
        self._passwords.begin_command(words, *(self._variables.get(name, "") for name in PASSWORDS.values()))
        was_well = was_well and self._passwords.are_as_given
        closed = closed_members(world)
        faults_before = len(self.faults)
        commands_before = self.commands
        config_before = live_config(world)
        self.commands += 1
        self._write_off(words)
        self.faults_seen = faults_before
        self._readable = readable_hosts(world)
        right = right_servers(world, self._owed_writes.rightful, self._kept_divergence)
        watcher = _Watcher(self, words, listener)
        on_disks = acknowledged_on_disks(world) if _kind_of(words) in REPAIRS else {}
        divergences = {name: world.machines[name].data.divergence for name in on_disks if words[0] == "heal"}
        ends = tuple(world.acknowledged)
        if words[0] == "recover" and truth.has_unfinished_recovery(self.journals[operator]):
            on_disks = self._kept_writes.still_kept(on_disks)
        if not truth.open_run(world):
            self._clients.begin_run()
        with_member = self._clients.visible() - self._clients.without_member(config_before)
        rebuild = Rebuild(world, is_continued=truth.has_unfinished_recovery(self.journals[operator]))
        disconnects = self._clients.disconnects()
        outcome = super().run(words, operator, watcher)
        self._plan = outcome.plan if outcome.plan and outcome.events else self._plan
        if (outcome.events or watcher.acts) and (kept := _kept_by(outcome, on_disks)):
            self._kept_writes.begin(on_disks, kept, ends, divergences)
            if outcome.name == "recover":
                # a continuation need not repeat `--dead`
                self._kept_writes.forget([name for name in kept if self._is_dead_to_zkprov(name)])
            if wiped := [name for f in self.faults[faults_before:] if f.verb == "wipe" for name in f.servers]:
                self._kept_writes.forget(wiped)
                self._kept_writes.give_up_destroyed(world)
        if watcher.restored is not None and outcome.exit_code == 0:
            watcher.restored.note_started()
        self.outcomes.append(outcome)
        self.was_left_healthy = is_healthy(world)
        self.was_left_with_leader = bool(world.leaders)
        # a run that succeeds has last judged the ensemble at its last gates, and Ctrl-C ends one without a judgement
        if (outcome.exit_code or not outcome.events) and not watcher.was_interrupted:
            self.faults_seen = len(self.faults)
        is_rebuild = _kind_of(words) in REBUILDS
        if is_rebuild and (names := rebuild.given_up_without_confirmation(watcher.acts)):
            raise Violation(Promise.CONFIRMED_LOSS, ", ".join(names))
        if is_rebuild and has_yielded_to_dead_hosts(world, outcome):
            self._kept_writes = KeptWrites()
        self._check_writes()
        self._check_sessions()
        self._check_disconnects(outcome, disconnects)
        _check_split(outcome, right, watcher.leaders)
        if is_rebuild and len(self.faults) == faults_before and rebuild.has_refused_own_step(outcome, watcher.acts):
            raise Violation(Promise.PLANNED_ADDITIONS)
        was_alone = len(self.faults) == faults_before and self.commands == commands_before + 1
        # a fault or a second command may have changed the world since zkprov wrote its result
        if was_alone and not outcome.killed:
            self._check_result(outcome, operator, config_before, watcher.acts)
            self._check_clients(outcome, with_member)
            _keep(Promise.OPEN_PORTS, wrong_success(world, outcome, closed))
            _keep(Promise.PASSWORD, self._passwords.wrong_success(outcome, self._purpose))
            _keep(Promise.NO_LOCK_OUT, self._passwords.lock_out())
            is_for_clients = _names_stranded_clients(outcome) or self._has_stopped_for_move(outcome, disconnects)
            if was_well and not watcher.was_interrupted and not is_for_clients:
                _check_no_false_alarm(outcome)
        return outcome

    @property
    def _may_strand_clients(self) -> bool:
        """A repair chooses its members by their data. With `--same-host`, the server returns."""
        is_repair = bool(self._purpose) and self._purpose[0] in REPAIRS
        return self._accepts_stranded or is_repair or "--same-host" in self._purpose

    @property
    def _is_faultless(self) -> bool:
        return all(fault.verb in HARMLESS for fault in self.faults)

    def _check_clients(self, outcome: CommandOutcome, with_member: set[Client]) -> None:
        """For a command without a fault. `with_member`: the clients that knew a working member when it began."""
        left_outside = with_member & self._clients.without_member(live_config(self.world))
        if left_outside and not self._may_strand_clients:
            raise Violation(Promise.CLIENTS_KEPT, f"{names_of(left_outside)} knows no member after {outcome.name}")
        if self._plan is None or not self.world.clients.all:
            return
        if _names_stranded_clients(outcome) and self._clients.can_all_move(self._plan.final):
            raise Violation(Promise.NO_FALSE_ALARM, "each client knows a server that stays")
        if outcome.name == "abort" and outcome.result is not None and outcome.exit_code == 0 and self._is_faultless:
            _check_votes_are_back(self._plan, live_config(self.world))

    def _has_stopped_for_move(self, outcome: CommandOutcome, disconnects: Mapping[Client, int]) -> bool:
        """Whether a run that keeps no member has stopped after its additions, and has disconnected no client."""
        plan, config = self._plan, live_config(self.world)
        if (
            plan is None
            or config is None
            or not self.world.clients.all
            or plan.base.ids & plan.final.ids - {*plan.successors}
        ):
            return False
        has_all = config.voters == plan.base.voters | plan.final.voters
        return outcome.exit_code == 7 and has_all and not self._clients.disconnected_beyond(0, disconnects)

    def _check_disconnects(self, outcome: CommandOutcome, before: Mapping[Client, int]) -> None:
        """The number holds for each attempt of a run that neither restarts nor moves a member, and was never killed."""
        plan = self._plan
        is_disturbed = not self._is_faultless or any(earlier.killed for earlier in self.outcomes)
        if plan is None or plan.restarted or plan.moved or is_disturbed or outcome.name == "abort":
            return
        said = re.search(r"disconnects a client up to (\d+) times", " ".join(plan.notes))
        if said and outcome.events and (clients := self._clients.disconnected_beyond(int(said[1]), before)):
            raise Violation(Promise.FEW_DISCONNECTS, names_of(clients))

    def _check_sessions(self) -> None:
        expired = self._clients.expired_beside_server()
        if expired and self._is_faultless:
            raise Violation(Promise.SESSIONS_KEPT, names_of(expired))

    def _is_dead_to_zkprov(self, name: str) -> bool:
        """Whether the operator has confirmed the host as dead, and it does not answer zkprov."""
        machine = self.world.machines[name]
        return machine.is_written_off and not machine.answers

    def _write_off(self, words: Sequence[str]) -> None:
        for option, value in pairwise(words):
            if option == "--dead" and (machine := self.world.machines.get(value.partition("=")[0])):
                machine.is_written_off = True
                self._kept_writes.forget([machine.name])
                self._kept_writes.give_up_destroyed(self.world)
                if self._restored is not None:
                    self._restored.give_up_destroyed()

    def note_endless_command(self) -> None:
        self._violation = Violation(Promise.NO_DEAD_END, "the command does not end")

    def note_purpose(self, words: Sequence[str]) -> None:
        self._accepts_stranded = accepts_stranded(words) or (self._accepts_stranded and words[0] in ("resume", "abort"))
        if "--season" in words:
            self._counts_newcomers = False  # a voter keeps that period in place of `truth.NEWCOMER_S`
        if words[0] not in ("resume", "abort"):
            is_founding_sync = words[0] in ("sync", "apply") and self._is_being_founded
            is_continued = words[0] == "recover" and any(map(truth.has_unfinished_recovery, self.journals.values()))
            accepted = [OLDER_DATA] if is_continued and OLDER_DATA in self._purpose else []
            self._purpose = ("bootstrap" if is_founding_sync else _kind_of(words), *words[1:], *accepted)
        if words[0] == "restart" and OLDER_DATA in words:
            self._kept_writes = KeptWrites()  # this replaces the choice of an earlier repair
        if words[0] in ("heal", "recover"):
            # they give up writes on purpose; `KeptWrites` judges those that they must keep
            self._may_lose_writes = True
            self._restored = None

    def begin_restore(self, words: Sequence[str], shown: str) -> RestoredData | None:
        """Returns the restore that the command begins or continues. `shown`: its plan."""
        earlier = self._restored
        if "later writes are kept" in shown:
            return earlier  # it only adds the missing members
        part = chosen_part(self.world, words)
        if earlier is not None and any(map(truth.has_unfinished_recovery, self.journals.values())):
            names_backup = any(name in words for name in earlier.source.backups)
            if part is None or part[1] is earlier.saved or not names_backup or "continues the restore" in shown:
                return earlier
        self._restored = RestoredData(self.world, *part) if part else None
        return self._restored

    def note_restore_act(self, restored: RestoredData, act: str) -> None:
        """Until the backup is loaded, as after an abort, no write may be lost. From then on, `restored` judges them."""
        if act.startswith("backup-restore "):
            self._may_lose_writes = True
            self._kept_writes = KeptWrites()
            restored.note_loaded()
        elif act.startswith("start "):
            restored.note_started()

    def begin_heal(self, outcome: CommandOutcome) -> None:
        """`outcome`: what the command has shown so far."""
        kept = [machine for name, machine in self.world.machines.items() if name in _kept_side(outcome)]
        if outcome.plan is not None and outcome.plan.split is not None:
            self._kept_side = outcome.plan.split.kept.ids & truth.working_servers(self.world)
        if disks := [machine.data for machine in kept if machine.data is not None]:
            self._keep_only(max(disks, key=lambda data: data.last.zxid))

    def _keep_only(self, data: Data) -> None:
        """The data that the operator has chosen is the right one from now on, even if it is damaged."""
        self._owed_writes.keep_only(data.last)
        self._kept_divergence = data.divergence

    def _hosts_to_respect(self) -> frozenset[str]:
        """The readable hosts whose data the operator has not given up."""
        if OLDER_DATA in self._purpose:
            return frozenset()
        return frozenset(name for name in self._readable if not self.world.machines[name].is_written_off)

    def _note_first_server(self, name: str, purpose: str) -> None:
        """If this start begins a rebuilt ensemble, all other data is given up. Only a restore always says so."""
        server = self.world.machines[name].server
        if server is None or server.config.voters != {server.id} or not server.data.may_vote:
            return
        if purpose == "recover":
            self._note_lost(self._owed_writes.ahead_of(server.data.last, self._hosts_to_respect()))
        self._keep_only(server.data)
        self.newcomers.note_first_server(server)

    def _note_lost(self, copies: Sequence[Copy]) -> None:
        if copies and self._violation is None and self._may_lose_writes:
            self._violation = Violation(Promise.READABLE_WRITES, f"{self._purpose[0]} gives up what {copies[0]} had")

    def before_act(self, words: Sequence[str]) -> None:
        self._note_lost(self._owed_writes.lost_since())
        self.note_purpose(words)
        if self.world.is_at_rest and self.world.surveys > self._surveys_at_fault:
            self._owed_writes.note_act(self._hosts_to_respect())
        self.newcomers.note(founders=not truth.has_ledger(self.world))
        self._clients.before_act()
        self._before = self._now()

    def after_act(self, act: str) -> bool:
        """Returns whether all promises hold."""
        before = self._before
        purpose = self._purpose[0] if self._purpose else ""
        self.newcomers.note(founders=purpose in REPAIRS - REBUILDS or self._is_being_founded)
        if purpose in REBUILDS and act.startswith("start "):
            self._note_first_server(act.removeprefix("start "), purpose)
        after = self._now()
        if self._violation is None and (name := self._passwords.got_unknown_digest()):
            self._violation = Violation(Promise.NO_LOCK_OUT, f"{name} gets the digest of another password")
        if self._violation is None and (promise := self._broken_by(act, purpose, before, after)):
            self._violation = Violation(promise, f"after {act}")
        stranded = self._clients.stranded_by_act(is_loss_unseen=self._surveys_at_loss == self.world.surveys)
        if self._violation is None and stranded and not self._may_strand_clients:
            self._violation = Violation(Promise.CLIENTS_KEPT, f"{names_of(stranded)} after {act}")
        return self._violation is None

    def _broken_by(self, act: str, purpose: str, before: Moment, after: Moment) -> Promise | None:
        # zkprov cannot know of a fault between its last survey and its act
        if self._surveys_at_foreign_change == self.world.surveys:
            return None
        if before.is_safe and not after.is_safe:
            return Promise.ONE_QUORUM
        if after.is_split and not before.is_split:
            return Promise.ONE_LEADER
        if (
            act == "reconfig"
            and before.config
            and _has_mixed_lines(after.config)
            and not _has_mixed_lines(before.config)
        ):
            return Promise.CLIENT_PORTS
        is_loss_unseen = self._surveys_at_loss == self.world.surveys
        if purpose == "heal" and self._ends_kept_quorum(before, after) and not is_loss_unseen:
            return Promise.QUORUM_KEPT
        adds_member_again = purpose in REBUILDS and act == "reconfig"
        if before.config is None or after.config is None or (purpose in REPAIRS and not adds_member_again):
            return None  # a repair stops a quorum, or begins with one voter, on purpose
        if "--override" in self._purpose:
            return None  # the operator has switched a rule off
        if before.spare >= 0 > after.spare and not is_loss_unseen and not self._may_end_quorum(act, purpose, before):
            return Promise.QUORUM_KEPT
        has_lost_spare = act == "reconfig" and before.spare >= 1 > after.spare and not is_loss_unseen
        if purpose in REMOVALS and has_lost_spare and not self._hands_over(before, after):
            return Promise.SPARE_KEPT
        if is_loss_unseen and self.faults[-1].verb == "wipe":
            return None  # the wipe has made a voter a newcomer since the last survey
        return Promise.NEWCOMERS if self._counts_newcomers and self._makes_new_quorum(act, before, after) else None

    def _makes_new_quorum(self, act: str, before: Moment, after: Moment) -> bool:
        """Whether the act lets the newcomers alone be a quorum, or adds to such a quorum that a fault has made."""
        gained = after.newcomers - before.newcomers
        if not after.has_new_quorum or (before.has_new_quorum and not gained):
            return False
        if act == "reconfig":
            return True
        # the act has started an empty member; one that is still empty does not vote, and a single voter has no older one
        is_wipe_unseen = not self.is_as_last_seen and self.faults[-1].verb == "wipe"
        voting = gained | (after.newcomers & after.working)
        return len(after.config.voters) > 1 and after.config.quorums.contains_quorum(voting) and not is_wipe_unseen

    def _ends_kept_quorum(self, before: Moment, after: Moment) -> bool:
        """Whether a heal ends the only quorum, although its plan announced no outage: the kept side was a quorum then."""
        was_quorum = truth.spare_voters(before.config, self._kept_side) >= 0
        return was_quorum and len(before.leaders) == 1 and before.spare >= 0 > after.spare

    def _may_end_quorum(self, act: str, purpose: str, before: Moment) -> bool:
        """Whether the act is a stop that cannot be avoided. No reconfig may end the quorum."""
        assert before.config is not None
        if act == "reconfig":
            return False
        # with fewer than three voters, each restart ends the quorum, and the plan says so
        is_too_small = len(before.config.voters) < 3
        # a server that was started with an overwritten zoo.cfg cannot rejoin, and the plan announces the outage
        is_reuniting = purpose == "adopt" and self._has_started_overwritten()
        # behind a closed quorum port, clients cannot write anyway, and the stop brings the writes back
        return is_too_small or is_reuniting or before.is_stalled

    def _has_started_overwritten(self) -> bool:
        """Whether a fault has started a server with an overwritten file, or `heal` has started a side that had one."""
        since = list(dropwhile(lambda fault: fault.verb not in ("overwrite", "old list"), self.faults))
        was_healed = bool(since) and any(outcome.name == "heal" and outcome.events for outcome in self.outcomes)
        return was_healed or any(fault.verb in ("bounce", "start", "reboot", "repair") for fault in since)

    def _hands_over(self, before: Moment, after: Moment) -> bool:
        """Whether the leader has become an observer for a moment, which costs no more than its restart."""
        assert before.config is not None and after.config is not None
        if self._purpose[0] == "set-role" or before.config.ids != after.config.ids:
            return False
        hosts = (machine.host for machine in self.world.machines.values())
        wanted_voters = {host.id for host in hosts if host.role is Role.PARTICIPANT}
        demoted = before.config.voters - after.config.voters
        if self.step.startswith(StepKind.RESTART):
            # an election may have ended its lead a moment ago, and a sync may take its vote for good later
            return all(self.step == f"{StepKind.RESTART} {server_id}" for server_id in demoted)
        return demoted <= before.leaders & wanted_voters

    def _check_writes(self) -> None:
        self._note_lost(self._owed_writes.lost_since())
        if self._violation is not None:
            raise self._violation
        if has_lost_writes(self.world) and not self._may_lose_writes:
            raise Violation(Promise.NO_LOST_WRITE)
        if lost := self._kept_writes.lost_from(self.world):
            raise Violation(Promise.NO_LOST_WRITE, f"the repair has not kept all that {', '.join(lost)} had")
        if self._restored is not None and (wrong := self._restored.wrong_data()):
            raise Violation(Promise.RESTORED_DATA, wrong)
        if self._restored is not None and self._restored.has_lost_writes:
            raise Violation(Promise.NO_LOST_WRITE, "it was made after the restore")

    def _check_writes_are_stored(self) -> None:
        stored = [machine.data.last for machine in self.world.machines.values() if machine.data is not None]
        is_stored = all(any(last.contains(write) for last in stored) for write in self.world.acknowledged)
        if not is_stored and not self._may_lose_writes:
            raise Violation(Promise.NO_LOST_WRITE, "it is on no disk")

    def _check_result(
        self, outcome: CommandOutcome, operator: Operator, before: Members | None, acts: list[str]
    ) -> None:
        """The exit code and the result must say what is really the case."""
        world = self.world
        result = outcome.result
        config = live_config(world)
        if result is None:
            # a recovery has no result; it ends itself with 6 if a disk has changed since its plan
            has_ended_itself = outcome.exit_code == 6 and outcome.name in ("recover", "backup")
            if outcome.exit_code in (2, 3, 5, 6) and acts and not has_ended_itself:
                raise Violation(Promise.TRUE_RESULT, f"exit {outcome.exit_code} after {acts[0]}")
            return
        is_open = bool(result.run) and truth.open_run(world) == result.run
        if result.state in OPEN_STATES:
            is_resumable = is_open or truth.is_open_in(self.journals[operator])
            _require(outcome.exit_code in (3, 4, 5, 7), f"exit {outcome.exit_code} of an unfinished run")
            _require(is_resumable, "the run is called unfinished, but has ended")
            return
        # an abort must work without a quorum, and after the rollback to a standalone server; neither has a ledger to write
        can_reach_ledger = truth.can_write(world) and config is not None and bool(config.servers)
        _require(
            not is_open or (result.state is State.ABORTED and not can_reach_ledger),
            f"the run is called {result.state}, but is unfinished",
        )
        # a start of too few servers is done, but its exit code says that there is still no quorum
        has_leader = any(not leader.frozen for leader in world.leaders)
        lacks_quorum = outcome.name in ("restart", "resume") and outcome.exit_code == 4 and not has_leader
        # after a repair, `adopt` makes a second plan, to which the exit code belongs
        has_second_plan = (
            outcome.name == "adopt" and (outcome.refusal or outcome.error) is not None and result.state is State.DONE
        )
        # an abort is what the operator has asked for: it ends with 0, or with 4 if it leaves something to repair
        is_wanted_abort = outcome.name == "abort" and result.state is State.ABORTED
        # a run is done although a member has another password, but its exit code says so
        has_other_password = result.state is State.DONE and outcome.exit_code == 4 and not self._passwords.are_as_given
        if not (is_wanted_abort or lacks_quorum or has_second_plan or has_other_password):
            _require(
                (outcome.exit_code == 0) is (result.state is State.DONE), f"{result.state}, exit {outcome.exit_code}"
            )
        if result.state is State.DONE and outcome.plan is not None and outcome.plan.id == result.run:
            _require(config is not None and config.same_servers(outcome.plan.final), f"done, with members {config}")
        if result.state is State.UNDONE and outcome.plan is not None and len(outcome.plan.servers) == 1:
            _require(None in (config, before) or config.same_servers(before), f"undone, with members {config}")
        if said := _MEMBERS.match(result.stands):
            _require(said[1] == str(config), f"it prints the members {said[1]}, but they are {config}")
        held = [
            m.name for m in world.machines.values() if m.fence and m.fence[0] == result.run and truth.can_be_changed(m)
        ]
        if "--ledger-only" in outcome.words:
            return  # this option promises to leave the hosts alone
        # zkprov has no address for a host that the inventory lacks
        held = [name for name in held if name not in world.unlisted]
        _require(not held, f"the run is {result.state}, but {', '.join(held)} has its fence")


def _names_stranded_clients(outcome: CommandOutcome) -> bool:
    """Whether the command has failed, and offers to give clients up."""
    return bool(outcome.exit_code) and accepts_stranded(outcome.commands)


def _check_votes_are_back(plan: Plan, config: Members | None) -> None:
    """After an abort. ZooKeeper refuses to make an observer the second voter."""
    if config is not None and len(config.voters) > 1:
        demoted = (plan.base.voters - plan.final.ids) & config.observers
        _require(not demoted, f"the run is aborted, but the members are {config}")


def _has_mixed_lines(config: Members | None) -> bool:
    """Curator would then know only the servers whose lines have a client port."""
    return config is not None and len({server.client is None for server in config.servers}) > 1


def _kind_of(words: Sequence[str]) -> str:
    """The command. Of the commands for backups, only `restore` is a repair."""
    return "restore" if tuple(words[:2]) == ("backup", "restore") else words[0]


def _kept_by(outcome: CommandOutcome, with_data: Collection[str]) -> Collection[str]:
    """The machines whose data the command promises to keep; none if it is no repair, or only continues one."""
    if outcome.name == "heal" and outcome.plan is not None and outcome.plan.split is not None:
        has_only_tried_backup = outcome.failed_step is not None and outcome.failed_step.step == 1
        return () if has_only_tried_backup else _kept_side(outcome)
    if outcome.name != "recover":
        return ()
    if OLDER_DATA in outcome.words:
        return [value for option, value in pairwise(outcome.words) if option == "--data-of"]
    confirmed = [word.partition("=")[0] for word in outcome.words if "=" in word]
    return [name for name in with_data if name not in confirmed] if confirmed else ()


def _kept_side(outcome: CommandOutcome) -> Collection[str]:
    """The operator's choice counts, not the side that the plan keeps."""
    named = dict(pairwise(outcome.words)).get("--keep", "")
    split = outcome.plan.split if outcome.plan else None
    sides = {side.name: [server.name for server in side.servers] for side in (split.sides if split else ())}
    servers = named.split(",")
    with_named = [name for names in sides.values() if set(servers) & set(names) for name in names]
    return sides.get(named.upper()) or with_named or servers


def _check_split(outcome: CommandOutcome, right: frozenset[str], seen: SeenLeaders) -> None:
    """`right`: the machines that had the right data when the command began."""
    split = outcome.plan.split if outcome.plan else None
    if split is not None and is_proposal_wrong(split, right):
        raise Violation(Promise.RIGHT_SIDE)
    is_repair = _kind_of(outcome.words) in (*REPAIRS, "resume") and PREVIEWS.isdisjoint(outcome.words)
    claims_success = (is_repair and outcome.exit_code == 0) or outcome.verdict == Condition.SAFE
    if claims_success and len(leaders := seen.still_leading()) > 1:
        raise Violation(Promise.NO_SECOND_LEADER_LEFT, f"after {outcome.name}, {' and '.join(leaders)} lead")


def _keep(promise: Promise, breach: str) -> None:
    if breach:
        raise Violation(promise, breach)


def _require(holds: bool, otherwise: str) -> None:
    if not holds:
        raise Violation(Promise.TRUE_RESULT, otherwise)


def _check_no_false_alarm(outcome: CommandOutcome) -> None:
    """For a command on a healthy ensemble, without any fault."""
    if outcome.status is not None and outcome.verdict != Condition.SAFE:
        raise Violation(Promise.NO_FALSE_ALARM, f"a healthy ensemble is called {outcome.verdict}")
    has_paused = "--until" in outcome.words and outcome.exit_code == 7
    if outcome.result is not None and outcome.exit_code and not has_paused:
        raise Violation(Promise.NO_FALSE_ALARM, f"a change without a fault ends with {outcome.exit_code}")
    # `agreement.py` judges the answers of these commands
    is_answer = outcome.name in ("ok-to-stop", "ok-to-remove")
    if outcome.exit_code in (3, 4) and not is_answer and not (outcome.refusal and outcome.refusal.rule):
        raise Violation(Promise.NO_FALSE_ALARM, "a change of a healthy ensemble is refused without a rule")


class _Watcher:
    """Lets the stage judge each act before the scenario's triggers get their turn. `acts`: those that are no records."""

    def __init__(self, stage: CheckedStage, words: Sequence[str], listener: Listener) -> None:
        self._stage = stage
        self._words = words
        self._listener = listener
        self.times = [*listener.times, LONGEST_S]
        self.acts: list[str] = []
        self.was_interrupted = False
        self.restored: RestoredData | None = None
        self.leaders = SeenLeaders(stage.world)
        self._running: Running | None = None

    def kill(self) -> None:
        assert self._running is not None
        self._running.kill()

    def interrupt(self) -> None:
        assert self._running is not None
        self.was_interrupted = True
        self._running.interrupt()

    def on_event(self, event: Event, running: Running) -> None:
        self._running = running
        if event.kind == "gates" and not self.was_interrupted:
            self._stage.faults_seen = len(self._stage.faults)
        if isinstance(event.body, StepBegun):
            self._stage.step = event.body.step
        self._listener.on_event(event, self)

    def on_time(self, seconds: float, running: Running) -> None:
        self._running = running
        if seconds == LONGEST_S:
            self._stage.note_endless_command()
            running.kill()
            return
        self._listener.on_time(seconds, self)

    def on_point(self, point: str, running: Running) -> None:
        self._running = running
        when, _, act = point.partition(" ")
        self.leaders.note()
        if act == "journal begin":
            self._stage.note_purpose(self._words)
            if self._words[0] == "heal" and not self.acts:
                self._stage.begin_heal(running.outcome)
            if self.restored is None and _kind_of(self._words) == "restore":
                self.restored = self._stage.begin_restore(self._words, running.outcome.render())
        if self.restored is not None and when == "after":
            self._stage.note_restore_act(self.restored, act)
        is_judged = not act.startswith(RECORDS) or act.startswith(("write-list", "write-dynamic-file", "write-myid"))
        if is_judged and when == "after":
            self.acts.append(act)
            if not self._stage.after_act(act):
                running.kill()
                return
        self._listener.on_point(point, self)
        if is_judged and when == "before":
            self._stage.before_act(self._words)
