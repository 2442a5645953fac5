"""The command that makes a plan again, for the `next` lines of a refusal."""

from __future__ import annotations

from zkprov.model.cluster.server import Role
from zkprov.model.text.printable import printable
from zkprov.model.text.shell import shell_command
from zkprov.plan.plan import (
    ADOPTION,
    CONVERSION,
    DOWNGRADE,
    RENEWAL,
    REPAIR,
    REVERT,
    ROLLING,
    SET_ADDRESS,
    SET_ROLE,
    START,
    UPGRADE,
    Plan,
)


def command_of(plan: Plan) -> str:
    """The command with the servers that it names, and the options that decide what it changes."""
    new = [x.host or str(x.server.id) for x in plan.joiners]
    old = [x.host or str(x.server.id) for x in plan.leavers]
    restarted = [x.host for x in plan.restarted]
    release = next((step.release for step in reversed(plan.steps) if step.release), "")
    role = ["--role", str(Role.OBSERVER)] if plan.options.role is Role.OBSERVER else []
    accepted = [word for risk in sorted(plan.options.accepted) for word in ("--accept", risk)]
    words = {
        "add": ["add-node", *new, *role],
        "remove": ["remove-node", *old],
        "replace": ["replace-node", *old, *new],
        RENEWAL: ["replace-node", *restarted, "--same-host"],
        SET_ROLE: ["set-role", *new, *old, str(Role.PARTICIPANT if new else Role.OBSERVER)],
        SET_ADDRESS: ["set-address", *(x.host for x in plan.moved)],
        ROLLING: ["restart", *_restart_options(plan), *accepted],
        START: ["restart", "--only", ",".join(restarted), *accepted],
        UPGRADE: ["upgrade", "--to", release],
        DOWNGRADE: ["downgrade", "--to", release],
        ADOPTION: ["adopt"],
        REPAIR: ["adopt"],
        REVERT: ["adopt", "--revert"],
        CONVERSION: ["adopt"],
    }
    overrides = [word for rule in sorted(plan.options.overrides) for word in ("--override", rule)]
    reason = ["--reason", printable(plan.options.reason)] if plan.options.reason else []
    # a plan from the ledger or a file has only plain names (`bounds.unsafe_name_in`), so none is read as an option
    return shell_command("zkprov {:text}", [*words.get(plan.kind, [plan.kind]), *overrides, *reason])


def overriding(plan: Plan, rule: str) -> str:
    """The command with one more override. It asks for a reason, unless the plan has one."""
    return f"{command_of(plan)} --override {rule}" + ("" if plan.options.reason else " --reason …")


def _restart_options(plan: Plan) -> list[str]:
    words = []
    if len(plan.restarted) < len(plan.base.servers):
        words += ["--only", ",".join(x.host for x in plan.restarted)]
    if plan.options.configure:
        words.append("--config")
    if plan.options.reboot:
        words.append("--reboot")
    return words
