"""Writes the files of a new server, which zkprov has rendered and checked, and starts it.

All files are written or none, and only where no server has been.
"""

import base64
import contextlib
import hashlib
import json
import os
import pwd
import re
import shlex

from ..files.file_changes import create_file, make_folders, move, own_folder, remove_file, sync_folder
from ..files.records import OURS, write
from ..files.safe_files import is_there, read_file, read_whole
from ..files.start_paths import UNIT_FLAGS, flags_drop_in_path
from ..files.zoo_cfg import properties, zoo_cfg_in_use
from ..problem import Problem
from ..process.fence import check_fence, control_locked
from ..process.programs import answer_of
from ..process.service import at_rest, expect_server
from ..process.systemd import systemctl, unit_state
from ..secrets.disclosure import HIDDEN, public_value
from ..secrets.disclosure_files import masked_lines, masked_markup
from ..software.operator_unit import can_write_beside
from .data_folders import holds_data
from .disabled_marker import enable_after_repair
from .server_files import forget_layout, mark_disk
from .unit_flags import JAVA_DROP_IN, remove_unit_flags, set_unit_flags
from .unit_start import start_unit

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

    from ..requests.acts import NewServerRequest
    from ..requests.parts import NewServerFiles


# only the server's user may read these
PRIVATE = {"jaas.conf": 0o600}
NAME = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,99}")
KEPT = ("zoo.cfg", "logback.xml", "log4j.properties")
"""The originals of these files are kept."""
OF_UNIT = ("jvm_flags", "logback.xml", "log4j.properties")
"""These files stay as they are if the unit is the operator's."""


def content_of(path: str) -> "bytes | None":
    try:
        return read_file(path)
    except FileNotFoundError:
        return None


def shown(path: str, content: "bytes | None") -> str:
    """For a diff: the file with only its harmless values. A properties file loses its comments."""
    name = os.path.basename(path)
    text = (content or b"").decode(errors="replace")
    if name in PRIVATE and content:
        return HIDDEN + "\n"
    if name == "myid":
        return text
    if name == "jvm_flags":
        return masked_lines(text)
    if name == "logback.xml":
        return masked_markup(text)
    return "".join(f"{key}={public_value(key, value)}\n" for key, value in properties(text).items())


def is_foreign_unit(unit: str) -> bool:
    """Whether the unit exists, and zkprov has not written it."""
    return unit_state(unit).get("LoadState") == "loaded" and OURS not in systemctl("cat", unit + ".service")


def is_our_unit(unit: str) -> bool:
    return unit_state(unit).get("LoadState") == "loaded" and not is_foreign_unit(unit)


def new_zoo_cfg(arguments: "NewServerFiles") -> str:
    """Where the new server reads zoo.cfg: in `config_dir` with zkprov's unit, otherwise where the inventory says.

    Raises `Problem` if the server could not write its dynamic configuration there.
    """
    usual = f"{arguments['config_dir']}/zoo.cfg"
    named = arguments.get("zoo_cfg") or usual
    if named == usual or is_our_unit(arguments["unit"]):
        return usual

    if not can_write_beside(named, arguments["user"]):
        remedy = "remove zkprov_config_file and zkprov_unit for this host, so that zkprov installs its own unit"
        raise Problem("unhealthy", f"the user {arguments['user']} cannot write next to {named}", remedy)
    return named


def written_checksums(control: str) -> "dict[str, str]":
    """Name → SHA-256 of the files that zkprov wrote here last."""
    with contextlib.suppress(OSError, ValueError), open(f"{control}/laid", "rb") as file:
        checksums = json.loads(read_whole(file).decode())
        return checksums if isinstance(checksums, dict) else {}
    return {}


def free_name_beside(path: str, run: str) -> str:
    """A name for the original of `path` that no file has yet."""
    stem = path + "." + (run or "by-hand")
    name = f"{stem}.orig"
    number = 1
    while is_there(name):
        number += 1
        name = f"{stem}.{number}.orig"
    return name


