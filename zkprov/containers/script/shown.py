"""How a message names a program or a file. A script may have taken either name from a secret."""

from __future__ import annotations

import posixpath
import re

from zkprov.containers.images import FAMILIES
from zkprov.model.container.spec import ContainerSpec

_USUAL_FILE = re.compile(r"zoo\.cfg(\.dynamic(\.[0-9a-f]+)?)?|zookeeper\.properties|myid")
_SCRIPT = re.compile(r"[\w-]{1,57}\.(sh|py|pl|rb)")
_PROGRAM_IN_BIN = re.compile(r"\bs?bin/([\w.-]{1,60})")
# fmt: off
_USUAL_PROGRAMS = frozenset({
    "curl", "env", "envsubst", "eval", "find", "java", "kubectl", "ln", "perl", "python", "python3", "read", "shift",
    "sort", "start-zookeeper", "su", "sudo", "wget", "xargs",
})
# fmt: on


def shown_program(spec: ContainerSpec, name: str) -> str:
    """The name of a well-known program, of a script, or of one that the command runs from `bin`; otherwise "a program"."""
    if name in _USUAL_PROGRAMS:
        return name
    in_bin = _PROGRAM_IN_BIN.findall(" ".join((*spec.entry_point, *spec.arguments)))
    is_in_variable = any(name in value for value in spec.environment.values())
    return name if (_SCRIPT.fullmatch(name) or name in in_bin) and not is_in_variable else "a program"


def shown_path(spec: ContainerSpec, path: str) -> str:
    """The path, with `…` for each part that neither a mount nor an image explains."""
    mounted = {*spec.files, *spec.unknown_files, *(mount.target for mount in spec.mounts)}
    if path in mounted:
        return path
    folder, name = posixpath.split(path)
    if folder not in mounted and not any(folder == posixpath.dirname(family.zoo_cfg) for family in FAMILIES):
        mount = spec.mount_of(path)
        folder = f"{mount.target}/…" if mount else "…"
    is_harmless = _USUAL_FILE.fullmatch(name) or shown_program(spec, name) == name
    return f"{folder}/{name if is_harmless else '…'}"
