"""The systemd unit that zkprov installs on a simulated machine."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import lru_cache

from zkprov.hosts.systemd_unit import render_unit
from zkprov.model.host.disk_facts import CONTROL
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.remote.files.start_paths import UNIT_FLAGS

JAVA = "/usr/bin/java"
JAVA_MAJOR = 17
MEMORY_KB = 8 << 20
SYSTEMD_VERSION = 252
UNITS = "/etc/systemd/system"
_USED = ("name", "user", "unit", "config_dir", "data_dir", "data_log_dir", "log_dir", "install_dir", "heap")


def unit_path(host: InventoryHost) -> str:
    return f"{UNITS}/{host.unit}.service"


def control_dir(host: InventoryHost) -> str:
    return f"{CONTROL}/{host.name}"


def unit_text(host: InventoryHost) -> str:
    return _rendered(**{name: getattr(host, name) for name in _USED})


@lru_cache(maxsize=256)
def _rendered(**used: str) -> str:
    host = InventoryHost(address="", **used)
    return render_unit(host, control=control_dir(host), java=JAVA, memory_kb=MEMORY_KB, systemd_version=SYSTEMD_VERSION)


def flags_of_start(host: InventoryHost, files: Mapping[str, str]) -> tuple[str, ...]:
    """The heap in the unit, and the flags in `jvm_flags` and in the drop-in for them."""
    heap = re.findall(r"-Xmx\w+", files.get(unit_path(host), ""))[-1:]
    added = [files.get(f"{host.config_dir}/{name}", "") for name in ("jvm_flags", UNIT_FLAGS)]
    return (*heap, *" ".join(added).split())
