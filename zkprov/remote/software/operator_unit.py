"""Decides whether a new server is started by the unit that its host has, or gets that of zkprov."""

import glob
import os
import pwd
import re

from ..files.records import OURS, text_in
from ..files.safe_files import allows, status_of, user_groups
from ..files.start_paths import drop_in_path
from ..process.service import has_ended_unnoticed
from ..process.systemd import unit_state
from .unit_files import unit_settings

TYPE_CHECKING = False
if TYPE_CHECKING:
    from ..requests.parts import Unit

DEBIANS_VARIABLES = "/conf/environment"
"""Without this file next to zoo.cfg, Debian's package starts nothing."""
OF_KAFKA = re.compile(r"zookeeper\.properties|zookeeper-server-start")


def keeps_operator_unit(arguments: "Unit") -> bool:
    """Whether the host has a unit that zkprov did not write, and that can start a new server.

    A unit with one of zkprov's drop-ins belongs to an adopted or removed server. The playbook `install` replaces it.
    """
    unit = arguments["unit"]
    state = unit_state(unit)
    path = state.get("FragmentPath", "")
    if state.get("LoadState") != "loaded" or not path:
        return False
    drop_ins = glob.glob(os.path.join(glob.escape(os.path.dirname(drop_in_path(unit))), "zkprov-*.conf"))
    if any(OURS in text_in(file) for file in (path, *drop_ins)):
        return False
    # a member's unit is never replaced, whatever the inventory says about its files
    runs = state.get("ActiveState") == "active" and not has_ended_unnoticed(state)
    return runs or can_start_new_server(state.get("SourcePath") or path, arguments)


def can_start_new_server(unit_file: str, arguments: "Unit") -> bool:
    """`unit_file`: the unit, or the init script from which systemd has made it."""
    text = text_in(unit_file)
    is_debians = DEBIANS_VARIABLES in text
    if is_debians and not os.path.exists(arguments["config_dir"] + "/environment"):
        return False
    named = arguments.get("zoo_cfg", "")
    if named in ("", arguments["config_dir"] + "/zoo.cfg"):
        if "/zoo.cfg" in text or not OF_KAFKA.search(text):
            return True
        # a drop-in may give Kafka's script another file
        return any("/zoo.cfg" in command for command in unit_settings(os.path.basename(unit_file)).get("ExecStart", []))
    return can_write_beside(named, arguments["user"])


def can_write_beside(path: str, user: str) -> bool:
    """A server writes each new configuration next to its zoo.cfg."""
    try:
        uid = pwd.getpwnam(user).pw_uid
        return not uid or allows(status_of(os.path.dirname(path)), uid, user_groups(uid), os.W_OK)
    except (KeyError, FileNotFoundError):
        return False
