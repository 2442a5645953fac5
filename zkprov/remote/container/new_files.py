"""Writes the files of a new server into the mounts of its container, for the user in that container."""

import base64
import os

from ..files.file_changes import make_folders, own_folder
from ..files.safe_files import status_of
from ..process.fence import check_fence, control_locked
from ..server.new_server import NewFiles, check_no_data, written_checksums
from ..server.server_files import mark_disk
from .images import server_owner
from .own_files import restore_own_files

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any, Dict, Tuple


def write_new_files(arguments: "Dict[str, Any]") -> None:
    """`arguments["files"]`: path on the host → content in Base64. The caller has checked that no server runs."""
    control = arguments["control"]
    data_folders = arguments["data_folders"]
    check_no_data(data_folders)
    owner = server_owner(arguments["container"]["runtime"], arguments["image"], arguments["container_user"])
    wanted = {path: base64.b64decode(content) for path, content in arguments["files"].items()}

    with control_locked(control):
        check_fence(control, arguments["run"], arguments["attempt"])
        config_folder = os.path.dirname(arguments["zoo_cfg"])
        for folder in (config_folder, *data_folders):
            give_folder(folder, owner)
        restore_own_files(control, config_folder, data_folders, owner)
        files = NewFiles(arguments, arguments["zoo_cfg"], wanted)
        checksums = written_checksums(control)
        files.keep_originals(checksums)
        files.write(checksums, owner)
        mark_disk(data_folders)


def give_folder(folder: str, owner: "Tuple[int, int]") -> None:
    """Makes the folder, or takes it over. Other users of the host cannot enter it then, because zoo.cfg may get a secret."""
    make_folders(folder, 0o750, owner)
    own_folder(folder, status_of(folder).st_mode & 0o770 | 0o700, owner)
