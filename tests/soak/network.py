"""Cuts a server of a lab off from the other servers, in a network namespace that only the soak uses."""

from __future__ import annotations

import contextlib
import os
import re
import shutil
import subprocess
import sys
import threading
from collections.abc import Sequence
from pathlib import Path
from types import TracebackType

from zkprov.hosts.local.processes import ServerProcess
from zkprov.lab.lab import Lab
from zkprov.model.inventory.hosts import InventoryHost

_INSIDE = "ZKPROV_SOAK_NAMESPACE"
_TABLE = """
table inet soak {
  set cut { type inet_service; }
  chain out {
    type filter hook output priority 0;
    tcp sport @cut drop
    tcp dport @cut drop
  }
}
"""
_POLL_S = 0.05


def enter_namespace(module: str, arguments: Sequence[str]) -> str:
    """Starts `python -m module` again in a namespace of its own. Returns only if it is there already (""), or why it cannot be."""
    if os.environ.get(_INSIDE):
        return ""
    missing = [name for name in ("unshare", "ip", "nft") if not shutil.which(name)]
    if missing:
        return f"{' and '.join(missing)} not found"
    enter = ("unshare", "--net", *(() if os.geteuid() == 0 else ("--user", "--map-root-user")))
    tried = subprocess.run((*enter, "nft", "list", "ruleset"), check=False, capture_output=True, text=True)
    if tried.returncode == 0:
        sys.stdout.flush()
        os.environ[_INSIDE] = "1"
        again = (sys.executable, "-m", module, *arguments)
        os.execvp(enter[0], (*enter, "sh", "-c", 'ip link set lo up && exec "$@"', "sh", *again))
    return tried.stderr.strip()


class Network:
    """`cut_off` drops what a server sends to the others and gets from them; clients and zkprov still reach it."""

    def __init__(self, lab: Lab) -> None:
        self._lab = lab
        self._mended = threading.Event()
        self._watch: threading.Thread | None = None

    def __enter__(self) -> Network:
        if self.can_cut:
            _nft("-f", "-", text=_TABLE)
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        self.mend()
        if self.can_cut:
            _nft("delete", "table", "inet", "soak")

    @property
    def can_cut(self) -> bool:
        return bool(os.environ.get(_INSIDE))

    def cut_off(self, host: InventoryHost, process: ServerProcess) -> None:
        self.mend()
        own = _peer_ports(host)
        _drop(own)
        others = {port for each in self._lab.hosts if each is not host for port in _peer_ports(each)}
        self._mended.clear()
        self._watch = threading.Thread(target=self._follow, args=(process.pid, others, own), daemon=True)
        self._watch.start()

    def mend(self) -> None:
        if self._watch:
            self._mended.set()
            self._watch.join()
            self._watch = None
            _nft("flush", "set", "inet", "soak", "cut")

    def _follow(self, pid: int, others: set[int], dropped: set[int]) -> None:
        """The server's own connections to others leave from ports that are known only once they are open."""
        while True:
            if new := _local_ports(pid, others) - dropped:
                _drop(new)
                dropped |= new
            if self._mended.wait(_POLL_S):
                return


def _peer_ports(host: InventoryHost) -> set[int]:
    return {host.quorum_port, host.election_port}


def _local_ports(pid: int, remote: set[int]) -> set[int]:
    """From which ports this process is connected to one of the `remote` ports."""
    sockets = set()
    ports = set()
    for file in Path("/proc", str(pid), "fd").glob("*"):
        with contextlib.suppress(OSError):  # closed meanwhile
            if found := re.fullmatch(r"socket:\[(\d+)\]", os.readlink(file)):
                sockets.add(found[1])
    for table in ("tcp", "tcp6"):
        for line in Path("/proc/net", table).read_text().splitlines()[1:]:
            fields = line.split()
            local, peer = (int(fields[n].rpartition(":")[2], 16) for n in (1, 2))
            if fields[9] in sockets and peer in remote:
                ports.add(local)
    return ports


def _drop(ports: set[int]) -> None:
    _nft("add", "element", "inet", "soak", "cut", f"{{ {', '.join(map(str, sorted(ports)))} }}")


def _nft(*arguments: str, text: str = "") -> None:
    subprocess.run(("nft", *arguments), input=text, text=True, check=True)
