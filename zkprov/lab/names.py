"""Gives a lab's servers host names that only they resolve, like a name server that can be made to fail."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from zkprov.model.inventory.hosts import LOCAL, InventoryHost
from zkprov.system.whole_files import replace_file

_SECURITY_FILE = "names.security"


def name_of(lab: str, number: int) -> str:
    """A name that no name server knows (RFC 6761)."""
    return f"zk{number}.{lab.replace('_', '-')}.invalid"


def flags(folder: Path, number: int) -> tuple[str, ...]:
    """Flags for a JVM that reads the server's file at each lookup, and caches no answer."""
    return (f"-Djdk.net.hosts.file={_file(folder, number)}", f"-Djava.security.properties={folder / _SECURITY_FILE}")


def write_name_files(folder: Path, hosts: Sequence[InventoryHost]) -> None:
    """Write the files, so that each server resolves the names of all."""
    # By default, Java caches a failed lookup for 10 s. Only its security file can change that, not a system property.
    (folder / _SECURITY_FILE).write_text("networkaddress.cache.ttl=0\nnetworkaddress.cache.negative.ttl=0\n")
    for host in hosts:
        set_known_names(folder, host, [other.address for other in hosts])


def set_known_names(folder: Path, host: InventoryHost, names: Sequence[str]) -> None:
    """Let the server resolve these names, and no others, from its next lookup on."""
    lines = "".join(f"{LOCAL} {name}\n" for name in names)
    replace_file(_file(folder, host.id or 0), lines.encode())


def _file(folder: Path, number: int) -> Path:
    return folder / f"zk{number}.names"
