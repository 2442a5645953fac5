"""A plan: its steps, the servers that it changes, and the ensemble that it was made for; and a refusal."""

from __future__ import annotations

import msgspec

from zkprov.checks.changes.data_size import DataSize
from zkprov.checks.cluster.newcomers import SEASON_S
from zkprov.model.cluster.members import Members, Seat
from zkprov.model.cluster.server import Role, Server
from zkprov.model.repair.split_brain import Split
from zkprov.model.text.shell import plain_name
from zkprov.model.waits import Wait
from zkprov.plan.step import LEAVING, RECONFIGURING, Step, StepKind

FORMAT = 6
"""Highest format of plan documents.

A newer zkprov reads all older formats; an older one refuses newer formats. A plan has the format of
the oldest zkprov that can run all of it: 6 if it starts members without a quorum or while others
stay down, 5 if it repairs zoo.cfg, corrects a drop-in or converts a
standalone server, 4 if it changes how servers are started or their TLS mode,
3 if it repairs a split, 2 if it reboots hosts, otherwise 1.
"""
WHILE_DOWN_FORMAT = 6
REPAIRING_FORMAT = 5
STARTING_FORMAT = 4
REBOOTING_FORMAT = 2


ROLLING = "restart"
"""Kind of a plan that restarts members one at a time. The configuration stays the same."""
START = "start"
"""Kind of a plan of `restart` that starts members which are down, while there is no quorum."""
UPGRADE = "upgrade"
DOWNGRADE = "downgrade"
REVERT = "revert"
"""Kind of a plan that starts members again as before their adoption, with their former release."""
SWITCHING = frozenset({UPGRADE, DOWNGRADE, REVERT})
"""Kinds of plans that do the same with another release, newer or older."""
RENEWAL = "renew"
"""Kind of a plan that brings a member back on a new disk."""
ADOPTION = "adopt"
"""Kind of a plan that prepares an existing ensemble for changes by zkprov.

Its members stay the same.
"""
REPAIR = "repair"
"""Kind of a plan of `adopt` that restores what another program has taken from zoo.cfg. The members stay the same."""
CONVERSION = "convert"
"""Kind of a plan of `adopt` that makes an ensemble of one out of a standalone server."""
SET_ROLE = "set-role"
"""Kind of a plan that gives a member a vote (it is in `joiners`) or takes it (`leavers`).

The members stay the same.
"""
SET_ADDRESS = "set-address"
"""Kind of a plan that changes a member's ports or host name."""
HEAL = "heal"
"""Kind of a plan that repairs a split: it keeps one side, fences the others and adds them again."""
GRANT = "grant"
"""The kind of a record, not of a plan: a right was given, and it has no steps."""
RECOVERY = "recover"
"""The kind of another record without steps: the ensemble was rebuilt with the one server in `restarted`."""
RESTORE = "restore"
"""Like `RECOVERY`, but with the data of a backup."""


class Options(msgspec.Struct, frozen=True):
    """What the operator may set. Times are in seconds.

    `overrides`: rule → reason
    `drain_s`: how long clients have to leave a server that is removed or stopped
    `handover`: whether a leader hands over leadership before it is stopped
    `configure`: whether a restart writes the files that differ
    `reboot`: whether a restart reboots the host, within `reboot_timeout_s`
    `backup`: whether the plan begins with a backup
    `soak_s`: how long the first server of each new release must be healthy
    `accepted`: the risks that the operator takes, by their words for `--accept`
    """

    role: Role = Role.PARTICIPANT
    season_s: float = SEASON_S
    settle_s: float = 30.0
    samples: int = 3
    interval_s: float = 0.5
    step_timeout_s: float = 60.0
    wait: bool = False
    reason: str = ""
    overrides: dict[str, str] = {}
    drain_s: float = 30.0
    handover: bool = True
    configure: bool = False
    backup: bool = False
    soak_s: float = 60.0
    reboot: bool = False
    reboot_timeout_s: float = 600.0
    accepted: tuple[str, ...] = ()