def write_all(files: "dict[str, bytes]", owner: "tuple[int, int]", zoo_cfg: str) -> None:
    """Writes all files under other names, and then renames them. zoo.cfg is last, because no server starts without it."""
    ready: dict[str, str] = {}
    try:
        for path, content in files.items():
            folder, name = os.path.split(path)
            ready[path] = f"{folder}/.{name}.{os.urandom(8).hex()}"
            with create_file(ready[path], owner, PRIVATE.get(name, 0o640)) as file:
                file.write(content)
                file.flush()
                os.fsync(file.fileno())
        for path in sorted(ready, key=lambda path: path == zoo_cfg):
            move(ready.pop(path), path)
            sync_folder(os.path.dirname(path))
    finally:
        for unfinished in ready.values():
            with contextlib.suppress(OSError):
                remove_file(unfinished)


def make_server_folders(arguments: "NewServerFiles", owner: "tuple[int, int]") -> None:
    for folder in (arguments["config_dir"], arguments["data_dir"], arguments["data_log_dir"], arguments["log_dir"]):
        make_folders(folder, 0o750, owner)
    # Bigtop's start script exits without these (ZOO_DATADIR_AUTOCREATE_DISABLE)
    for folder in (arguments["data_dir"], arguments["data_log_dir"]):
        make_folders(folder + "/version-2", 0o750, owner)
        own_folder(folder + "/version-2", 0o750, owner)  # an earlier deployment may have left it to root


def places_of(arguments: "NewServerFiles") -> "dict[str, str]":
    """Name → path of each new file, and of zoo.cfg."""
    folders = {"myid": arguments["data_dir"], "initialize": arguments["data_log_dir"]}
    places = {}
    for name in arguments["files"]:
        if not NAME.fullmatch(name):
            raise Problem("unhealthy", f"not a plain file name: {name!r}", "name files without folders")
        folder = folders.get(name, arguments["config_dir"])
        places[name] = f"{folder}/{name}"
    places["zoo.cfg"] = new_zoo_cfg(arguments)
    return places


def check_unused(arguments: "NewServerFiles") -> None:
    """Raises `Problem` if a server runs or the host has data."""
    if not at_rest(zoo_cfg_in_use(arguments), arguments["unit"]):
        raise Problem("unhealthy", "a server is running here", "if it is not needed, stop it first")
    check_no_data([arguments["data_dir"], arguments["data_log_dir"]])


def check_no_data(data_folders: "list[str]") -> None:
    for folder in data_folders:
        if holds_data(folder):
            text = f"{folder}/version-2 is not empty: a new server must have no data (R5)"
            command = f"mv {shlex.quote(folder)} {shlex.quote(folder)}.set-aside"
            raise Problem("unhealthy", text, f"if it is not needed, move it away: {command}")


