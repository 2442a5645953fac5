"""The command `salvage`: saves stranded writes (acknowledged on the losing side of a split only) to a file, and replays them."""

from __future__ import annotations

from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from zkprov.cli.common.confirm import ask_to_apply
from zkprov.cli.common.options import (
    duration_option,
    operator_option,
    output_option,
    output_option_with,
    yes_option,
)
from zkprov.cli.common.output import print_document
from zkprov.cli.common.suggested import typed_target
from zkprov.cli.common.surroundings import surroundings
from zkprov.cli.common.target_options import ensemble_of, inventory_of, target_options
from zkprov.cli.common.verbose_option import is_verbose_option
from zkprov.cli.running.run_command import journal_path, open_journal
from zkprov.live.line import working
from zkprov.model.errors import ZkprovError
from zkprov.reports.terminal import say

if TYPE_CHECKING:
    from zkprov.operations.salvage.extract import KeptSide

_say = partial(say, err=True)
limit_option = click.option(
    "--max-entries",
    "--limit",
    "limit",
    type=click.IntRange(0),
    metavar="N",
    default=1000,
    show_default=True,
    help="Show at most N entries; 0 shows all.",
)
folder_type = click.Path(path_type=Path)
DEFAULT = "from"


class Salvages(click.Group):
    """Reads `zkprov salvage FROM…` as `zkprov salvage from FROM…`."""

    default = DEFAULT

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        first = next((word for word in args if not is_verbose_option(word)), None)
        if first is not None and first not in (*self.commands, *ctx.help_option_names):
            args = [DEFAULT, *args]
        return super().parse_args(ctx, args)


def _file_to_write(ctx: click.Context, _param: click.Parameter, typed: str | None) -> Path | None:
    """The file after `-o`. Raises `UsageError` for a format, which is what `-o` takes in other commands."""
    if typed in ("json", "text") and not ctx.resilient_parsing:
        raise click.UsageError(f"here -o names the file; use `--output {typed}`, or `-o ./{typed}`", ctx)
    return None if typed is None else Path(typed)


@click.group(cls=Salvages)
def salvage() -> None:
    """Find and replay writes that only the losing side has.

    After `zkprov heal`, use `zkprov salvage from last` to save these stranded writes to a file. Read them with `show`, and
    write them to the ensemble with `apply`.

    The word `from` may be left out.
    """


@salvage.command(DEFAULT)
@click.argument("sources", metavar="FROM…", nargs=-1, required=True, type=folder_type)
@click.option(
    "--kept",
    type=folder_type,
    metavar="DIR",
    help="Data folder of a server of the kept side. [default: ask the ensemble]",
)
@click.option(
    "--kept-disk",
    "beside",
    multiple=True,
    type=folder_type,
    metavar="DIR",
    help="Data folder of a server of the kept side from before the repair, such as a backup. "
    "zkprov then also finds the writes that this server has lost since.",
)
@click.option(
    "--server-log",
    "server_logs",
    multiple=True,
    type=folder_type,
    metavar="FILE",
    help="Log file of a server. The log of a leader shows which transactions it removed from others.",
)
@click.option(
    "--side", default="", metavar="SIDE", help="With RUN: the letter of the side, if the repair fenced several."
)
@click.option(
    "-o",
    "--out",
    type=click.Path(),
    callback=_file_to_write,
    metavar="FILE",
    help="File to write the stranded writes to. [default with RUN: stranded-RUN, in this folder]",
)
@target_options(connect=True)
@operator_option
@output_option_with("--output")  # -o names the file
@click.pass_context
def from_(
    ctx: click.Context, /, sources: tuple[Path, ...], kept: Path | None, beside: tuple[Path, ...], server_logs: tuple[Path, ...],
    side: str, out: Path | None, made_by: str | None, output: str, **given: Any,
) -> None:  # fmt: skip
    """Find stranded writes and save them to FILE.

    FROM is the RUN of `zkprov heal`: its id, the beginning of one, or `last`. zkprov finds the data that the run moved aside.

    Or FROM is a data folder of a server on the losing side: data that was moved aside, a backup, or a copy. Name the folders
    of several servers if you have them.

    For a folder on a host of the inventory, write HOST:DATADIR or HOST:DATADIR:LOGDIR. zkprov copies it to FILE.disks/
    first. Neither side is changed.
    """
    from zkprov.ensemble.operator import operator_name
    from zkprov.operations.heal.set_aside_disks import run_named
    from zkprov.operations.salvage.salvage import check_can_be_made, find_disks, make
    from zkprov.reports.salvage import SalvageDocument, show_made

    run = run_named(sources)
    if run:
        sources, beside, out = _disks_of_run(ctx, run, side, beside, out, given)
    elif side:
        raise click.UsageError("--side needs the id of a repair, not folders")
    elif out is None:
        raise click.UsageError("add -o FILE, the file to write to")
    check_can_be_made(out)
    copies = _copies((*sources, *beside), out, given)
    lost_disks, kept_disks = find_disks(sources, out, beside, copies)
    if (run or copies) and kept is not None:
        # the inventory is only for the copied disks, which are compared with the folder
        given |= {"inventory": None, "ensemble": None}
    kept_side = _read_kept_side(kept, given, logs=True)
    with working("looking for stranded writes"):
        origin = make(lost_disks, kept_side, out, operator_name(made_by), _say, kept_disks, server_logs)
    _note(ctx, sources, out)
    document = SalvageDocument("from", str(out), origin)
    print_document(document, output, partial(show_made, target=typed_target()))


