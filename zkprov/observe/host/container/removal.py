"""What would keep zkprov from stopping a container for good, and from moving its folders aside."""

from __future__ import annotations

from collections.abc import Iterator

from zkprov.model.host.disk_facts import RemovalObstacle
from zkprov.model.inventory.container import MOVE_COMPOSE_FILE
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.observe.host.container.reader import Reading
from zkprov.remote.container.other_starters import DROP_DEPENDENCY, LET_IT_DETACH, describe_attached, describe_requiring
from zkprov.remote.container.paths import path_in_container


def removal_obstacles(host: InventoryHost, reading: Reading) -> Iterator[RemovalObstacle]:
    answer = reading.answer
    if answer.attached_unit:
        yield RemovalObstacle(describe_attached(answer.attached_unit), LET_IT_DETACH)
    if answer.required_by:
        yield RemovalObstacle(describe_requiring(answer.required_by), DROP_DEPENDENCY)

    folders = [host.data_dir, host.data_log_dir]
    # without a mount, config_dir belongs to something else, and stays in its place
    if path_in_container(host.config_dir, answer.mounts) is not None:
        folders.append(host.config_dir)
    for what in reading.container.why_not_movable(folders):
        yield RemovalObstacle(what, MOVE_COMPOSE_FILE)
