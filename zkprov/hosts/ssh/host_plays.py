"""Runs playbooks and hooks for one host, with that host's variables."""

from __future__ import annotations

from collections.abc import Mapping

from zkprov.hosts.parts.hooks import HostHooks
from zkprov.hosts.ssh.playbooks import PlayFailed, PlayResult, Plays, find_hooks, is_changed
from zkprov.hosts.ssh.variables import HostPython, variables_of
from zkprov.hosts.transport import Transport
from zkprov.model.errors import BusyError, InterruptedRun, ZkprovError

_FENCE_ERRORS: dict[str, type[ZkprovError]] = {"busy": BusyError, "interrupted": InterruptedRun}


class HostPlays(HostHooks):
    """Each play gets the holder of the fence and checks it, because a play continues if zkprov is killed."""

    _plays: Plays

    def __init__(self, transport: Transport, plays: Plays, interpreter: HostPython) -> None:
        super().__init__(transport, plays)
        self._host = transport.host
        self.interpreter = interpreter

    def has_hook_playbook(self, name: str) -> bool:
        folder = self._plays.playbooks
        return folder is not None and find_hooks(folder, name).playbook is not None

    def is_changed(self, playbook: str) -> bool:
        """Whether the operator's files may change what `playbook` does."""
        return is_changed(self._plays.playbooks, playbook)

    def is_replaced(self, playbook: str) -> bool:
        folder = self._plays.playbooks
        return folder is not None and (folder / f"{playbook}.yml").is_file()

    def allow_time(self, timeout_s: float) -> None:
        """Raises the time limit of all later plays to at least `timeout_s`."""
        self._plays.timeout_s = max(self._plays.timeout_s, timeout_s)

    def run_with_hooks(self, playbook: str, variables: Mapping[str, object] | None = None) -> PlayResult:
        self.run_hooks("before", playbook)
        result = self.run(playbook, variables)
        self.run_hooks("after", playbook)
        return result

    def run(
        self,
        playbook: str,
        variables: Mapping[str, object] | None = None,
        files: Mapping[str, str | bytes] | None = None,
    ) -> PlayResult:
        """Runs a playbook without its hooks."""
        all_variables = {
            **variables_of(self._host, self._transport.control, self.interpreter),
            "zkprov_run": self._transport.holder.run,
            "zkprov_attempt": self._transport.holder.attempt,
            **(variables or {}),
        }
        try:
            return self._plays.play(playbook, self._host.name, all_variables, files or {})
        except PlayFailed as error:
            fence_error = _FENCE_ERRORS.get(error.kind)
            if fence_error is None:
                raise
            raise fence_error(error.problem, place=error.place, remedy=error.next) from None
