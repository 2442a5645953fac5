"""The Java process of a server in a container."""

from typing import TYPE_CHECKING, List, NamedTuple, Optional

from ..problem import Problem
from ..process.java import memory_kb
from ..process.java_options import started_options
from .runtime import inspect_container
from .server import server_in

if TYPE_CHECKING:
    from ..requests.parts import Container


class ContainedJava(NamedTuple):
    """`flags`: None if no server runs. `memory_kb`: the container's limit, or else the memory of the host."""

    flags: Optional[List[str]]
    memory_kb: int


def java_in(container: "Container") -> ContainedJava:
    try:
        inspected = inspect_container(container) or {}
    except Problem:
        inspected = {}
    limit_kb = int((inspected.get("HostConfig") or {}).get("Memory") or 0) // 1024
    available_kb = min(limit_kb or memory_kb(), memory_kb())
    server = server_in(inspected)
    if server is None:
        return ContainedJava(None, available_kb)
    options = started_options(server, reads_files=False)
    return ContainedJava([option for option in options if not option.startswith("@")], available_kb)
