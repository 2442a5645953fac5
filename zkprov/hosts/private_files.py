"""Keeps the files of a server that hold a secret from other users of its host."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

from zkprov.hosts.backup_programs import result_or_raise
from zkprov.model.config.secrets import holds_secret
from zkprov.model.config.zoo_cfg import scan_zoo_cfg
from zkprov.model.disclosure import names_password
from zkprov.model.inventory.hosts import InventoryHost

ZOO_CFG = "zoo.cfg"


class Privacy:
    """Closes and reopens the files of one host. `control`: its control folder; `run_program`: runs
    `remote/server/private_files.py` there."""

    def __init__(self, host: InventoryHost, control: str, run_program: Callable[[dict[str, Any]], Any]) -> None:
        self._host = host
        self._control = control
        self._run_program = run_program

    def close(self, files: Mapping[str, str], run: str, attempt: int) -> None:
        """Called before `files` (name in the config folder → text) are written. Closes those with a secret to other users.

        Raises like `Host.replace_files`.
        """
        secret = [name for name, text in files.items() if holds_secret(name, text)]
        if not secret:
            return
        settings = scan_zoo_cfg(files[ZOO_CFG], ZOO_CFG).settings if ZOO_CFG in files else {}
        data = [folder for folder in (settings.get("dataDir", ""), self._host.data_dir) if folder]
        places = [f"{self._host.config_dir}/{name}" for name in secret]
        if ZOO_CFG in secret:
            # ZooKeeper makes the copy when the configuration gets a version
            places += [self._host.zoo_cfg, f"{self._host.zoo_cfg}.bak", f"{self._host.config_dir}/{ZOO_CFG}.bak"]
        self._act(
            "close",
            run,
            attempt,
            places=list(dict.fromkeys(places)),
            keys=[key for key in settings if names_password(key)],
            data=[path for folder in data for path in (f"{folder}/version-2", folder)],
            user="" if self._host.connection == "local" else self._host.user,
        )

    def put_back(self, run: str, attempt: int, put_back: Callable[[], bool]) -> bool:
        """Calls `put_back`, then restores the former permissions, except of files that still have a secret of the run."""
        note = self._act("noted", run, attempt)
        done = put_back()
        if note:
            self._act("reopen", run, attempt, note=note)
        return done

    def _act(self, act: str, run: str, attempt: int, **more: Any) -> Any:
        arguments = {"act": act, "control": self._control, "run": run, "attempt": attempt, **more}
        return result_or_raise(self._run_program(arguments), act, self._host.name)
