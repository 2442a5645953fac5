"""The stage of the simulation."""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from contextlib import nullcontext
from copy import deepcopy
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from unittest.mock import patch

from tests.simulation.language.script import ALL, Application, Fault, Operator, ScriptError, Setup, number_of
from tests.simulation.language.stage import Listener
from tests.simulation.support.command import SimulatedCommand
from tests.simulation.support.journal import JournalFile
from tests.simulation.support.outcome import CommandOutcome
from tests.simulation.support.process import Process
from tests.simulation.world import build, edits, faults, hooks
from tests.simulation.world.machine import Machine
from tests.simulation.world.oracle import live_config
from tests.simulation.world.statefulset import StatefulSet, Template
from tests.simulation.world.world import World
from zkprov.model.cluster.server import HostPort
from zkprov.model.inventory.hosts import FORMER_SUPER_PASSWORD, SUPER_PASSWORD

PLAN_FILE = "plan.json"
BACKUP = "BACKUP"
PASSWORDS = {"present": SUPER_PASSWORD, "former": FORMER_SUPER_PASSWORD}

ON_EACH_MACHINE: dict[str, Callable[[World, Machine], None]] = {
    "crash": faults.crash,
    "start": faults.start,
    "freeze": faults.freeze,
    "thaw": faults.thaw,
    "wipe": faults.wipe,
    "cut off": faults.cut_off,
    "diverge": faults.diverge,
    "bounce": faults.bounce,
    "reboot": World.reboot,
    "power off": faults.power_off,
    "break start": faults.break_start,
    "close quorum port": faults.close_quorum_port,
    "reject quorum port": faults.reject_quorum_port,
    "close client port": faults.close_client_port,
    "reject client port": faults.reject_client_port,
    "open client port": faults.open_client_port,
    "damage log": faults.damage_log,
    "lose myid": faults.lose_myid,
    "lose java": faults.lose_java,
    "no ssh": faults.no_ssh,
    "hang": faults.hang,
    "read only": faults.read_only,
    "outdate config": faults.outdate_config,
    "open quorum port": faults.open_quorum_port,
    "no digests": faults.no_digests,
    "long log": faults.long_log,
    "foreign fence": faults.foreign_fence,
    "unfence": faults.unfence,
    "move aside": faults.move_aside,
    "move back": faults.move_back,
    "clients on": faults.clients_on,
    "manually add": faults.manually_add,
    "manually remove": faults.manually_remove,
    "new port": faults.new_port,
    "new address": faults.new_address,
    "renumber": faults.renumber,
    "unlist": faults.unlist,
    "absent": edits.mark_absent,
    "present": edits.mark_present,
    "overwrite": faults.overwrite,
    "own unit": faults.own_unit,
    **{verb: partial(faults.ignore, acts=acts) for verb, acts in faults.IGNORED_ACTS.items()},
}
ON_ALL_MACHINES = {
    "partition": faults.partition,
    "outage": faults.outage,
    "clone": faults.clone,
    "old list": faults.old_list,
}
ON_WORLD = {
    "mend": faults.mend,
    "clients write": faults.clients_write,
    "lose answer": faults.lose_answer,
    "lose request": faults.lose_request,
    "new setting": faults.new_setting,
    "quorum groups": faults.quorum_groups,
    "fail hook": hooks.fail_hook,
    "stall hook": hooks.stall_hook,
    "repair": faults.repair,
}


def _edit(machine: Machine, name: str, value: str) -> None:
    try:
        edits.edit(machine, name, value)
    except KeyError:
        raise ScriptError(f"there is no variable zkprov_{name}") from None
    except ValueError as error:
        raise ScriptError(f"zkprov_{name}: {error}") from None


