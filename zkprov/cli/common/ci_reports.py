"""Reports for CI: a JUnit file, and on GitHub also annotations and a step summary."""

from __future__ import annotations

import contextlib
import os
import secrets
import sys
import threading
import time
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

import click

from zkprov.cli.common.output import check_writable, warn
from zkprov.cli.common.suggested import F
from zkprov.model.exit_codes import ExitCode
from zkprov.model.suggestion import RESUME
from zkprov.reports.terminal import original
from zkprov.system.whole_files import replace_file

if TYPE_CHECKING:
    from zkprov.reports.ci.account import CiAccount


JUNIT = "zkprov.junit"
CURRENT = "zkprov.reports"
CUT_OFF_S = 0.4
"""Time limit for the reports of a command that a signal ends at once."""


def report_options(command: F) -> F:
    """Add `--junit`, and write the reports when the command ends, whatever ends it."""

    @wraps(command)
    def with_reports(*args: Any, **more: Any) -> Any:
        ctx = click.get_current_context()
        reports = _requested_reports(ctx)
        if reports is None:
            return command(*args, **more)
        ctx.meta[CURRENT] = reports
        code: int = ExitCode.FAILED
        try:
            returned = command(*args, **more)
            code = ExitCode.DONE
        except click.exceptions.Exit as end:
            code = end.exit_code
            raise
        except (click.Abort, KeyboardInterrupt) as error:
            code = ExitCode.INTERRUPTED
            reports.account.stopped(code, type(error)("stopped; nothing was changed"))
            raise
        except BaseException as error:
            code = int(getattr(error, "exit_code", ExitCode.FAILED))
            reports.account.stopped(code, error)
            raise
        finally:
            reports.finish(code)
        return returned

    option = click.option(
        "--junit",
        type=click.Path(dir_okay=False, path_type=Path),
        expose_value=False,
        callback=lambda ctx, _, value: ctx.meta.update({JUNIT: value}),
        help="Write the results to FILE as JUnit XML, for CI.",
    )
    return cast(F, option(with_reports))


class Reports:
    """The reports of one command. They are written once, when it ends, possibly by another thread."""

    def __init__(self, command: str, junit: Path | None) -> None:
        from zkprov.reports.ci.account import CiAccount

        self.account: CiAccount = CiAccount(command)
        self._junit = junit
        self._github = os.environ.get("GITHUB_ACTIONS") == "true"
        self._began = time.monotonic()
        self._at = time.time()
        self._once = threading.Lock()
        self._token = f"zkprov-{secrets.token_hex(16)}"
        if self._github:
            # a text from a server must never act as a command to the runner
            _print_github_command(f"::stop-commands::{self._token}")

    def finish(self, code: int) -> None:
        """Write the reports. Never raises, because a report that fails must not change the result of the run."""
        if not self._once.acquire(blocking=False):
            return
        account = self.account
        account.code = code
        account.took_s = time.monotonic() - self._began
        if self._github:
            from zkprov.reports.ci.github import annotated

            for line in (f"::{self._token}::", *annotated(account)):
                _print_github_command(line)
            self._add_summary()
        if self._junit is not None:
            from zkprov.engine.journal.events import rfc3339
            from zkprov.reports.ci.junit import junit

            try:
                replace_file(self._junit, junit(account, at=rfc3339(self._at)))
            except OSError as error:
                warn(f"cannot write {self._junit}: {error.strerror}")

    def cut_off(self) -> None:
        """Write the reports of a command that a signal ends at once (`SignalHandler`)."""
        from zkprov.reports.ci.account import CaseFailure

        self.account.failure = CaseFailure("interrupted", "Interrupted by a signal.", (), (RESUME,))
        thread = threading.Thread(target=self.finish, args=(ExitCode.INTERRUPTED,), daemon=True)
        thread.start()
        thread.join(CUT_OFF_S)

    def _add_summary(self) -> None:
        from zkprov.reports.ci.github import summary

        path = os.environ.get("GITHUB_STEP_SUMMARY")
        if not path:
            return
        try:
            with Path(path).open("ab") as file:
                file.write(summary(self.account).encode(errors="replace"))
        except OSError as error:
            _print_github_command(f"::warning title=zkprov::cannot write the step summary%3A {error.strerror}")


def current_reports() -> Reports | None:
    """The reports of the running command; None if it writes none."""
    ctx = click.get_current_context(silent=True)
    if ctx is None:
        return None
    reports: Reports | None = ctx.meta.get(CURRENT)
    return reports


def current_ci_recorder() -> CiAccount | None:
    """The object that records what the running command does, for its reports; None if the command writes none."""
    reports = current_reports()
    return reports.account if reports is not None else None


def _requested_reports(ctx: click.Context) -> Reports | None:
    """The reports that were requested. Raises `BadInput` for a file that cannot be written, before the command begins."""
    junit = ctx.meta.get(JUNIT)
    if junit is None and os.environ.get("GITHUB_ACTIONS") != "true":
        return None
    if junit is not None:
        check_writable(junit, "--junit")
    return Reports(ctx.command_path, junit)


def _print_github_command(line: str) -> None:
    """Print a command to GitHub's runner. All other output is kept from being one."""
    with contextlib.suppress(OSError):
        click.echo(line, file=original(sys.stderr))
