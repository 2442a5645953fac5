"""Moves this program into the network of a server, so that it connects and resolves names as that server does.

Only for a program that has a process of its own, and no other thread yet. No code of a container is loaded or run.
"""

import os

from ..files.file_changes import create_file
from ..process.proc import differs_from_own, proc_path

NEW_NETWORK = 0x40000000
NEW_MOUNTS = 0x20000
PRIVATE_RECURSIVELY = 0x40000 | 0x4000
MOST_BYTES = 1000000
NAME_CACHE = "/var/run/nscd"
"""Through the socket in this folder, the host would answer in place of the container's name server."""


class NotEntered(Exception):
    """The text says why this program cannot use the server's network."""


def enter_network_of(pid: int, hosts_file: str = "") -> str:
    """Returns where this program finds `hosts_file` then: see `HOSTS_FILE_FLAG`. Raises `NotEntered`."""
    has_own_files = differs_from_own(pid, "root/")
    try:
        if differs_from_own(pid, "ns/net"):
            with open(proc_path(pid, "ns/net")) as network:
                call_libc("setns", network.fileno(), NEW_NETWORK)
        if has_own_files:
            take_resolver_of(pid, hosts_file or "/etc/hosts")
    except (ImportError, AttributeError, OSError) as error:
        raise NotEntered(f"zkprov cannot enter its server's network ({error})") from None
    return "/etc/hosts" if hosts_file and has_own_files else hosts_file


def take_resolver_of(pid: int, hosts_file: str) -> None:
    """Gives this process an /etc of its own, with the files by which the container resolves names. Raises OSError."""
    files = {
        "nsswitch.conf": b"hosts: files dns\n",
        "hosts": read_inside(pid, hosts_file),
        "resolv.conf": read_inside(pid, "/etc/resolv.conf"),
    }
    call_libc("unshare", NEW_MOUNTS)
    # without this, the mounts below would also appear on the host
    call_libc("mount", None, b"/", None, PRIVATE_RECURSIVELY, None)
    for folder in filter(os.path.isdir, ("/etc", NAME_CACHE)):
        call_libc("mount", b"tmpfs", folder.encode(), b"tmpfs", 0, None)
    for name, text in files.items():
        with create_file("/etc/" + name, mode=0o644) as file:
            file.write(text)


def read_inside(pid: int, path: str) -> bytes:
    """Empty if the process has no such file."""
    inside = proc_path(pid, "root" + path)
    if not os.path.isfile(inside):
        return b""
    with open(os.open(inside, os.O_RDONLY | os.O_NONBLOCK), "rb") as file:
        return file.read(MOST_BYTES)


def call_libc(function: str, *arguments: object) -> None:
    """Raises OSError. Python has `setns` and `unshare` only since 3.12."""
    import ctypes

    if getattr(ctypes.CDLL(None, use_errno=True), function)(*arguments) != 0:
        raise OSError(f"{function}: {os.strerror(ctypes.get_errno())}")
