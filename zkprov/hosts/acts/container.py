"""The acts that only a host with a container has. `image`: the one in the operator's definition."""

from __future__ import annotations

from zkprov.hosts.transport import Act, FenceHolder, Result


class ContainerAct(Act[Result], frozen=True):
    program = "container_actions"
    # each takes less than a second, unless the runtime hangs
    limit_s = 90.0


class CheckReplaceable(ContainerAct[None], tag="check_replaceable", frozen=True): ...


class ReadMounts(ContainerAct[list[list[str]]], tag="mounts", frozen=True): ...


class ReadServerPids(ContainerAct[list[int]], tag="server_pids", frozen=True): ...


class NoteMove(ContainerAct[None], tag="note_move", frozen=True):
    label: str


class ImageAct(ContainerAct[Result], frozen=True):
    # it may pull and read images
    limit_s = 1800.0
    image: str


class ReadImageRelease(ImageAct[str], tag="release", frozen=True): ...


class ListImageReleases(ImageAct[list[str]], tag="releases", frozen=True): ...


class ReadNextRelease(ImageAct[str], tag="current", frozen=True): ...


class PullImage(ImageAct[None], tag="pull", frozen=True):
    holder: FenceHolder


class PrepareImage(ImageAct[None], tag="prepare", frozen=True):
    """`release`: the one that the image must have; empty for that of the present container."""

    holder: FenceHolder
    release: str


class SwitchImage(ImageAct[None], tag="switch", frozen=True):
    holder: FenceHolder
    release: str


class ConfigureMounts(ImageAct[None], tag="configure", frozen=True):
    """Writes the files of a new server (path on the host → content), for `container_user`."""

    holder: FenceHolder
    files: dict[str, bytes]
    container_user: str
