"""The vote barrier: folders in `version-2` with which an empty server exits instead of voting (R5).

`db.autocreate=false` keeps such a server from voting, but a start script may write zoo.cfg again, or an `initialize` file.
The server then writes `snapshot.0` before its first election, and exits if it cannot (`FileTxnSnapLog.restore`). So a folder
has that name. Any other server skips it as an invalid snapshot, and a leader never sends a snapshot with the zxid 0.
"""

import os

from .safe_files import is_folder

BARRIER = ("snapshot.0", "snapshot.0.gz", "snapshot.0.snappy")
"""One name for each method of compression."""


def is_barrier(folder: str, name: str) -> bool:
    return name in BARRIER and not os.path.islink(folder + "/" + name) and is_folder(folder + "/" + name)


def without_barrier(folder: str, names: "list[str]") -> "list[str]":
    """The other names in that folder. The barrier is neither data nor a snapshot."""
    return [name for name in names if not is_barrier(folder, name)]
