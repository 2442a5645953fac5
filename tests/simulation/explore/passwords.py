"""The promises about the super user's password. They are judged by the digests that the servers have loaded."""

from __future__ import annotations

import re
from collections.abc import Sequence

from tests.simulation.support.outcome import CommandOutcome
from tests.simulation.world.faults import digest_of
from tests.simulation.world.machine import Machine, Server
from tests.simulation.world.oracle import live_config
from tests.simulation.world.world import World
from zkprov.model.config.zoo_cfg import SUPER_DIGEST

ROTATING = frozenset({"sync", "restart", "upgrade", "downgrade"})
"""With both passwords, these commands end a rotation. The others only need both to do their own work."""
_IN_ZOO_CFG = re.compile(rf"^{re.escape(SUPER_DIGEST)}=(.*)$", re.MULTILINE)


class Passwords:
    """It judges only worlds with a super user (`faults.super_user`). Each judgement is empty if the promise holds."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._present = self._former = ""
        """The digests of the passwords that the command is given."""
        self._known = {""}
        """The digests that were given, or were on a disk when a command began."""
        self._accepting: list[Server] = []
        """The members that accepted a given password when the command began."""
        self._starts: dict[str, int] = {}
        """How often each server had been started when the command began."""
        self._only_starts = False
        """Whether the last command of `ROTATING` has named only servers that were down, which is no rotation."""

    def begin_command(self, words: Sequence[str], present: str, former: str) -> None:
        if not any(machine.checks_acls for machine in self._world.machines.values()):
            return
        self._present, self._former = (digest_of(password) if password else "" for password in (present, former))
        self._known |= {self._present, self._former, *map(_on_disk, self._world.machines.values())}
        self._accepting = [server for server in self._members if self._is_given(server)]
        if words[0] in ROTATING:
            named = [machine for name, machine in self._world.machines.items() if name in ",".join(words).split(",")]
            self._only_starts = bool(named) and not any(machine.server for machine in named)
        self._starts = {name: machine.starts for name, machine in self._world.machines.items()}

    @property
    def _members(self) -> list[Server]:
        config = live_config(self._world)
        return [server for server in self._world.servers if server.serves and config and server.id in config.ids]

    def _is_given(self, server: Server) -> bool:
        return _loaded(server) in {self._present, self._former} - {""}

    @property
    def are_as_given(self) -> bool:
        """Whether there is no reason for an alarm: no rotation, and no other password."""
        if not self._present:
            return True
        return not self._former and all(_loaded(server) == self._present for server in self._members)

    def got_unknown_digest(self) -> str:
        """The name of a machine whose zoo.cfg has got a digest that is neither of a given password, nor was there before."""
        machines = self._world.machines.values() if self._present else ()
        return next((machine.name for machine in machines if _on_disk(machine) not in self._known), "")

    def wrong_success(self, outcome: CommandOutcome, purpose: Sequence[str]) -> str:
        """`purpose`: the words of the command that has begun the last run."""
        if not self._present or outcome.exit_code != 0 or {"--plan", "--dry-run"} & set(outcome.words):
            return ""
        command = purpose[0] if outcome.name == "resume" and outcome.events else outcome.name
        is_rotation = bool(self._former) and command in ROTATING and not self._only_starts
        if is_rotation or command == "check":
            wrong = [server for server in self._members if _loaded(server) != self._present]
        elif outcome.name != "abort":
            started = [server for server in self._members if server.machine.starts > self._starts[server.name]]
            wrong = [server for server in started if not self._is_given(server)]
        else:
            wrong = []
        if wrong:
            has = {self._former: "the former", "": "no"}.get(_loaded(wrong[0]), "a wrong")
            return f"after {command}, {wrong[0].name} has {has} digest"
        return f"after {command}, an ACL names the former password" if is_rotation and self._is_former_in_acl() else ""

    def _is_former_in_acl(self) -> bool:
        return any(leader.tree.gives_rights_to(self._former) for leader in self._world.leaders)

    def lock_out(self) -> str:
        """Only a start shows what a digest in zoo.cfg does. So a command may take the password from one member."""
        lost = {server.name for server in self._accepting} & {s.name for s in self._members if not self._is_given(s)}
        return f"{len(lost)} members have lost the password" if len(lost) > 1 else ""


def _loaded(server: Server) -> str:
    return server.properties.get(SUPER_DIGEST, "")


def _on_disk(machine: Machine) -> str:
    found = _IN_ZOO_CFG.search(machine.files.get(machine.host.zoo_cfg, ""))
    return found[1].replace("\\", "") if found else ""
