"""The configuration files of a member."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import NamedTuple

from zkprov.hosts.parts.service import Service
from zkprov.hosts.paths import dynamic_file, places_of
from zkprov.hosts.private_files import ZOO_CFG, Privacy
from zkprov.hosts.transport import FenceHolder, Transport, logged
from zkprov.hosts.zoo_cfg_edit import CHARSET, dynamic_file_text, with_settings
from zkprov.model.cluster.members import Members


class DynamicFileOnDisk(NamedTuple):
    path: str
    text: str


class MemberFiles:
    """Reads and changes the files of one member. The host keeps the files that a run replaces, for `put_back`."""

    def __init__(self, transport: Transport, service: Service) -> None:
        self._transport = transport
        self._service = service
        self._host = transport.host
        self._privacy = Privacy(transport)

    # -- whole files

    @logged("replace its files")
    def replace(self, files: Mapping[str, str], holder: FenceHolder) -> None:
        """Replace files of a stopped member (plain name → text; `unit` is its systemd unit). Owner and permissions remain.

        Raises `NotHealthyError` if a server runs or a file cannot be replaced, `BadInput` for an invalid name.
        """
        places = places_of(self._host, files)
        self._service.check_stopped(holder)
        self._privacy.close(files, holder)
        self._transport.act("lay_files", holder, files=places)

    def check_replaceable(self, files: Mapping[str, str], holder: FenceHolder) -> None:
        """Raises like `replace`, but writes nothing, and a server may run."""
        self._transport.act("check_files", holder, files=list(places_of(self._host, files)))

    # -- zoo.cfg

    def read_zoo_cfg(self) -> str:
        """The text of zoo.cfg, with its secrets."""
        return str(self._transport.act("read_zoo_cfg"))

    @logged("edit zoo.cfg")
    def edit_zoo_cfg(self, settings: Mapping[str, str], holder: FenceHolder) -> bool:
        """Put `settings` into zoo.cfg and leave its other lines as they are. Returns whether the file changed.

        A server may run, because it reads the file only when it starts. Raises `BadInput` for an invalid file, `NotHealthyError` if
        there is none or another program writes it at the same time.
        """
        before = str(self._transport.act("read_zoo_cfg", holder)).encode(CHARSET)
        after = with_settings(before, settings, self._host.zoo_cfg)
        text = after.decode(CHARSET)
        self._privacy.close({ZOO_CFG: text}, holder)
        if after == before:
            return False

        self._transport.act("edit_zoo_cfg", holder, text=text, was=hashlib.sha256(before).hexdigest())
        return True

    # -- the dynamic configuration

    def newest_dynamic_file(self) -> DynamicFileOnDisk | None:
        """The newest dynamic configuration on the disk, even if zoo.cfg does not name it."""
        newest = self._transport.act("newest_dynamic_file", list_folders=self._host.dynamic_file_dirs)
        if not newest:
            return None
        return DynamicFileOnDisk(str(newest["path"]), str(newest["text"]))

    @logged("write a new dynamic file")
    def add_dynamic_file(self, config: Members, holder: FenceHolder) -> str:
        """Write a configuration next to zoo.cfg, which does not name it yet. Returns its path."""
        text = dynamic_file_text(config)
        return str(self._transport.act("write_dynamic_file", holder, version=config.version, text=text))

    @logged("write its dynamic configuration")
    def rewrite_dynamic_file(self, path: str, text: str, holder: FenceHolder) -> None:
        """Write `text` to the existing dynamic file `path`, a full path in config_dir. Owner and permissions remain.

        Raises `NotHealthyError` if a server runs or there is no such file, `BadInput` for another path.
        """
        place = dynamic_file(self._host, path)
        self._service.check_stopped(holder)
        self._transport.act("lay_list", holder, path=place, text=text, list_folders=self._host.dynamic_file_dirs)

    # -- the files that a run has replaced

    @logged("put its former files back")
    def put_back(self, holder: FenceHolder, *, running: bool = False) -> bool:
        """Undo `replace` and `edit_zoo_cfg` of this run, except for the dynamic configuration (R10).

        Returns whether there was anything to undo. Raises `NotHealthyError` if a server runs, unless `running`.
        """
        if not running:
            self._service.check_stopped(holder)
        closed = self._privacy.closed_files(holder)
        has_undone = bool(self._transport.act("put_back", holder, running=running))
        self._privacy.reopen(closed, holder)
        return has_undone

    def has_replaced(self, run: str) -> bool:
        """Whether `put_back` has files of this run to restore."""
        return bool(self._transport.act("has_former", run=run))

    @logged("remove its former files")
    def drop_replaced(self, holder: FenceHolder) -> None:
        """Delete the files that `put_back` would restore."""
        self._transport.act("drop_former", holder)
