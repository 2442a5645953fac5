"""The command line: parses arguments, calls the other packages and prints the results. It decides nothing.

A command is imported only when it is called, so that `--help` is fast.
"""

from __future__ import annotations

import gc
import importlib
import signal
import sys
from functools import partial

import click

from zkprov import __version__
from zkprov.cli.common.interrupted import INTERRUPTED, exit_interrupted, on_signal, raise_on_signal
from zkprov.cli.common.other_words import in_place_of_command, with_connect_option
from zkprov.cli.common.suggested import completed, sources_option, target_option
from zkprov.cli.common.surroundings import KEY, Surroundings
from zkprov.cli.options.details import add_details_option
from zkprov.cli.options.shared import HELP_OPTIONS, HelpContext, prepare
from zkprov.cli.options.slips import refuse_slips
from zkprov.cli.options.statefulset import add_statefulset_options
from zkprov.cli.options.sudo import sudo_option
from zkprov.cli.options.verbose import add_verbose_option
from zkprov.model.errors import ZkprovError
from zkprov.reports.terminal import guarded
from zkprov.terminal.closed_pipe import survive_closed_pipes

EVERY_DAY = "Every day"
LOOKING = "Look, and change nothing"
SECTIONS = {
    EVERY_DAY: {
        "status": ("zkprov.cli.inspect.status:status", "Show all servers, the leader and an overall verdict."),
        "restart": (
            "zkprov.cli.change.restart:restart",
            "Rolling restart: apply settings, rotate certificates, patch.",
        ),
        "upgrade": ("zkprov.cli.change.upgrade:upgrade", "Rolling upgrade of ZooKeeper, one member at a time."),
        "add-node": ("zkprov.cli.change.add_node:add_node", "Add servers by dynamic reconfig, one at a time."),
        "remove-node": ("zkprov.cli.change.remove_node:remove_node", "Remove (decommission) servers, one at a time."),
        "replace-node": ("zkprov.cli.change.replace_node:replace_node", "Replace a server, or its disk."),
        "sync": ("zkprov.cli.change.sync:sync", "Make the ensemble match the inventory, or find drift."),
        "backup": ("zkprov.cli.repair.backup:backup", "Create, list, verify, fetch or restore backups."),
    },
    LOOKING: {
        "check": ("zkprov.cli.inspect.status:check", "Run all health checks once."),
        "prove": ("zkprov.cli.inspect.prove:prove", "Check whether two leaders could be elected."),
        "ok-to-stop": ("zkprov.cli.inspect.ok_to:ok_to_stop", "Check whether servers can be stopped together."),
        "ok-to-remove": ("zkprov.cli.inspect.ok_to:ok_to_remove", "Check whether servers can be removed."),
        "connect-string": ("zkprov.cli.inspect.connect_string:connect_string", "Print the connect string for clients."),
        "discover": ("zkprov.cli.inspect.discover:discover", "Write an inventory of running servers, or check one."),
        "render": ("zkprov.cli.inspect.render:render", "Preview a host's configuration files."),
    },
    "Other changes": {
        "bootstrap": ("zkprov.cli.change.bootstrap:bootstrap", "Create an ensemble on empty hosts."),
        "adopt": ("zkprov.cli.change.adopt:adopt", "Prepare an existing ensemble for changes by zkprov."),
        "set-role": ("zkprov.cli.change.set_role:set_role", "Make a member a voter or an observer."),
        "set-address": ("zkprov.cli.change.set_address:set_address", "Change a member's ports or host name."),
        "downgrade": ("zkprov.cli.change.upgrade:downgrade", "Roll back to an older ZooKeeper release, one step."),
        "leave": ("zkprov.cli.change.leave:leave", "Stop using zkprov; the servers keep running."),
    },
    "Repair an ensemble": {
        "heal": ("zkprov.cli.repair.heal:heal", "Repair a split-brain: keep one side, fence the others."),
        "recover": ("zkprov.cli.repair.recover:recover", "Disaster recovery: rebuild after the quorum is lost."),
        "salvage": ("zkprov.cli.repair.salvage:salvage", "Find and replay writes that only the losing side has."),
    },
    "Plan and control runs": {
        "plan": ("zkprov.cli.change.plan:plan", "Show the steps of a change without making it."),
        "show": ("zkprov.cli.change.show:show", "Show a saved plan."),
        "apply": ("zkprov.cli.change.apply:apply", "Run a saved plan."),
        "resume": ("zkprov.cli.change.resume:resume", "Continue an interrupted run."),
        "abort": ("zkprov.cli.change.resume:abort", "End an interrupted run and undo what is safe to undo."),
        "pause": ("zkprov.cli.change.pause:pause", "Block all changes by zkprov."),
        "unpause": ("zkprov.cli.change.pause:unpause", "Allow changes by zkprov again."),
        "history": ("zkprov.cli.inspect.history:history", "List the runs of the whole team."),
        "report": ("zkprov.cli.inspect.report:report", "Show what a run did."),
        "runbook": ("zkprov.cli.runbook.command:runbook", "Run maintenance steps in scheduled windows."),
    },
    "More": {
        "lab": ("zkprov.cli.lab.command:lab", "Run a test ensemble on this machine."),
        "canary": ("zkprov.cli.inspect.canary:canary", "Check during maintenance that no write is lost."),
        "notify": ("zkprov.cli.notify:notify", "Test the receivers of notifications."),
        "retired": ("zkprov.cli.change.retired:retired", "List removed servers; confirm that disks are wiped."),
        "grant": ("zkprov.cli.change.grant:grant", "Allow a user other than the super user to change members."),
        "config": ("zkprov.cli.config:config", "Check the configuration file, and show its defaults."),
        "completion": ("zkprov.cli.options.completion:completion", "Print the shell completion script."),
        "help": ("zkprov.cli.about:help_", "Explain a command, or read or search the manual."),
        "version": ("zkprov.cli.about:version", "Show the version of zkprov."),
    },
}
"""Heading → command → where it is defined, and its help in the overview."""

