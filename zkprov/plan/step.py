"""One step of a plan: its server, the configurations before and after it, and its proofs."""

from __future__ import annotations

from enum import StrEnum

import msgspec

from zkprov.model.cluster.members import Members
from zkprov.model.security.tls_mode import CHANGING
from zkprov.model.text.durations import short_duration


class StepKind(StrEnum):
    START = "start"  # install, configure and start a joiner, which follows the leader without a vote
    ADMIT = "admit"  # add the joiner to the configuration as an observer
    PROMOTE = "promote"  # make it a voter
    SETTLE = "settle"  # wait until the ensemble has been healthy for a while
    SEASON = "season"  # wait until a server is no newcomer any more (R2)
    HAND_OVER = "hand-over"  # make a leader that is removed an observer, so that another leads without an election
    DEMOTE = "demote"  # make a voter that remains a member an observer
    REMOVE = "remove"  # remove a server from the configuration
    RETIRE = "retire"  # wait for its clients, stop and disable it, move its data aside, record that (R7)
    RESTART = "restart"  # stop a server (a leader hands over first), write files if asked, start it, wait for its sync
    REVIVE = "revive"  # start a member that is down, with its own data, while there is no quorum
    RETURN = "return"  # start a member without data with the live configuration; in sync, it is a newcomer
    MOVE = "move"  # change a member's ports or host name
    LAY_OUT = "lay-out"  # install a release on hosts, next to the one that runs there
    BACKUP = "backup"  # copy the configuration and epochs of all members and the data of one, on their hosts
    FLAG = "flag"  # write settings into zoo.cfg of all members, without a restart
    FREEZE = "freeze"  # of a split: copy the disks of all sides
    FENCE = "fence"  # stop and disable a server of a side that is not kept, and move its data aside
    ALONE = "alone"  # prove that no other server can elect a leader (R1)
    SEED = "seed"  # start an empty member that may vote, because the kept side is no quorum
    ELECT = "elect"  # wait until the kept side has one leader; restart its servers if necessary
    CONFIRM = "confirm"  # check for one history, equal digests, and a write through every server
    ADOPT = "adopt"  # check that all members have one dynamic configuration; create the ledger
    STOP = "stop"  # of a repair: stop and disable the members that could elect a second leader
    REWRITE = "rewrite"  # write the lines into zoo.cfg that another program has removed
    REUNITE = "reunite"  # stop all members, and start them with the dynamic configuration
    VERIFY = "verify"  # check that the members have one dynamic configuration, in memory and on disk


LEAVING = frozenset({StepKind.HAND_OVER, StepKind.DEMOTE, StepKind.REMOVE, StepKind.RETIRE})
"""The steps that remove a server or take its vote."""


RECONFIGURING = frozenset(
    {
        StepKind.ADMIT,
        StepKind.PROMOTE,
        StepKind.HAND_OVER,
        StepKind.DEMOTE,
        StepKind.REMOVE,
        StepKind.MOVE,
    }
)
"""The steps that change the configuration for good."""


SPLIT_STEPS = frozenset({StepKind.FREEZE, StepKind.FENCE, StepKind.ALONE, StepKind.SEED, StepKind.ELECT})
"""The steps that run without a quorum. They rely on the journal and the fences on the hosts alone."""


_OF_ALL = frozenset({StepKind.FREEZE, StepKind.ALONE, StepKind.ELECT, StepKind.CONFIRM})
_OF_ALL |= {StepKind.STOP, StepKind.REWRITE, StepKind.REUNITE, StepKind.VERIFY}


CURRENT = "current"
CORRECTED = "corrected"
FORMER = "former"
"""Values of `Step.layout`."""


class Proof(msgspec.Struct, frozen=True):
    """One proved state of a step: `before`, `crash within` or `after`."""

    state: str
    verdict: str


