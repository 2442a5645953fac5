"""The command `render`, which previews a host's files."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

import click

from zkprov.cli.common import completion
from zkprov.cli.common.surroundings import surroundings
from zkprov.cli.common.target_options import ensemble_of, inventory_of, target_options, templates_option

if TYPE_CHECKING:
    from zkprov.operations.configure.preview import Preview


@click.command()
@click.argument("host", shell_complete=completion.hosts)
@target_options()
@templates_option()
@click.option(
    "--diff", is_flag=True, help="Show the differences to the files on the host. They do not change the exit code."
)
@click.option("--offline", is_flag=True, help="Ask no server and no host; use the inventory alone.")
@click.pass_context
def render(ctx: click.Context, /, host: str, diff: bool, offline: bool, **given: Any) -> None:
    """Preview a host's configuration files. Nothing is changed.

    Secrets are hidden. A member keeps the list of members that the running ensemble has (R10). If the ensemble cannot be
    asked, the files come from the inventory alone, and stderr says what is assumed.

    Exit code 3: a rule forbids these files.
    """
    from zkprov.operations.configure.preview import compare_host, preview_host, preview_offline

    if diff and offline:
        raise click.UsageError("--diff needs the files on the host, but --offline asks no host: leave one out")
    if diff:
        with ensemble_of(given) as ensemble:
            made = compare_host(ensemble, host)
    elif offline:
        inventory = inventory_of(given, check_passwords=False)
        made = preview_offline(inventory, host, given["templates"], "--offline asks no server")
    else:
        inventory = inventory_of(given, check_passwords=False)
        make_ensemble = partial(surroundings().ensemble, inventory, given["timeout_s"], given["templates"])
        made = preview_host(inventory, host, given["templates"], make_ensemble)

    for name, text in made.files.items():
        if diff:
            click.echo(made.difference(name), nl=False)
        else:
            click.echo(f"# ---- {name}\n{text}", nl=not text.endswith("\n"))
    _show_assumptions(made)
    for violation in made.violations:
        click.echo(f"refused by {violation}", err=True)
    ctx.exit(3 if made.violations else 0)


def _show_assumptions(made: Preview) -> None:
    from zkprov.reports.text import console, labelled

    lines = [("assumed", assumption) for assumption in made.assumptions]
    if made.why_offline:
        lines.insert(0, ("note", f"rendered from the inventory alone: {made.why_offline}"))
        lines.append(("warning", "do not install these files: new servers could elect a second leader"))
    labelled(console(err=True), lines)
