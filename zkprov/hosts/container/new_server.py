"""The `NewServer` of a host whose Compose file or unit already defines the container."""

from __future__ import annotations

from collections.abc import Mapping

from zkprov.containers.config_mount import how_to_keep_config
from zkprov.containers.new_start import new_start
from zkprov.hosts.acts.container import CheckReplaceable, ConfigureMounts, PullImage
from zkprov.hosts.container.transport import ContainerTransport
from zkprov.hosts.host import NewServer
from zkprov.hosts.parts.service import Service
from zkprov.hosts.paths import folders_of, place_of
from zkprov.hosts.transport import FenceHolder
from zkprov.model.errors import NotHealthyError
from zkprov.remote.server.new_server import OF_UNIT


class ContainerNewServer(NewServer):
    """The definition decides how Java starts and logs, so the files for that are not written."""

    def __init__(self, transport: ContainerTransport, service: Service) -> None:
        self._transport = transport
        self._plays = transport.plays
        self._service = service
        self._host = transport.host

    def check_configurable(self) -> None:
        container = self._transport.container
        definition = self._transport.definition(fresh=True)
        start = new_start(definition)
        if start.rewrites_config:
            problem = f"{definition.image} rewrites zoo.cfg at every start, so zkprov cannot configure its server"
            remedy = f"change {container.definition} manually, or use another image"
            raise NotHealthyError(problem, place=self._host.name, remedy=remedy)
        if lines := how_to_keep_config(container, definition, start):
            problem = "no mount keeps the folder of zoo.cfg, so zkprov cannot configure its server"
            needed = " ".join(line.strip() for line in lines)
            remedy = f"add this to {container.definition}, and set zkprov_config_dir to that folder: {needed}"
            raise NotHealthyError(problem, place=self._host.name, remedy=remedy)
        self._transport.check_mounted([self._host.zoo_cfg, self._host.data_dir, self._host.data_log_dir])
        self._transport.check_movable(folders_of(self._host))
        self._transport.perform(CheckReplaceable())

    def can_install_early(self) -> bool:
        return not self._plays.has_hooks_around("install")

    def prepare_install(self, holder: FenceHolder) -> None:
        """Pulls the image if it is missing."""
        self._transport.holder = holder
        self._plays.run_hooks("before", "install")
        self.check_configurable()
        image = self._transport.definition().image
        self._transport.perform(PullImage(image, holder))

    def install(self) -> None:
        self.prepare_install(self._transport.holder)
        self._plays.run_hooks("after", "install")

    def configure(self, files: Mapping[str, str | bytes], holder: FenceHolder) -> None:
        self._transport.holder = holder
        texts = {place_of(self._host, name): _text(content) for name, content in files.items() if name not in OF_UNIT}
        for_container = self._transport.for_container(texts)
        contents = {path: text.encode(errors="surrogateescape") for path, text in for_container.items()}
        definition = self._transport.definition()

        self._plays.run_hooks("before", "configure")
        self._transport.perform(ConfigureMounts(definition.image, holder, contents, definition.user))
        self._plays.run_hooks("after", "configure")


def _text(content: str | bytes) -> str:
    return content if isinstance(content, str) else content.decode(errors="surrogateescape")