class Joiner(msgspec.Struct, frozen=True):
    """A server that joins: its inventory host, its final server line, and its seat if there are groups."""

    host: str
    server: Server
    seat: Seat | None = None


class Leaver(msgspec.Struct, frozen=True):
    """A server that leaves, with its server line.

    `host`: its inventory host; empty if there is none
    `up`: whether it served when the plan was made
    """

    host: str
    server: Server
    up: bool


class Restarted(msgspec.Struct, frozen=True):
    """A member that is restarted, with its host and its server line.

    `up`: whether it served when planned.
    """

    host: str
    server: Server
    up: bool


class Moved(msgspec.Struct, frozen=True):
    """A member that changes its address: its inventory host, its present server line, and the new one.

    `up`: whether it runs; otherwise it is started at its new address
    """

    host: str
    server: Server
    to: Server
    up: bool = True


class HostChange(msgspec.Struct, frozen=True):
    """What a plan does to one `place` on these hosts: a unit, or a path that may end with `*`."""

    place: str
    what: str
    hosts: tuple[str, ...]


class Plan(msgspec.Struct, frozen=True):
    """A complete change.

    It may be applied only while `base`, `history`, `releases` and both digests are unchanged.

    `releases`: id → release, for each member that reported it
    `missing`: for an adoption, what the ensemble lacks, in words
    `lacks`: id → the lines that zoo.cfg needs, with secrets hidden
    `zoo_cfgs`: id → digest of zoo.cfg
    `split`: the split that the plan repairs
    `unknown`: releases in this run whose line zkprov does not know, which the operator must accept
    `names`: id → name, for each member that the survey had
    `brokers`: Kafka broker → how many members it knows before the plan, and after each step
    `data`: the size of the data when the plan was made; None if unknown
    `on_hosts`: the units and files that it changes on hosts over SSH
    `stay_down`: if the plan only starts members, the ids of the others that did not serve; it does not wait for them
    `watched`, `waits`, `unchecked`: the systems that its run watches, its waits between steps, and what it cannot check
    """

    id: str
    kind: str
    ensemble: str
    made_at: float
    made_by: str
    zkprov: str
    base: Members
    leader: int
    history: str
    joiners: tuple[Joiner, ...]
    steps: tuple[Step, ...]
    options: Options
    unseasoned: tuple[int, ...] = ()
    inventory_digest: str = ""
    templates_digest: str = ""
    releases: dict[int, str] = {}
    notes: tuple[str, ...] = ()
    format: int = 1
    leavers: tuple[Leaver, ...] = ()
    restarted: tuple[Restarted, ...] = ()
    moved: tuple[Moved, ...] = ()
    missing: tuple[str, ...] = ()
    lacks: dict[int, dict[str, str]] = {}
    zoo_cfgs: dict[int, str] = {}
    split: Split | None = None
    unknown: tuple[str, ...] = ()
    names: dict[int, str] = {}
    brokers: dict[str, tuple[int, ...]] = {}
    data: DataSize | None = None
    on_hosts: tuple[HostChange, ...] = ()
    watched: tuple[str, ...] = ()
    waits: tuple[Wait, ...] = ()
    unchecked: tuple[str, ...] = ()
    stay_down: tuple[int, ...] = ()

    @property
    def final(self) -> Members:
        if self.kind in (RECOVERY, RESTORE):
            return Members.of(*(x.server for x in self.restarted))
        return self.steps[-1].after if self.steps else self.base

    @property
    def states_proved(self) -> int:
        return sum(len(s.proofs) for s in self.steps)

    def name_of(self, server_id: int) -> str:
        """The name of a server: its host, the name in its server line, or else `server 4`."""
        about: tuple[Joiner | Leaver | Restarted | Moved, ...] = (
            *self.joiners,
            *self.leavers,
            *self.restarted,
            *self.moved,
        )
        hosts = self.names | {x.server.id: x.host for x in about if x.host}
        for side in self.split.sides if self.split is not None else ():
            hosts |= {s.id: s.host or s.name for s in side.servers if s.id is not None}
        line = self.base.get(server_id)
        address = plain_name(line.address.host) if line is not None else ""
        named = address[:1].isalpha() and address != "localhost"
        return hosts.get(server_id) or (address if named else f"server {server_id}")

    def title_of(self, step: Step) -> str:
        """The step's title, with the name of a newcomer. The step itself has only its id."""
        if step.kind is not StepKind.SEASON:
            return step.title
        return step.title.replace(f"server {step.server} ", f"{self.name_of(step.server)} ")

    def joiner(self, server_id: int) -> Joiner:
        return next(j for j in self.joiners if j.server.id == server_id)

    def leaver(self, server_id: int) -> Leaver:
        return next(x for x in self.leavers if x.server.id == server_id)

    def moved_server(self, server_id: int) -> Moved:
        return next(x for x in self.moved if x.server.id == server_id)

    def server(self, server_id: int) -> Server:
        """The server's line: the future one if it joins or moves, otherwise the present one."""
        return next(s for s in self.servers if s.id == server_id)

    @property
    def servers(self) -> tuple[Server, ...]:
        """All servers that the plan is about."""
        return (
            *(x.server for x in self.joiners),
            *(x.server for x in self.leavers),
            *(x.server for x in self.restarted),
            *(x.to for x in self.moved),
        )

    @property
    def leaving(self) -> frozenset[int]:
        """The ids of servers that leave. They need not answer (R8)."""
        return frozenset(x.server.id for x in self.leavers)

    @property
    def reconfigures(self) -> bool:
        """Whether the plan changes the configuration, even if only for a moment."""
        return any(s.kind in RECONFIGURING or s.hands_over for s in self.steps)

    @property
    def rolls(self) -> bool:
        """Whether the plan restarts members one at a time and leaves the configuration unchanged."""
        return self.kind in (ROLLING, ADOPTION) or self.kind in SWITCHING

    @property
    def switches(self) -> bool:
        """Whether members run another release, or another installation of it, after the plan."""
        return self.kind in SWITCHING or any(s.release for s in self.steps)

    def runs(self, number: int) -> dict[int, str]:
        """Id → the release that the member runs before step `number`.

        That is the release when the plan was made, or the one of an earlier step.
        """
        done = {s.server: s.release for s in self.steps[: number - 1] if s.kind is StepKind.RESTART and s.release}
        return {**self.releases, **done}

    def former(self, step: Step) -> str:
        """The release that the step's server ran before, if the step changes it; otherwise empty."""
        return self.runs(step.number).get(step.server, "") if step.release else ""

    def owner(self, step: Step) -> Step:
        """The restart that a wait belongs to during an upgrade or downgrade; otherwise the step itself.

        If such a wait fails, the server that was restarted has failed.
        """
        before = self.steps[step.number - 2] if step.number > 1 else step
        waits = step.kind is StepKind.SETTLE and self.switches
        return before if waits and before.kind is StepKind.RESTART and before.server == step.server else step

    def first_step(self, step: Step) -> Step:
        """The step that starts the joiner which `step` is about; `step` itself where there is none."""
        return next((s for s in self.steps if s.kind is StepKind.START and s.server == step.server), step)

    def changed_before(self, step: Step) -> bool:
        """Whether other members were restarted before `step`, so that taking it back does not restore what was."""
        return any(s.kind is StepKind.RESTART for s in self.steps[: self.owner(step).number - 1])

    def avoided(self, step: Step) -> frozenset[int]:
        """The servers on which a run keeps no session in `step`: the one that is restarted, or those that leave."""
        if step.kind is StepKind.RESTART:
            return frozenset({step.server})
        return self.leaving if step.kind in LEAVING else frozenset()

    def with_begun(self, number: int) -> Plan:
        """The plan with a note that a server may have been stopped for step `number`."""
        steps = (msgspec.structs.replace(s, begun=s.begun or s.number == number) for s in self.steps)
        return msgspec.structs.replace(self, steps=tuple(steps))

    def with_step(self, step: Step) -> Plan:
        """The plan with `step` in place of the one with its number."""
        steps = tuple(step if other.number == step.number else other for other in self.steps)
        return msgspec.structs.replace(self, steps=steps)

    def begun_step(self, number: int) -> bool:
        """Whether a server may have been stopped for step `number`."""
        return any(s.begun for s in self.steps if s.number == number)

    @property
    def stopped_nobody(self) -> bool:
        """Whether no server may have been stopped so far. Only used for an adoption."""
        return not any(s.begun for s in self.steps)

    @property
    def keeps_files(self) -> bool:
        """Whether a server keeps the settings written into its files, even if its restart fails.

        Without `reconfigEnabled`, it might not be able to join members that have it.
        """
        return self.kind == ADOPTION and not self.base.version

    @property
    def fits_later_versions(self) -> bool:
        """Whether it may be applied to the same configuration at a later version.

        An adoption may not, because it creates that version.
        """
        return self.rolls and self.kind != ADOPTION

    @property
    def unneeded(self) -> frozenset[str]:
        """The gates that this plan does not need.

        What leaves the configuration unchanged may be done to static configurations and old
        releases too.
        """
        if self.kind in (ADOPTION, HEAL):
            return frozenset({"dynamic"}) if self.kind == ADOPTION else frozenset({"dynamic", "release"})
        if not self.rolls or self.reconfigures:
            return frozenset()
        # an upgrade has its own gate `release`
        return frozenset({"dynamic", "release"}) if self.kind == ROLLING else frozenset({"dynamic"})

    def excused(self, number: int) -> frozenset[int]:
        """The ids that need not answer in step `number`.

        These are servers that were down when the plan was made, the server that this step removes,
        and a replaced server once the new one is a member.
        """
        if self.kind == SET_ROLE:
            return frozenset()
        if self.kind == SET_ADDRESS:
            done = {s.server for s in self.steps[: number - 1] if s.kind is StepKind.MOVE}
            return frozenset(x.server.id for x in self.moved if not x.up) - done
        if self.rolls or self.kind in (RENEWAL, HEAL):
            brings = (StepKind.RESTART, StepKind.RETURN, StepKind.SEED)
            back = {s.server for s in self.steps[: number - 1] if s.kind in brings}
            down = frozenset(x.server.id for x in self.restarted if not x.up)
            return (down - back) | frozenset(self.stay_down)
        new = {j.server.id for j in self.joiners}
        came = max((s.number for s in self.steps if s.server in new and s.before != s.after), default=len(self.steps))
        now = next((s.server for s in self.steps[number - 1 :] if s.kind is not StepKind.BACKUP), None)
        return frozenset(x.server.id for x in self.leavers if not x.up or x.server.id == now or number > came)

    @property
    def hosts(self) -> tuple[str, ...]:
        """The inventory hosts that the run acts on."""
        if self.split is not None:
            return self.split.hosts
        leavers = (x.host for x in self.leavers if x.host)
        started = (x.host for x in self.moved if not x.up)
        return (*(x.host for x in self.joiners), *leavers, *(x.host for x in self.restarted), *started)

    def may_be_silent(self, host: str) -> bool:
        """Whether this is the host of a leaving server that was down when the plan was made."""
        return any(x.host == host and not x.up for x in self.leavers)


class Refusal(msgspec.Struct, frozen=True):
    """A change that zkprov refuses. `next`: commands to type, each with its purpose."""

    rule: str
    headline: str
    evidence: tuple[str, ...] = ()
    next: tuple[tuple[str, str], ...] = ()
    exit_code: int = 3

    def __str__(self) -> str:
        return f"Refused{f' ({self.rule})' if self.rule else ''}: {self.headline}"
