"""The protocol `Host`: what zkprov can do to one host. Also the paths of its files."""

from __future__ import annotations

import re
from collections.abc import Container, Mapping
from pathlib import PurePosixPath
from threading import Event
from typing import Any, Protocol

from zkprov.model.cluster.members import Members
from zkprov.model.errors import BadInput
from zkprov.model.host.boot import Boot
from zkprov.model.host.layout import Layout
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.ledger_entries import ASIDE

# Files outside the folder of zoo.cfg. `initialize` is in dataLogDir, next to version-2, whatever the documentation of ZooKeeper says.
MYID = "myid"
INITIALIZE = "initialize"

STOP_S = 0.02
"""Seconds from SIGTERM to SIGKILL.

ZooKeeper does nothing on SIGTERM (3.5 to 3.9, no shutdown hook but that of the audit log), and what it acknowledged is on disk. But the JVM
halts all threads and waits 0.3 s for those in system calls, while clients wait for a server that will not answer. Measured with 3.9.5: it
ends after 0.32 s, of which the hook takes 2 ms.
"""


class Host(Protocol):
    """One host. Every method can be repeated after a crash, and then has the same result.

    All methods raise `NotHealthyError` if the host cannot be reached or its disk cannot be written. Methods with `run` and `attempt` raise
    `BusyError` if another run has the fence, and `InterruptedRun` if another attempt at this run has it. Files are written completely or
    not at all, and synced to disk.
    """

    @property
    def host(self) -> InventoryHost: ...

    @property
    def name(self) -> str: ...

    def fence(self, run: str, attempt: int = 0) -> bool:
        """Take the fence, a file on the host that names the run and attempt that may change it, also from an earlier attempt.

        Returns whether an attempt at this run had it before.
        """

    def unfence(self, run: str, attempt: int = 0) -> None:
        """Remove the fence, unless a later attempt has it."""

    def fenced_by(self) -> str | None:
        """The run that has the fence."""

    @property
    def fence_file(self) -> str:
        """The path of the fence, which an operator can remove if the run has certainly ended."""

    def install(self) -> None:
        """Install the software, or raise `NotHealthyError` that names what is missing."""

    def configure(self, files: Mapping[str, str | bytes], run: str, attempt: int = 0) -> None:
        """Write the files of a new server (plain name → content): `myid` to data_dir, `initialize` to data_log_dir, the others to
        config_dir.

        Raises `NotHealthyError` if a server runs or the host has data, `BadInput` for an invalid name.
        """

    def configure_and_start(self, files: Mapping[str, str | bytes], run: str, attempt: int = 0) -> None:
        """`configure`, `enable` and `start`, in one playbook if possible, because each takes seconds."""

    def write_list(self, path: str, text: str, run: str, attempt: int = 0) -> None:
        """Write the member list `text` to the existing dynamic file `path`, a full path in config_dir. Owner and permissions remain.

        Raises `NotHealthyError` if a server runs or there is no such file, `BadInput` for another path.
        """

    def replace_files(self, files: Mapping[str, str], run: str, attempt: int = 0) -> None:
        """Replace files of a stopped member (plain name → text; `unit` is its systemd unit). `put_back` restores the former ones.

        Owner and permissions remain. Raises `NotHealthyError` if a server runs or a file cannot be replaced, `BadInput` for an invalid
        name.
        """

    def check_files(self, files: Mapping[str, str], run: str, attempt: int = 0) -> None:
        """Like `replace_files`, but writes nothing, and a server may run."""

    def edit_zoo_cfg(self, settings: Mapping[str, str], run: str, attempt: int = 0) -> bool:
        """Put `settings` into a member's zoo.cfg and leave its other lines as they are. Returns whether it changed.

        A server may run, because it reads the file only when it starts. `put_back` restores the former file. Raises `BadInput` for an
        invalid file, `NotHealthyError` if there is none or another program writes it at the same time.
        """

    def read_zoo_cfg(self) -> str:
        """The text of a member's zoo.cfg, with its secrets."""

    def newest_dynamic_file(self) -> tuple[str, str] | None:
        """Path and text of the newest dynamic configuration on the disk, even if zoo.cfg does not name it."""

    def write_dynamic_file(self, config: Members, run: str, attempt: int = 0) -> str:
        """Write a configuration next to zoo.cfg, which does not name it yet. Returns its path."""

    def logged_transaction(self, zxid: int | None = None) -> tuple[int, int] | None:
        """Zxid and checksum of a transaction in the server's logs, by default the last one; None if it is not there."""

    def put_back(self, run: str, attempt: int = 0, *, running: bool = False) -> bool:
        """Undo `replace_files` and `edit_zoo_cfg` of this run, except for the member list (R10). Returns whether there was anything to
        undo.

        Raises `NotHealthyError` if a server runs, unless `running`.
        """

    def has_replaced_files(self, run: str) -> bool:
        """Whether `put_back` has files of this run to restore."""

    def drop_replaced_files(self, run: str, attempt: int = 0) -> None:
        """Delete the files that `put_back` would restore."""

    def releases(self) -> tuple[str, ...]:
        """The installed releases, oldest first."""

    def install_release(self, release: str, run: str, attempt: int = 0, *, any_unit: bool = False) -> None:
        """Install `release` next to the current one, which stays in use. `any_unit`: also if the unit does not start `current` yet.

        Raises `NotHealthyError` if it cannot be fetched or is damaged, `BadInput` if the inventory does not say where it comes from.
        """

    def current(self) -> str:
        """The release that the next start runs; empty if unknown."""

    def switch(self, release: str, run: str, attempt: int = 0) -> None:
        """Make the next start run `release`. Raises `NotHealthyError` if a server runs or the release is not installed."""

    def layout(self) -> Layout:
        """How the server is started. Changes nothing."""

    def note_layout(self, former: str, run: str, attempt: int = 0) -> None:
        """Record how the unit must change, for `take_layout`. `former`: the release that runs.

        Raises `NotHealthyError` if zkprov cannot change the release that the unit starts.
        """

    def take_layout(self, release: str, run: str, attempt: int = 0) -> None:
        """Make the unit start `release` from `current`, as `note_layout` has recorded it.

        Raises `NotHealthyError` if a server runs or the release is not installed.
        """

    def confirm_layout(self, run: str, attempt: int = 0) -> None:
        """Raises `NotHealthyError` if the server has started with other jars or another zoo.cfg than `take_layout` meant."""

    def take_previous_layout(self, release: str, run: str, attempt: int = 0) -> None:
        """Restore the drop-in that `take_layout` has replaced in this run, and `release`.

        Raises `NotHealthyError` if a server runs.
        """

    def leave_layout(self, live: Members, run: str, attempt: int = 0) -> None:
        """Undo `take_layout`. A server that has not taken over the dynamic configuration `live` yet gets it.

        Raises `NotHealthyError` if a server runs.
        """

    def start(self) -> None:
        """Start the server. Returns when the process runs, not when it serves. Raises `NotHealthyError` if it is disabled.

        After `fence`, `start` and `stop` raise `InterruptedRun` if this attempt has lost the fence, for example while zkprov was frozen.
        """

    def before_stop(self) -> bool:
        """Run the operator's hook before the stop of a running server. Returns whether it ran now.

        The hook may take long, so survey the ensemble again before `stop`. `stop` runs it if it has not run yet.
        """

    def stop(self, timeout_s: float) -> None:
        """End the server, by force after `timeout_s` seconds. Raises `NotHealthyError` if that fails, `InterruptedRun` like `start`."""

    def stop_observer(self, server: int, version: int, wait_s: float, timeout_s: float, ready: Event) -> bool:
        """`stop` the leader `server` as soon as a configuration after `version` is in use, in which it is an observer.

        `ready` is set once the host watches the leader, so that the reconfig can be sent. Returns False if the server was not stopped:
        after `wait_s` seconds, or at once if this host can only `stop`.
        """

    def restart(self, timeout_s: float) -> None:
        """`stop` and `start`. Raises like both."""

    def is_active(self) -> bool:
        """Whether a server process runs, even if it is frozen or does not serve."""

    def boot(self) -> Boot:
        """The current boot, and the other servers on this machine. Raises `NotHealthyError` if unknown.

        zkprov cannot reboot its own machine: `note_reboot` and `reboot` raise `BadInput` for it.
        """

    def note_reboot(self, run: str, attempt: int, server: int) -> bool:
        """Record that the run is about to reboot the host for `server`. Returns False if it has rebooted since it was recorded first."""

    def reboot(self, boot: str, timeout_s: float) -> None:
        """Order a reboot, if the host is still in `boot`. Only a playbook of the operator may wait for its return, up to `timeout_s`
        seconds.

        Raises `PlayFailed` if a task of that playbook fails, `NotHealthyError` if the result is unknown.
        """

    def disable(self) -> None:
        """Keep the server from starting, by `start` or by itself."""

    def enable(self) -> None:
        """Undo `disable`."""

    def set_aside(self, label: str) -> str:
        """Move config_file and the folders of config and data to `<path>.<label>`. Nothing is deleted. Returns the new path of the data.

        Raises `NotHealthyError` if a server runs, or if a folder and its target both exist.
        """

    def exists(self) -> bool:
        """Whether one of these folders exists, or zoo.cfg."""

    def mark_disk(self) -> str:
        """The random mark of this disk, which tells it from a wiped or replaced one (`model.disk_mark`). Writes it if necessary."""

    def has_data(self) -> bool:
        """Whether a `version-2` in data_dir or data_log_dir contains anything (R5)."""

    def backup(self, act: str, **given: Any) -> Any:
        """Work on the host's backups, for `hosts.backups`. The server is not affected."""


