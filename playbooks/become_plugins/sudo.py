"""Ansible's own plugin for sudo, which here also knows the prompt of sudo-rs. ansible-core does so only from 2.22 on."""

from __future__ import annotations

import importlib.util
from pathlib import Path
from typing import Any

from ansible.plugins import become


def _builtin_plugin() -> Any:
    """An `import` would find this file, which Ansible loads under the same name."""
    spec = importlib.util.spec_from_file_location("zkprov_builtin_sudo", Path(become.__file__).with_name("sudo.py"))
    assert spec is not None and spec.loader is not None  # noqa: S101 - each ansible-core has that file
    module = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


_builtin = _builtin_plugin()
DOCUMENTATION = _builtin.DOCUMENTATION


class BecomeModule(_builtin.BecomeModule):  # type: ignore[misc, name-defined]
    def check_password_prompt(self, b_output: bytes) -> bool:
        """sudo-rs prints `[sudo: PROMPT] Password:`."""
        return bool(super().check_password_prompt(b_output.replace(b"[sudo: ", b"")))