class Step(msgspec.Struct, frozen=True):
    """One step of a plan.

    `server`: the id that the step is about
    `before`, `after`: configurations without a version, because ZooKeeper assigns it
    `spare_after`: how many voters may fail after the step
    `wait_s`: seconds, for settle and season
    `files`: the files that a restart writes
    `hands_over`: whether a leader first hands over leadership, by two reconfigs that restore the
        configuration
    `release`: the release that the server runs after the restart (empty: the same), or that is
        installed on `hosts`
    `settings`: the lines that are written into zoo.cfg of `hosts`, or of the server that is
        restarted, for one start
    `begun`: whether a server may have been stopped for this step
    `reboots`: whether the host is rebooted while its server is stopped
    `layout`: how the unit starts the server after the restart: by the release in `current`
        (`current`), likewise but with a drop-in that replaces an earlier one (`corrected`), or as
        before the adoption (`former`); empty: the same
    `stopped_process`: the process that ran before the step stopped it (`ProcessFacts.id`); empty if unknown
    `files_written`: whether the step has written all its files and settings
    """

    number: int
    kind: StepKind
    server: int
    host: str
    before: Members
    after: Members
    spare_after: int
    proofs: tuple[Proof, ...] = ()
    asks: tuple[str, ...] = ()
    undo: str = ""
    wait_s: float = 0.0
    files: tuple[str, ...] = ()
    hands_over: bool = False
    release: str = ""
    hosts: tuple[str, ...] = ()
    settings: tuple[str, ...] = ()
    begun: bool = False
    reboots: bool = False
    layout: str = ""
    stopped_process: str = ""
    files_written: bool = False

    @property
    def title(self) -> str:
        """What the step does, for a column of a table."""
        name = self.host or f"server {self.server}"
        several = ", ".join(self.hosts) if len(self.hosts) < 5 else f"{len(self.hosts)} members"
        fixed = {
            StepKind.START: f"start {name} as an observer",
            StepKind.ADMIT: f"add {name} as an observer",
            StepKind.PROMOTE: f"make {name} a voter",
            StepKind.SETTLE: f"wait until stable for {short_duration(self.wait_s)}",
            # `host` may be the one of the next joiner
            StepKind.SEASON: self.season_title(f"server {self.server}"),
            StepKind.HAND_OVER: f"hand over leadership from {name}",
            StepKind.DEMOTE: f"make {name} an observer",
            StepKind.REMOVE: f"remove {name}",
            StepKind.REVIVE: f"start {name} with its data",
            StepKind.RETURN: f"bring {name} back with an empty disk",
            StepKind.BACKUP: "back up all configs" + f", and the data from {self.host}" * bool(self.host),
            StepKind.FREEZE: f"back up all {len(self.hosts)} servers",
            StepKind.FENCE: f"fence {name}: stop, disable, move data aside",
            StepKind.ALONE: "prove that only the kept side can elect a leader",
            StepKind.SEED: f"bring {name} back empty, and let it vote",
            StepKind.ELECT: "write its configuration again, " * bool(self.files)
            + "check that the kept side has one leader",
            StepKind.CONFIRM: "confirm equal data, and a write through every member",
            StepKind.ADOPT: "check all members, create the ledger",
            StepKind.STOP: f"stop and disable {several}",
            StepKind.REWRITE: f"repair zoo.cfg of {several}",
            StepKind.REUNITE: f"stop and start {several} together",
            StepKind.VERIFY: "check that the members agree",
            StepKind.RETIRE: f"stop {name}, move its data aside" if self.host else f"record the disk of {name}",
        }
        match self.kind:
            case StepKind.MOVE:
                to = self.after.get(self.server)
                return f"move {name} to {to.place if to else '?'}"
            case StepKind.FLAG:
                lines = "1 line" if len(self.settings) == 1 else f"{len(self.settings)} lines"
                on = self.hosts[0] if len(self.hosts) == 1 else f"{len(self.hosts)} members"
                return f"write {lines} to zoo.cfg of {on}"
            case StepKind.LAY_OUT:
                on = ", ".join(self.hosts) if len(self.hosts) < 4 else f"{len(self.hosts)} hosts"
                return f"install {self.release} on {on}"
            case StepKind.RESTART:
                first = "hand over leadership, " * self.hands_over
                new = ", ".join(self.files)
                settings = ", ".join(s for s in self.settings if s in CHANGING)
                other = " and ".join(filter(None, (self.release, settings or (f"new {new}" if new else ""))))
                other += " by its former unit" * (self.layout == FORMER)
                return f"{first}{self.act} {name}" + (f" with {other}" if other else "")
        return fixed[self.kind]

    def season_title(self, newcomer: str) -> str:
        """The title of a wait for the newcomer with this name."""
        return f"wait {short_duration(self.wait_s)}: {newcomer} is a newcomer"

    @property
    def writes_drop_in(self) -> bool:
        return self.layout in (CURRENT, CORRECTED)

    @property
    def act(self) -> str:
        """The kind of the step in one word: `reboot` if a restart reboots the host."""
        return "reboot" if self.reboots else str(self.kind)

    @property
    def name(self) -> str:
        """The name in events and the journal, such as `promote 4`."""
        about = {StepKind.LAY_OUT: self.release, StepKind.FENCE: self.host}.get(self.kind, str(self.server))
        return self.act if self.kind in _OF_ALL else f"{self.act} {about}"

    @property
    def undone_on_host(self) -> bool:
        """Whether undoing it touches its host. A wait may name the host of the next joiner."""
        elsewhere = (StepKind.SETTLE, StepKind.SEASON, StepKind.BACKUP)
        return bool(self.host) and self.kind not in elsewhere and self.kind not in LEAVING

    @property
    def proof(self) -> str:
        if not self.proofs:
            return ""
        return "one quorum" if all(p.verdict == "safe" for p in self.proofs) else "NOT PROVED"
