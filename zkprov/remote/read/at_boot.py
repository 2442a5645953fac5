"""Whether anything starts a server when its host boots. In doubt something does, so that there is no false alarm."""

import os
import re

from ..process.systemd import runs_systemd, show_unit
from ..shell.trace import script_text

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Dict, Iterator, Sequence

STARTERS = ("WantedBy", "RequiredBy", "BoundBy", "UpheldBy", "TriggeredBy")
BOOT_PROPERTIES = ("UnitFileState", *STARTERS)
BOOT_TARGETS = frozenset(["default.target", "graphical.target", "multi-user.target", "basic.target"])
BOOT_PLACES = (
    "/etc/rc.local",
    "/etc/rc.d/rc.local",
    "/etc/rc3.d",
    "/etc/crontab",
    "/etc/cron.d",
    "/var/spool/cron",
    "/etc/monit",
    "/etc/monit.d",
    "/etc/supervisor",
    "/etc/supervisord.d",
    "/etc/systemd/system/multi-user.target.wants",
    "/etc/systemd/system/default.target.wants",
)
NAMES_SERVER = r"zookeeper|\bzk|@reboot"
NAMES_CONTAINERS = NAMES_SERVER + "|compose|podman|docker start"


def unit_starts_at_boot(shown: "Dict[str, str]", seen: "Sequence[str]" = ()) -> bool:
    """`shown`: its `BOOT_PROPERTIES`. The unit of an init script is never called enabled, and Kafka's may require it."""
    if shown.get("UnitFileState") in ("enabled", "enabled-runtime"):
        return shown["UnitFileState"] == "enabled"
    starters = {name for kind in STARTERS for name in shown.get(kind, "").split()}.difference(seen)
    if starters & BOOT_TARGETS:
        return True
    return any(unit_starts_at_boot(boot_properties(name), [*seen, *starters]) for name in starters)


def boot_properties(name: str) -> "Dict[str, str]":
    return show_unit(name, BOOT_PROPERTIES)


def may_start_at_boot(pattern: str) -> bool:
    """For a server without a unit: whether a file that a boot runs has the pattern outside its comments."""
    if os.geteuid() or not runs_systemd():
        return True  # only root sees the crontabs, and other init systems have other places
    named = re.compile(r"(?im)^[^#\n]*(?:%s)" % pattern)
    texts = map(script_text, boot_files())
    return any(text is None or named.search(text) for text in texts)


def boot_files() -> "Iterator[str]":
    for place in BOOT_PLACES:
        below = [os.path.join(folder, name) for folder, _, names in os.walk(place) for name in names]
        yield from filter(os.path.isfile, [place, *below])
