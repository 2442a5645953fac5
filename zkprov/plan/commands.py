"""Parts of the command that makes a plan again. `Traits.command` returns the whole command."""

from __future__ import annotations

from zkprov.model.cluster.server import Role
from zkprov.model.text.printable import printable
from zkprov.model.text.shell import shell_command
from zkprov.plan.kinds import PlanKind
from zkprov.plan.plan import Plan


def joiner_names(plan: Plan) -> list[str]:
    """How a command names the joiners: by their hosts, or else by their ids."""
    return [joiner.host or str(joiner.server.id) for joiner in plan.joiners]


def leaver_names(plan: Plan) -> list[str]:
    """How a command names the leavers: by their hosts, or else by their ids."""
    return [leaver.host or str(leaver.server.id) for leaver in plan.leavers]


def with_override(command: str, plan: Plan, rule: str) -> str:
    """The plan's command with one more override. It asks for a reason, unless the plan has one."""
    reason = "" if plan.options.reason else " --reason …"
    return f"{command} --override {rule}{reason}"


# TRANSITION: use Traits.command. Delete this and all below it; only a test calls it.
def command_of(plan: Plan) -> str:
    """The command with the servers that it names, and the options that decide what it changes."""
    new = [x.host or str(x.server.id) for x in plan.joiners]
    old = [x.host or str(x.server.id) for x in plan.leavers]
    restarted = [x.host for x in plan.restarted]
    release = next((step.release for step in reversed(plan.steps) if step.release), "")
    role = ["--role", str(Role.OBSERVER)] if plan.options.role is Role.OBSERVER else []
    accepted = [word for risk in sorted(plan.options.accepted) for word in ("--accept", risk)]
    words: dict[str, list[str]] = {
        "add": ["add-node", *new, *role],
        "remove": ["remove-node", *old],
        "replace": ["replace-node", *old, *new],
        PlanKind.NEW_DISK: ["replace-node", *restarted, "--same-host"],
        PlanKind.SET_ROLE: ["set-role", *new, *old, str(Role.PARTICIPANT if new else Role.OBSERVER)],
        PlanKind.SET_ADDRESS: ["set-address", *(x.host for x in plan.moved)],
        PlanKind.RESTART: ["restart", *_restart_options(plan), *accepted],
        PlanKind.START: ["restart", "--only", ",".join(restarted), *accepted],
        PlanKind.UPGRADE: ["upgrade", "--to", release],
        PlanKind.DOWNGRADE: ["downgrade", "--to", release],
        PlanKind.ADOPT: ["adopt"],
        PlanKind.REPAIR: ["adopt"],
        PlanKind.REVERT: ["adopt", "--revert"],
        PlanKind.CONVERT: ["adopt"],
    }
    overrides = [word for rule in sorted(plan.options.overrides) for word in ("--override", rule)]
    reason = ["--reason", printable(plan.options.reason)] if plan.options.reason else []
    # a plan from the ledger or a file has only plain names (`bounds.unsafe_name_in`), so none is read as an option
    return shell_command("zkprov {:text}", [*words.get(plan.kind, [plan.kind]), *overrides, *reason])


def _restart_options(plan: Plan) -> list[str]:
    words = []
    if len(plan.restarted) < len(plan.base.servers):
        words += ["--only", ",".join(x.host for x in plan.restarted)]
    if plan.options.configure:
        words.append("--config")
    if plan.options.reboot:
        words.append("--reboot")
    return words
