"""The command `render`, which previews a host's files."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, NamedTuple

import click

from zkprov.cli.common.arguments import pass_arguments
from zkprov.cli.common.output import exit_with
from zkprov.cli.common.surroundings import surroundings
from zkprov.cli.options import completion
from zkprov.cli.options.selected_ensemble import ensemble_of, inventory_of
from zkprov.cli.options.target import TargetOptions, target_options, templates_option
from zkprov.model.exit_codes import ExitCode

if TYPE_CHECKING:
    from zkprov.operations.configure.preview import Preview


class RenderArguments(NamedTuple):
    host: str
    target: TargetOptions
    diff: bool
    offline: bool


@click.command()
@click.argument("host", shell_complete=completion.hosts)
@target_options()
@templates_option()
@click.option(
    "--diff", is_flag=True, help="Show the differences to the files on the host. They do not change the exit code."
)
@click.option("--offline", is_flag=True, help="Ask no server and no host; use the inventory alone.")
@pass_arguments(RenderArguments)
def render(args: RenderArguments) -> None:
    """Preview a host's configuration files. Nothing is changed.

    Secrets are hidden. A member keeps the list of members that the running ensemble has (R10). If the ensemble cannot be
    asked, the files come from the inventory alone, and stderr says what is assumed.

    Exit code 3: a rule forbids these files.
    """
    if args.diff and args.offline:
        raise click.UsageError("--diff needs the files on the host, but --offline asks no host: leave one out")
    preview = _make_preview(args)

    for name, text in preview.files.items():
        if args.diff:
            click.echo(preview.difference(name), nl=False)
        else:
            click.echo(f"# ---- {name}\n{text}", nl=not text.endswith("\n"))
    _show_notes(preview)
    for violation in preview.violations:
        click.echo(f"refused by {violation}", err=True)
    exit_with(ExitCode.UNSAFE if preview.violations else ExitCode.DONE)


def _make_preview(args: RenderArguments) -> Preview:
    from zkprov.operations.configure.preview import compare_host, preview_host, preview_offline

    target = args.target
    if args.diff:
        with ensemble_of(target) as ensemble:
            return compare_host(ensemble, args.host)

    inventory = inventory_of(target.selection, check_passwords=False)
    if args.offline:
        return preview_offline(inventory, args.host, target.templates, "--offline asks no server")
    make_ensemble = partial(surroundings().ensemble, inventory, target.timeout_s, target.templates)
    return preview_host(inventory, args.host, target.templates, make_ensemble)


def _show_notes(preview: Preview) -> None:
    from zkprov.reports.text import console, labelled

    lines = [("assumed", assumption) for assumption in preview.assumptions]
    warnings = list(preview.warnings)
    if preview.why_offline:
        lines.insert(0, ("note", f"rendered from the inventory alone: {preview.why_offline}"))
        warnings.append("do not install these files: new servers could elect a second leader")
    labelled(console(err=True), lines)
    labelled(console(err=True), [("warning", warning) for warning in warnings], repeats=True)
