"""The protocol `Service`: starts and stops the server of a host."""

from __future__ import annotations

from threading import Event
from typing import NamedTuple, Protocol

from zkprov.hosts.transport import FenceHolder

STOP_S = 0.02
"""Seconds from SIGTERM to SIGKILL.

ZooKeeper does nothing on SIGTERM (3.5 to 3.9, no shutdown hook but that of the audit log), and what it acknowledged is on disk. But the JVM
halts all threads and waits 0.3 s for those in system calls, while clients wait for a server that will not answer. Measured with 3.9.5: it
ends after 0.32 s, of which the hook takes 2 ms.
"""


class ObserverWatch(NamedTuple):
    """Waits up to `wait_s` seconds for a configuration after `version`, in which `server` is an observer."""

    server: int
    version: int
    wait_s: float


class Service(Protocol):
    """Once the host's fence was taken, `start` and `stop` raise `InterruptedRun` if that attempt has lost it.

    That happens, for example, while zkprov is frozen.
    """

    def is_active(self) -> bool:
        """Whether a server process runs, even if it is frozen or does not serve."""

    def check_stopped(self, holder: FenceHolder | None = None) -> None:
        """Called before an act that needs a stopped server. Raises `NotHealthyError` for a running one that the act would not notice."""

    def start(self) -> None:
        """Start the server. Returns when the process runs, not when it serves. Raises `NotHealthyError` if it is disabled.

        A run takes the host's fence and passes its gates (R1, R5) before a start. So with the fence, `enable_after_repair` comes first.
        """

    def run_hook_before_stop(self) -> bool:
        """Run the operator's hook before the stop of a running server. Returns whether it ran now.

        The hook may take long, so survey the ensemble again before `stop`. `stop` runs it if it has not run yet.
        """

    def stop(self, timeout_s: float) -> None:
        """End the server, by force after `timeout_s` seconds. Raises `NotHealthyError` if that fails."""

    def stop_observer(self, watch: ObserverWatch, timeout_s: float, ready: Event) -> bool:
        """`stop` the leader as soon as it has become an observer.

        `ready` is set once the host watches the leader, so that the reconfig can be sent. Returns False if the server was not stopped:
        after `watch.wait_s` seconds, or at once if this host can only `stop`.
        """

    def restart(self, timeout_s: float) -> None:
        """`stop` and `start`. Raises like both."""

    def disable(self, *, for_repair: bool = False) -> None:
        """Keep the server from starting, by `start` or by itself. `for_repair`: only until a run starts it."""

    def enable(self) -> None:
        """Undo `disable`."""

    def enable_after_repair(self) -> None:
        """Undo `disable` only if it was for a repair. A server that was removed or fenced stays disabled."""
