"""The programs of `zkprov.remote` on a simulated machine. Each act happens completely or not at all."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import Any

import msgspec

from tests.simulation.edges import (
    host_backups,
    host_data,
    host_files,
    host_releases,
    host_state,
    host_traces,
    standalone,
)
from tests.simulation.edges.host_connection import PLAYBOOK_S, PROGRAM_S, HostConnection
from tests.simulation.world.world import World
from zkprov.hosts.transport import FenceHolder

Acts = dict[str, Callable[[], Any]]

TTL_SEARCH: dict[str, str] = {}
"""Simulated znodes have no TTL, so the search finds nothing."""


class ProgramCall:
    """One act, with the arguments that a transport sends. Each method has the acts of the program with its name."""

    def __init__(self, world: World, connection: HostConnection, arguments: Mapping[str, Any]) -> None:
        self._world = world
        self._change = connection.act
        self._read = connection.read
        self._run = connection.run
        self._given = arguments
        self._holder = FenceHolder(arguments.get("run", ""), arguments.get("attempt", 0))

    def reply(self, program: str) -> dict[str, Any]:
        act = self._given["act"]
        acts: Acts = getattr(self, program, dict)()
        if act not in acts:
            raise NotImplementedError(f"the act {act} of {program} is not simulated")
        return {"ok": acts[act]()}

    def host_actions(self) -> Acts:
        change, read = self._change, self._read
        world, holder, given = self._world, self._holder, self._given
        return {
            "fence": lambda: change("fence", host_state.fence, holder),
            "unfence": lambda: change("unfence", host_state.unfence, holder),
            "fenced_by": lambda: read(host_state.fenced_by),
            "borrow_fence": lambda: change("fence", host_state.borrow_fence, holder.run),
            "check_files": lambda: read(host_files.check_files, holder, given["files"]),
            "lay_files": lambda: change("replace-files", host_files.replace_files, world, holder, given["files"]),
            "read_zoo_cfg": lambda: read(host_files.read_zoo_cfg, given.get("moved", "")),
            "check_dynamic_file": lambda: self._run(host_files.check_dynamic_file, given["text"]),
            "check_voters": lambda: self._run(host_files.check_voters, given["server"], given["others"]),
            "edit_zoo_cfg": lambda: change(
                "edit-zoo-cfg", host_files.put_edited, world, holder, given["text"], given["was"]
            ),
            "newest_dynamic_file": lambda: read(host_files.newest_dynamic_file),
            "write_dynamic_file": lambda: change(
                "write-dynamic-file", host_files.write_dynamic_file, holder, given["version"], given["text"]
            ),
            "lay_list": lambda: change("write-list", host_files.write_list, holder, given["path"], given["text"]),
            "put_back": lambda: change("put-back", host_files.put_back, world, holder, given["running"]),
            "has_former": lambda: bool(read(host_files.replaced_files, given["run"])),
            "drop_former": lambda: change("drop-replaced-files", host_files.drop_replaced_files, holder),
            "exists": lambda: read(host_data.exists),
            "has_data": lambda: read(lambda machine: machine.data is not None),
            "logged_transaction": lambda: read(host_data.logged_transaction, given["zxid"]) or [],
            "mark_disk": lambda: change("mark-disk", host_data.mark_disk, world),
            # a simulated server writes its data and its epoch in one step
            "drop_outdated_epoch": lambda: False,
            "empty_data": lambda: change(
                "empty-data", host_data.empty_data, holder, given["label"], given["server"], given["bars_vote"]
            ),
            "add_vote_barrier": lambda: change("add-vote-barrier", host_data.add_vote_barrier, holder),
            "set_aside": lambda: change("set-aside", host_data.set_aside, given["label"]) or [],
        }

    def release_actions(self) -> Acts:
        return {"switch": lambda: self._change("switch", host_releases.switch, self._holder, self._given["release"])}

    def private_files(self) -> Acts:
        """Simulated files have no permissions, so there are none to close or to reopen."""
        return {"close": bool, "noted": dict}

    def standalone(self) -> Acts:
        change, holder, given = self._change, self._holder, self._given
        return {
            "try_ports": lambda: self._read(
                standalone.try_ports, given["address"], given["tried_ports"], given["on_all"]
            ),
            "write_myid": lambda: change("write-myid", standalone.write_myid, holder, given["server"]),
            "restore_myid": lambda: change("restore-myid", standalone.restore_myid, holder, given["server"]),
            "forget_dynamic_config": lambda: change("forget-dynamic-config", standalone.forget_dynamic_config, holder),
        }

    def layout(self) -> Acts:
        """`leave` needs the members only for a zoo.cfg that was moved, and a simulated server can write next to its own."""
        change, holder = self._change, self._holder
        release = self._given.get("release")
        return {
            "look": lambda: self._read(host_releases.layout),
            "note": lambda: change("note-layout", host_releases.note_layout, holder, release, self._given["is_new"]),
            "take": lambda: change("take-layout", host_releases.take_layout, holder, release),
            "confirm": lambda: self._read(host_releases.confirm_layout, holder),
            "take_previous": lambda: change(
                "take-previous-layout", host_releases.take_previous_layout, holder, release
            ),
            "leave": lambda: change("leave-layout", host_releases.leave_layout, holder),
        }

    def leave(self) -> Acts:
        return {
            "look": lambda: msgspec.to_builtins(self._read(host_traces.look)),
            "park": lambda: self._change("park-drop-in", host_releases.has_drop_in),
            "drop_parked": lambda: self._change("drop-parked", bool),
            "detach": lambda: self._change("detach", host_traces.detach, self._holder),
            "erase": lambda: self._change("erase", host_traces.erase, self._holder),
        }

    def boot(self) -> Acts:
        return {
            "boot": lambda: self._read(host_state.boot),
            "note": lambda: self._change("note-reboot", host_state.note_reboot, self._holder, self._given["server"]),
        }

    def volatile_places(self) -> Acts:
        return {"list": lambda: self._read(lambda machine: msgspec.to_builtins(machine.volatile))}

    def backup(self) -> Acts:
        """A simulated backup is always in the folder that has its name."""
        change, read, given = self._change, self._read, self._given
        name = given.get("folder", "").rpartition("/")[2] or given.get("name")
        copy_s = PLAYBOOK_S if given.get("data") else PROGRAM_S
        return {
            "copy": lambda: change("backup-copy", host_backups.copy, name, given["run"], given["data"], takes_s=copy_s),
            "seal": lambda: change("backup-seal", host_backups.seal, name, given["about"]),
            "drop": lambda: change("backup-drop", host_backups.drop, name),
            "restore": lambda: change("backup-restore", host_backups.restore, name, given["epoch"]),
            "receive": lambda: change(
                "backup-receive", host_backups.receive, self._world, given["path"], given["piece"]
            ),
            "drop_received": lambda: change("backup-drop_received", host_backups.drop_received),
            "folder": lambda: given["dir"],
            "data_size": lambda: read(host_backups.data_size),
            "list": lambda: read(host_backups.list_backups),
            "whole": lambda: read(host_backups.whole, name),
            "damaged": lambda: read(host_backups.damaged, name),
            "read": lambda: read(host_backups.read, name, given["path"], given["offset"], given["most"]),
            "reached": lambda: read(host_backups.reached, given["data_dir"]),
            "ttl_properties": lambda: TTL_SEARCH,
            "history": lambda: read(host_backups.history, given["data_dir"]),
        }

    def backup_load(self) -> Acts:
        return {"load": lambda: self._read(host_backups.load, self._given["name"])}

    def disk_files(self) -> Acts:
        return {
            "disk_files": lambda: self._read(host_backups.disk_files, self._given["data"], self._given["log"]),
            "moved_data": lambda: self._read(host_backups.moved_data, self._given["patterns"]),
        }
