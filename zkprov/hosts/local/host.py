"""A host that is this machine. zkprov itself writes its files and starts its server, or runs the operator's commands for that."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from contextlib import AbstractContextManager, suppress
from pathlib import Path
from threading import Event
from typing import Any

import msgspec

from zkprov.debug_log import Exchange, Shown
from zkprov.hosts.backup_programs import backup_here
from zkprov.hosts.host import (
    checked_label,
    dynamic_file,
    paths_to_move_aside,
    place_aside,
    place_of,
    places_of,
    transaction_log_dir,
)
from zkprov.hosts.local import releases as local_releases
from zkprov.hosts.local.logged import logged
from zkprov.hosts.local.processes import ServerProcess, running_servers
from zkprov.hosts.local.server import LocalServer, disk_of
from zkprov.hosts.private_files import ZOO_CFG, Privacy
from zkprov.hosts.reboot import boot_here, this_machine
from zkprov.hosts.zoo_cfg_edit import CHARSET, dynamic_file_text, with_settings
from zkprov.model.cluster.members import Members
from zkprov.model.errors import BadInput, NotHealthyError
from zkprov.model.host.boot import Boot
from zkprov.model.host.layout import Layout
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.text.shell import shell_command
from zkprov.remote.files.file_changes import make_folders, remove_file, write_file
from zkprov.remote.files.safe_files import Refused, is_private, status_of
from zkprov.remote.process import host_state
from zkprov.remote.server import private_files, repair_files, server_files


class LocalHost:
    """`Host` for `ansible_connection: local`.

    The control folder is `<config_dir>.zkprov`. It has `run` (the fence), `server` (pid and start of the process), `disabled`, and
    `release` (the current one). Without `server`, zkprov finds the process by its zoo.cfg.
    """

    def __init__(self, host: InventoryHost) -> None:
        self.host = host
        self._control = Path(f"{host.config_dir}.zkprov")
        self._server = LocalServer(host, self._control)
        self._privacy = Privacy(host, str(self._control), private_files.answer)
        self._holder: tuple[str, int] | None = None

    @property
    def name(self) -> str:
        return self.host.name

    @logged("take the fence")
    def fence(self, run: str, attempt: int = 0) -> bool:
        with disk_of(self.host):
            make_folders(self._control)
            # the next start of the server writes here, so a disk that is read-only now must be noticed before the server stops
            (self._control / ".lock").touch()
            had = host_state.fence(self._private_control(), run, attempt)
        self._holder = run, attempt
        return had

    @logged("release the fence")
    def unfence(self, run: str, attempt: int = 0) -> None:
        self._holder = None
        with disk_of(self.host):
            host_state.unfence(self._private_control(), run, attempt)

    def fenced_by(self) -> str | None:
        with disk_of(self.host):
            return host_state.holder(self._private_control())[0] or None

    @property
    def fence_file(self) -> str:
        return str(self._control / "run")

    def _private_control(self) -> str:
        """The control folder. Raises `Refused` if another user can write in it, because it says which files `put_back` restores.

        Unlike on other hosts, it may be in a folder of another user.
        """
        with suppress(FileNotFoundError, NotADirectoryError):
            if not is_private(status_of(self._control)):
                raise Refused("other users can write there", "check its content, then remove it", str(self._control))
        return str(self._control)

    def _check_fence(self, run: str, attempt: int) -> None:
        with disk_of(self.host):
            host_state.check_fence(self._private_control(), run, attempt)

    @logged("check its release and Java")
    def install(self) -> None:
        if self.host.start_command:
            return
        # a new server runs the release of the inventory, whatever ran here before
        source = local_releases.wanted_source(self.host)
        local_releases.check(self.host, source)
        local_releases.check_java(self.host, source, self.host.release or "")

    @logged("write the files of a new server")
    def configure(self, files: Mapping[str, str | bytes], run: str, attempt: int = 0) -> None:
        places = {place_of(self.host, name): content for name, content in files.items()}
        self._check_fence(run, attempt)
        if self.is_active():
            raise NotHealthyError(
                "a server is running here", place=self.name, remedy="if it is not needed, stop it first"
            )
        for folder in (self.host.data_dir, self.host.data_log_dir):
            if host_state.holds_data(folder):
                raise NotHealthyError(
                    f"{folder}/version-2 is not empty: a new server must have no data (R5)",
                    place=self.name,
                    remedy="if it is not needed, move it away: " + shell_command("mv {} {}.set-aside", folder, folder),
                )
        with disk_of(self.host):
            for folder in (self.host.config_dir, self.host.data_dir, self.host.data_log_dir, self.host.log_dir):
                make_folders(folder)
            _remove(self._control / local_releases.CURRENT)
            # readable only by our user, because zoo.cfg may have the super user's digest
            for place, content in places.items():
                write_file(place, content.encode() if isinstance(content, str) else content)
        self.mark_disk()

    @logged("write its dynamic configuration")
    def write_list(self, path: str, text: str, run: str, attempt: int = 0) -> None:
        place = dynamic_file(self.host, path)
        self._check_stopped(run, attempt)
        with disk_of(self.host):
            server_files.lay_list(place, text.encode(), self.host.dynamic_file_dirs)

    @logged("replace its files")
    def replace_files(self, files: Mapping[str, str], run: str, attempt: int = 0) -> None:
        places = places_of(self.host, files)
        self._check_stopped(run, attempt)
        self._privacy.close(files, run, attempt)
        with self._naming_path():
            server_files.lay_files(self._kept_files(run), places, unit="")

    def check_files(self, files: Mapping[str, str], run: str, attempt: int = 0) -> None:
        self._check_fence(run, attempt)
        with self._naming_path():
            server_files.check_files(list(places_of(self.host, files)))

    @logged("edit zoo.cfg")
    def edit_zoo_cfg(self, settings: Mapping[str, str], run: str, attempt: int = 0) -> bool:
        self._check_fence(run, attempt)
        place = self.host.zoo_cfg
        with self._naming_path():
            server_files.check_files([place])
            before = server_files.read_zoo_cfg(place)
            after = with_settings(before.encode(CHARSET), settings, place).decode(CHARSET)
            self._privacy.close({ZOO_CFG: after}, run, attempt)
            if after != before:
                server_files.lay_files(self._kept_files(run), {place: after}, unit="", charset=CHARSET)
        return after != before

    def read_zoo_cfg(self) -> str:
        with self._naming_path():
            return server_files.read_zoo_cfg(self.host.zoo_cfg)

    def newest_dynamic_file(self) -> tuple[str, str] | None:
        found = repair_files.newest_dynamic_file(self.host.zoo_cfg, self.host.dynamic_file_dirs)
        return (found["path"], found["text"]) if found else None

    @logged("write a new dynamic file")
    def write_dynamic_file(self, config: Members, run: str, attempt: int = 0) -> str:
        self._check_fence(run, attempt)
        with self._naming_path():
            return repair_files.write_dynamic_file(self.host.zoo_cfg, config.version, dynamic_file_text(config))

    def logged_transaction(self, zxid: int | None = None) -> tuple[int, int] | None:
        with disk_of(self.host):
            found = repair_files.logged_transaction(transaction_log_dir(self.host), zxid)
        return (found[0], found[1]) if found else None

    @logged("put its former files back")
    def put_back(self, run: str, attempt: int = 0, *, running: bool = False) -> bool:
        if running:
            self._check_fence(run, attempt)
        else:
            self._check_stopped(run, attempt)
        with self._naming_path():
            return self._privacy.put_back(run, attempt, lambda: server_files.put_back(self._kept_files(run), unit=""))

    def has_replaced_files(self, run: str) -> bool:
        return bool(server_files.index_of(self._kept_files(run)))

    @logged("remove its former files")
    def drop_replaced_files(self, run: str, attempt: int = 0) -> None:
        self._check_fence(run, attempt)
        with disk_of(self.host):
            server_files.drop_former(self._kept_files(run))

    def _kept_files(self, run: str) -> str:
        return str(self._control / f"before-{run}")

    def _naming_path(self) -> AbstractContextManager[None]:
        """Problems with a member's files name only the path, not the host."""
        return disk_of(self.host, place="")

    def _check_stopped(self, run: str, attempt: int) -> None:
        """Raises an error unless this attempt has the fence and no server runs."""
        self._check_fence(run, attempt)
        if self.is_active():
            raise NotHealthyError("a server is running here", place=self.name, remedy="stop it first")

    def releases(self) -> tuple[str, ...]:
        return local_releases.installed_releases(self.host)

    @logged("check the new release and Java")
    def install_release(self, release: str, run: str, attempt: int = 0, *, any_unit: bool = False) -> None:
        self._check_fence(run, attempt)
        source = local_releases.source_of(self.host, release)
        local_releases.check(self.host, source)
        local_releases.check_java(self.host, source, release)

    def current(self) -> str:
        with disk_of(self.host):
            return local_releases.current_release(self._control) or self.host.release or ""

    @logged("switch its release")
    def switch(self, release: str, run: str, attempt: int = 0) -> None:
        self._check_stopped(run, attempt)
        local_releases.check(self.host, local_releases.source_of(self.host, release))
        with disk_of(self.host):
            write_file(self._control / local_releases.CURRENT, f"{release}\n".encode())

    def layout(self) -> Layout:
        """zkprov itself starts the servers of this machine."""
        return Layout()

    def note_layout(self, former: str, run: str, attempt: int = 0) -> None:
        raise self._no_unit()

    def take_layout(self, release: str, run: str, attempt: int = 0) -> None:
        raise self._no_unit()

    def confirm_layout(self, run: str, attempt: int = 0) -> None:
        raise self._no_unit()

    def take_previous_layout(self, release: str, run: str, attempt: int = 0) -> None:
        raise self._no_unit()

    def leave_layout(self, live: Members, run: str, attempt: int = 0) -> None:
        raise self._no_unit()

    def _no_unit(self) -> BadInput:
        return BadInput("its server has no systemd unit", place=self.name, remedy="make a new plan")

    def configure_and_start(self, files: Mapping[str, str | bytes], run: str, attempt: int = 0) -> None:
        self.configure(files, run, attempt)
        self.enable()
        self.start()

    def start(self) -> None:
        if (self._control / "disabled").exists():
            raise NotHealthyError(
                "this server was disabled when it was removed", place=self.name, remedy="enable it first"
            )
        self._keep_fence()
        if self.host.start_command:
            with Exchange(self.name, "run zkprov_start_command", Shown.TWICE):
                self._server.start_by_command()
            return
        with Exchange(self.name, "start the server's process", Shown.TWICE), disk_of(self.host):
            make_folders(self._control)
            with host_state.control_locked(str(self._control)):
                self._keep_fence()
                self._server.start()

    def _keep_fence(self) -> None:
        """Raises `InterruptedRun` if this object has taken the fence and lost it, for example while zkprov was frozen."""
        if self._holder is not None:
            self._check_fence(*self._holder)

    def before_stop(self) -> bool:
        return False

    def stop(self, timeout_s: float) -> None:
        self._keep_fence()
        with Exchange(self.name, "stop the server", Shown.TWICE):
            self._server.stop(timeout_s)

    def stop_observer(self, server: int, version: int, wait_s: float, timeout_s: float, ready: Event) -> bool:
        return False

    def restart(self, timeout_s: float) -> None:
        self.stop(timeout_s)
        self.start()

    def is_active(self) -> bool:
        return self._server.is_active()

    def processes(self, running: Callable[[], Iterable[ServerProcess]] = running_servers) -> list[ServerProcess]:
        """The server processes on this host's zoo.cfg: the recorded one if it still runs, otherwise those among all (`running`)."""
        return self._server.processes(running)

    def boot(self) -> Boot:
        return boot_here()

    def note_reboot(self, run: str, attempt: int, server: int) -> bool:
        raise this_machine(self.host)

    def reboot(self, boot: str, timeout_s: float) -> None:
        raise this_machine(self.host)

    @logged("disable the server")
    def disable(self) -> None:
        with disk_of(self.host):
            make_folders(self._control)
            write_file(self._control / "disabled", b"")

    @logged("enable the server")
    def enable(self) -> None:
        with disk_of(self.host):
            _remove(self._control / "disabled")

    @logged("move its data aside")
    def set_aside(self, label: str) -> str:
        checked_label(label)
        if self.is_active():
            raise NotHealthyError("a server is running here", place=self.name, remedy="stop it first")
        with disk_of(self.host):
            within = host_state.set_aside(list(paths_to_move_aside(self.host)), label, _is_mount)
        return place_aside(self.host, label, within)

    def exists(self) -> bool:
        paths = (self.host.config_dir, self.host.data_dir, self.host.data_log_dir, self.host.zoo_cfg)
        # unlike Ansible, zkprov creates no empty folders at the installation, so an empty one counts; a mount point always exists
        return any(host_state.content_of_folder(f) if _is_mount(f) else Path(f).exists() for f in paths)

    @logged("mark its disk")
    def mark_disk(self) -> str:
        # a user other than root may not be allowed to write into version-2; then only the disk has the mark
        with disk_of(self.host):
            return server_files.mark_disk([self.host.data_dir, self.host.data_log_dir], write_file, (PermissionError,))

    def has_data(self) -> bool:
        return any(host_state.holds_data(folder) for folder in (self.host.data_dir, self.host.data_log_dir))

    def backup(self, act: str, **given: Any) -> Any:
        host = self.host
        if act == "load":
            # the release that wrote the data must read it
            software = self._server.software()
            host = msgspec.structs.replace(host, java=software.java, classpath=software.classpath)
        return backup_here(host, act, given)


def _is_mount(folder: str) -> bool:
    """Before Python 3.12, this is also true for a link to another disk. Such a link is not moved."""
    return Path(folder).is_mount()


def _remove(path: Path) -> None:
    with suppress(FileNotFoundError):
        remove_file(path)
