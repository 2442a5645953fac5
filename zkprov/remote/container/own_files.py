"""The operator's own files next to zoo.cfg, such as java.env, logback.xml and key stores.

They are moved aside with the folder, but the definition of the container still needs them. So a new server gets copies. The file
`config-aside` in the control folder has the label of the last move.
"""

import os
import stat

from ..files.file_changes import make_folders, write_file
from ..files.records import text_in, write
from ..files.safe_files import entries, is_there, read_file, status_of
from ..server.data_folders import content_of_folder, folder_within

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import List, Sequence, Tuple

LOGBACK = b"""<!-- Written by zkprov, because the mount hides this file of the image. Without it, ZooKeeper logs at DEBUG. -->
<configuration>
  <appender name="CONSOLE" class="ch.qos.logback.core.ConsoleAppender">
    <encoder><pattern>%d{ISO8601} [myid:%X{myid}] - %-5p [%t:%C{1}@%L] - %m%n</pattern></encoder>
  </appender>
  <root level="INFO"><appender-ref ref="CONSOLE"/></root>
</configuration>
"""
OF_SERVER = ("zoo.cfg", ".zoo.cfg", ".zkprov", "myid", "initialize", "version-2")
"""The beginnings of names that belong to the former server."""


def note_move(control: str, folder: str, label: str) -> None:
    """Called before `folder` is moved aside with `label`."""
    if own_names(folder):
        write(os.path.join(control, "config-aside"), label.encode())


def own_names(folder: str) -> "List[str]":
    return [name for name in content_of_folder(folder) if not name.startswith(OF_SERVER)]


def restore_own_files(control: str, folder: str, data_folders: "Sequence[str]", owner: "Tuple[int, int]") -> None:
    """Copies the files that `folder` lacks from where it was moved last. Data is never copied."""
    label = text_in(os.path.join(control, "config-aside"))
    for aside in (f"{folder}.{label}", folder_within(folder, label)) if label else ():
        for name in own_names(aside):
            target = os.path.join(folder, name)
            if not any((data + "/").startswith(target + "/") for data in data_folders):
                copy_missing(os.path.join(aside, name), target)

    logback = os.path.join(folder, "logback.xml")
    if not is_there(logback):
        write_file(logback, LOGBACK, 0o644, owner)


def copy_missing(source: str, target: str) -> None:
    """Copies a plain file or a folder, with its owner and permissions. Links are left out."""
    status = status_of(source, follow=False)
    owner = (status.st_uid, status.st_gid)
    if stat.S_ISDIR(status.st_mode):
        make_folders(target, status.st_mode & 0o777, owner)
        for name in entries(source):
            copy_missing(os.path.join(source, name), os.path.join(target, name))
    elif stat.S_ISREG(status.st_mode) and not is_there(target):
        write_file(target, read_file(source), status.st_mode & 0o777, owner)
