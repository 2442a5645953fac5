#!/usr/bin/python
# ruff: noqa: PTH112, PTH208, PTH110, PTH114, PTH115, PTH118, PTH119, PTH120, PTH123
"""Installs one release in its own folder, next to the others. With `current`, the unit's link then leads to it.

The archive is checked, unpacked under a temporary name, and then renamed. So a folder of a release is always complete.
"""

import base64
import contextlib
import hashlib
import os
import posixpath
import re
import shutil
import subprocess
import tarfile
import time
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.zkprov.files.file_changes import (
    PrivateFolder,
    create_file,
    own_folder,
    remove_tree,
    sync_folder,
)
from ansible.module_utils.zkprov.files.safe_files import Place, entries, is_there
from ansible.module_utils.zkprov.files.start_paths import release_link
from ansible.module_utils.zkprov.problem import Problem
from ansible.module_utils.zkprov.process.fence import check_fence
from ansible.module_utils.zkprov.process.service import at_rest
from ansible.module_utils.zkprov.software.download import PAUSES_S, TRY_LATER, DownloadFailed, Source, opened
from ansible.module_utils.zkprov.software.releases import folder_of, has_release, needs_repair, releases
from ansible.module_utils.zkprov.software.releases import point_current_to as point_to
from ansible.module_utils.zkprov_failure import failing_on_problem

if TYPE_CHECKING:
    from ansible.module_utils.zkprov.requests.modules import Release

MOST = 2_000_000_000
"""Bytes of an archive when unpacked; an official one has 30 MB."""
SPARE = 50_000_000
LONGEST_PAUSE_S = 60
LARGEST_KEYRING = 50_000_000
ARMORED_KEY = re.compile(rb"-----BEGIN PGP PUBLIC KEY BLOCK-----(.*?)-----END", re.DOTALL)
ARGUMENT_SPEC = {
    **{name: {"type": "str", "required": True} for name in ("install_dir", "release", "config_dir", "unit")},
    **{name: {"type": "str", "default": ""} for name in ("archive", "sha512", "keyring", "control", "run")},
    "attempt": {"type": "int", "default": 0},
    "current": {"type": "bool", "default": True},
    "is_listed": {"type": "bool", "default": False},
    "size": {"type": "int", "default": 0},
    "sent": {"type": "dict"},
}


def place_of(params: "Release") -> str:
    return folder_of(params["install_dir"], params["release"])


def source_of(params: "Release", suffix: str = "") -> Source:
    return Source(params["archive"] + suffix, params["release"], params["is_listed"])


def check_disk_space(folder: str, needed: int) -> None:
    while not os.path.exists(folder):
        folder = os.path.dirname(folder)
    free = shutil.disk_usage(folder).free
    if free < needed + SPARE:
        text = f"not enough space at {folder}: {free // 1_000_000} MB are free, {(needed + SPARE) // 1_000_000} MB are needed"
        raise Problem("unhealthy", text, "free disk space there, or set another zkprov_install_dir")


def received_parts(source: Source) -> "Iterator[bytes]":
    """Raises `DownloadFailed`."""
    size = 0
    with opened(source, 60) as response:
        announced = response.headers.get("Content-Length", "")
        for part in iter(lambda: response.read(1 << 20), b""):
            size += len(part)
            if size > MOST:
                text = f"the download of {source.url} is too large: more than {MOST // 1_000_000} MB"
                raise Problem("unhealthy", text, f"correct {source.variable}")
            yield part
    if announced.isdecimal() and size < int(announced):
        raise DownloadFailed(f"the answer ended after {size} of {announced} bytes", TRY_LATER, may_pass=True)


def download(source: Source, path: str) -> None:
    """One attempt. Raises `DownloadFailed` for a fault of the network, and `OSError` for one of the disk."""
    with create_file(path) as out:
        for part in received_parts(source):
            check_disk_space(os.path.dirname(path), len(part))
            out.write(part)


def fetched(source: Source, folder: str, name: str) -> str:
    """Downloads to `folder/name`, and returns that path. It tries again after a fault that may pass."""
    path = os.path.join(folder, name)
    pauses_s = list(PAUSES_S)
    while True:
        remove_tree(path)
        try:
            download(source, path)
            return path
        except DownloadFailed as failure:
            if not failure.may_pass or not pauses_s or failure.pause_s > LONGEST_PAUSE_S:
                raise failure.as_problem(source) from None
            time.sleep(max(pauses_s.pop(0), failure.pause_s))