def place_of(host: InventoryHost, name: str) -> str:
    """The path of the file `name` on `host`. Raises `BadInput` for anything but a plain file name."""
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]{0,99}", name):
        raise BadInput(f"not a plain file name: {name!r}", place=host.name, remedy="name files without folders")
    folder = {MYID: host.data_dir, INITIALIZE: host.data_log_dir}.get(name, host.config_dir)
    return host.zoo_cfg if name == "zoo.cfg" else str(PurePosixPath(folder) / name)


def places_of(host: InventoryHost, files: Mapping[str, str]) -> dict[str, str]:
    """Path → text of a member's files. Raises `BadInput` for files that are never replaced: `myid`, `initialize` and the member list."""
    places = {}
    for name, text in files.items():
        if name in (MYID, INITIALIZE) or name.startswith("zoo.cfg.dynamic"):
            raise BadInput(
                f"zkprov does not replace {name} of a member", place=host.name, remedy="leave it unchanged (R5, R10)"
            )
        places[f"/etc/systemd/system/{host.unit}.service" if name == "unit" else place_of(host, name)] = text
    return places


def transaction_log_dir(host: InventoryHost) -> str:
    return f"{host.data_log_dir or host.data_dir}/version-2"


def dynamic_file(host: InventoryHost, path: str) -> str:
    """The checked `path`. Raises `BadInput` unless it is a full path. Only the host can tell whether it is next to zoo.cfg."""
    place = PurePosixPath(path)
    if not place.is_absolute() or not place.name or ".." in place.parts:
        raise BadInput(f"no file in {host.config_dir}: {path}", place=host.name, remedy="name the dynamic file there")
    return str(place)


