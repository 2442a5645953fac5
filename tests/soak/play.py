"""Plays one round: each command with its fault, then what an operator does about it, then the judgement."""

from __future__ import annotations

import re
import shutil
import signal
import subprocess
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path

from tests.real.busy import make_busy
from tests.real.driver import edited_inventory, mode
from tests.soak.faults import Faults
from tests.soak.members import Members, possible
from tests.soak.network import Network
from tests.soak.operator import SEASON, Command, Ended, suggested
from tests.soak.rounds import Action, Round
from tests.soak.world import World, lines_in, wait_until
from zkprov.hosts.local.host import LocalHost
from zkprov.hosts.local.processes import end
from zkprov.lab import outage, traffic
from zkprov.lab.busy.sizes import LONGEST_S, Data, Load
from zkprov.lab.lab import Lab

FOLLOWED = 14
"""How many commands an operator types before it counts as a dead end."""
LOOKS = ("status", "check", "history", "report", "prove", "pause")
"""Suggested commands that bring nothing forward."""
LOAD = Load(writes_per_s=200, sessions=100, duration_s=LONGEST_S)
_LEAVING = ("--drain", "0s", "--no-backup")


class Failed(Exception):
    """`action`: which one of the round it was."""

    def __init__(self, action: int, why: str) -> None:
        super().__init__(why)
        self.action = action


