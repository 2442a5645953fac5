"""Checks the operator's hooks while a change is planned, and names them in the plan."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterable
from pathlib import Path

import msgspec

from zkprov.hosts.ansible.playbooks import HOOKS, find_hooks
from zkprov.model.errors import BadInput
from zkprov.plan.plan import Plan
from zkprov.plan.step import StepKind

PLAYBOOK_PHASES = ("install", "configure", "start", "stop", "release", "retire", "backup")
"""The playbooks that have hooks. Which of them a step runs depends on the state of its host."""


def check_hooks(folder: Path, plan: Plan) -> Plan:
    """The plan with a note that names the hooks. Raises `BadInput` if the run may need one that cannot be run."""
    phases = [*(str(step.kind) for step in plan.steps), *PLAYBOOK_PHASES, *["reboot"] * plan.options.reboot]
    for name in _names(phases):
        _, command = find_hooks(folder, name)
        if command is not None and not os.access(command, os.X_OK):
            remedy = shlex.join(["chmod", "+x", str(command)])
            raise BadInput("this hook is not executable", place=str(command), remedy=remedy)
    # a plan with reboots has a note of its own for this hook
    told = {"before-reboot"} if plan.options.reboot else set()
    if {path.stem for path in _hooks_in(folder)} <= told:
        return plan
    return msgspec.structs.replace(plan, notes=(*plan.notes, hooks_text(folder)))


def hooks_text(folder: Path) -> str:
    return f"hooks in {folder}: {', '.join(path.name for path in _hooks_in(folder)) or 'none'}"


def _hooks_in(folder: Path) -> list[Path]:
    names = _names([*map(str, StepKind), *PLAYBOOK_PHASES, "reboot"])
    return [path for name in names for path in find_hooks(folder, name) if path is not None]


def _names(phases: Iterable[str]) -> list[str]:
    return [f"{when}{phase}" for phase in dict.fromkeys(phases) for when in HOOKS]
