"""Options that pass the health of an ensemble on: `--notify`, `--metrics-file`, and the output of a monitoring plugin."""

from __future__ import annotations

import contextlib
import time
from collections.abc import Callable, Iterator
from functools import wraps
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

import click

from zkprov.cli.common.output import check_writable, replace_file, warn
from zkprov.cli.common.suggested import F
from zkprov.model.errors import ZkprovError

if TYPE_CHECKING:
    from zkprov.checks.health import Health
    from zkprov.reports.documents import StatusDocument
    from zkprov.system.notify.message import Message
    from zkprov.system.notify.receiver import Receiver

AT_EXIT_S = 3.0
"""How long a watch tries to deliver its notifications after a signal."""


_metrics_file = click.option(
    "--metrics-file",
    type=click.Path(dir_okay=False, path_type=Path),
    help="Write Prometheus metrics to FILE, for the textfile collector of node_exporter. The name ends in .prom.",
)


def _print_rules(ctx: click.Context, _: click.Parameter, wanted: bool) -> None:
    if wanted and not ctx.resilient_parsing:
        from zkprov.resources import resource_text

        click.echo(resource_text("reports/prometheus", "zkprov.rules.yml"), nl=False)
        ctx.exit(0)


_alert_rules = click.option(
    "--alert-rules",
    is_flag=True,
    is_eager=True,
    expose_value=False,
    callback=_print_rules,
    help="Print Prometheus alert rules for these metrics, and exit.",
)


def metrics_options(command: F) -> F:
    return _metrics_file(_alert_rules(command))


notify_option = click.option(
    "--notify",
    metavar="COMMAND|URL",
    envvar="ZKPROV_NOTIFY",
    help="With --watch: send each change of the verdict to a command (JSON on stdin), a webhook, or a service such as "
    "slack://….  [env: ZKPROV_NOTIFY]",
)


class Outlets:
    """The metrics file and the notifications of one command. If one fails, a warning is printed, and the command continues."""

    def __init__(self, metrics: Path | None, tell: Callable[[Message], None] | None) -> None:
        from zkprov.reports.monitoring import Changes

        self._metrics = metrics
        self._tell = tell
        self._changes = Changes()
        self._wrong = ""

    def publish(self, health: Health, document: StatusDocument) -> None:
        if self._metrics is not None:
            from zkprov.reports.monitoring import metrics

            try:
                replace_file(self._metrics, metrics(document, health.topology.survey.began))
                self._wrong = ""
            except OSError as error:
                if self._wrong != str(error):
                    warn(f"cannot write {self._metrics}: {error.strerror}")
                self._wrong = str(error)
        if self._tell is not None and (notification := self._changes.seen(document, time.monotonic())) is not None:
            from zkprov.cli.running.notified_commands import from_any_folder
            from zkprov.reports.notifications import watch_message

            self._tell(watch_message(notification, from_any_folder))


@contextlib.contextmanager
def outlets(metrics: Path | None, notify: str | None) -> Iterator[Outlets]:
    """Raises `BadInput` for a file that cannot be written, or an invalid receiver, before the first survey."""
    if metrics is not None:
        check_writable(metrics, "--metrics-file")
    if not notify:
        yield Outlets(metrics, None)
        return
    with notifying(_receiver(notify)) as tell:
        yield Outlets(metrics, tell)


def _receiver(text: str) -> Receiver:
    """The receiver of `--notify`, or of its variable. Raises `BadInput`."""
    from zkprov.system.environment import NOTIFY
    from zkprov.system.notify.receiver import receiver_of

    source = click.get_current_context().get_parameter_source("notify")
    is_typed = source is click.core.ParameterSource.COMMANDLINE
    to = receiver_of(text, "--notify" if is_typed else NOTIFY)
    if is_typed and to.has_credentials:
        warn(f"ps shows the credentials in --notify; set {NOTIFY} instead")
    return to


@contextlib.contextmanager
def notifying(to: Receiver) -> Iterator[Callable[[Message], None]]:
    """Yields a function that takes a notification, and returns at once."""
    import threading

    from zkprov.system.clock import SystemClock
    from zkprov.system.notify.outbox import Outbox
    from zkprov.system.notify.sender import Sender

    sender = Sender(Outbox(), SystemClock(), lambda text: warn(text.replace("\n", "\n  ")))

    def tell(message: Message) -> None:
        sender.add(to, message)

    try:
        with sender.in_background():
            try:
                yield tell
            finally:
                sender.finish(threading.Event(), AT_EXIT_S)
    finally:
        sender.report_lost()


def plugin(command: F) -> F:
    """For `check`: with `--output nagios`, errors are printed as a plugin's result, with its exit codes."""

    @wraps(command)
    def as_plugin(*args: Any, **given: Any) -> Any:
        if given.get("output") != "nagios":
            return command(*args, **given)
        from zkprov.reports.monitoring import nagios_failed

        try:
            return command(*args, **given)
        except (ZkprovError, click.UsageError) as error:
            said, code = nagios_failed(str(error) if isinstance(error, ZkprovError) else error.format_message())
            click.echo(said)
            click.get_current_context().exit(code)

    return cast(F, as_plugin)