def check_sum(path: str, wanted: str) -> None:
    digest = hashlib.sha512()
    with open(path, "rb") as file:
        for part in iter(lambda: file.read(1 << 20), b""):
            digest.update(part)
    if wanted and digest.hexdigest() != wanted.lower():
        text = f"the archive does not match its sha512 in the inventory: its SHA-512 is {digest.hexdigest()[:16]}…"
        raise Problem("unhealthy", text, "download the archive again, or correct the sum")


def binary_keyring(keyring: str, folder: str) -> str:
    """The path of the keys in a form that gpgv reads. A text file, like Apache's KEYS, is converted in `folder`."""
    with open(keyring, "rb") as file:
        blocks = ARMORED_KEY.findall(file.read(LARGEST_KEYRING))
    if not blocks:
        return keyring
    path = os.path.join(folder, "keys.gpg")
    with create_file(path) as out:
        for block in blocks:
            # a header has a colon, and the checksum begins with =
            lines = [line for line in block.splitlines() if b":" not in line and not line.strip().startswith(b"=")]
            # a damaged key must not hide the others
            with contextlib.suppress(ValueError):
                out.write(base64.b64decode(b"".join(lines) + b"=="))
    return path


def check_signature(path: str, signature: str, keyring: str) -> None:
    gpgv = shutil.which("gpgv")
    if not gpgv:
        raise Problem(
            "unhealthy",
            "gpgv is missing, so the signature cannot be checked",
            "install gpgv, or empty zkprov_archive_keyring",
        )
    words = [gpgv, "--status-fd", "1", "--keyring", keyring, signature, path]
    done = subprocess.run(words, capture_output=True, timeout=60, check=False)
    if done.returncode == 0:
        return
    unknown_key = re.search(rb"^\[GNUPG:\] NO_PUBKEY (\w+)", done.stdout, re.MULTILINE)
    if unknown_key:
        text = f"the archive is signed by {unknown_key[1].decode()}, which is not in zkprov_archive_keyring"
        raise Problem("unhealthy", text, "use the present KEYS file of Apache ZooKeeper, and an archive from Apache")
    reason = done.stderr.decode(errors="replace").strip().rpartition("\n")[2][:200]
    raise Problem("unhealthy", f"the signature of the archive is not valid: {reason}", "download it again")


def members_of(archive: "tarfile.TarFile", top: str) -> "list[tarfile.TarInfo]":
    """All entries of the archive. Raises `Problem` for the first one that is not a plain file or folder below `top`.

    All links are refused. A link within another link may lead elsewhere than it seems to, and a release has none.
    """
    members = []
    size = 0
    for member in archive:
        path = posixpath.normpath(member.name)
        is_outside = member.name.startswith("/") or (path != top and not path.startswith(top + "/"))
        if is_outside or not (member.isreg() or member.isdir()) or ".." in member.name.split("/"):
            text = f"the archive holds {member.name[:100]!r}, which is outside {top}"
            raise Problem("unhealthy", text, f"use Apache's {top}.tar.gz, not its source; nothing was unpacked")
        size += member.size
        if size > MOST:
            text = f"the archive is too large when unpacked: more than {MOST // 1_000_000} MB"
            raise Problem("unhealthy", text, "use the archive that Apache publishes")
        member.uid = member.gid = 0
        member.uname = member.gname = "root"
        member.mode = 0o755 if member.isdir() or member.mode & 0o100 else 0o644
        members.append(member)
    return members


def open_folders(top: str) -> None:
    """Sets the mode of all folders. Apache's archives have no entry for some, which would keep the mode of the umask."""
    for folder, _, _ in os.walk(top):
        own_folder(folder, 0o755, None)


def repair(install_dir: str, check: bool) -> bool:
    """Sets the modes of each release that needs it. Returns whether there is one."""
    folders = [folder_of(install_dir, release) for release in releases(install_dir, has_release)]
    wrong = [folder for folder in folders if needs_repair(folder)]
    if not check:
        for folder in wrong:
            open_folders(folder)
    return bool(wrong)


