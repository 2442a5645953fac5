"""How commands print documents and warnings, and write files."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import NoReturn, TypeVar

import click

from zkprov.cli.common.surroundings import surroundings
from zkprov.model.errors import BadInput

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
        part = _temporary_beside(path)
        part.touch()
        part.unlink()
    except OSError as error:
        remedy = f"name a writable file with {option}"
        raise BadInput(f"cannot be written: {error.strerror}", place=str(path), remedy=remedy) from None


def replace_file(path: Path, data: bytes) -> None:
    """Write the whole file, or keep the old one. The file keeps its mode, and its group if this user may set that."""
    part = _temporary_beside(path)
    try:
        with part.open("wb") as file:
            _copy_permissions(path, file.fileno())
            file.write(data)
        part.replace(path)
    except OSError:
        part.unlink(missing_ok=True)
        raise


def _copy_permissions(original: Path, descriptor: int) -> None:
    # the original may be missing, and some file systems have no permissions
    with contextlib.suppress(OSError):
        status = original.stat()
        os.fchmod(descriptor, status.st_mode & 0o777)
        os.fchown(descriptor, -1, status.st_gid)


def _temporary_beside(path: Path) -> Path:
    return path.with_name(f".{path.name}.{os.getpid()}")


def exit_with(code: int) -> NoReturn:
    """End the command with this exit code."""
    raise click.exceptions.Exit(code)
