"""The operator's hooks of one host, and their order around a stop and a start. Hosts over SSH and local ones share both."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import Protocol

from zkprov.hosts.parts.service import HOOKS_WHILE_STOPPED, Service
from zkprov.hosts.transport import Transport


class HookRunner(Protocol):
    """See `hosts.ssh.playbooks.Plays`."""

    def has_hook(self, name: str) -> bool: ...

    def hooks(self, when: str, phase: str, host: str, run: str) -> bool: ...


class HostHooks:
    """`plays`: None if the operator has no folder of hooks."""

    def __init__(self, transport: Transport, plays: HookRunner | None) -> None:
        self._transport = transport
        self._plays = plays

    def has_hook(self, name: str) -> bool:
        return self._plays is not None and self._plays.has_hook(name)

    def has_hooks_around(self, phase: str) -> bool:
        return self.has_hook(f"before-{phase}") or self.has_hook(f"after-{phase}")

    def run_hooks(self, when: str, phase: str, run: str = "") -> bool:
        """Runs the hook `<when>-<phase>`. Returns whether there is one. `run`: by default, the holder of the fence."""
        transport = self._transport
        return self._plays is not None and self._plays.hooks(
            when, phase, transport.host.name, run or transport.holder.run
        )

    @contextmanager
    def around(self, phase: str, run: str = "") -> Iterator[None]:
        self.run_hooks("before", phase, run)
        yield
        self.run_hooks("after", phase, run)


class HookedService(Service):
    """A server that stops and starts between the operator's hooks."""

    def __init__(self, hooks: HostHooks) -> None:
        self._hooks = hooks
        self._has_run_stop_hook = False
        self._has_run_start_hook = False
        self._held_hooks: tuple[str, ...] = ()
        self._owes_hook_after_stop = False

    @contextmanager
    def _between_start_hooks(self) -> Iterator[None]:
        if not self._has_run_start_hook:
            self.run_hook_before_start()
        self._has_run_start_hook = False
        yield
        self._held_hooks = ()
        self._owes_hook_after_stop = False
        self.run_hook_after_start()

    def run_hook_after_start(self) -> None:
        self._hooks.run_hooks("after", "start")

    def run_hook_before_start(self) -> bool:
        self._has_run_start_hook = not self._held_hooks and self._hooks.run_hooks("before", "start")
        return self._has_run_start_hook

    def involves_operator(self) -> bool:
        return self._has_own("stop") or self._has_own("start")

    def run_hook_before_stop(self) -> bool:
        if self._has_run_stop_hook or not self._hooks.has_hook("before-stop") or not self._needs_stop():
            return False
        has_run = self._hooks.run_hooks("before", "stop")
        self._has_run_stop_hook = True
        return has_run

    def stop(self, timeout_s: float) -> None:
        # without a running server, no playbook is needed, and only a hook that is owed
        if self._has_own("stop") and not self._needs_stop():
            self._has_run_stop_hook = False
            self._keep_stopped(timeout_s)
        else:
            self.run_hook_before_stop()
            self._has_run_stop_hook = False
            self._stop_server(timeout_s)
            self.owe_hook_after_stop()
        if not self._held_hooks:
            self.release_hooks()

    def owe_hook_after_stop(self) -> None:
        self._owes_hook_after_stop = True

    def hold_hooks(self) -> tuple[str, ...]:
        self._held_hooks = tuple(filter(self._hooks.has_hook, HOOKS_WHILE_STOPPED))
        return self._held_hooks

    def release_hooks(self) -> bool:
        were_held = bool(self._held_hooks)
        self._held_hooks = ()
        if self._owes_hook_after_stop:
            self._owes_hook_after_stop = False
            self._hooks.run_hooks("after", "stop")
        return were_held

    def _stop_server(self, timeout_s: float) -> None:
        raise NotImplementedError

    def _keep_stopped(self, timeout_s: float) -> None:
        """The stop of a server that is at rest already."""

    def _needs_stop(self) -> bool:
        return self.is_active()

    def _has_own(self, phase: str) -> bool:
        """Whether the operator adds anything to `start` or `stop`."""
        return self._hooks.has_hooks_around(phase)
