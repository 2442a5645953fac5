"""Prints the flags of the Java process that runs this host's server, as far as they suit a server on another host, and its ports."""

import hashlib
import os
import re
from typing import TYPE_CHECKING, Any, Dict, List, Optional

from ..files.zoo_cfg import zoo_cfg_in_use
from ..links.ports import listeners_beside
from ..logins.names import is_login_flag, properties_in
from ..process.java import heap_of, memory_kb
from ..process.java_options import expanded, started_options
from ..process.proc import open_by
from ..process.server_owner import server_users
from ..process.server_processes import servers_on
from ..secrets.disclosure import names_password, public_flag
from ..secrets.harmless_names import PROPERTY_FLAGS
from ..software.libraries import describe_libraries
from ..software.operator_unit import keeps_operator_unit
from .running import other_java

if TYPE_CHECKING:
    from ..requests.reads import ServerLookup

# No paths, commands and host names: another host may lack them. No remote access to Java: it needs files and ports.
SUITABLE = re.compile(
    r"-X(?:mx|ms|mn|ss)\d+[kmgtKMGT]?|-XX:[+-]?\w+(?:=[\w.,%+-]+)?|-D(?:java\.net\.prefer\w+|sun\.net\.[\w.]+)=[\w.,%+-]*"
    r"|-Djdk\.tls\.[\w.]+=[\w.,]*"
)
UNSUITABLE = re.compile(r"(?i)^-XX:[+-]?(?:\w*(?:File|Path|Archive|Cache|Recording|Options)\b|On|Exit)")


def describe_sockets(pid: int) -> Dict[str, Any]:
    """The fields of `Jvm` about its ports; none if they cannot be seen."""
    opened = open_by(pid)
    if not opened:
        return {}
    try:
        with open("/proc/sys/net/ipv4/ip_local_port_range") as file:
            first_random_port = int(file.read().split()[0])
        listeners = [(one["address"], one["port"]) for one in listeners_beside(pid, opened) if one["own"]]
    except OSError:
        return {}
    return {"listeners": listeners, "first_random_port": first_random_port}


def _default_heap() -> str:
    return "-Xmx" + heap_of(memory_kb())


def suitable(flags: List[str]) -> List[str]:
    default = _default_heap()
    fitting = [flag for flag in flags if SUITABLE.fullmatch(flag) and not UNSUITABLE.search(flag)]
    replaced = [flag for flag in fitting if flag.startswith("-Xmx")][:-1]
    for flag in replaced:
        fitting.remove(flag)
    return [flag for flag in fitting if flag != default and not names_password(flag)]


def describe_flags(flags: Optional[List[str]]) -> Dict[str, Any]:
    """The fields of `zkprov.model.host.jvm.Jvm` that follow from the flags."""
    digests = [hashlib.sha256(os.fsencode(flag)).hexdigest() for flag in flags or () if not _has_password(flag)]
    logins = [public_flag(flag) for flag in flags or () if is_login_flag(flag)]
    own = [flag for flag in flags or () if flag.startswith(PROPERTY_FLAGS) and not _has_password(flag)]
    return {
        "flags": flags and suitable(flags),
        "shown": [public_flag(flag) for flag in flags or () if flag.startswith("-")],
        "digests": digests,
        "logins": logins,
        "properties": properties_in(own),
        "has_default_heap": _default_heap() in (flags or ()),
    }


def _has_password(flag: str) -> bool:
    name, _, value = flag.partition("=")
    return names_password(name) or names_password(value)


def answer(request: "ServerLookup") -> Dict[str, Any]:
    container = request.get("container")
    if container:
        from ..container.java import java_in

        java = java_in(container)
        return {**describe_flags(java.flags), "memory_kb": java.memory_kb, "has_operator_unit": True}
    host = {"memory_kb": memory_kb(), "has_operator_unit": keeps_operator_unit(request)}
    zoo_cfg = zoo_cfg_in_use(request)
    server = next(servers_on(zoo_cfg, server_users(zoo_cfg, request["user"], request["folders"])), None)
    if server is None:
        return {**describe_flags(None), **host}
    # a file that was changed since the start counts as it is now
    flags = [flag for option in started_options(server) for flag in expanded(option)]
    process = {**describe_sockets(server.pid), **describe_libraries(open_by(server.pid) or ())}
    return {**describe_flags(flags), **process, **host, "own_java": other_java(server, "java")}
