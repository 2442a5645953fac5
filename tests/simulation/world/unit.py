"""The systemd unit that zkprov installs on a simulated machine."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from functools import lru_cache

from zkprov.hosts.systemd_unit import OURS, render_unit
from zkprov.model.host.disk_facts import CONTROL
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.remote.files.start_paths import UNIT_FLAGS, flags_drop_in_path
from zkprov.remote.server.unit_flags import flags_to_add

JAVA = "/usr/bin/java"
JAVA_MAJOR = 17
MEMORY_KB = 8 << 20
SYSTEMD_VERSION = 252
CLEARS_VARIABLES = "/usr/bin/env _JAVA_OPTIONS= "
"""A unit whose command has this passes no flag of a drop-in on, and zkprov can see that."""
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
    """The heap in the unit, and the flags in `jvm_flags` and in both parts of the drop-in for them."""
    unit = files.get(unit_path(host), "")
    heap = re.findall(r"-Xmx\w+", unit)[-1:]
    paths = [f"{host.config_dir}/jvm_flags"] if "jvm_flags" in unit or not unit else []
    if CLEARS_VARIABLES not in unit:
        paths += [f"{host.config_dir}/{UNIT_FLAGS}", flags_drop_in_path(host.unit)]
    return (*heap, *" ".join(files.get(path, "") for path in paths).split())


def with_drop_in(host: InventoryHost, files: Mapping[str, str], asked: Sequence[str]) -> dict[str, str]:
    """The files after `planned_text`. The simulated drop-in has only the inventory's part, as plain flags."""
    path = flags_drop_in_path(host.unit)
    others = {name: text for name, text in files.items() if name != path}
    if OURS in files.get(unit_path(host), OURS):
        return others
    flags = flags_to_add(asked, list(flags_of_start(host, others)), "")
    return others | ({path: "\n".join(flags)} if flags else {})
