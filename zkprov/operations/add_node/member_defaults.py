"""What a new server takes from the members, because the inventory does not say it: heap, Java flags and lines of zoo.cfg."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence

import msgspec

from zkprov.checks.changes.inventory_mismatch import common_settings
from zkprov.model.config.zoo_cfg import why_not_settable
from zkprov.model.disclosure import HIDDEN, names_password, public_flag, public_value
from zkprov.model.host.jvm import DEFAULT_MAX_BUFFER, MAX_BUFFER, Jvm, max_buffer_in
from zkprov.model.inventory.adopted_settings import adopted_whitelist
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.admin_access import COMMAND_URL, WITH_TLS
from zkprov.model.text.sizes import java_size

EQUAL = ("tickTime", "initLimit", "syncLimit", "localSessionsEnabled")
"""Lines of zoo.cfg that must be the same on all servers, besides those that the rules decide; so must `jute.maxbuffer`."""
# of each single server, of the configuration, or made from other variables
_OWN = re.compile(
    r"(server|group|weight|quorum|observer|authProvider|enforce)\..*"
    r"|(ssl|secureClient|client|sessionRequire|requireClient).*|peerType"
)
_HEAP = re.compile(r"-X(mx|ms|mn)")
IGNORE_UNKNOWN = "-XX:+IgnoreUnrecognizedVMOptions"
"""The new host may have another release of Java than the members."""


def with_defaults(
    host: InventoryHost,
    files: Mapping[str, str],
    members: Sequence[Mapping[str, str]],
    running: Sequence[Jvm],
    own: Jvm,
) -> tuple[InventoryHost, tuple[str, ...]]:
    """The host with what it takes from the members, and the names and harmless values of that.

    `files`: the settings of its zoo.cfg so far. `members`: those of each member, without passwords. `running`, `own`: the Java
    processes of the members, and what is known of the new host.
    """
    settings = {key: value for key, value in common_settings(members).items() if _is_free(key, value, host, files)}
    flags, heap = _flags(host, running, own)
    taken = [f"heap {heap}"] if heap else []
    taken += [public_flag(flag) for flag in flags if flag != IGNORE_UNKNOWN and not flag.startswith("-Xmx")]
    taken += [f"{key}={public_value(key, value)}" for key, value in settings.items()]
    found = msgspec.structs.replace(
        host,
        settings={**settings, **host.settings, **adopted_whitelist(host, common_settings(members))},
        jvm_flags=(*flags, *host.jvm_flags),
        heap=heap or host.heap,
    )
    return found, tuple(taken)


def _is_free(key: str, value: str, host: InventoryHost, files: Mapping[str, str]) -> bool:
    """Whether neither a rule nor the inventory decides this setting, and the new server would have another value."""
    if key in host.settings or key in host.posture_settings or plain(files.get(key)) == plain(value):
        return False
    names_file = value.startswith("/") and key != COMMAND_URL
    if names_password(key) or HIDDEN in value or names_file:
        return False
    if key in WITH_TLS and not host.posture.quorum:
        return False  # the new server has no key store, and would not start
    return not (_OWN.fullmatch(key) or why_not_settable(key))


def plain(value: str | None) -> str:
    """A setting's value for a comparison: ZooKeeper ignores blanks after commas, and mostly upper case."""
    return ",".join(part.strip() for part in (value or "").split(",")).lower()


def _flags(host: InventoryHost, running: Sequence[Jvm], own: Jvm) -> tuple[tuple[str, ...], str]:
    """The Java flags and the heap that the members have alike. The inventory's own flags replace all but `jute.maxbuffer`."""
    seen = [jvm.flags for jvm in running if jvm.flags is not None]
    if not seen or own.own_unit or host.start_command:
        return (), ""
    alike = [flag for flag in dict.fromkeys(seen[0]) if all(flag in flags for flags in seen)]
    if host.jvm_flags:
        alike = [f for f in alike if f.startswith(MAX_BUFFER) and not max_buffer_in(host.jvm_flags)]
    heap = next((f.removeprefix("-Xmx") for f in alike if f.startswith("-Xmx")), "")
    fits = not own.memory_kb or (java_size(heap) or 0) // 1024 <= own.memory_kb * 3 // 4
    heap = heap if fits and not host.heap else ""
    flags = [f for f in alike if not _HEAP.match(f) or (heap and not f.startswith("-Xmx"))]
    if host.connection == "local" and heap:
        flags.append(f"-Xmx{heap}")
    if any(f.startswith("-XX:") for f in flags):
        flags.insert(0, IGNORE_UNKNOWN)
    return tuple(flags), heap


def unequal(
    host: InventoryHost,
    files: Mapping[str, str],
    members: Sequence[Mapping[str, str]],
    running: Sequence[Jvm],
    own: Jvm,
) -> Iterator[str]:
    """A sentence for each setting that must be the same on all servers, but is not. See `with_defaults`."""
    alike = common_settings(members)
    for key in EQUAL:
        if key in alike and plain(files.get(key)) != plain(alike[key]):
            its = public_value(key, files.get(key, "not set"))
            yield _must(host, key, public_value(key, alike[key]), its, "zkprov_settings")
    buffers = {jvm.max_buffer for jvm in running if jvm.max_buffer}
    wanted = buffers.pop() if len(buffers) == 1 else None
    if own.own_unit or host.start_command:
        if wanted not in (None, DEFAULT_MAX_BUFFER):
            yield f"{host.name} must have the flag {MAX_BUFFER}{wanted}, like the members: check its own start command"
        return
    given = max_buffer_in(host.jvm_flags) or DEFAULT_MAX_BUFFER
    if wanted not in (None, given):
        yield _must(host, "jute.maxbuffer", wanted or "", given, "zkprov_jvm_flags")


def _must(host: InventoryHost, key: str, theirs: str, its: str, variable: str) -> str:
    what = f"{key} must be the same on all servers, but {host.name} will have {its} (members: {theirs})"
    return f"{what}: correct {variable}"