class SimulatedStage:
    """Between two commands, `copy.deepcopy` copies it. `points`: those of the command that ended last."""

    def __init__(self, setup: Setup) -> None:
        release = setup.release or build.RELEASE
        leader = number_of(setup.leader) if setup.leader else 0
        if setup.empty:
            self.world = build.empty(setup.voters, seed=setup.seed, release=release)
        elif setup.standalone:
            self.world = build.standalone(seed=setup.seed, release=release)
        elif setup.adopted:
            self.world = build.adopted(setup.voters, setup.observers, seed=setup.seed, release=release, leader=leader)
        else:
            self.world = build.healthy(
                setup.voters, setup.observers, seed=setup.seed, release=release, static=setup.static, leader=leader
            )
        if setup.idle:
            self.world.writes_per_s = 0
        for name in setup.spares:
            build.add_spare(self.world, number_of(name), release)
        if setup.in_containers:
            for machine in self.world.machines.values():
                build.move_to_container(machine)
        if setup.in_pods:
            StatefulSet(self.world, Template(setup.voters, release))
        # `bootstrap` demands a super user
        self._variables = {SUPER_PASSWORD: "simulated"} if setup.empty else {}
        self.journals = {operator: JournalFile() for operator in Operator}
        self.points: list[str] = []
        self._saved_plan = b""
        self._backups: dict[str, faults.DiskImage] = {}
        self._hook_effects: dict[str, Fault | None] = {}

    def copy(self) -> SimulatedStage:
        """A stage with the same world and journals, without what a subclass adds."""
        copied = SimulatedStage.__new__(SimulatedStage)
        own = ("world", "journals", "points", "_variables", "_saved_plan", "_backups", "_hook_effects")
        vars(copied).update(deepcopy({name: getattr(self, name) for name in own}))
        return copied

    def run(self, words: Sequence[str], operator: Operator, listener: Listener) -> CommandOutcome:
        if PLAN_FILE in words:
            return self._run_with_plan_file(words, operator, listener)
        if BACKUP in words:
            newest = max(name for machine in self.world.machines.values() for name in machine.backups)
            words = [newest if word == BACKUP else word for word in words]
        process = Process(self.world)
        command = SimulatedCommand(process, self.journals[operator], words)
        command.readers.append(lambda event: listener.on_event(event, command))
        if self._hook_effects:
            process.watchers.append(self._let_hook_act)
        process.watchers.append(lambda point: listener.on_point(point, command))
        for seconds in listener.times:
            command.after(seconds, partial(listener.on_time, seconds, command))
        with patch.dict(os.environ, self._variables) if self._variables else nullcontext():
            outcome = command.run()
        self.points = process.points
        return outcome

    def _let_hook_act(self, point: str) -> None:
        """What a hook does is part of the run, so a subclass does not see it as a fault."""
        for name, effect in self._hook_effects.items():
            if effect is not None and point.startswith(f"after hook {name} "):
                SimulatedStage.cause(self, effect)

    def _run_with_plan_file(self, words: Sequence[str], operator: Operator, listener: Listener) -> CommandOutcome:
        """The file is on disk only while the command runs."""
        with TemporaryDirectory() as folder:
            file = Path(folder, PLAN_FILE)
            file.write_bytes(self._saved_plan)
            with_path = [str(file) if word == PLAN_FILE else word for word in words]
            outcome = SimulatedStage.run(self, with_path, operator, listener)
            self._saved_plan = file.read_bytes()
        return outcome

    def cause(self, fault: Fault) -> None:
        names = self.world.machines if fault.servers == (ALL,) else fault.servers
        machines = [self._machine(name) for name in names]
        if fault.verb in ON_WORLD:
            ON_WORLD[fault.verb](self.world)
        elif fault.verb == "slow answers":
            faults.slow_answers(self.world, fault.seconds)
        elif fault.application is not None:
            self._run_application(fault.application, machines)
        elif fault.hook:
            hooks.add_hook(self.world, fault.hook)
            self._hook_effects[fault.hook] = fault.effect
        elif fault.verb == "super user":
            faults.super_user(self.world, dict(fault.variables)["password"])
            self._variables = {SUPER_PASSWORD: dict(fault.variables)["password"]}
        elif fault.verb == "passwords":
            self._variables = {PASSWORDS[name]: password for name, password in fault.variables}
        elif fault.verb == "template":
            self._edit_template(dict(fault.variables))
        elif fault.verb in ON_ALL_MACHINES:
            ON_ALL_MACHINES[fault.verb](self.world, machines)
        else:
            for machine in machines:
                self._cause_on(machine, fault)

    def _run_application(self, application: Application, machines: Sequence[Machine]) -> None:
        """Its connect string has the addresses and ports that the inventory has now."""
        clients = self.world.clients
        if knows := list(dict.fromkeys(HostPort(m.host.address, m.host.listening_port) for m in machines)):
            clients.start(application.name, knows, application.kind, application.count, application.timeout_s)
        else:
            clients.close(application.name)
        self.world.react()

    def _edit_template(self, variables: dict[str, str]) -> None:
        if self.world.statefulset is None:
            raise ScriptError("write `in pods` before `template`")
        self.world.statefulset.apply(**{name: int(x) if name == "members" else x for name, x in variables.items()})

    def _cause_on(self, machine: Machine, fault: Fault) -> None:
        match fault.verb:
            case "withhold":
                self.world.answers.withhold(machine.name, fault.withholding)
            case "slow disk":
                faults.slow_disk(self.world, machine, fault.seconds)
            case "slow sync":
                faults.slow_sync(self.world, machine, fault.seconds)
            case "clock ahead":
                faults.clock_ahead(self.world, machine, fault.seconds)
            case "digest":
                faults.write_digest(self.world, machine, dict(fault.variables)["password"])
            case "edit":
                for name, value in fault.variables:
                    _edit(machine, name, value)
            case "compose" if machine.compose is None:
                raise ScriptError("write `in containers` before `compose`")
            case "compose":
                for name, value in fault.variables:
                    edits.edit_compose_file(machine.compose, name, value)
            case "back up":
                self._backups[machine.name] = faults.back_up(machine)
            case "restore" if machine.name not in self._backups:
                raise ScriptError(f"write `back up {machine.name}` before `restore`")
            case "restore":
                faults.restore(self.world, machine, self._backups[machine.name])
            case verb:
                ON_EACH_MACHINE[verb](self.world, machine)

    def _machine(self, name: str) -> Machine:
        if name not in self.world.machines:
            raise ScriptError(f"{name} is neither a member nor a spare")
        return self.world.machines[name]

    def wait(self, seconds: float) -> None:
        self.world.advance(seconds)

    def leader(self) -> str | None:
        newest = max(self.world.leaders, key=lambda server: server.data.current_epoch, default=None)
        return newest.name if newest else None

    def members(self) -> str:
        return str(live_config(self.world) or "none")
