#!/usr/bin/python
# ruff: noqa: PTH112, PTH208, PTH110, PTH114, PTH115, PTH118, PTH119, PTH120, PTH123
"""One release in a folder of its own beside the others, and, unless `current` is false, `current` to name it.

Unpacked under a name that nobody uses, looked through before anything is written, and renamed: a folder that is there is whole.
"""

import base64
import contextlib
import hashlib
import http.client
import os
import posixpath
import shutil
import subprocess
import tarfile
import urllib.error
import urllib.parse
import urllib.request
from typing import Any

from ansible.module_utils.basic import AnsibleModule
from ansible.module_utils.zkprov.files.file_changes import PrivateFolder, remove_tree, sync_folder
from ansible.module_utils.zkprov.files.safe_files import Place, entries, is_there
from ansible.module_utils.zkprov.problem import Problem
from ansible.module_utils.zkprov.process.host_state import at_rest, check_fence, disk_problem
from ansible.module_utils.zkprov.software.releases import folder_of, has_release
from ansible.module_utils.zkprov.software.releases import point as point_to

MOST = 2_000_000_000
"""Bytes of an archive when unpacked; an official one has 30 MB."""
SPARE = 50_000_000


def place_of(p: "dict[str, Any]") -> str:
    return str(folder_of(p["install_dir"], p["release"]))


def needs_room(folder: str, needed: int) -> None:
    while not os.path.exists(folder):
        folder = os.path.dirname(folder)
    free = shutil.disk_usage(folder).free
    if free < needed + SPARE:
        text = f"not enough space at {folder}: {free // 1_000_000} MB are free, {(needed + SPARE) // 1_000_000} MB are needed"
        raise Problem("unhealthy", text, "free disk space there, or set another zkprov_install_dir")


def request_for(url: str) -> urllib.request.Request:
    """A user and password in the URL become a header that no redirect gets. urllib would take them for the host's name."""
    parts = urllib.parse.urlsplit(url)
    user, _, host = parts.netloc.rpartition("@")
    request = urllib.request.Request(parts._replace(netloc=host).geturl() if user else url)  # noqa: S310
    if user:
        credentials = urllib.parse.unquote_to_bytes(user if ":" in user else user + ":")
        request.add_unredirected_header("Authorization", "Basic " + base64.b64encode(credentials).decode())
    return request


def fetched(url: str, folder: str, name: str) -> str:
    """Certificates are checked, and proxies taken from the environment, as Python does."""
    path = os.path.join(folder, name)
    try:
        with urllib.request.urlopen(request_for(url), timeout=60) as response, open(path, "wb") as out:  # noqa: S310
            size = 0
            for part in iter(lambda: response.read(1 << 20), b""):
                size += len(part)
                if size > MOST:
                    text = f"the download of {url} is too large: more than {MOST // 1_000_000} MB"
                    raise Problem("unhealthy", text, "correct zkprov_archive")
                needs_room(folder, len(part))
                out.write(part)
    except (ValueError, http.client.InvalidURL):
        # their messages quote parts of the URL
        raise Problem("unhealthy", f"not a valid URL: {url}", "write special characters in it as %XX") from None
    except (TimeoutError, urllib.error.URLError, http.client.HTTPException) as error:
        text = f"cannot fetch {url}: {str(getattr(error, 'reason', '') or error)[:200]}"
        raise Problem(
            "unhealthy", text, "correct zkprov_archive, or name a path on the machine that runs Ansible"
        ) from None
    return path


def check_sum(path: str, want: str) -> None:
    digest = hashlib.sha512()
    with open(path, "rb") as file:
        for part in iter(lambda: file.read(1 << 20), b""):
            digest.update(part)
    if want and digest.hexdigest() != want.lower():
        text = f"the archive does not match its sha512 in the inventory: its SHA-512 is {digest.hexdigest()[:16]}…"
        raise Problem("unhealthy", text, "download the archive again, or correct the sum")


def check_signature(path: str, signature: str, keyring: str) -> None:
    gpgv = shutil.which("gpgv")
    if not gpgv:
        raise Problem(
            "unhealthy",
            "gpgv is missing, so the signature cannot be checked",
            "install gpgv, or empty zkprov_archive_keyring",
        )
    words = [gpgv, "--keyring", keyring, signature, path]
    done = subprocess.run(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, timeout=60, check=False)
    if done.returncode != 0:
        said = [line for line in done.stdout.decode(errors="replace").splitlines() if line.strip()]
        raise Problem(
            "unhealthy",
            f"the signature of the archive is not valid: {said[-1][:200] if said else ''}",
            "download it again",
        )


def members_of(archive: "tarfile.TarFile", top: str) -> "list[tarfile.TarInfo]":
    """All of them, each a plain file or folder below `top`. Raises Problem naming the first that is not.

    Links are refused, wherever they lead: one within another leads elsewhere than it reads, and a release has none.
    """
    found = []
    size = 0
    for member in archive:
        path = posixpath.normpath(member.name)
        out = member.name.startswith("/") or (path != top and not path.startswith(top + "/"))
        if out or not (member.isreg() or member.isdir()) or ".." in member.name.split("/"):
            text = f"the archive holds {member.name[:100]!r}, which is outside {top}"
            raise Problem("unhealthy", text, "use the archive that Apache publishes; nothing was unpacked")
        size += member.size
        if size > MOST:
            text = f"the archive is too large when unpacked: more than {MOST // 1_000_000} MB"
            raise Problem("unhealthy", text, "use the archive that Apache publishes")
        member.uid = member.gid = 0
        member.uname = member.gname = "root"
        member.mode = 0o755 if member.isdir() or member.mode & 0o100 else 0o644
        found.append(member)
    return found


