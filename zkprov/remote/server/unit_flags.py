"""Gives the operator's unit of a new server Java flags, whichever script starts Java.

Java reads `_JAVA_OPTIONS` after its command line, so these flags replace those of the script.
"""

import os
import re

from ..files.file_changes import make_folders, remove_file
from ..files.records import write
from ..files.start_paths import flags_drop_in_path
from ..process.systemd import systemctl
from ..software.unit_command import unit_variables
from ..software.unit_files import unit_settings

VARIABLE = "_JAVA_OPTIONS"
HEAD = """\
# zkprov has added these flags, so that this server runs like the other members. They replace
# those of its start script, such as the heap. You may edit this file, or set them elsewhere.
[Service]
"""


def add_unit_flags(unit: str, flags: "list[str]") -> None:
    """What the unit has in that variable already stays before the new flags."""
    present = ""
    for line in unit_settings(unit).get("Environment", []):
        present = unit_variables(line).get(VARIABLE, present)
    # `present` has its specifiers already
    value = " ".join([*present.split(), *(flag.replace("%", "%%") for flag in flags)])
    quoted = re.sub(r'(["\\])', r"\\\1", value)

    path = flags_drop_in_path(unit)
    make_folders(os.path.dirname(path), 0o755)
    # the operator's flags may have a password
    write(path, f'{HEAD}Environment="{VARIABLE}={quoted}"\n'.encode(), 0o600 if present else 0o644)
    systemctl("daemon-reload")


def remove_unit_flags(unit: str) -> None:
    remove_file(flags_drop_in_path(unit))
    systemctl("daemon-reload")
