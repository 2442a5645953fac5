"""What would keep zkprov from stopping a container for good, and from moving its folders aside."""

from __future__ import annotations

from collections.abc import Iterator

from zkprov.model.host.disk_facts import RemovalObstacle
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.observe.host.container.answer import ContainerAnswer
from zkprov.remote.container.compose_definition import LET_IT_DETACH, in_foreground
from zkprov.remote.container.paths import is_within, path_in_container


def removal_obstacles(host: InventoryHost, answer: ContainerAnswer) -> Iterator[RemovalObstacle]:
    written = answer.definition.ok
    if written is not None and written.attached_unit:
        yield RemovalObstacle(in_foreground(written.attached_unit), LET_IT_DETACH)

    folders = [host.data_dir, host.data_log_dir]
    # without a mount, config_dir belongs to something else, and stays in its place
    if path_in_container(host.config_dir, answer.mounts) is not None:
        folders.append(host.config_dir)
    for folder in dict.fromkeys(folders):
        for compose_file in host.compose_files:
            if is_within(compose_file, folder):
                what = f"{folder} cannot be moved aside, because it contains {compose_file}"
                yield RemovalObstacle(what, "move the Compose file out of that folder, and correct zkprov_compose_file")
