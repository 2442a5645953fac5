"""Scenarios with a leader that is up, but does not work."""

from __future__ import annotations

import contextlib
import resource
from pathlib import Path

from zkprov.hosts.local.host import LocalHost
from zkprov.lab import founding, names
from zkprov.lab.incident import Side
from zkprov.lab.lab import write_files
from zkprov.lab.ready import mode
from zkprov.lab.shapes.scene import Scene, logged
from zkprov.lab.shapes.scene import names as called
from zkprov.limited_read import read_text
from zkprov.model.cluster.server import Role
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.limits import STATE_FILE

DISK_FULL = "File too large"
NOT_DESIGNATED = "not the designated leader"
GIVEN_UP = "GOODBYE"
NEXT = "zoo.cfg.dynamic.next"
FILLER = "/lab/filler"
_PIECE = b"x" * 100_000
_ANSWER_S = 2.0


def full_disk_leader(scene: Scene) -> None:
    from kazoo.exceptions import KazooException, NodeExistsError

    leader = scene.leader()
    fill(leader)
    scene.note(f"filled the disk of the leader, {leader.name} (by RLIMIT_FSIZE), while clients write")
    with scene.client([host for host in scene.old if host != leader]) as client:

        def failed() -> bool:
            with contextlib.suppress(KazooException, client.handler.timeout_exception):
                with contextlib.suppress(NodeExistsError):
                    client.create_async(FILLER).get(timeout=_ANSWER_S)
                client.set_async(FILLER, _PIECE).get(timeout=_ANSWER_S)
            return logged(leader, DISK_FULL) > 1

        scene.until(failed, f"{leader.name} cannot write")
    scene.note(f"{leader.name} could not write and stepped down; with the highest zxid, it may be elected again")
    scene.sides.append(
        Side("old", tuple(host.id or 0 for host in scene.old), None, "the leader changes, and sometimes there is none")
    )


def fill(host: InventoryHost) -> None:
    """Let no file of the server grow above its largest one. Its writes then fail as on a full disk, without root."""
    (process,) = LocalHost(host).processes()
    files = [p for folder in (host.data_log_dir, host.log_dir) for p in Path(folder).rglob("*") if p.is_file()]
    # the transaction log is preallocated, so writes continue for a while; the server's own log is shorter
    limit = max(p.stat().st_size for p in files)
    # only the soft limit, which is the one that counts: it can be raised again, which frees the disk
    _, most = resource.prlimit(process.pid, resource.RLIMIT_FSIZE)
    resource.prlimit(process.pid, resource.RLIMIT_FSIZE, (limit, most))


def unresolvable_name(scene: Scene) -> None:
    """The servers that are restarted first, one of which leads next, cannot resolve their own names at their start."""
    last = scene.leader()
    first = [host for host in scene.old if host != last]
    everyone = [host.address for host in scene.old]
    for host in first:
        scene.kill(host)
        names.know(scene.lab.folder, host, [name for name in everyone if name != host.address])
        _switch_on(host)
        scene.start(host)
        scene.await_leader(*scene.old)
    scene.note(f"restarted {called(first)} with reconfigEnabled=true, while their own names did not resolve")
    for host in first:
        names.know(scene.lab.folder, host, everyone)
    scene.note(f"repaired name resolution, and restarted the leader, {last.name}")
    scene.kill(last)
    _switch_on(last)
    leader = scene.await_leader(*first)
    scene.start(last)
    scene.await_log(leader, NOT_DESIGNATED)
    scene.side("old", scene.old, "one leader, but it commits nothing: no writes, no new sessions", writes=False)


def _switch_on(host: InventoryHost) -> None:
    zoo_cfg = Path(host.config_dir) / "zoo.cfg"
    zoo_cfg.write_text(read_text(zoo_cfg, STATE_FILE) + "reconfigEnabled=true\n")


def pending_promotion(scene: Scene) -> None:
    """A promotion is proposed, but can never be committed."""
    (new,) = scene.spares(1)
    leader = scene.leader()
    still = next(host for host in scene.old if host != leader)
    line = founding.server_of(new)
    write_files(new, founding.joiner_files(new, scene.old))
    scene.start(new)
    scene.until(lambda: mode(new.client_port) == "follower", f"{new.name} follows", [new])
    with scene.client([leader]) as client:
        client.reconfig(joining=line.with_role(Role.OBSERVER).line, leaving=None, new_members=None)
        scene.until(lambda: mode(new.client_port) == "observer", f"{new.name} observes", [new])
        scene.note(f"added {new.name} as an observer")
        before = logged(leader, GIVEN_UP)
        with scene.silent(still):
            client.reconfig_async(line.line, None, None, -1)
            scene.until((Path(leader.config_dir) / NEXT).exists, "the promotion is proposed", [leader])
            scene.note(f"froze {still.name}, and made {new.name} a voter")
            scene.await_log(leader, GIVEN_UP, before + 1)
    scene.note(f"the leader, {leader.name}, closed its connection to {still.name}, which then continued")
    scene.until((Path(still.config_dir) / NEXT).exists, f"{still.name} has seen what was proposed", [still])
    everyone = (*scene.old, new)
    scene.side("old", everyone, "one leader, but it commits nothing: no writes, no new sessions", writes=False)