class Play:
    """`counts`: commands, faults and exit codes by kind. `told`: the record of the round. `znodes`: 0 for a nearly idle lab."""

    def __init__(self, of: Round, folder: Path, tell: Callable[[str], None], znodes: int) -> None:
        self.round = of
        self.folder = folder
        self.tell = tell
        self._data = Data(znodes) if znodes else None
        self.counts: Counter[str] = Counter()
        self.written = 0
        self._settings = 0

    def play(self) -> None:
        """Raises `Failed` at the first false word, lost write, second leader or dead end. The lab's files stay then."""
        lab = Lab.create("soak", self.round.servers, home=self.folder / "labs", data=self._data)
        self.inventory = lab.inventory_path
        try:
            if self._data:
                make_busy(lab, self._data, LOAD)
            else:
                lab.up()
            with World(lab) as world, Network(lab) as network:
                self.world = world
                self.faults = Faults(world, network)
                for number, action in enumerate(self.round.actions):
                    self._act(number, action)
                self.written = len(world.load.acknowledged) + world.background_writes()
        except BaseException:  # also an interrupt leaves no server running
            traffic.load_of(lab).stop()
            end(lab.processes(), 0)
            raise
        lab.down()
        shutil.rmtree(self.folder)

    def _act(self, number: int, action: Action) -> None:
        self.tell(f"  {number}: {action}")
        try:
            before = self.world.members()
            asked = self._asked(action, before)
            ended = self._run(action, asked)
            self.faults.lift()
            later = self._settle(ended)
            self.world.judge(possible(before, ended, later))
            if action.command == "restart-config" and ended[0].code == 0:
                told = self.world.settings("maxClientCnxns")
                assert set(told.values()) == {str(self._settings)}, f"exit 0, but maxClientCnxns is {told}"
        except Exception as problem:
            raise Failed(number, f"{type(problem).__name__}: {problem}") from problem

    def _asked(self, action: Action, members: Members) -> tuple[str, ...]:
        """The command line."""
        lab = self.world.lab
        seated = dict(members)
        ids = sorted(seated)
        spares = [host.id for host in lab.hosts if host.id and host.id not in seated]
        one = ids[int(action.pick * len(ids))]
        new = spares[int(action.pick * len(spares))] if spares else 0
        kind = action.command
        if kind == "add-node" and new:
            role = "observer" if action.pick > 0.8 else "participant"
            return "add-node", f"zk{new}", "--role", role, *SEASON, "--wait"
        if kind == "remove-node" and len(ids) > 3:
            return "remove-node", f"zk{one}", *_LEAVING
        if kind == "replace-node" and new:
            return "replace-node", f"zk{one}", f"zk{new}", *SEASON, *_LEAVING
        if kind == "new-disk":
            outage.wipe(lab, one)
            self.faults.wiped.add(one)
            return "replace-node", f"zk{one}", "--same-host", *SEASON, *_LEAVING
        if kind == "set-role":
            role = "observer" if seated[one] == "participant" else "participant"
            return "set-role", f"zk{one}", role, *SEASON
        if kind == "restart-one":
            return "restart", "--only", f"zk{one}"
        if kind == "restart-config":
            self._settings = self._settings % 500 + 100
            settings = {**lab.hosts[0].settings, "maxClientCnxns": str(self._settings)}
            self.inventory = edited_inventory(
                lab, self.folder / "inventory.yml", everywhere={"zkprov_settings": settings}
            )
            return "restart", "--config"
        if kind == "backup":
            return "backup", "create"
        return ("restart",)

    def _run(self, action: Action, asked: tuple[str, ...]) -> list[Ended]:
        """The command with its fault; and a second command, where that is the fault."""
        self.counts[f"command {action.command}"] += 1
        fault = action.fault
        first = self._start(asked, elsewhere=action.elsewhere)
        second = None
        met = ""
        while first.process.poll() is None and not met:
            if lines_in(first.events) >= fault.event or asked[0] == "backup":
                wait_until(time.monotonic() + fault.after_s)
                if first.process.poll() is not None:
                    break
                if fault.kind == "second-command":
                    other = ("restart", "--only", "zk1") if fault.pick < 0.5 else ("resume",)
                    second = self._start(other, elsewhere=not action.elsewhere)
                    met = f"{other}"
                elif fault.kind.endswith("zkprov"):
                    first.signal(signal.SIGKILL if fault.kind == "kill-zkprov" else signal.SIGINT)
                    met = fault.kind
                else:
                    met = "nothing" if fault.kind == "none" else self.faults.inject(fault)
                self.counts[f"fault {fault.kind}"] += 1
                self.tell(f"     {met}")
            time.sleep(0.02)
        if fault.kind.startswith(("freeze", "full", "cut")):
            lifted = time.monotonic() + fault.lasts_s
            while first.process.poll() is None and time.monotonic() < lifted:
                time.sleep(0.05)
            self.faults.lift()
        return [self._ended(command) for command in (first, second) if command]

    def _start(self, arguments: tuple[str, ...], *, elsewhere: bool = False) -> Command:
        return Command(self.folder / ("elsewhere" if elsewhere else "here"), self.inventory, arguments)

    def _ended(self, command: Command) -> Ended:
        done = command.wait()
        self.counts[f"exit {done.code}"] += 1
        self.tell("     " + str(done).replace("\n", "\n     ").rstrip())
        return done

    def _settle(self, ended: list[Ended]) -> list[Ended]:
        """Does what zkprov suggests until it reports health: starts servers that do not answer, and types its commands.

        Returns the commands that it typed.
        """
        done: list[Ended] = []
        typed: Counter[tuple[str, ...]] = Counter()
        last = ended[-1] if ended[0].code == 0 else ended[0]
        for _ in range(FOLLOWED):
            if re.search(r"\bbring\s[^:;]+\sback\b", last.text):
                self._start_killed()
            for aside in re.findall(r"\bmv /.+?(?=\s+#|$)", last.text, re.MULTILINE):
                self.tell(f"     $ {aside}")
                subprocess.run(aside, shell=True, check=True)
            useful = [c for c in suggested(last.text) if c[0] not in LOOKS and typed[c] < 2] if last.code else []
            if not useful:
                last = self._ended(self._start(("check",)))
                if last.code == 0 and not self.world.unfinished():
                    self.faults.wiped.clear()
                    return done
                useful = [c for c in suggested(last.text) if c[0] not in LOOKS and typed[c] < 2] or self._own_idea()
            if useful:
                typed[useful[0]] += 1
                last = self._ended(self._start(useful[0]))
                done.append(last)
            else:
                time.sleep(1)
        raise AssertionError(f"a dead end: not healthy after {FOLLOWED} commands")

    def _start_killed(self) -> None:
        """As `systemctl start` does on the host."""
        for server in sorted(self.faults.killed - self.faults.wiped):
            local = LocalHost(self.world.lab.host(server))
            if local.data.has_folders() and not local.service.is_active():
                self.tell(f"     the operator starts zk{server}")
                local.service.start()
        self.faults.killed.clear()

    def _own_idea(self) -> list[tuple[str, ...]]:
        """What an operator does without being told: start what is down, rebuild what lost its disk."""
        world = self.world
        if not world.has_quorum():
            self._start_killed()
            return []
        if world.unfinished():
            return [("resume",)]
        down = [server for server, _ in sorted(world.members()) if not mode(world.lab.host(server))]
        for server in down:
            if server in self.faults.wiped:
                return [("replace-node", f"zk{server}", "--same-host", *SEASON, *_LEAVING)]
            return [("restart", "--only", f"zk{server}")]
        return []