COMMANDS = {name: command for section in SECTIONS.values() for name, command in section.items()}

CHANGES = {
    "sync": ("sync", "create"),
    "add-node": ("add",),
    "remove-node": ("remove",),
    "replace-node": ("replace", "renew"),
    "set-role": ("set-role",),
    "set-address": ("set-address",),
    "restart": ("restart", "start"),
    "upgrade": ("upgrade",),
    "downgrade": ("downgrade",),
    "adopt": ("adopt", "revert", "convert", "repair"),
    "heal": ("heal",),
    "leave": ("leave",),
}
"""Command that makes plans → the kinds of these plans."""

SHORT_NAMES = {command: kinds[0] for command, kinds in CHANGES.items()}
"""`add-node` → `add`. The short name also works in runbooks, and for `history --kind`. It may be the name itself."""


ABOUT = """Change Apache ZooKeeper ensembles safely, without a split-brain.

zkprov changes one server at a time. Before each step it checks that the ensemble has a quorum and exactly one leader.
"""

EXIT_CODES = """These options stand before the command. `zkprov COMMAND -h` explains a command on one screen, and
`zkprov help WORD…` searches the manual.

A DURATION is written as 30s, 15m, 1h or 7d. Names such as R2 are safety rules: see `zkprov help reference/rules`.

\b
Exit codes:
  0  done or safe          4  not healthy
  1  failed                5  busy or paused
  2  wrong usage           6  plan out of date
  3  refused or unsafe     7  interrupted: zkprov resume
"""

GC_THRESHOLD = 100_000
"""How many new objects start a garbage collection; Python's default is 700."""

ASKS_FOR_HELP = "zkprov.asks_for_help"
ASKS_FOR_ONE_SCREEN = "zkprov.asks_for_one_screen"


def command_hint(name: str, likeness: float = 0.6) -> str:
    """What to type in place of a command that does not exist, after its separator; empty if nothing is near.

    `likeness`, from 0 to 1: how similar the name of another command must be.
    """
    from difflib import get_close_matches

    if hint := in_place_of_command(name):
        return f"\n{hint}"
    completions = [command for command in COMMANDS if command.startswith(name) and len(name) > 2]
    similar = completions or get_close_matches(name, COMMANDS, 1, likeness)
    return f" Did you mean {' or '.join(similar)}?" if similar else ""


