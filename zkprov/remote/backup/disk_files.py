"""Lists and reads the snapshots and logs in any data folder of a host, such as one that was moved aside. It changes nothing."""

import base64
import os
import stat
from typing import TYPE_CHECKING, Any, Callable, Dict, List

from ..files.safe_files import entries, follow_no_links_in, is_there, status_of
from ..files.vote_barrier import without_barrier
from ..problem import Problem, access_problem, result_of
from ..server.data_folders import holds_data
from .files import LOG, SNAPSHOT, opened, saved_size, size_in_bytes

if TYPE_CHECKING:
    from ..requests.backups import FindMovedData, ListDiskFiles, ReadDiskPiece

VERSION = "version-2"
REMEDY = "name the folder on the host that has version-2; if the logs are elsewhere, HOST:DATADIR:LOGDIR"


def version_folder_of(folder: str) -> str:
    """The path of `version-2` in a data folder or a backup. Raises `Problem` if there is none."""
    for path in (os.path.join(folder, VERSION), os.path.join(folder, "data", VERSION)):
        mode = status_of(path, follow=False).st_mode if is_there(path) else 0
        if stat.S_ISDIR(mode):
            return path
        if stat.S_ISLNK(mode):
            remedy = "copy what it leads to into a new folder, as version-2, and name that folder"
            raise Problem("unhealthy", f"{path} is a link, which zkprov does not follow", remedy)
    raise Problem("no-data", f"no ZooKeeper snapshot or transaction log in {folder}", REMEDY)


def list_files(request: "ListDiskFiles") -> List[Dict[str, Any]]:
    """`path` and `size` of each snapshot and log, and of `myid`. The size of a log is that of its copy (`saved_size`)."""
    data = version_folder_of(request["data"])
    logs = version_folder_of(request["log"]) if request["log"] else data
    files = []
    for folder in dict.fromkeys((data, logs)):
        for name in sorted(without_barrier(folder, entries(folder))):
            if SNAPSHOT.fullmatch(name) or LOG.fullmatch(name):
                path = os.path.join(folder, name)
                size = saved_size(path) if LOG.fullmatch(name) else size_in_bytes(path)
                files.append({"path": path, "size": size})
    if not files:
        raise Problem("no-data", f"no ZooKeeper snapshot or transaction log in {data}", REMEDY)
    myid = os.path.join(os.path.dirname(data), "myid")
    if is_there(myid):
        files.append({"path": myid, "size": size_in_bytes(myid)})
    return files


def read_piece(request: "ReadDiskPiece") -> str:
    """Up to `most` bytes of such a file from `offset`, in base64."""
    folder, name = os.path.split(request["path"])
    is_data_file = os.path.basename(folder) == VERSION and (SNAPSHOT.fullmatch(name) or LOG.fullmatch(name))
    if not is_data_file and name != "myid":
        raise Problem("unhealthy", "not a data file of a server: {}".format(request["path"]))
    with opened(request["path"]) as file:
        file.seek(request["offset"])
        return base64.b64encode(file.read(request["most"])).decode()


def find_moved_data(request: "FindMovedData") -> List[str]:
    found = []
    for pattern in request["patterns"]:
        beginning, _, below = pattern.rpartition("*")
        parent, prefix = os.path.split(beginning)
        found += [os.path.join(parent, name) + below for name in entries(parent) if name.startswith(prefix)]
    return sorted(filter(holds_data, found))


ACTS: Dict[str, Callable[[Any], Any]] = {
    "disk_files": list_files,
    "disk_read": read_piece,
    "moved_data": find_moved_data,
}


def answer(request: "ListDiskFiles | ReadDiskPiece | FindMovedData") -> Dict[str, Any]:
    follow_no_links_in(request.get("mounted_folders", []))
    folder = str(request.get("data") or request["data_dir"])
    return result_of(lambda: ACTS[request["act"]](request), lambda error: access_problem(error, folder))
