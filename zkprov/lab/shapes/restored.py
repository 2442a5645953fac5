"""A scenario in which former members are restored from a backup, while other servers are the members."""

from __future__ import annotations

import contextlib
import shutil
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

from zkprov.hosts.local.host import LocalHost
from zkprov.lab import founding
from zkprov.lab.lab import write_files
from zkprov.lab.ready import mode
from zkprov.lab.shapes.scene import Scene, names
from zkprov.model.inventory.hosts import InventoryHost

if TYPE_CHECKING:
    from kazoo.client import KazooClient

_BACKUP = "before"


def restored_founders(scene: Scene) -> None:
    """Former members are restored from a backup after all of them were replaced, and elect a second leader."""
    new = scene.spares(3)
    restored = scene.old[:2]
    for host in restored:
        shutil.copytree(_folder(host), _backup(scene, host), ignore=shutil.ignore_patterns("log"))
    scene.note(f"backed up the configuration and data of {names(restored)}")
    _replace_all(scene, new)
    scene.note(f"added {names(new)}, then removed and stopped {names(scene.old)}, as recommended")
    for host in restored:
        shutil.rmtree(_folder(host))
        shutil.move(_backup(scene, host), _folder(host))
    scene.start(*restored)
    scene.await_leader(*restored)
    scene.await_leader(*new)
    scene.note(f"restored {names(restored)} from the backup, and started them")
    scene.record_side("members", new, "the present members")
    scene.record_side("restored", restored, "former members: a quorum of their old configuration")


def _replace_all(scene: Scene, new: Sequence[InventoryHost]) -> None:
    """Replace all members by reconfig. Each change has a quorum of both configurations."""
    for host in new:
        write_files(host, founding.joiner_files(host, scene.old))
    scene.start(*new)
    # a joiner reports "follower" until it is in the configuration
    scene.until(lambda: all(mode(host.client_port) == "follower" for host in new), f"{names(new)} follow", new)
    with scene.client(new) as client:
        joining = ",".join(founding.server_of(host).line for host in new)
        scene.until(lambda: _reconfigure(client, (*scene.old, *new), joining=joining), "the new ones are voters")
        scene.await_leader(*scene.old, *new)
        leaving = ",".join(str(host.id) for host in scene.old)
        scene.until(lambda: _reconfigure(client, new, leaving=leaving), "the old ones have left")
    scene.await_leader(*new)
    scene.write("members", new)
    scene.kill(*scene.old)
    for host in scene.old:
        LocalHost(host).data.set_aside("removed")


def _reconfigure(
    client: KazooClient, wanted: Sequence[InventoryHost], *, joining: str | None = None, leaving: str | None = None
) -> bool:
    """Whether the configuration has exactly the wanted servers.

    If not, the change is sent again: its answer may be lost, or a joiner may not be in sync yet.
    """
    from kazoo.exceptions import KazooException

    def is_configured() -> bool:
        text = client.get("/zookeeper/config")[0].decode()
        keys = {line.partition("=")[0] for line in text.split() if "=" in line}
        server_keys = {f"server.{host.id}" for host in wanted}
        return keys == {"version", *server_keys}

    with contextlib.suppress(KazooException):
        if is_configured():
            return True
        client.reconfig(joining=joining, leaving=leaving, new_members=None)
    with contextlib.suppress(KazooException):
        return is_configured()
    return False


def _folder(host: InventoryHost) -> Path:
    return Path(host.config_dir).parent


def _backup(scene: Scene, host: InventoryHost) -> Path:
    return scene.lab.folder / _BACKUP / host.name