def folders_of(host: InventoryHost) -> tuple[str, ...]:
    """The different ones of config_dir, data_dir and data_log_dir, without those within another."""
    distinct = dict.fromkeys((host.config_dir, host.data_dir, host.data_log_dir))
    paths = [PurePosixPath(folder) for folder in distinct]
    return tuple(str(p) for p in paths if not any(other in p.parents for other in paths))


def paths_to_move_aside(host: InventoryHost) -> tuple[str, ...]:
    """The server's folders, and its files in a folder that other programs may use. zoo.cfg comes first, so that no server can start."""
    folders = folders_of(host)
    within = any(PurePosixPath(host.zoo_cfg).is_relative_to(folder) for folder in folders)
    return folders if within else (host.zoo_cfg, f"{host.zoo_cfg}.dynamic.next", *folders)


def place_aside(host: InventoryHost, label: str, within: Container[str] = (), folder: str = "") -> str:
    """The path of data_dir, or of `folder`, after it was moved aside with `label`. `within`: the folders that are mount points."""
    data = PurePosixPath(folder or host.data_dir)
    outer = next(f for f in folders_of(host) if data.is_relative_to(f))
    place = f"{outer}/{ASIDE}{label}" if outer in within else f"{outer}.{label}"
    return str(PurePosixPath(place) / data.relative_to(outer))


def checked_label(label: str) -> str:
    """The checked `label`, the end of a folder's name. Raises `BadInput`."""
    if not re.fullmatch(r"[A-Za-z0-9][A-Za-z0-9._-]{0,63}", label):
        raise BadInput(f"invalid label for a folder: {label!r}", remedy="use letters, digits, dots and hyphens")
    return label
