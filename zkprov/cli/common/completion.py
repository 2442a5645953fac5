"""The command `completion`, and the completion of host names."""

from __future__ import annotations

import os
import re
from collections.abc import Iterator
from pathlib import Path

import click

from zkprov.cli.common.config_file import configured_value
from zkprov.model.inventory.sources import joined_sources, sources_of

_MAX_BYTES = 1_000_000
_INI_HOST = re.compile(r"([A-Za-z0-9_][A-Za-z0-9_.-]*)(\s+[^\s=]+=|\s*(#|$))")


@click.command()
@click.argument("shell", type=click.Choice(["bash", "zsh", "fish"]))
def completion(shell: str) -> None:
    """Print the shell completion script.

    It completes commands, options and host names. To install it, add the line for your shell to its start file:

    \b
    bash   eval "$(zkprov completion bash)"        in ~/.bashrc
    zsh    eval "$(zkprov completion zsh)"         in ~/.zshrc, after compinit
    fish   zkprov completion fish | source         in ~/.config/fish/config.fish
    """
    from click.shell_completion import ShellComplete, get_completion_class

    from zkprov.cli import zkprov

    made = get_completion_class(shell)
    assert made is not None  # noqa: S101 — click knows these three
    # not the class's own method, because the one for bash starts bash to check its version, and prints a warning
    click.echo(ShellComplete.source(made(zkprov, {}, "zkprov", "_ZKPROV_COMPLETE")))


def hosts(ctx: click.Context, _param: click.Parameter, incomplete: str) -> list[str]:
    """The names and ids of the inventory's hosts, read directly from its files, because Ansible takes half a second."""
    given = ctx.find_root().params
    typed_paths = [path for path in (given.get("inventory"), ctx.params.get("inventory")) if path]
    path = joined_sources(typed_paths) or os.environ.get("ZKPROV_INVENTORY")
    group = ctx.params.get("ensemble") or given.get("ensemble") or os.environ.get("ZKPROV_ENSEMBLE") or ""
    try:
        if not path and (path := configured_value(ctx, "inventory")):
            group = group or configured_value(ctx, "ensemble") or ""
        if not path:
            from zkprov.lab.fleet import default_lab

            path = default_lab(group)
        found = _hosts_of(path, group) if path else {}
    except Exception:
        # the command itself reports what is wrong with an inventory; completion must print nothing
        return []
    typed = {str(w) for given in ctx.params.values() for w in (given if isinstance(given, tuple | list) else [given])}
    words = (word for name, server_id in found.items() for word in (name, server_id) if word)
    return [word for word in words if word.startswith(incomplete) and word not in typed]


def _hosts_of(path: str, group: str) -> dict[str, str]:
    """Host → its id, or an empty text if none is written. Only the hosts of `group`, if it has any."""
    found: dict[str, dict[str, str]] = {}
    sources = [Path(source) for source in sources_of(path)]
    files = [file for source in sources for file in (sorted(source.iterdir()) if source.is_dir() else [source])]
    for file in files:
        if not file.is_file() or os.access(file, os.X_OK) or file.stat().st_size > _MAX_BYTES:
            continue
        entries = _of_yaml(file) if file.suffix in (".yml", ".yaml", ".json") else _of_ini(file)
        for of, host, server_id in entries:
            found.setdefault(of, {})[host] = server_id
    return found.get(group) or {host: server_id for of in found.values() for host, server_id in of.items()}


def _text_of(file: Path) -> str:
    from zkprov.limited_read import read_text
    from zkprov.model.limits import INVENTORY_FILE

    return read_text(file, INVENTORY_FILE)


def _of_yaml(file: Path) -> Iterator[tuple[str, str, str]]:
    from zkprov.inventory.yaml_limits import load_yaml

    def walk(name: str, group: object) -> Iterator[tuple[str, str, str]]:
        if not isinstance(group, dict):
            return
        for host, variables in (group.get("hosts") or {}).items():
            said = variables.get("zkprov_id", "") if isinstance(variables, dict) else ""
            yield name, str(host), str(said)
        for child, of in (group.get("children") or {}).items():
            yield from walk(str(child), of)

    for name, group in (load_yaml(_text_of(file), str(file)) or {}).items():
        yield from walk(str(name), group)


def _of_ini(file: Path) -> Iterator[tuple[str, str, str]]:
    group = "ungrouped"
    lists_hosts = True
    for line in _text_of(file).splitlines():
        if section := re.fullmatch(r"\s*\[([^\]:]+)(:\w+)?\]\s*", line):
            group = section[1]
            lists_hosts = section[2] is None
        elif lists_hosts and (host := _INI_HOST.match(line)):
            said = re.search(r"\bzkprov_id=(\d+)", line)
            yield group, host[1], said[1] if said else ""
