"""The settings that the data may depend on, now and at the next start. `zkprov.checks.gates.data_settings` judges them."""

import os

from ..files.data_needs import Search
from ..files.data_properties import OF_ACLS, public, relevant
from ..process.java_options import expanded, started_options
from ..shell.words import UNKNOWN
from .access import data_folders_in
from .options import start_time

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, List, Optional, Tuple

    from .command import StartCommand


def read_data_settings(command: "StartCommand") -> "Tuple[Dict[str, Any], Optional[Search]]":
    """The fields of `DataSettings`, and the search for its `needs`, if the next start may differ from the last one."""
    wanted = command.wanted
    server = command.server
    next_flags = command.next_flags() if command.start.classpath else None
    if server:
        started = started_options(server)
    elif next_flags is None:
        return {}, None
    else:
        started = next_flags + (["@" + wanted["config_dir"] + "/jvm_flags"] if "jvm_flags" in command.planned else [])

    flags = [flag for option in started for flag in expanded(option)]
    lines = command.present_settings()
    present = relevant(flags, lines)
    following = relevant(flags if next_flags is None else with_known_values(next_flags, flags), command.next_settings())
    changed = {name for name, _ in present.items() ^ following.items()}
    facts: "Dict[str, Any]" = {"present": public(present), "next": public(following)}

    # only the data shows what an edited file had before
    may_be_edited = not server or flags != started or os.path.getmtime(command.zoo_cfg) > start_time(server)
    may_differ = changed or wanted["release"] or not server or (may_be_edited and not wanted["is_routine"])
    folders = data_folders_in(lines)
    if may_differ and folders and (wanted["is_tried"] or wanted["is_routine"]):
        return facts, Search(folders[0], folders[1], with_acls=any(map(OF_ACLS.fullmatch, changed)))
    return facts, None


def with_known_values(next_flags: "List[str]", flags: "List[str]") -> "List[str]":
    """A property whose value a program gives counts as unchanged."""
    unknown = tuple(flag.partition("=")[0] + "=" for flag in next_flags if UNKNOWN in flag)
    return [flag for flag in next_flags if UNKNOWN not in flag] + [flag for flag in flags if flag.startswith(unknown)]
