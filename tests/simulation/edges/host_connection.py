"""The SSH connection of one zkprov process to one simulated machine."""

from __future__ import annotations

import errno
from collections.abc import Callable
from typing import TypeVar

from tests.simulation.edges.withheld import program_error
from tests.simulation.support.process import Process
from tests.simulation.world.machine import Machine
from tests.simulation.world.world import World
from zkprov.hosts.transport import problem_of
from zkprov.model.errors import InterruptedRun, NotHealthyError, UnreachableError
from zkprov.model.suggestion import RESUME
from zkprov.model.survey.facts import FactOutcome
from zkprov.remote.problem import Problem, disk_problem

T = TypeVar("T")

PROGRAM_S = 0.05
"""How long a small program on a host takes."""
PLAYBOOK_S = 3.0
CONNECT_S = 5.0
"""After this time, zkprov gives up a host that does not answer."""
NO_ANSWER = "no answer to SSH"


def answering_machine(world: World, name: str) -> Machine | None:
    """The machine of the inventory host `name`; None if zkprov gets no answer from it."""
    machine = world.machines.get(name)
    return machine if machine is not None and machine.answers and machine.has_ssh else None


def _writes(act: str, machine: Machine, arguments: tuple[object, ...]) -> bool:
    if act == "fence":
        return machine.fence != arguments[0]
    if act == "unfence":
        return machine.fence is not None
    return act not in ("stop", "start", "restart")


def _fail_to_write(*_: object) -> None:
    raise disk_problem(OSError(errno.EROFS, "Read-only file system", "/var/lib"))


class HostConnection:
    """Runs programs on a machine. A program is a function of the machine that raises `Problem`, as the real ones do.

    The methods raise that problem as zkprov's error, and `UnreachableError` if the machine does not answer.
    """

    def __init__(self, process: Process, name: str) -> None:
        self._process = process
        self._name = name

    def read(self, program: Callable[..., T], *arguments: object) -> T:
        """Runs a program that changes nothing. Its answer may be withheld."""
        if error := program_error(self._process, "program", self._name):
            raise error
        return self.run(program, *arguments)

    def run(self, program: Callable[..., T], *arguments: object) -> T:
        """Runs a part of a larger program, which has no answer and no points of its own."""
        self._process.check_alive()
        machine = answering_machine(self._process.world, self._name)
        if machine is None:
            self._process.spend(CONNECT_S)
            raise UnreachableError(NO_ANSWER, outcome=FactOutcome.TIMEOUT.value, place=self._name)
        try:
            return program(machine, *arguments)
        except Problem as problem:
            raise problem_of(problem, self._name) from None

    def act(self, what: str, program: Callable[..., T], *arguments: object, takes_s: float = PROGRAM_S) -> T:
        """Runs a program that changes the machine, between the points `before WHAT HOST` and `after WHAT HOST`."""
        self._process.point(f"before {what} {self._name}")
        self._process.spend(takes_s)
        machine = self._process.world.machines.get(self._name)
        is_ignored = machine is not None and what in machine.ignored_acts
        if machine is not None and machine.is_read_only and _writes(what, machine, arguments):
            program = _fail_to_write
        result = self.run((lambda *_: None) if is_ignored else program, *arguments)
        self._process.world.react()
        self._process.point(f"after {what} {self._name}")
        return result

    def run_hook(self, name: str) -> bool:
        """Returns whether the operator has this hook. Its points are `before hook NAME HOST` and `after hook NAME HOST`."""
        if name not in self._process.world.hooks:
            return False
        takes_s = PROGRAM_S if self._process.stop.is_set() else PLAYBOOK_S
        self.act(f"hook {name}", self._end_hook, name, takes_s=takes_s)
        return True

    def _end_hook(self, machine: Machine, name: str) -> None:
        world = self._process.world
        if self._process.stop.is_set():
            world.interrupted_hooks.append(name)
            raise InterruptedRun(f"interrupted in the hook {name}", place=self._name, remedy=RESUME)
        if failure := world.hook_failure:
            world.hook_failure = None
            world.failed_hooks[name] = self._name
            self._process.spend(failure.takes_s)
            raise NotHealthyError(f"the hook {name} {failure.problem}", place=self._name, remedy=f"fix the hook {name}")
        world.succeeded_hooks.append((name, self._name, machine.server is not None))
