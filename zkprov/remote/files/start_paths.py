"""Where the files are that let an operator's unit start the release in `current` (see `start/files.py`)."""

UNIT_FOLDER = "/etc/systemd/system"
START_FOLDERS = "/var/lib/zkprov-start"
LINK_FOLDERS = "/run/zkprov-start"


def drop_in_path(unit: str) -> str:
    return f"{UNIT_FOLDER}/{unit}.service.d/zkprov-release.conf"


def links_unit_path(unit: str) -> str:
    """The unit that makes the links before each start."""
    return "{}/zkprov-jars-{}.service".format(UNIT_FOLDER, unit.replace("@", "-"))


def start_folder(unit: str) -> str:
    """Has what the drop-in mounts. It belongs to root, and every user may read it."""
    return f"{START_FOLDERS}/{unit}"


def links_folder(unit: str) -> str:
    """It is in memory, so that a full disk cannot keep the server from starting."""
    return f"{LINK_FOLDERS}/{unit}"
