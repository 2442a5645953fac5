"""One step of a plan: its server, the configurations before and after it, and its proofs."""

from __future__ import annotations

import msgspec

from zkprov.model.cluster.closed_ports import ClosedPort
from zkprov.model.cluster.members import Members
from zkprov.model.security import sasl, tls_mode
from zkprov.model.text.durations import duration_text, in_whole_minutes
from zkprov.plan.step_kinds import ABOUT_ALL_SERVERS, LEAVING, PASSIVE, TITLES, StepKind

# The values of `Step.layout`: how the systemd unit starts the server after a restart
CURRENT = "current"
"""A drop-in makes the unit start the release that the link `current` points to."""
CORRECTED = "corrected"
"""The same, but the unit has such a drop-in already, and the step replaces it."""
SWITCHING = tls_mode.SWITCHING | sasl.SWITCHING
"""The lines of zoo.cfg that a restart may write to switch TLS or SASL between servers."""
FORMER = "former"
"""The unit starts the server as it did before the adoption."""


class Proof(msgspec.Struct, frozen=True):
    """One proved state of a step: `before`, `crash within` or `after`."""

    state: str
    verdict: str

    @property
    def is_safe(self) -> bool:
        """Whether only one quorum can exist in this state."""
        return self.verdict == "safe"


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
    `hooks_done`: whether all hooks between the step's stop and its start have succeeded
    `definition`: if the restart creates the container again, a digest of what defines it; its image then brings `release`
    `closes`: the client ports that the restart closes, or the move after it; their clients must first show another server
    """

    # The docstring above is published in the JSON schemas. The texts at the fields only add to it.

    # what every step has
    number: int
    """Its position in the plan, from 1."""
    kind: StepKind
    server: int
    """The id of the server that the step is about. For SEASON, the newcomer that it waits for."""
    host: str
    """The host of `server`, if it has one. For SEASON, it may be the host of the next joiner instead."""
    before: Members
    after: Members
    spare_after: int
    proofs: tuple[Proof, ...] = ()
    """Whether only one quorum can exist before, within and after the step (R1)."""
    asks: tuple[str, ...] = ()
    """The names of the gates that the step must pass, for the reader of the plan."""
    undo: str = ""
    """What zkprov does if the step fails, in words for the reader of the plan."""

    # what only some kinds of steps use, restarts above all
    wait_s: float = 0.0
    files: tuple[str, ...] = ()
    hands_over: bool = False
    release: str = ""
    hosts: tuple[str, ...] = ()
    """The hosts of a step that works on several."""
    settings: tuple[str, ...] = ()
    begun: bool = False
    """Progress, which the run records: it may have stopped a server for this step."""
    reboots: bool = False
    layout: str = ""
    """`CURRENT`, `CORRECTED` or `FORMER`; empty if the unit starts the server as before."""
    stopped_process: str = ""
    """Progress, which the run records: the process that it has stopped."""
    files_written: bool = False
    """Progress, which the run records: it has written all files and settings of this step."""
    hooks_done: bool = False
    """Progress, which the run records: it has come to the start of the server, and has left out no hook."""
    definition: str = ""
    """If the restart creates the container again, a digest of its definition. zkprov then switches no release itself."""
    closes: tuple[ClosedPort, ...] = ()

    @property
    def title(self) -> str:
        """What the step does, for a column of a table."""
        if self.kind in _DETAILED_TITLES:
            return _DETAILED_TITLES[self.kind](self)
        return TITLES[self.kind].format(name=_server_name(self), hosts=_name_hosts(self, most=4, noun="members"))

    def season_title(self, newcomer: str) -> str:
        """The title of a wait for the newcomer with this name."""
        return f"wait {duration_text(in_whole_minutes(self.wait_s))}: {newcomer} is a newcomer"

    @property
    def writes_drop_in(self) -> bool:
        """Whether the step makes the unit start the release in `current`."""
        return self.layout in (CURRENT, CORRECTED)

    @property
    def only_tries_clients(self) -> bool:
        """Whether it is the restart before a move, which is left out if the server has no clients."""
        return bool(self.closes) and not (self.files or self.definition)

    @property
    def kind_label(self) -> str:
        """The kind of the step in one word: `reboot` if a restart reboots the host."""
        return "reboot" if self.reboots else str(self.kind)

    @property
    def name(self) -> str:
        """The name in events and the journal, such as `promote 4`."""
        if self.kind in ABOUT_ALL_SERVERS:
            return self.kind_label
        if self.kind is StepKind.LAY_OUT:
            return f"{self.kind_label} {self.release}"
        if self.kind in (StepKind.FENCE, StepKind.DETACH):
            return f"{self.kind_label} {self.host}"
        return f"{self.kind_label} {self.server}"

    @property
    def undo_touches_host(self) -> bool:
        """Whether undoing it touches its host. A wait may name the host of the next joiner."""
        return bool(self.host) and self.kind not in PASSIVE and self.kind not in LEAVING

    @property
    def proof_summary(self) -> str:
        """The result of all its proofs, for a column of a table; empty if it needs none."""
        if not self.proofs:
            return ""
        return "one quorum" if all(proof.is_safe for proof in self.proofs) else "NOT PROVED"


def _server_name(step: Step) -> str:
    return step.host or f"server {step.server}"


def _name_hosts(step: Step, *, most: int, noun: str) -> str:
    """The step's hosts by name, or their number if there are more than `most`."""
    if len(step.hosts) > most:
        return f"{len(step.hosts)} {noun}"
    return ", ".join(step.hosts)


