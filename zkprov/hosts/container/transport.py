"""The transport to a host with a container. zkprov uses the host's paths, and the files in the mounts have those of the container."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from threading import Event
from typing import TYPE_CHECKING, Any

from zkprov.hosts.acts import files as acts
from zkprov.hosts.acts.backup import BackupAct, LoadBackup
from zkprov.hosts.acts.container import ContainerAct, NoteMove, ReadMounts, ReadServerPids
from zkprov.hosts.acts.server import ReadBoot, Restart, ServiceAct, ServiceChange, Start
from zkprov.hosts.paths import folders_of
from zkprov.hosts.ssh.playbooks import Plays
from zkprov.hosts.ssh.transport import SshTransport
from zkprov.hosts.transport import Act, Result
from zkprov.model.container.spec import ContainerSpec
from zkprov.model.errors import NotHealthyError, UnreachableError
from zkprov.model.inventory.container import MOVE_COMPOSE_FILE
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.remote.container.paths import PATH_KEY, path_in_container, path_on_host, with_container_paths
from zkprov.remote.files.zoo_cfg import properties

if TYPE_CHECKING:
    from zkprov.connect.ssh.connections import Connections
    from zkprov.remote.requests.parts import Server

STOP_MORE_S = 120.0
"""Additional time for the unit's own stop command, and to end a container by force."""

Mounts = list[list[str]]
"""[path in the container, path on the host] of each mount, as `remote/container/paths.py` takes them."""


class ContainerTransport(SshTransport):
    def __init__(
        self, host: InventoryHost, connections: Connections, plays: Plays, read_definition: Callable[[], ContainerSpec]
    ) -> None:
        super().__init__(host, connections, plays)
        if host.container is None:
            raise ValueError(f"{host.name} has no container")
        self.container = host.container
        self.own_folders = ()
        self._read_definition = read_definition
        self._definition: ContainerSpec | None = None

    def definition(self, *, fresh: bool = False) -> ContainerSpec:
        """What the next container is made from. It is read again only if `fresh`, because a server may be down meanwhile."""
        if fresh or self._definition is None:
            self._definition = self._read_definition()
        return self._definition

    def perform(self, act: Act[Result], *, limit_s: float | None = None, ready: Event | None = None) -> Result:
        """Also raises `NotHealthyError` if the act does not fit the mounts of the definition."""
        match act:
            case acts.EditZooCfg() | acts.AddDynamicFile() | acts.RewriteDynamicFile():
                self.check_mounted([self.host.zoo_cfg])
            case acts.CheckFiles():
                self.check_mounted(act.files)
            case acts.SetAside():
                self._prepare_move(act)
            case ServiceChange():
                limit_s = limit_s or STOP_MORE_S
            case ServiceAct():
                limit_s = ContainerAct.limit_s
        return super().perform(act, limit_s=limit_s, ready=ready)

    def arguments(self, act: Act[Any]) -> Server:
        match act:
            case acts.ReplaceFiles():
                act = acts.ReplaceFiles(act.holder, self.for_container(act.files))
            case acts.HasFolders():
                act = acts.HasFolders(self._used_by_server(act.folders))
            case acts.SetAside():
                act = acts.SetAside(self._used_by_server(act.folders), act.label)

        server = super().arguments(act)
        match act:
            case Start() | Restart() | LoadBackup():
                # the host may have no Java, so a temporary container loads a backup
                server = {**server, "image": self.definition().image}
            case BackupAct():
                server["has_config"] = bool(self._used_by_server([self.host.zoo_cfg]))
            case ReadBoot():
                server["own_pids"] = self._server_pids()
        # the defaults of the inventory name a unit and a user that this host need not have
        return server | {
            "unit": self.container.unit,
            "user": "",
            "container": self.container.arguments,
            "source": self.container.definition,
            "mounted_folders": self._mounted_folders(),
        }

    def _program_of(self, act: Act[Any]) -> str:
        return ContainerAct.program if isinstance(act, ServiceAct) else act.program

    def _prepare_move(self, act: acts.SetAside) -> None:
        """The host notes where config_dir goes, because it may have files of the operator."""
        folders = self._used_by_server(act.folders)
        self.check_movable(folders)
        if self.host.config_dir in folders:
            self.perform(NoteMove(act.label))

    def _server_pids(self) -> list[int]:
        """Empty while the runtime does not answer, as during a boot."""
        try:
            return self.perform(ReadServerPids())
        except UnreachableError:
            raise
        except NotHealthyError:
            return []

    def _mounted_folders(self) -> list[str]:
        """The folders in which root of the container can make links. Root of the host must not follow those."""
        mounts = self._definition.mounts if self._definition else ()
        return [*folders_of(self.host), *(mount.source for mount in mounts if mount.source)]

    def for_container(self, files: dict[str, str]) -> dict[str, str]:
        """`files` (path on the host → text), with the container's paths in zoo.cfg. Raises like `check_mounted`."""
        self.check_mounted(files)
        zoo_cfg = self.host.zoo_cfg
        return {path: self._translated(text) if path == zoo_cfg else text for path, text in files.items()}

    def _translated(self, zoo_cfg: str) -> str:
        """A text that was read from the host or from a backup has the container's paths already."""
        mounts = self._defined_mounts()
        data_dir = properties(zoo_cfg).get("dataDir", "")
        is_translated = data_dir != self.host.data_dir and path_on_host(data_dir, mounts) == self.host.data_dir
        return zoo_cfg if is_translated else with_container_paths(zoo_cfg, mounts)

    def check_mounted(self, paths: Iterable[str]) -> None:
        """Raises `NotHealthyError` for a path of the host that the next container does not see."""
        mounts = self._defined_mounts()
        for path in paths:
            if path_in_container(path, mounts) is None:
                raise NotHealthyError(
                    f"{self.container.definition} does not mount {path} into the container",
                    place=self.host.name,
                    remedy="mount its folder there, or correct zkprov_config_dir, zkprov_data_dir and zkprov_data_log_dir",
                )

    def check_movable(self, folders: Iterable[str]) -> None:
        """Raises `NotHealthyError` if one of the folders has a Compose file, which must stay in its place."""
        if problems := self.container.why_not_movable(folders):
            raise NotHealthyError(problems[0], place=self.host.name, remedy=MOVE_COMPOSE_FILE)

    def setting_for_container(self, key: str, value: str) -> str:
        """The value of a setting, with the container's path if it names a file in a mount."""
        if not PATH_KEY.fullmatch(key):
            return value
        return path_in_container(value, self._defined_mounts()) or value

    def _defined_mounts(self) -> Mounts:
        return [[mount.target, mount.source] for mount in self.definition().mounts]

    def _used_by_server(self, paths: Iterable[str]) -> list[str]:
        """The data folders, and those of the other paths that are mounted. Without a mount, config_dir belongs to something else."""
        try:
            mounts = self._defined_mounts()
        except UnreachableError:
            raise
        except NotHealthyError:
            # the operator may have deleted the definition of a server that is being removed
            mounts = self.perform(ReadMounts())
        data_folders = (self.host.data_dir, self.host.data_log_dir)
        return [path for path in paths if path in data_folders or path_in_container(path, mounts) is not None]