class LazyGroup(click.Group):
    """The command `zkprov`. It imports only the command that is called."""

    context_class = HelpContext

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Raises `UsageError` for a slip, such as a value that an unset variable has left out."""
        if not ctx.resilient_parsing:
            refuse_slips(ctx, args)
        ctx.meta[ASKS_FOR_HELP] = any(word in ctx.help_option_names for word in args)
        ctx.meta[ASKS_FOR_ONE_SCREEN] = not args or "-h" in args
        return super().parse_args(ctx, args)

    def invoke(self, ctx: click.Context) -> object:
        """Like any group. The commands in an error's remedy get the options that select the ensemble."""
        try:
            return super().invoke(ctx)
        except ZkprovError as error:
            error.next = completed(error.next)
            raise

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name not in COMMANDS:
            return None
        module, _, name = COMMANDS[cmd_name][0].partition(":")
        command = getattr(importlib.import_module(module), name)
        assert isinstance(command, click.Command)  # noqa: S101 — the table above is ours
        return prepare(command, (cmd_name,))

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Raises `UsageError` with the nearest names: click itself compares imported commands only."""
        name = args[0]
        if name not in COMMANDS and not name.startswith("-") and not ctx.resilient_parsing:
            raise click.UsageError(f"There is no command {name!r}.{command_hint(name)}", ctx)
        found, command, words = super().resolve_command(ctx, args)
        if command is not None and not ctx.resilient_parsing and not ctx.meta.get(ASKS_FOR_HELP):
            words = with_connect_option(ctx, command, words)
        return found, command, words


@click.group(
    cls=LazyGroup,
    context_settings={"help_option_names": HELP_OPTIONS, "max_content_width": 100},
    help=ABOUT,
    epilog=EXIT_CODES,
)
@click.version_option(__version__, prog_name="zkprov")
@sources_option("Ansible inventory; repeatable. [env: ZKPROV_INVENTORY]")
@target_option("-E", "--ensemble", metavar="GROUP", help="Inventory group of the ensemble. [env: ZKPROV_ENSEMBLE]")
@sudo_option
@click.option("--journal", metavar="FILE", help="File that records all runs. [env: ZKPROV_JOURNAL]")
@click.pass_context
def zkprov(ctx: click.Context, inventory: str | None, ensemble: str | None, journal: str | None) -> None:
    """Store the options that precede the command, and read the configuration file."""
    ctx.with_resource(guarded())
    # `root_options()` reads them
    ctx.obj = {**(ctx.obj or {}), "inventory": inventory, "ensemble": ensemble, "journal": journal}
    # a broken configuration file must not hide the help
    if ctx.invoked_subcommand and not ctx.meta[ASKS_FOR_HELP]:
        from zkprov.cli.options.config_file import use_defaults

        use_defaults(ctx, ctx.invoked_subcommand)


add_statefulset_options(zkprov, ())
add_details_option(zkprov)
add_verbose_option(zkprov)


def main(around: Surroundings | None = None) -> None:
    """Run the command line and exit. Errors are printed as messages, never as tracebacks."""
    raise_on_signal()
    survive_closed_pipes()
    # a collection of all imported objects takes 20 ms, and could come in the middle of a step or a survey
    gc.set_threshold(GC_THRESHOLD)
    with guarded():
        code = run_command_line(sys.argv[1:], around or Surroundings())
    # the command has ended; during its exit, Python restores the default handlers, and a signal would kill it
    on_signal(signal.SIG_IGN)
    if code == INTERRUPTED:
        exit_interrupted()
    # or Python would spend 0.3 s on collecting objects during its exit
    gc.freeze()
    sys.exit(code)


def run_command_line(words: list[str], around: Surroundings) -> int:
    """Run one command, and return its exit code. Errors are shown, not raised. `words`: those after `zkprov`."""
    try:
        code = zkprov.main(args=list(words), standalone_mode=False, prog_name="zkprov", obj={KEY: around})
    except click.exceptions.Exit as end:
        return end.exit_code
    except (Exception, KeyboardInterrupt) as error:
        from zkprov.cli.common.failure import exit_code_of, print_failure

        around.show(error, partial(print_failure, error, words))
        return exit_code_of(error, words)
    return code if isinstance(code, int) else 0
