"""Everything that a command takes from the machine on which it runs.

Commands get it from `surroundings()`. The simulation passes its own, and so runs the real commands in memory.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Protocol

import click

if TYPE_CHECKING:
    import threading
    from contextlib import AbstractContextManager
    from pathlib import Path

    from zkprov.connect.kerberos import Kerberos
    from zkprov.engine.journal.events import Event
    from zkprov.engine.journal.store import Journal
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.model.cluster.server import HostPort
    from zkprov.model.inventory.hosts import Inventory
    from zkprov.model.security.sasl import Sasl
    from zkprov.model.security.tls_mode import ClientFiles
    from zkprov.system.clock import Clock

KEY = "surroundings"
"""Where the root context's `obj` has them."""


class StopSignal(Protocol):
    """Ctrl-C or SIGTERM during a change. `on_forced_exit` are called if the process ends before the change has stopped."""

    stop: threading.Event
    on_forced_exit: list[Callable[[], str | None]]


class Surroundings:
    """The real surroundings. Each method imports what it needs, so that `--help` stays fast."""

    reads_config_file = True

    @property
    def clock(self) -> Clock:
        from zkprov.system.clock import SystemClock

        return SystemClock()

    def inventory(self, read_selected: Callable[[], Inventory]) -> Inventory:
        """The inventory. `read_selected` reads the one that the operator has selected."""
        return read_selected()

    def ensemble(
        self, inventory: Inventory, timeout_s: float, templates: Path | None = None, playbooks: Path | None = None
    ) -> Ensemble:
        """The ensemble of the inventory. Raises `BadInput` for credentials that cannot be read."""
        from zkprov.ensemble.ensemble import Ensemble
        from zkprov.model.inventory.statefulset_source import statefulset_of

        if statefulset := statefulset_of(inventory.path):
            from zkprov.kubernetes.ensemble.pod_ensemble import PodEnsemble

            return PodEnsemble(inventory, statefulset, timeout_s, templates, playbooks)
        return Ensemble(inventory, timeout_s=timeout_s, templates=templates, playbooks=playbooks)

    def connected(
        self, endpoints: Sequence[HostPort], timeout_s: float, files: ClientFiles | None, sasl: Sasl | Kerberos | None
    ) -> Ensemble:
        """The ensemble at the addresses of `--connect`; see `Ensemble.connected`."""
        from zkprov.ensemble.ensemble import Ensemble

        return Ensemble.connected(endpoints, timeout_s=timeout_s, files=files, sasl=sasl)

    def journal(self, path: Path, *, create: bool) -> Journal:
        """The open journal. `create`: make the file if there is none. Raises `BadInput`."""
        from zkprov.engine.journal.store import Journal

        return Journal(path, create=create)

    def stop_signal(self, *, again: str, first: str = "recording what was done") -> StopSignal:
        """From now on, a signal asks the command to stop. The arguments are those of `SignalHandler`."""
        from zkprov.cli.common.signal_handler import SignalHandler

        return SignalHandler(again=again, first=first)

    def progress(self) -> AbstractContextManager[Callable[[Event], None]]:
        """A block in which a run is shown. It yields the reader of the run's events."""
        from zkprov.reports.run.progress import Progress

        return Progress()

    def show(self, value: object, print_it: Callable[[], object]) -> None:
        """Show a plan, a refusal, a result, a status or an error. `print_it` prints `value` as the operator wants it."""
        print_it()


_REAL = Surroundings()


def surroundings() -> Surroundings:
    """The surroundings of the running command; the real ones unless its caller has passed others."""
    ctx = click.get_current_context(silent=True)
    if ctx is None:
        return _REAL
    passed: Surroundings = (ctx.find_root().obj or {}).get(KEY, _REAL)
    return passed
