"""Keeps the files of a server that hold a secret from other users of its host."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from zkprov.hosts.transport import FenceHolder, Transport
from zkprov.model.config.secrets import holds_secret
from zkprov.model.config.zoo_cfg import scan_zoo_cfg
from zkprov.model.disclosure import names_password

ZOO_CFG = "zoo.cfg"


class Privacy:
    """Closes and reopens the files of one host, with `remote/server/private_files.py`."""

    def __init__(self, transport: Transport) -> None:
        self._transport = transport
        self._host = transport.host

    def close(self, files: Mapping[str, str], holder: FenceHolder) -> None:
        """Called before `files` (name in the config folder → text) are written. Closes those with a secret to other users.

        Raises like `MemberFiles.replace`.
        """
        secret_files = [name for name, text in files.items() if holds_secret(name, text)]
        if not secret_files:
            return

        settings = scan_zoo_cfg(files[ZOO_CFG], ZOO_CFG).settings if ZOO_CFG in files else {}
        self._act(
            "close",
            holder,
            places=self._places_of(secret_files),
            keys=[key for key in settings if names_password(key)],
            data=self._data_folders(settings),
            user=self._transport.server_user,
        )

    def closed_files(self, holder: FenceHolder) -> Any:
        """The host's note about the files that the run has closed. Read it before the files are put back, which removes it."""
        return self._act("noted", holder)

    def reopen(self, closed_files: Any, holder: FenceHolder) -> None:
        """Restores the former permissions, except of files that still have a secret of the run."""
        if closed_files:
            self._act("reopen", holder, note=closed_files)

    def _places_of(self, names: list[str]) -> list[str]:
        config_dir = self._host.config_dir
        places = [f"{config_dir}/{name}" for name in names]
        if ZOO_CFG in names:
            # ZooKeeper makes the copy when the configuration gets a version
            places += [self._host.zoo_cfg, f"{self._host.zoo_cfg}.bak", f"{config_dir}/{ZOO_CFG}.bak"]
        return list(dict.fromkeys(places))

    def _data_folders(self, settings: Mapping[str, str]) -> list[str]:
        folders = []
        # the zoo.cfg of a container names a folder in that container
        named = "" if self._host.has_image else settings.get("dataDir", "")
        for data_dir in (named, self._host.data_dir):
            if data_dir:
                folders += [f"{data_dir}/version-2", data_dir]
        return folders

    def _act(self, act: str, holder: FenceHolder, **more: Any) -> Any:
        arguments = {"act": act, "control": self._transport.control, **holder._asdict(), **more}
        return self._transport.run("private_files", arguments)
