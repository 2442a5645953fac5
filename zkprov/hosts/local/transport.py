"""The transport to a host that is this machine: it calls the functions of `zkprov.remote` in zkprov's own process."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from typing import Any

from zkprov.debug_log import Exchange
from zkprov.hosts.transport import FenceHolder, problem_of, result_or_raise
from zkprov.hosts.zoo_cfg_edit import CHARSET
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.remote.files.file_changes import make_folders, write_file
from zkprov.remote.files.safe_files import Refused, is_private, status_of
from zkprov.remote.problem import Problem, disk_problem
from zkprov.remote.process import fence as fence_file
from zkprov.remote.server import data_folders, private_files, repair_files, server_files


class LocalTransport:
    """The control folder is `<config_dir>.zkprov`.

    It has `run` (the fence), `server` (pid and start of the process), `disabled`, and `release` (the current one).
    """

    def __init__(self, host: InventoryHost) -> None:
        self.host = host
        self.control = str(Path(f"{host.config_dir}.zkprov"))
        self.server_user = ""
        self.own_folders: tuple[str, ...] = ()
        self._acts = _LocalActs(host, self.control)

    def act(self, act: str, holder: FenceHolder | None = None, **arguments: Any) -> Any:
        if holder is not None:
            arguments["holder"] = holder
        return getattr(self._acts, act)(**arguments)

    def run(self, program: str, arguments: Mapping[str, Any]) -> Any:
        act = arguments["act"]
        if program == "private_files":
            return result_or_raise(private_files.answer(dict(arguments)), act, self.host.name)

        from zkprov.remote.server import standalone

        answer = {"standalone": standalone.answer}[program]
        with Exchange(self.host.name, f"run {program} {act}"):
            return result_or_raise(answer(dict(arguments)), act, self.host.name)

    def log_change(self, change: str) -> AbstractContextManager[object]:
        return Exchange(self.host.name, change)

    def check_fence(self, holder: FenceHolder) -> None:
        """Raises `BusyError` or `InterruptedRun` unless `holder` has the fence."""
        self._acts.check_fence(holder)


class _LocalActs:
    """The acts of `remote/server/host_actions.py`, by the same names and with the same arguments.

    They differ from those, because this server has no unit, zkprov need not be root, and several hosts share one process.
    """

    def __init__(self, host: InventoryHost, control: str) -> None:
        self._host = host
        self._control = control

    # -- the fence

    def fence(self, holder: FenceHolder) -> bool:
        with disk_of(self._host):
            make_folders(self._control)
            # the next start of the server writes here, so a disk that is read-only now must be noticed before the server stops
            Path(self._control, ".lock").touch()
            return fence_file.fence(self._private_control(), holder.run, holder.attempt)

    def unfence(self, holder: FenceHolder) -> None:
        with disk_of(self._host):
            fence_file.unfence(self._private_control(), holder.run, holder.attempt)

    def fenced_by(self) -> str:
        with disk_of(self._host):
            run, _attempt = fence_file.holder(self._private_control())
        return run

    def check_fence(self, holder: FenceHolder) -> None:
        with disk_of(self._host):
            fence_file.check_fence(self._private_control(), holder.run, holder.attempt)

    def _private_control(self) -> str:
        """The control folder. Raises `Refused` if another user can write in it, because it says which files `put_back` restores.

        Unlike on other hosts, it may be in a folder of another user.
        """
        with suppress(FileNotFoundError, NotADirectoryError):
            if not is_private(status_of(self._control)):
                raise Refused("other users can write there", "check its content, then remove it", self._control)
        return self._control

    # -- files

    def check_files(self, holder: FenceHolder, files: list[str]) -> None:
        with self._changing_files(holder):
            server_files.check_files(files)

    def lay_files(self, holder: FenceHolder, files: dict[str, str]) -> None:
        with self._changing_files(holder):
            server_files.replace_files(self._kept_files(holder.run), files, unit="")

    def read_zoo_cfg(self, holder: FenceHolder | None = None) -> str:
        """With `holder`, an edit follows. What would prevent it is reported now, even if the edit changes nothing."""
        if holder is not None:
            self.check_files(holder, [self._host.zoo_cfg])
        with disk_of(self._host, place=""):
            return server_files.read_zoo_cfg(self._host.zoo_cfg)

    def edit_zoo_cfg(self, holder: FenceHolder, text: str, was: str) -> None:
        with self._changing_files(holder):
            server_files.replace_files(
                self._kept_files(holder.run), {self._host.zoo_cfg: text}, unit="", charset=CHARSET
            )

    def newest_dynamic_file(self, list_folders: Sequence[str]) -> dict[str, str]:
        return repair_files.newest_dynamic_file(self._host.zoo_cfg, list_folders)

    def write_dynamic_file(self, holder: FenceHolder, version: int, text: str) -> str:
        with self._changing_files(holder):
            return repair_files.write_dynamic_file(self._host.zoo_cfg, version, text)

    def lay_list(self, holder: FenceHolder, path: str, text: str, list_folders: Sequence[str]) -> None:
        self.check_fence(holder)
        with disk_of(self._host):
            server_files.rewrite_dynamic_file(path, text.encode(), list_folders)

    def put_back(self, holder: FenceHolder, running: bool) -> bool:
        """`running` makes no difference here: `LocalService.check_stopped` has looked for the server."""
        with self._changing_files(holder):
            return server_files.put_back(self._kept_files(holder.run), unit="")

    def has_former(self, run: str) -> bool:
        return bool(server_files.kept_files(self._kept_files(run)))

    def drop_former(self, holder: FenceHolder) -> None:
        self.check_fence(holder)
        with disk_of(self._host):
            server_files.drop_former(self._kept_files(holder.run))

    def _kept_files(self, run: str) -> str:
        return f"{self._control}/before-{run}"

    @contextmanager
    def _changing_files(self, holder: FenceHolder) -> Iterator[None]:
        """Checks the fence. A problem with a member's file names only the path, not the host."""
        self.check_fence(holder)
        with disk_of(self._host, place=""):
            yield

    # -- data

    def exists(self, folders: Sequence[str]) -> bool:
        return any(_is_in_use(path) for path in (*folders, self._host.zoo_cfg))

    def has_data(self, folders: Sequence[str]) -> bool:
        return any(data_folders.holds_data(folder) for folder in folders)

    def logged_transaction(self, folder: str, zxid: int | None) -> list[int]:
        with disk_of(self._host):
            return repair_files.logged_transaction(folder, zxid)

    def mark_disk(self, folders: Sequence[str]) -> str:
        # a user other than root may not be allowed to write into version-2; then only the disk has the mark
        with disk_of(self._host):
            return server_files.mark_disk(list(folders), write_file, (PermissionError,))

    def set_aside(self, folders: list[str], label: str) -> list[str]:
        with disk_of(self._host):
            return data_folders.set_aside(folders, label, _is_mount)


def _is_in_use(path: str) -> bool:
    """Unlike Ansible, zkprov creates no empty folders at the installation, so an empty one counts. A mount point always exists."""
    if _is_mount(path):
        return bool(data_folders.content_of_folder(path))
    return Path(path).exists()


def _is_mount(folder: str) -> bool:
    """Before Python 3.12, this is also true for a link to another disk. Such a link is not moved."""
    return Path(folder).is_mount()


@contextmanager
def disk_of(host: InventoryHost, but: type[OSError] | tuple[()] = (), place: str | None = None) -> Iterator[None]:
    """Converts errors of the disk, and a `Problem` of `zkprov.remote`, to zkprov's own errors.

    `but`: an error that the caller handles. `place`: what a `Problem` names instead of the host.
    """
    try:
        yield
    except but:
        raise
    except OSError as error:
        error.filename = error.filename or f"{host.config_dir}.zkprov"
        # Ansible's `become` is no remedy here, because zkprov acts as the user that runs it
        problem = disk_problem(error, denied="")
        raise problem_of(problem.kind, problem.text, problem.remedy, host.name) from None
    except Problem as problem:
        named = host.name if place is None else place
        raise problem_of(problem.kind, problem.text, problem.remedy, named) from None