def unpack(path: str, p: "dict[str, Any]") -> None:
    top = os.path.basename(place_of(p))
    try:
        with tarfile.open(path) as archive:
            members = members_of(archive, top)
            needs_room(p["install_dir"], sum(m.size for m in members))
            with PrivateFolder(p["install_dir"], ".unpacking-") as unfinished:
                # what was looked through is what is written
                archive.extractall(unfinished.path, members=members)  # noqa: S202
                lib = f"{unfinished.path}/{top}/lib"
                if not os.path.isdir(lib) or not any(n.endswith(".jar") for n in os.listdir(lib)):
                    raise Problem("unhealthy", f"the archive has no {top}/lib with jars", "set another zkprov_archive")
                os.sync()
                with Place(place_of(p), follow=False) as (folder, name):
                    if is_there(place_of(p)):
                        os.rename(name, b"half", src_dir_fd=folder, dst_dir_fd=unfinished.descriptor)
                    os.rename(top, name, src_dir_fd=unfinished.descriptor, dst_dir_fd=folder)
                sync_folder(p["install_dir"])
    except (tarfile.TarError, EOFError, ValueError) as error:
        raise Problem("unhealthy", f"the archive cannot be read: {str(error)[:100]}", "download it again") from None


def sweep(install_dir: str) -> None:
    """What an unpacking that was cut off has left."""
    for name in entries(install_dir):
        if name.startswith(".unpacking-"):
            with contextlib.suppress(OSError):
                remove_tree(os.path.join(install_dir, name))


def point(p: "dict[str, Any]", check: bool) -> bool:
    """Whether `current` was changed, or would be."""
    current = f"{p['install_dir']}/current"
    want = os.path.basename(place_of(p))
    if os.path.islink(current) and os.readlink(current) == want:
        return False
    if os.path.exists(current) and not at_rest(f"{p['config_dir']}/zoo.cfg", p["unit"]):
        text = (
            f"a server runs here from {os.path.realpath(current)}, so {p['release']} is installed but not made current"
        )
        raise Problem("unhealthy", text, "stop it first, or leave zkprov_release as it is")
    if not check:
        point_to(p["install_dir"], p["release"])
    return True


def install(module: Any) -> "dict[str, Any]":
    p = module.params
    if not p["release"]:
        raise Problem("unhealthy", "no release is set", "set zkprov_release")
    if has_release(p["install_dir"], p["release"]):
        return {"changed": p["current"] and point(p, module.check_mode), "release": p["release"]}
    if not p["archive"]:
        text = f"ZooKeeper {p['release']} is not in {p['install_dir']}"
        raise Problem(
            "unhealthy",
            text,
            "set zkprov_archive (or its archive in zkprov_releases) to an URL or to a path on the machine that runs Ansible",
        )
    if not p["sha512"] and not p["keyring"]:
        text = f"there is no checksum for {p['archive']}"
        raise Problem("unhealthy", text, "set zkprov_archive_sha512, from the .sha512 file next to the archive")
    # an archive of jars unpacks to little more than its own size
    needs_room(p["install_dir"], 3 * p["size"])
    if module.check_mode or (p["sent"] is None):
        return {"changed": True, "wants": True, "release": p["release"]}
    sweep(p["install_dir"])
    with PrivateFolder(p["install_dir"], ".unpacking-") as folder:
        sent = p["sent"]
        path = sent.get("archive") or fetched(p["archive"], folder.path, "archive")
        check_sum(path, p["sha512"])
        if p["keyring"]:
            signature = sent.get("signature") or fetched(p["archive"] + ".asc", folder.path, "signature")
            check_signature(path, signature, sent["keyring"])
        unpack(path, p)
    if p["current"]:
        point(p, False)
    return {"changed": True, "release": p["release"]}


def main() -> None:
    words = ("install_dir", "release", "config_dir", "unit")
    module = AnsibleModule(
        argument_spec={
            **{word: {"type": "str", "required": True} for word in words},
            **{word: {"type": "str", "default": ""} for word in ("archive", "sha512", "keyring", "control", "run")},
            "attempt": {"type": "int", "default": 0},
            "current": {"type": "bool", "default": True},
            "size": {"type": "int", "default": 0},
            "sent": {"type": "dict"},
        },
        supports_check_mode=True,
        no_log=True,  # the URL may have a token, which must not reach the host's syslog
    )
    try:
        try:
            if module.params["control"]:
                check_fence(module.params["control"], module.params["run"], module.params["attempt"])
            result = install(module)
        except OSError as error:
            raise disk_problem(error) from None
    except Problem as problem:
        module.fail_json(**problem.as_failure())
    result["diff"] = {"before": "", "after": f"{place_of(module.params)}\n" if result["changed"] else ""}
    module.exit_json(**result)


if __name__ == "__main__":
    main()
