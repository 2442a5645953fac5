"""The protocol `Service`: starts and stops the server of a host."""

from __future__ import annotations

from collections.abc import Sequence
from threading import Event
from typing import NamedTuple, Protocol

from zkprov.hosts.acts.server import ObserverWatch
from zkprov.hosts.transport import Act, FenceHolder
from zkprov.model.errors import NotHealthyError, ZkprovError
from zkprov.model.suggestion import Suggestions

STOP_S = 0.02
"""Seconds from SIGTERM to SIGKILL.

ZooKeeper does nothing on SIGTERM (3.5 to 3.9, no shutdown hook but that of the audit log), and what it acknowledged is on disk. But the JVM
halts all threads and waits 0.3 s for those in system calls, while clients wait for a server that will not answer. Measured with 3.9.5: it
ends after 0.32 s, of which the hook takes 2 ms.
"""

HOOKS_WHILE_STOPPED = ("after-stop", "before-start")

NO_INSTANCE = "none"
"""In place of an instance, while no container exists or the last one is ending."""


class StopPostponed(NotHealthyError):
    """The host does not allow a stop at this moment, and nothing was stopped. It may allow it later."""


class FailedBeforeStart(Exception):
    """The host has reported `error` for the stop or for a change, and has not tried to start the server."""

    def __init__(self, error: ZkprovError) -> None:
        super().__init__(error)
        self.error = error


class OtherManager(NamedTuple):
    """Another program replaces the servers, so zkprov must not. `what`: which one, as a sentence."""

    what: str
    next: Suggestions


class Service(Protocol):
    """Once the host's fence was taken, `start` and `stop` raise `InterruptedRun` if that attempt has lost it.

    That happens, for example, while zkprov is frozen.
    """

    def is_active(self) -> bool:
        """Whether a server process runs, even if it is frozen or does not serve."""

    def check_stopped(self, holder: FenceHolder | None = None) -> None:
        """Called before an act that needs a stopped server. Raises `NotHealthyError` for a running one that the act would not notice."""

    def prepare_restart(self, release: str) -> None:
        """Called with the fence, before the stop of a restart: fetch what the next start needs. Most hosts need nothing.

        `release`: the one that the server shall run then; empty if it keeps its release. Raises `NotHealthyError` if the next start
        lacks something, or would run another release.
        """
        return

    def start(self) -> None:
        """Start the server. Returns when the process runs, not when it serves. Raises `NotHealthyError` if it is disabled.

        A run takes the host's fence and passes its gates (R1, R5) before a start. So with the fence, `enable_after_repair` comes first.
        """

    def start_as_before(self) -> None:
        """`start`, for a rollback: without anything that a start takes from the present inventory. Most hosts take nothing."""
        self.start()

    def run_hook_before_start(self) -> bool:
        """Run the operator's hook before a start. Returns whether there is one.

        The hook may change the server's files, so read them again before `start`. `start` runs it if it has not run yet.
        """
        return False

    def involves_operator(self) -> bool:
        """Whether the operator's hooks, playbooks or commands take part in a stop or a start."""
        return False

    def check_ansible(self) -> None:
        """Try whether a playbook can become root on the host, if playbooks run there. Raises `NotHealthyError`."""
        return

    def check_can_return(self, *, reboots: bool) -> None:
        """Try the ways to the host that only the time after a stop needs. Raises `NotHealthyError`."""
        return

    def run_hook_before_stop(self) -> bool:
        """Run the operator's hook before the stop of a running server. Returns whether it ran now.

        The hook may take long, so survey the ensemble again before `stop`. `stop` runs it if it has not run yet.
        """
        return False

    def owe_hook_after_stop(self) -> None:
        """Let the next `stop` run the hook after it even if the server is down already, as after an earlier attempt."""
        return

    def run_hook_after_start(self) -> None:
        """For a server that an earlier attempt has started, because that attempt may have ended in this hook."""
        return

    def hold_hooks(self) -> tuple[str, ...]:
        """Leave out the `HOOKS_WHILE_STOPPED`, until `release_hooks` or a start. Returns those that the operator has."""
        return ()

    def release_hooks(self) -> bool:
        """Undo `hold_hooks`, and run the hook that a stop has left out. Returns whether any hook was held."""
        return False

    def stop(self, timeout_s: float) -> None:
        """End the server, by force after `timeout_s` seconds. Raises `NotHealthyError` if that fails."""

    def stop_observer(self, watch: ObserverWatch, timeout_s: float, ready: Event) -> bool:
        """`stop` the leader as soon as it has become an observer.

        `ready` is set once the host watches the leader, so that the reconfig can be sent. Returns False if the server was not stopped:
        after `watch.wait_s` seconds, or at once if this host can only `stop`.
        """
        return False

    def restart(self, timeout_s: float) -> None:
        """`stop` and `start`. Raises like both."""

    def can_start_with_changes(self) -> bool:
        """Whether the host has `start_with`. It does not if the operator's hooks, playbooks or commands take part."""
        return False

    def start_with(self, changes: Sequence[Act[None]], *, stop_s: float | None) -> None:
        """`stop`, the changes and `start` in one call to the host. `stop_s`: the time limit of `stop`; None for a stopped server.

        Raises `FailedBeforeStart`, or like `start`. After an `UnreachableError`, the host may still do all of it.
        """
        raise TypeError(f"{type(self).__name__} takes each change in a call of its own")

    def recreate(self, instance: str, timeout_s: float) -> None:
        """`restart`, for a server that gets a new container by that (`Recreation.is_on_restart`).

        If the host has instances, it ends only `instance`, and may return before that has ended.
        Raises `StopPostponed` if it does not allow the stop now.
        """
        self.restart(timeout_s)

    def instance(self) -> str:
        """Identifies the present container, or is `NO_INSTANCE`. Empty if the host has no instances: `restart` waits by itself."""
        return ""

    def why_stop_must_wait(self) -> str:
        """Why `recreate` would raise `StopPostponed` now; empty if it would not. Raises like `recreate` without a permission."""
        return ""

    def other_manager(self) -> OtherManager | None:
        """None if zkprov may restart the server."""
        return None

    def disable(self, *, for_repair: bool = False) -> None:
        """Keep the server from starting, by `start` or by itself. `for_repair`: only until a run starts it."""

    def enable(self) -> None:
        """Undo `disable`."""

    def enable_after_repair(self) -> None:
        """Undo `disable` only if it was for a repair. A server that was removed or fenced stays disabled."""
