"""Prints what this host offers for the data: the flags that decide its server's heap, its memory and its disk space."""

import os
import re
from typing import TYPE_CHECKING, Any, Dict, List, Optional

from ..files.disk_space import disk_space_at, folder_to_measure
from ..files.records import OURS, text_in
from ..files.zoo_cfg import zoo_cfg_in_use
from ..process.java import heap_of, memory_kb
from ..process.java_options import expanded, started_options
from ..process.server_owner import server_users
from ..process.server_processes import java_started_at, servers_on
from ..process.systemd import unit_state
from ..secrets.harmless_names import WHOLE_HEAP_FLAG

if TYPE_CHECKING:
    from ..requests.parts import Container
    from ..requests.reads import ServerLookup

START_UNCERTAIN_S = 1.0


def heap_flags(words: List[str]) -> List[str]:
    """The flags that decide the heap, also those in files that the words name. No other flag leaves the host."""
    return [flag for word in words for flag in expanded(word) if WHOLE_HEAP_FLAG.fullmatch(flag)]


def edited_since(words: List[str], started: float) -> bool:
    """Whether a file of flags was written after the start of the Java that names it."""
    files = [word[1:] for word in words if word.startswith("@/") and os.path.isfile(word[1:])]
    return any(os.path.getmtime(path) > started + START_UNCERTAIN_S for path in files)


def flags_in_unit(text: str) -> Optional[List[str]]:
    """The heap flags of the start command; None if zkprov did not write the unit."""
    start = re.search(r"^ExecStart=(.+)$", text, re.MULTILINE)
    return heap_flags(start.group(1).split()) if start and OURS in text else None


def capacity_of_container(container: "Container", data_dir: str) -> Dict[str, Any]:
    """The operator's definition decides the flags."""
    from ..container.java import java_in

    java = java_in(container)
    room = disk_space_at(folder_to_measure(data_dir))
    return {
        "running": None if java.flags is None else heap_flags(java.flags),
        "has_operator_unit": True,
        "memory_kb": java.memory_kb,
        "free": room[0] if room else None,
    }


def capacity(request: "ServerLookup") -> Dict[str, Any]:
    container = request.get("container")
    if container:
        return capacity_of_container(container, request["folders"][0])
    zoo_cfg = zoo_cfg_in_use(request)
    server = next(servers_on(zoo_cfg, server_users(zoo_cfg, request["user"], request["folders"])), None)
    words = [os.fsdecode(word) for word in server.words[1:]] if server else []
    flags_file = request["config_dir"] + "/jvm_flags"
    unit_file = unit_state(request["unit"]).get("FragmentPath", "") if request["unit"] else ""
    unit = text_in(unit_file) if unit_file else ""
    room = disk_space_at(folder_to_measure(request["folders"][0]))
    return {
        "running": heap_flags(started_options(server, reads_files=False)) if server else None,
        "edited": server is not None and edited_since(words, java_started_at(server.pid, server.started)),
        "reads_file": "@" + flags_file in words,
        "in_file": heap_flags(["@" + flags_file]) if os.path.isfile(flags_file) else None,
        "in_unit": flags_in_unit(unit),
        "has_operator_unit": bool(unit_file) and OURS not in unit,
        "default_heap": heap_of(memory_kb()),
        "memory_kb": memory_kb(),
        "free": room[0] if room else None,
    }