class NewFiles:
    """The files that a new server shall have (`wanted`: path → content), compared with those on the host (`before`)."""

    def __init__(self, arguments: "NewServerFiles", zoo_cfg: str, wanted: "dict[str, bytes]") -> None:
        self.arguments = arguments
        self.zoo_cfg = zoo_cfg
        self.wanted = dict(wanted)
        self.before = {path: content_of(path) for path in self.wanted}
        if is_foreign_unit(arguments["unit"]):
            # a unit of the operator decides how the server starts and logs
            for path, content in self.before.items():
                if content is not None and os.path.basename(path) in OF_UNIT:
                    del self.wanted[path]
        self.changed = [path for path, content in self.wanted.items() if content != self.before[path]]

    def diff_of(self, path: str) -> "dict[str, str]":
        """In Ansible's form."""
        return {
            "before_header": path,
            "after_header": path,
            "before": shown(path, self.before[path]),
            "after": shown(path, self.wanted[path]),
        }

    def keep_originals(self, checksums: "dict[str, str]") -> str:
        """Renames the files that zkprov has not written and would replace. `checksums`: see `written_checksums`.

        Returns the new path of zoo.cfg, otherwise of the first such file; empty if there is none.
        """
        run = self.arguments["run"]
        named_zoo_cfg = self.arguments.get("zoo_cfg")
        reported = ""
        for path in self.changed:
            content = self.before[path]
            name = os.path.basename(path)
            is_worth_keeping = name in KEPT or path == named_zoo_cfg
            if content is None or not is_worth_keeping or sha256_of(content) == checksums.get(name):
                continue
            new_path = free_name_beside(path, run)
            move(path, new_path)
            if path == self.zoo_cfg or not reported:
                reported = new_path

        if named_zoo_cfg and named_zoo_cfg != self.zoo_cfg and is_there(named_zoo_cfg):
            # as long as it exists, it would count as the server's file
            move(named_zoo_cfg, free_name_beside(named_zoo_cfg, run))
        return reported

    def write(self, checksums: "dict[str, str]", owner: "tuple[int, int]") -> None:
        """Writes the changed files, and adds their checksums to the record."""
        if not self.changed:
            return
        # a file that ZooKeeper itself rewrites gets another mode; the mode of the folder protects it then
        write_all({path: self.wanted[path] for path in self.changed}, owner, self.zoo_cfg)
        new_checksums = {os.path.basename(path): sha256_of(content) for path, content in self.wanted.items()}
        write(self.arguments["control"] + "/laid", json.dumps({**checksums, **new_checksums}).encode())


def sha256_of(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()


def write_new_files(arguments: "NewServerFiles", check: bool) -> "dict[str, Any]":
    """Returns the result of Ansible's module. `check`: only compare."""
    control = arguments["control"]
    data_folders = [arguments["data_dir"], arguments["data_log_dir"]]
    places = places_of(arguments)
    expect_server(arguments["user"], data_folders)
    check_fence(control, arguments["run"], arguments["attempt"])

    contents = {name: base64.b64decode(content) for name, content in arguments["files"].items()}
    unit_flags = contents.pop(UNIT_FLAGS, b"").decode().split()
    asked_flags = contents.pop(JAVA_DROP_IN, b"").decode().splitlines()
    wanted = {places[name]: content for name, content in contents.items()}
    files = NewFiles(arguments, places["zoo.cfg"], wanted)
    if not files.changed and not arguments["run"]:
        return {"changed": False}
    check_unused(arguments)
    result: dict[str, Any] = {"changed": bool(files.changed), "diff": [files.diff_of(path) for path in files.changed]}
    if check:
        return result

    with control_locked(control):
        # checked again under the lock, so that no other run can take the host now
        check_fence(control, arguments["run"], arguments["attempt"])
        user = pwd.getpwnam(arguments["user"])
        owner = (user.pw_uid, user.pw_gid)
        make_server_folders(arguments, owner)
        if forget_layout(control, arguments["unit"]):
            systemctl("daemon-reload")
        if unit_flags or asked_flags:
            set_unit_flags(arguments["unit"], unit_flags, asked_flags)
        elif is_there(flags_drop_in_path(arguments["unit"])) and is_our_unit(arguments["unit"]):
            remove_unit_flags(arguments["unit"])  # they would replace those of the inventory
        checksums = written_checksums(control)
        kept = files.keep_originals(checksums)
        files.write(checksums, owner)
        facts = {"mark": mark_disk(data_folders)}

    if kept:
        result["kept"] = kept
        facts["kept"] = kept
    result["zkprov_result"] = facts
    return result


def bring_up(arguments: "NewServerRequest") -> None:
    """Writes the files and starts the server, or does one of both, as `arguments["act"]` says."""
    if arguments["act"] != "start":
        write_new_files(arguments, check=False)
    if arguments["act"] != "configure":
        expect_server(arguments["user"], ())
        if arguments["run"]:
            check_fence(arguments["control"], arguments["run"], arguments["attempt"])
            enable_after_repair(arguments["control"], arguments["unit"])
        start_unit(arguments, check=False)


def answer(arguments: "NewServerRequest") -> "dict[str, Any]":
    return answer_of(lambda: bring_up(arguments))
