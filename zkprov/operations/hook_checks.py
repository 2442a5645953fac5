"""Checks the operator's hooks while a change is planned, and names them in the plan."""

from __future__ import annotations

import os
import shlex
from collections.abc import Iterable
from pathlib import Path

from zkprov.hosts.ssh.playbooks import HOOKS, find_hooks
from zkprov.model.errors import BadInput
from zkprov.plan.plan import Plan
from zkprov.plan.step_kinds import StepKind

PLAYBOOK_PHASES = ("install", "configure", "start", "stop", "release", "retire", "backup")
"""The playbooks that have hooks. Which of them a step runs depends on the state of its host."""
REPLACEABLE = ("install", "configure", "start", "stop", "release", "reboot", "backup", "reach")
ONLY_MANUAL = ("preflight", "retire")
"""These playbooks are for `ansible-playbook`. zkprov has programs of its own for their work."""


def check_hooks(folder: Path, plan: Plan) -> Plan:
    """The plan with a note that names the hooks. Raises `BadInput` if the run may need one that cannot be run."""
    phases = [*(str(step.kind) for step in plan.steps), *PLAYBOOK_PHASES]
    if plan.options.reboot:
        phases.append("reboot")
    for name in _hook_names(phases):
        _, command = find_hooks(folder, name)
        if command is not None and not os.access(command, os.X_OK):
            remedy = shlex.join(["chmod", "+x", str(command)])
            raise BadInput("this hook is not executable", place=str(command), remedy=remedy)

    if ignored := ", ".join(path.name for path in _ignored_in(folder)):
        plan = plan.with_warnings(f"zkprov never runs {ignored} in {folder}; docs/change/hooks.md lists the names")

    unmentioned = {path.stem for path in _hooks_in(folder)}
    if plan.options.reboot:
        unmentioned.discard("before-reboot")  # a plan with reboots has a note of its own for this hook
    return plan.with_notes(hooks_text(folder)) if unmentioned else plan


def hooks_text(folder: Path) -> str:
    """A line that names all hooks in the folder."""
    names = ", ".join(path.name for path in _hooks_in(folder)) or "none"
    return f"hooks in {folder}: {names}"


def _ignored_in(folder: Path) -> list[Path]:
    """The files that are named like a hook or like one of zkprov's playbooks, but never run. Others may be included."""
    used = {*_hooks_in(folder), *(folder / f"{name}.yml" for name in REPLACEABLE)}
    ignored = []
    for path in sorted(set(folder.iterdir()) - used):
        name = path.stem.lower().replace("_", "-")
        is_like_playbook = name in (*REPLACEABLE, *ONLY_MANUAL) and path.suffix.lower() in (".yml", ".yaml")
        is_like_hook = name.startswith(HOOKS) and (bool(path.suffix) or os.access(path, os.X_OK))
        if path.is_file() and (is_like_hook or is_like_playbook):
            ignored.append(path)
    return ignored


def _hooks_in(folder: Path) -> list[Path]:
    names = _hook_names([*map(str, StepKind), *PLAYBOOK_PHASES, "reboot"])
    return [path for name in names for path in find_hooks(folder, name) if path is not None]


def _hook_names(phases: Iterable[str]) -> list[str]:
    return [f"{when}{phase}" for phase in dict.fromkeys(phases) for when in HOOKS]