@salvage.command()
@click.argument("here", metavar="DIR", type=folder_type)
@click.argument("there", metavar="[KEPT]", required=False, type=folder_type)
@target_options(connect=True)
@limit_option
@output_option
@click.pass_context
def compare(ctx: click.Context, /, here: Path, there: Path | None, limit: int, output: str, **given: Any) -> None:
    """Compare two data folders, znode by znode.

    Without KEPT, zkprov compares DIR with the running ensemble. It ignores /zookeeper and /zkprov. Exit code 4: they differ.
    """
    from zkprov.observe.host.data_dir import find, load
    from zkprov.operations.salvage.switched_history import Flaws
    from zkprov.reports.salvage import differences_document, show_differences
    from zkprov.storage.tree_diff import differences

    files = find(here)
    flaws = Flaws()
    kept = _read_kept_side(there, given)
    _say(f"reading {files.name}")
    with working("reading the data"):
        tree = load(files, flaws)
    names = (files.name, kept.name)
    trees = (tree, kept.tree)
    unread = (f"{path}: zkprov may not read it, so it counts as different" for path in kept.unread)
    notes = (*flaws.lines(), *kept.flaws, *unread)
    document = differences_document(
        names, (len(tree), len(kept.tree)), (tree.zxid, kept.tree.zxid), differences(*trees), limit, notes
    )
    print_document(document, output, show_differences)
    ctx.exit(0 if document.same else 4)


@salvage.command()
@click.argument("file", metavar="FILE", type=folder_type)
@click.option(
    "--only", multiple=True, metavar="PATH", help="Only these znodes and those below them; * and ? are wildcards."
)
@click.option(
    "--kind",
    "kinds",
    multiple=True,
    type=click.Choice(["create", "set", "delete", "acl", "stood"]),
    help="Only writes of this kind. `stood` is a znode of a snapshot whose writes are in no log.",
)
@click.option("--data", is_flag=True, help="With --output json: include the data, in base64.")
@limit_option
@output_option
def show(file: Path, only: tuple[str, ...], kinds: tuple[str, ...], data: bool, limit: int, output: str) -> None:
    """List the stranded writes in FILE.

    Each entry has its time, its session, the reason why the kept side lacks it, and whether it was replayed.
    """
    from zkprov.operations.salvage.dead_letter_file import DeadLetterFile
    from zkprov.reports.salvage import LetterRow, SalvageDocument, row, show_letters

    rows = list[LetterRow]()
    more = 0
    fates = dict[str, int]()
    with DeadLetterFile(file) as letters:
        for letter, outcome in letters.letters(only, kinds):
            fates[outcome.fate.value] = fates.get(outcome.fate.value, 0) + 1
            if limit and len(rows) >= limit:
                more += 1
            else:
                rows.append(row(letter, outcome, data=data))
        document = SalvageDocument("show", str(file), letters.origin, rows, more, fates)
    print_document(document, output, show_letters)


