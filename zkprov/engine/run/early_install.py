"""Installs the software on a joiner's host while the steps before its start run.

In the replacement of a dead member, these are the backup and the removal. If the installation has failed before the removal
begins, the dead server stays a member.
"""

from __future__ import annotations

import contextlib
import threading
from typing import TYPE_CHECKING, Protocol

from zkprov.model.errors import NotHealthyError, ZkprovError

if TYPE_CHECKING:
    from zkprov.engine.journal.progress import Meters
    from zkprov.ensemble.ensemble import Ensemble
    from zkprov.hosts.host import Host
    from zkprov.hosts.transport import FenceHolder

POLL_S = 0.1
PLAY_ENDS_S = 3.0
"""How long a playbook may take to end after a signal."""


class _Run(Protocol):
    ensemble: Ensemble
    stop: threading.Event

    @property
    def holder(self) -> FenceHolder: ...
    @property
    def meters(self) -> Meters: ...


class EarlyInstall:
    """Begins at once. The caller has the host's fence.

    The installation writes no configuration and starts no server, and the fence is released after it. So the joiner's
    step, also that of a later attempt, checks the host as if it were untouched.
    """

    def __init__(self, run: _Run, host: Host) -> None:
        self.host = host
        self.error: Exception | None = None
        self._run = run
        self._has_ended = threading.Event()
        run.ensemble.tasks.start(self._install, "zkprov-install")

    def _install(self) -> None:
        try:
            self.host.new_server.install()
            self.host.fence.release(self._run.holder)
        except Exception as error:  # the run raises it in its own thread
            if isinstance(error, NotHealthyError):
                error.also("its installation has failed")
            self.error = error
        finally:
            self._has_ended.set()

    def wait(self) -> None:
        """Returns when the installation has ended, or soon after a signal, which ends a playbook."""
        if self._has_ended.is_set():
            return
        with contextlib.suppress(ZkprovError):  # the run may be ending because its journal has failed
            self._run.meters.start("installing", self.host.name)
        while not self._has_ended.wait(POLL_S):
            if self._run.stop.is_set():
                self._has_ended.wait(PLAY_ENDS_S)
                return
