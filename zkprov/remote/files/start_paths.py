"""Where a unit's link to its release is, and the files that let an operator's unit start it (see `server/drop_in_files.py`)."""

import os

UNIT_FOLDER = "/etc/systemd/system"
START_FOLDERS = "/var/lib/zkprov-start"
LINK_FOLDERS = "/run/zkprov-start"
PLAIN_FOLDERS = "/var/lib/zookeeper-start"
PLAIN_DROP_IN = "zookeeper-release.conf"
UNIT_FLAGS = "unit_flags"
"""Among the files of a new server: the flags for `flags_drop_in_path`, one on each line."""


def release_link(install_dir: str, unit: str) -> str:
    """The link to the release of a unit: its own if it has one (see `software/shared_link.py`), otherwise `current`."""
    own = f"{install_dir}/current-{unit}"
    return own if os.path.lexists(own) else install_dir + "/current"


def with_own_link(text: str, install_dir: str, unit: str) -> str:
    """A text from the template of the unit, as this host must have it. Templates always name `current`."""
    return text.replace(install_dir + "/current/", release_link(install_dir, unit) + "/")


def as_in_template(text: bytes, install_dir: str, unit: str) -> bytes:
    """Undoes `with_own_link`."""
    return text.replace(os.fsencode(release_link(install_dir, unit) + "/"), os.fsencode(install_dir + "/current/"))


def drop_in_path(unit: str) -> str:
    return f"{UNIT_FOLDER}/{unit}.service.d/zkprov-release.conf"


def flags_drop_in_path(unit: str) -> str:
    """The drop-in that gives a new server's unit the members' Java flags. It is the operator's, and stays after `zkprov leave`."""
    return f"{UNIT_FOLDER}/{unit}.service.d/zookeeper-java.conf"


def links_unit_path(unit: str) -> str:
    """The unit that makes the links before each start."""
    return "{}/zkprov-jars-{}.service".format(UNIT_FOLDER, unit.replace("@", "-"))


def start_folder(unit: str) -> str:
    """Has what the drop-in mounts. It belongs to root, and every user may read it."""
    return f"{START_FOLDERS}/{unit}"


def links_folder(unit: str) -> str:
    """It is in memory, so that a full disk cannot keep the server from starting."""
    return f"{LINK_FOLDERS}/{unit}"


def plain_drop_in_path(unit: str) -> str:
    """The drop-in that `zkprov leave` puts in the place of zkprov's. It starts one fixed release, and needs no other unit."""
    return f"{UNIT_FOLDER}/{unit}.service.d/{PLAIN_DROP_IN}"


def plain_folder(unit: str) -> str:
    """Has what the plain drop-in mounts. It belongs to root, and every user may read it."""
    return f"{PLAIN_FOLDERS}/{unit}"


def parked_drop_in_path(unit: str) -> str:
    """Where the plain drop-in is while zkprov's own counts: before a leave is checked, and after a later adoption."""
    return f"{plain_folder(unit)}/{PLAIN_DROP_IN}"


def retired_drop_in_path(unit: str) -> str:
    """The drop-in with which a removed server stays down after `zkprov leave`."""
    return f"{UNIT_FOLDER}/{unit}.service.d/zookeeper-retired.conf"
