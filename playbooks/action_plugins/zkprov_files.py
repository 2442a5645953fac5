"""Reads the rendered files on this machine and passes them to the module, so that they reach the host in one transfer."""

from __future__ import annotations

import base64
from pathlib import Path
from typing import Any

from ansible.plugins.action import ActionBase

MOST = 1_000_000


class ActionModule(ActionBase):  # type: ignore[misc]
    """`src`: a folder with plain files."""

    def run(self, tmp: str | None = None, task_vars: dict[str, Any] | None = None) -> dict[str, Any]:
        result: dict[str, Any] = super().run(tmp, task_vars)
        arguments = dict(self._task.args)
        source = str(arguments.pop("src", "") or "")
        folder = Path(source)
        if not source or not folder.is_dir():
            problem = f"{source} is not a folder" if source else "zkprov_files is not set"
            return {**result, **_refused(problem, "set zkprov_files to the folder that `zkprov render` wrote")}
        files = {}
        for path in sorted(folder.iterdir()):
            if path.is_file():
                if path.stat().st_size > MOST:
                    return {**result, **_refused(f"{path.name} is larger than {MOST} bytes", "remove it")}
                files[path.name] = base64.b64encode(path.read_bytes()).decode()
        arguments["files"] = files
        return {**result, **self._execute_module("zkprov_files", module_args=arguments, task_vars=task_vars)}


def _refused(text: str, remedy: str) -> dict[str, Any]:
    """A failure in the same form as that of the modules."""
    problem = {"kind": "unhealthy", "text": text, "remedy": remedy}
    return {"failed": True, "msg": f"{text} ({remedy})", "zkprov_problem": problem}
