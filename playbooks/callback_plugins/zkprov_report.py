"""Writes the parts of results on which zkprov decides to the file `$ZKPROV_PLAY_REPORT`. Without it, this does nothing.

Events cannot carry them. From 2.22 on, Ansible masks each vaulted value in all keys, texts and numbers of a result: a
vault with `zkprov` hides the key `zkprov_result`, and a vault with `1` damages a zxid.
"""

from __future__ import annotations

import json
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from ansible.plugins.callback import CallbackBase

try:
    from ansible.module_utils.secrets import mask_secrets
except ImportError:  # before 2.22
    mask_secrets = None


class CallbackModule(CallbackBase):  # type: ignore[misc]
    """The file has the fields of `PlayReport`. It gets no text that Ansible would mask, and nothing of a `no_log` task."""

    CALLBACK_VERSION = 2.0
    CALLBACK_TYPE = "aggregate"
    CALLBACK_NAME = "zkprov_report"
    CALLBACK_NEEDS_ENABLED = False

    def __init__(self) -> None:
        super().__init__()
        self._file = os.environ.get("ZKPROV_PLAY_REPORT", "")
        self.disabled = not self._file
        self._facts: dict[str, Any] = {}
        self._problem_kind = ""
        self._commands: list[Any] = []

    def v2_runner_on_ok(self, result: Any) -> None:
        values = _unmasked(result)
        facts = values.get("zkprov_result") or (values.get("ansible_facts") or {}).get("zkprov_result")
        if isinstance(facts, Mapping):
            self._facts |= {name: value for name, value in facts.items() if not _has_secret(value)}
            self._write()

    def v2_runner_on_failed(self, result: Any, ignore_errors: bool = False) -> None:
        if not ignore_errors:
            problem = _unmasked(result).get("zkprov_problem")
            problem = problem if isinstance(problem, Mapping) else {}
            self._problem_kind = str(problem.get("kind", ""))
            self._commands = [command for command in problem.get("commands", []) if not _has_secret(command)]
            self._write()

    def _write(self) -> None:
        report = {"facts": self._facts, "problem_kind": self._problem_kind, "commands": self._commands}
        Path(self._file).write_text(json.dumps(report, default=str))


def _unmasked(result: Any) -> Any:
    if mask_secrets is None:
        return result._result
    # Ansible has no public way to it. pyproject.toml allows only the releases in which this is tested.
    original = result._CallbackTaskResult__utr
    return original.as_result_dict(for_callback=True, censor_callback_result=result.task.no_log or original.no_log)


def _has_secret(value: Any) -> bool:
    """A number is a size or a zxid, which has the digits of a secret only by chance."""
    if mask_secrets is None or isinstance(value, int):
        return False
    text = json.dumps(value, default=str)
    return bool(mask_secrets(text) != text)
