"""The acts that only a host with a container has. `image`: the one in the operator's definition."""

from __future__ import annotations

from typing import TYPE_CHECKING

from zkprov.hosts.transport import Act, FenceHolder, Result, fenced, in_base64

if TYPE_CHECKING:
    from zkprov.remote.requests import acts as requests
    from zkprov.remote.requests.parts import Fenced, Server


class ContainerAct(Act[Result], frozen=True):
    program = "container_actions"
    # each takes less than a second, unless the runtime hangs
    limit_s = 90.0


class CheckReplaceable(ContainerAct[None], tag="check_replaceable", frozen=True): ...


class ReadMounts(ContainerAct[list[list[str]]], tag="mounts", frozen=True): ...


class ReadServerPids(ContainerAct[list[int]], tag="server_pids", frozen=True): ...


class NoteMove(ContainerAct[None], tag="note_move", frozen=True):
    label: str

    def request(self, server: Server) -> requests.NoteMove:
        return {**server, "label": self.label}


class ImageAct(ContainerAct[Result], frozen=True):
    # it may pull and read images
    limit_s = 1800.0
    image: str

    def request(self, server: Server) -> Server:
        return {**server, "image": self.image}


class ReadImageRelease(ImageAct[str], tag="release", frozen=True): ...


class ListImageReleases(ImageAct[list[str]], tag="releases", frozen=True): ...


class ReadNextRelease(ImageAct[str], tag="current", frozen=True): ...


class PullImage(ImageAct[None], tag="pull", frozen=True):
    holder: FenceHolder

    def request(self, server: Server) -> Fenced:
        return {**fenced(server, self.holder), "image": self.image}


class PrepareImage(ImageAct[None], tag="prepare", frozen=True):
    """`release`: the one that the image must have; empty for that of the present container."""

    holder: FenceHolder
    release: str

    def request(self, server: Server) -> requests.ChooseImage:
        return {**fenced(server, self.holder), "image": self.image, "release": self.release}


class SwitchImage(ImageAct[None], tag="switch", frozen=True):
    holder: FenceHolder
    release: str

    def request(self, server: Server) -> requests.ChooseImage:
        return {**fenced(server, self.holder), "image": self.image, "release": self.release}


class ConfigureMounts(ImageAct[None], tag="configure", frozen=True):
    """Writes the files of a new server (path on the host → content), for `container_user`."""

    holder: FenceHolder
    files: dict[str, bytes]
    container_user: str

    def request(self, server: Server) -> requests.ConfigureMounts:
        return {
            **fenced(server, self.holder),
            "image": self.image,
            "files": in_base64(self.files),
            "container_user": self.container_user,
        }