def unpack(path: str, params: "Release") -> None:
    top = os.path.basename(place_of(params))
    try:
        with tarfile.open(path) as archive:
            members = members_of(archive, top)
            check_disk_space(params["install_dir"], sum(member.size for member in members))
            with PrivateFolder(params["install_dir"], ".unpacking-") as unfinished:
                # only the checked entries are written
                archive.extractall(unfinished.path, members=members)  # noqa: S202
                lib = f"{unfinished.path}/{top}/lib"
                if not os.path.isdir(lib) or not any(file.endswith(".jar") for file in os.listdir(lib)):
                    remedy = f"correct {source_of(params).variable}"
                    raise Problem("unhealthy", f"the archive has no {top}/lib with jars", remedy)
                open_folders(f"{unfinished.path}/{top}")
                os.sync()
                with Place(place_of(params), follow=False) as (folder, name):
                    if is_there(place_of(params)):
                        os.rename(name, b"half", src_dir_fd=folder, dst_dir_fd=unfinished.descriptor)
                    os.rename(top, name, src_dir_fd=unfinished.descriptor, dst_dir_fd=folder)
                sync_folder(params["install_dir"])
    except (tarfile.TarError, EOFError, ValueError) as error:
        raise Problem("unhealthy", f"the archive cannot be read: {str(error)[:100]}", "download it again") from None


def remove_unfinished(install_dir: str) -> None:
    """Removes the folders of an unpacking that was interrupted."""
    for name in entries(install_dir):
        if name.startswith(".unpacking-"):
            with contextlib.suppress(OSError):
                remove_tree(os.path.join(install_dir, name))


def point(params: "Release", check: bool) -> bool:
    """Makes the unit's link lead to the release. Returns whether it has changed, or would with `check`."""
    current = release_link(params["install_dir"], params["unit"])
    wanted = os.path.basename(place_of(params))
    if os.path.islink(current) and os.readlink(current) == wanted:
        return False
    if os.path.exists(current) and not at_rest(f"{params['config_dir']}/zoo.cfg", params["unit"]):
        text = f"a server runs here from {os.path.realpath(current)}, so {params['release']} is installed but not made current"
        raise Problem("unhealthy", text, "stop it first, or leave zkprov_release as it is")
    if not check:
        point_to(params["install_dir"], params["unit"], params["release"])
    return True


def install(module: Any) -> "dict[str, Any]":
    params: Release = module.params
    if not params["release"]:
        raise Problem("unhealthy", "no release is set", "set zkprov_release")
    repaired = repair(params["install_dir"], module.check_mode)
    if has_release(params["install_dir"], params["release"]):
        switched = params["current"] and point(params, module.check_mode)
        return {"changed": repaired or switched, "release": params["release"]}
    if not params["archive"]:
        text = f"ZooKeeper {params['release']} is not in {params['install_dir']}"
        raise Problem("unhealthy", text, f"set {source_of(params).variable} to a URL, or to a path on this machine")
    if not params["sha512"] and not params["keyring"]:
        text = f"there is no checksum for {params['archive']}"
        variable = (
            f"the sha512 of {params['release']} in zkprov_releases" if params["is_listed"] else "zkprov_archive_sha512"
        )
        raise Problem("unhealthy", text, f"set {variable}, from the .sha512 file next to the archive")
    # an archive of jars unpacks to little more than its own size
    check_disk_space(params["install_dir"], 3 * params["size"])
    if module.check_mode or (params["sent"] is None):
        return {"changed": True, "wants": True, "release": params["release"]}
    remove_unfinished(params["install_dir"])
    with PrivateFolder(params["install_dir"], ".unpacking-") as folder:
        sent = params["sent"]
        path = sent.get("archive") or fetched(source_of(params), folder.path, "archive")
        check_sum(path, params["sha512"])
        if params["keyring"]:
            signature = sent.get("signature") or fetched(source_of(params, ".asc"), folder.path, "signature")
            check_signature(path, signature, binary_keyring(sent["keyring"], folder.path))
        unpack(path, params)
    if params["current"]:
        point(params, check=False)
    return {"changed": True, "release": params["release"]}


def main() -> None:
    module = AnsibleModule(
        argument_spec=ARGUMENT_SPEC,
        supports_check_mode=True,
        no_log=True,  # the URL may have a token, which must not reach the host's syslog
    )
    params: Release = module.params
    with failing_on_problem(module):
        if params["control"]:
            check_fence(params["control"], params["run"], params["attempt"])
        result = install(module)
    result["diff"] = {"before": "", "after": f"{place_of(params)}\n" if result["changed"] else ""}
    module.exit_json(**result)


if __name__ == "__main__":
    main()
