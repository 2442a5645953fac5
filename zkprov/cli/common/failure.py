"""Turns whatever has ended a command into a message and an exit code. `words`: the arguments after `zkprov`."""

from __future__ import annotations

import os
import traceback
from collections.abc import Sequence

import click

from zkprov.cli.common.interrupted import INTERRUPTED
from zkprov.cli.common.json_error import error_document, requested_output
from zkprov.model.errors import ZkprovError

OWN_DEFECT = 1
"""The exit code after an exception that zkprov does not expect."""


def exit_code_of(wrong: BaseException, words: Sequence[str]) -> int:
    if isinstance(wrong, click.Abort | KeyboardInterrupt):
        return INTERRUPTED
    if not isinstance(wrong, click.ClickException | ZkprovError):
        return OWN_DEFECT
    if _is_plugin(words):
        return _as_plugin(wrong)[1]
    return wrong.exit_code


def print_failure(wrong: BaseException, words: Sequence[str]) -> None:
    """Print the message, and also a JSON document if one was requested."""
    if isinstance(wrong, click.Abort | KeyboardInterrupt):
        # Click's own exception is raised from the one that has the message
        said = str(wrong) or str(wrong.__cause__ or "") or "stopped; nothing was changed"
        click.echo(said, err=True)
        error_document(words, said, "", INTERRUPTED)
    elif not isinstance(wrong, click.ClickException | ZkprovError):
        _print_own_defect(wrong, words)
    elif _is_plugin(words):
        click.echo(_as_plugin(wrong)[0])
    elif isinstance(wrong, click.ClickException):
        wrong.show()
        ctx = getattr(wrong, "ctx", None)
        remedy = f"{ctx.command_path if ctx else 'zkprov'} --help"
        error_document(words, wrong.format_message(), remedy, wrong.exit_code)
    else:
        from zkprov.reports.text import show_error

        show_error(wrong)
        error_document(words, str(wrong), wrong.remedy, wrong.exit_code)


def _is_plugin(words: Sequence[str]) -> bool:
    return "check" in words and requested_output(words) == "nagios"


def _as_plugin(wrong: click.ClickException | ZkprovError) -> tuple[str, int]:
    """The line and the exit code for Nagios, which would take exit code 2 for a critical ensemble."""
    from zkprov.reports.monitoring import nagios_failed

    return nagios_failed(wrong.format_message() if isinstance(wrong, click.ClickException) else str(wrong))


def _print_own_defect(wrong: BaseException, words: Sequence[str]) -> None:
    from zkprov import debug_log

    if os.environ.get("ZKPROV_TRACEBACK"):
        traceback.print_exception(wrong)
    elif debug_log.is_on():
        debug_log.note_traceback(wrong)
    said = f"zkprov itself failed: {type(wrong).__name__}: {wrong}"
    remedy = "zkprov history  # shows whether a run was started\nto report it, run the command again with -v, and add its output"
    click.echo(f"error: {said}", err=True)
    click.echo("next   " + remedy.replace("\n", "\n       "), err=True)
    error_document(words, said, remedy, OWN_DEFECT)
