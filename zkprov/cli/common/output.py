"""How commands print documents and warnings, and write files."""

from __future__ import annotations

import contextlib
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NoReturn, TypeVar

import click

from zkprov.cli.common.surroundings import surroundings
from zkprov.model.errors import BadInput
from zkprov.system.whole_files import temporary_beside

T = TypeVar("T")


def show(value: T, print_value: Callable[[T], object]) -> None:
    """Print a plan, a refusal, a result or a document by `print_value`, and let the surroundings know its value."""
    surroundings().show(value, partial(print_value, value))


def print_json(document: object) -> None:
    from zkprov.reports.documents import as_json

    show(document, lambda value: click.echo(as_json(value)))


def print_document(document: T, output: str, print_text: Callable[[T], None]) -> None:
    """Print the document as JSON, or as `print_text` does. `output`: the value of `--output`."""
    if output == "json":
        print_json(document)
    else:
        show(document, print_text)


def warn(text: str) -> None:
    with contextlib.suppress(OSError):
        click.echo(f"warning: {text}", err=True)


def check_writable(path: Path, option: str) -> None:
    """Raises `BadInput` for a file that cannot be written. For a check before the command begins."""
    try:
        part = temporary_beside(path)
        part.touch()
        part.unlink()
    except OSError as error:
        remedy = f"name a writable file with {option}"
        raise BadInput(f"cannot be written: {error.strerror}", place=str(path), remedy=remedy) from None


def exit_with(code: int) -> NoReturn:
    """End the command with this exit code."""
    raise click.exceptions.Exit(code)