def _settle_title(step: Step) -> str:
    return f"wait until stable for {duration_text(step.wait_s)}"


def _season_title(step: Step) -> str:
    # the newcomer is named by its id, because `step.host` may be the host of the next joiner
    return step.season_title(f"server {step.server}")


def _retire_title(step: Step) -> str:
    if step.host:
        return f"stop {step.host}, move its data aside"
    return f"record the disk of server {step.server}"


def _restart_title(step: Step) -> str:
    changes = [step.release] if step.release else []
    if switches := [setting for setting in step.settings if setting in SWITCHING]:
        changes.append(", ".join(setting.removeprefix("quorum.auth.") for setting in switches))
    elif step.files:
        changes.append("new " + ", ".join(step.files))
    details = " and ".join(changes)
    if step.layout == FORMER:
        details += " by its former unit"

    verb = "recreate" if step.definition else step.kind_label
    title = f"{verb} {_server_name(step)}"
    if details:
        title += f" with {details}"
    if step.only_tries_clients:
        title += " if it has clients"
    if step.hands_over:
        title = f"hand over leadership, {title}"
    return title


def _move_title(step: Step) -> str:
    moved = step.after.get(step.server)
    former = step.before.get(step.server)
    if moved and former and moved.only_adds_client_port(former):
        return f"add the client port of {_server_name(step)} to its server line"
    place = moved.place if moved else "?"
    return f"move {_server_name(step)} to {place}"


def _install_title(step: Step) -> str:
    hosts = _name_hosts(step, most=3, noun="hosts")
    return f"install {step.release} on {hosts}"


def _backup_title(step: Step) -> str:
    if step.host:
        return f"back up all configs, and the data from {step.host}"
    return "back up all configs"


def _flag_title(step: Step) -> str:
    lines = "1 line" if len(step.settings) == 1 else f"{len(step.settings)} lines"
    hosts = step.hosts[0] if len(step.hosts) == 1 else f"{len(step.hosts)} members"
    return f"write {lines} to zoo.cfg of {hosts}"


def _freeze_title(step: Step) -> str:
    return f"back up all {len(step.hosts)} servers"


def _alone_title(step: Step) -> str:
    title = TITLES[step.kind]
    return f"correct zoo.cfg, {title}" if step.files else title


def _elect_title(step: Step) -> str:
    title = "check that the kept side has one leader"
    if step.files:
        title = f"write its configuration again, {title}"
    return title


_DETAILED_TITLES = {
    StepKind.SETTLE: _settle_title,
    StepKind.SEASON: _season_title,
    StepKind.RETIRE: _retire_title,
    StepKind.RESTART: _restart_title,
    StepKind.MOVE: _move_title,
    StepKind.LAY_OUT: _install_title,
    StepKind.BACKUP: _backup_title,
    StepKind.FLAG: _flag_title,
    StepKind.FREEZE: _freeze_title,
    StepKind.ALONE: _alone_title,
    StepKind.ELECT: _elect_title,
}
