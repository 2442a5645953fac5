"""The stage on which a scenario of `tests/simulation/scenarios` runs with real servers."""

from __future__ import annotations

import os
import signal
import subprocess
import sys
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from multiprocessing import Pipe
from multiprocessing.connection import Connection
from pathlib import Path

from tests.real.driver import at_pace, lists_on_disk, mode, wait_for
from tests.simulation.language.script import Fault, Operator, ScriptError, Setup, number_of
from tests.simulation.language.stage import Listener
from tests.simulation.support.outcome import CommandOutcome
from tests.support.pace import patient
from zkprov.engine.journal.events import Event
from zkprov.hosts.local.host import LocalHost
from zkprov.lab import outage
from zkprov.lab.lab import Lab
from zkprov.lab.provision import DEFAULT_RELEASE
from zkprov.model.cluster.members import Members
from zkprov.model.config.dynamic_config import parse_members
from zkprov.model.config.zoo_cfg import parse_zoo_cfg
from zkprov.model.inventory.hosts import InventoryHost

ROOT = Path(__file__).parents[2]
COMMAND_S = 180.0
POLL_S = 0.05
ELECTIONS = 5


def _start(lab: Lab, server_id: int) -> None:
    host = LocalHost(lab.host(server_id))
    if not host.service.is_active():
        host.service.start()


def _bounce(lab: Lab, server_id: int) -> None:
    outage.kill(lab, server_id)
    _start(lab, server_id)


def _wipe(lab: Lab, server_id: int) -> None:
    """As in the simulation, a server that was running is started again."""
    was_running = LocalHost(lab.host(server_id)).service.is_active()
    outage.wipe(lab, server_id)
    if was_running:
        _start(lab, server_id)


FAULTS: dict[str, Callable[[Lab, int], None]] = {
    "crash": outage.kill,
    "start": _start,
    "bounce": _bounce,
    "freeze": outage.freeze,
    "thaw": outage.thaw,
    "wipe": _wipe,
}


class LabStage:
    """It has the faults of `FAULTS`, no observers in its set-up, and no points. `make_lab`: the fixture."""

    def __init__(self, setup: Setup, make_lab: Callable[..., Lab], folder: Path) -> None:
        if setup.observers:
            raise ScriptError("a lab begins without observers")
        if setup.in_containers:
            raise ScriptError("a lab has no containers")
        hosts = max([setup.voters, *map(number_of, setup.spares)])
        release = setup.release or DEFAULT_RELEASE
        self.lab = make_lab(setup.voters, release=release, spares=hosts - setup.voters, static=setup.static)
        self._folder = folder
        self._commands = 0
        self._elect(setup.leader or f"zk{setup.voters}")

    def _elect(self, wanted: str) -> None:
        """Restart the leader until `wanted` leads. The highest id wins, so only the two highest can be chosen."""
        for _ in range(ELECTIONS):
            leader = wait_for(self.leader, what="a leader")
            if leader == wanted:
                return
            outage.kill(self.lab, number_of(leader))
            wait_for(self.leader, what="another leader")
            _start(self.lab, number_of(leader))
            wait_for(lambda: all(map(mode, self.lab.founders)), what="a whole ensemble")
        raise ScriptError(f"{wanted} does not become the leader of a lab")

    def run(self, words: Sequence[str], operator: Operator, listener: Listener) -> CommandOutcome:
        self._commands += 1
        printed = self._folder / f"{self._commands}.txt"
        environment = os.environ | {
            "ZKPROV_INVENTORY": str(self.lab.inventory_path),
            "ZKPROV_JOURNAL": str(self._folder / operator / "journal.db"),
            "ZKPROV_TRACEBACK": "1",
        }
        ours, theirs = Pipe()
        command = (sys.executable, "-m", "tests.real.reporting_zkprov", str(theirs.fileno()), *at_pace(words))
        with theirs, printed.open("wb") as out:
            process = subprocess.Popen(
                command,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=out,
                env=environment,
                cwd=ROOT,
                pass_fds=[theirs.fileno()],
            )
        outcome = CommandOutcome(tuple(words), render=printed.read_text)
        running = RealCommand(process, ours)
        with ours:
            try:
                running.follow(outcome, listener)
            finally:
                running.kill()
        outcome.exit_code = None if process.returncode == -signal.SIGKILL else process.returncode
        assert "Traceback" not in outcome.text, outcome
        return outcome

    def cause(self, fault: Fault) -> None:
        if fault.verb not in FAULTS:
            raise ScriptError(f"a lab has no fault `{fault.verb}`")
        for name in fault.servers:
            FAULTS[fault.verb](self.lab, number_of(name))

    def wait(self, seconds: float) -> None:
        time.sleep(seconds)

    def leader(self) -> str | None:
        return next((host.name for host in self.lab.hosts if mode(host) == "leader"), None)

    def members(self) -> str:
        """From the disk of the leader; without a leader, from the disk with the newest configuration."""
        leader = self.leader()
        hosts = [host for host in self.lab.hosts if leader in (None, host.name) and Path(host.zoo_cfg).exists()]
        return str(max(map(_members_on_disk, hosts), key=lambda members: members.version))


class RealCommand:
    """A process of `reporting_zkprov`, and the socket to it."""

    def __init__(self, process: subprocess.Popen[bytes], child: Connection) -> None:
        self._process = process
        self._child = child

    def kill(self) -> None:
        self._process.kill()
        self._process.wait()

    def interrupt(self) -> None:
        self._process.send_signal(signal.SIGINT)

    def follow(self, outcome: CommandOutcome, listener: Listener) -> None:
        """Add to `outcome` what the process reports, until it ends."""
        began = time.monotonic()
        times = list(listener.times)
        while self._process.poll() is None:
            elapsed_s = time.monotonic() - began
            assert elapsed_s < patient(COMMAND_S), f"it does not end:\n{outcome.text}"
            if times and elapsed_s >= times[0]:
                listener.on_time(times.pop(0), self)
            elif self._child.poll(POLL_S):
                self._receive(outcome, listener)

    def _receive(self, outcome: CommandOutcome, listener: Listener) -> None:
        try:
            value = self._child.recv()
        except (EOFError, ConnectionError):
            self._process.wait(patient(30))
            return
        if isinstance(value, Event):
            outcome.events.append(value)
            listener.on_event(value, self)
        else:
            outcome.shown.append(value)
        # a trigger may have killed it
        with suppress(ConnectionError):
            self._child.send(None)


def _members_on_disk(host: InventoryHost) -> Members:
    if static := parse_zoo_cfg(Path(host.zoo_cfg).read_text(), host.zoo_cfg).static:
        return static
    *lines, version = lists_on_disk(host)
    return parse_members("\n".join(lines), host.name, 0 if version == "dynamic" else int(version, 16))