@salvage.command()
@click.argument("file", metavar="FILE", type=folder_type)
@click.option(
    "--only",
    multiple=True,
    required=True,
    metavar="PATH",
    help="Replay only these znodes and those below them; / is everything.",
)
@target_options()
@click.option("--dry-run", is_flag=True, help="Show which writes would be replayed; change nothing.")
@yes_option
@duration_option("--lock-timeout", "15s", "Wait this long if another run holds the lock.")
@operator_option
@output_option
@click.pass_context
def apply(
    ctx: click.Context, /, file: Path, only: tuple[str, ...], timeout_s: float, dry_run: bool, yes: bool, lock_timeout_s: float,
    made_by: str | None, output: str, **given: Any,
) -> None:  # fmt: skip
    """Replay stranded writes on the running ensemble.

    `zkprov check` must find the ensemble safe. Each write is replayed once. A znode that changed since is not overwritten,
    and ephemeral znodes are never replayed. Exit code 3: at least one write was skipped for such a reason.

    FILE records the result of each write. If the command is interrupted, run it again.
    """
    from zkprov.ensemble.operator import operator_name
    from zkprov.model.repair.dead_letter import Fate
    from zkprov.operations.salvage.salvage import ReplayCommand
    from zkprov.reports.progress import showing_progress
    from zkprov.reports.salvage import SalvageDocument, row, show_applied

    if relative := next((path for path in only if not path.startswith("/")), ""):
        raise click.BadParameter(f"{relative!r} must begin with /", param_hint="--only")
    read = inventory_of(given)
    with (
        surroundings().ensemble(read, timeout_s) as ensemble,
        ReplayCommand(file, ensemble, operator_name(made_by), lock_timeout_s) as applying,
    ):
        applying.check_matching(only)
        if not dry_run:
            count = applying.open(only)
            click.echo(
                f"{read.ensemble}: {count} writes of {file} will be replayed, or skipped if in conflict", err=True
            )
            ask_to_apply(yes)
        stopping = surroundings().stop_signal(again="run the same command again; the file has the result of each write")
        with showing_progress("checking the ensemble") as meters:
            done = applying.carry_out(only, stopping.stop, dry_run=dry_run, meters=meters)
        rows = [row(one.letter, one.outcome) for one in done.letters]
        fates = {fate.value: n for fate, n in done.counts.items()} | ({"earlier": done.earlier} if done.earlier else {})
        document = SalvageDocument("apply", str(file), applying.origin, rows, done.more, fates, dry_run, done.stopped)
    print_document(document, output, partial(show_applied, only=only, target=typed_target()))
    ctx.exit(7 if done.stopped else 3 if done.counts[Fate.CONFLICT] else 0)


def _disks_of_run(
    ctx: click.Context, run: str, letter: str, beside: tuple[Path, ...], out: Path | None, given: dict[str, Any]
) -> tuple[tuple[Path, ...], tuple[Path, ...], Path]:
    """The disks of the side that a repair fenced, those of the kept side, and the file to write."""
    from zkprov.operations.heal.set_aside_disks import find_moved_data

    if given["connect"]:
        raise click.UsageError("the data that a repair moved aside is found with an inventory: use -i, not --connect")
    with ensemble_of(given) as ensemble, open_journal(ctx) as journal:
        found = find_moved_data(run, letter, ensemble, journal)
    for note in found.notes:
        _say(f"warning: {note}")
    sources, kept = (tuple(Path(disk.source) for disk in disks) for disks in (found.side.disks, found.kept))
    return sources, (*kept, *beside), out or Path(found.side.file)


def _copies(sources: tuple[Path, ...], out: Path, given: dict[str, Any]) -> dict[Path, Path]:
    """The sources that are on hosts → the folders to which they were copied."""
    from zkprov.operations.salvage.salvage import copies_beside, fetch_disks, on_host
    from zkprov.reports.progress import showing_progress

    named = {source: disk for source in sources if (disk := on_host(source)) is not None}
    if not named:
        return {}
    if given["connect"]:
        raise click.UsageError("folders on hosts need an inventory: use -i, not --connect")
    with ensemble_of(given) as ensemble, showing_progress("listing the files") as meters:
        found = fetch_disks(ensemble, named.values(), copies_beside(out), _say, meters)
    return {source: found[disk] for source, disk in named.items()}


def _note(ctx: click.Context, sources: tuple[Path, ...], out: Path) -> None:
    """Record that the writes of these disks are saved, so that a later `heal` does not list the disks again."""
    from zkprov.operations.heal.set_aside_disks import note_salvaged

    try:
        note_salvaged(journal_path(ctx), sources, out)
    except ZkprovError as why:
        _say(f"warning: cannot record that {out} has the writes of these disks, so zkprov heal may list them: {why}")


def _read_kept_side(folder: Path | None, given: dict[str, Any], *, logs: bool = False) -> KeptSide:
    from zkprov.operations.salvage.salvage import kept_folder, kept_live

    if folder is not None:
        if given["connect"] or given["inventory"] or given["ensemble"]:
            raise click.UsageError("for the kept side, use only one of a folder, --connect, and -i with -E")
        _say(f"reading {folder}")
        with working("reading the kept side"):
            return kept_folder(folder, logs=logs)
    with ensemble_of(given) as ensemble, working("reading the kept side"):
        _say(f"reading {ensemble.inventory.ensemble}")
        return kept_live(ensemble)
