"""What follows when zkprov's drop-in puts the jars of its own release in the place of the operator's."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

from zkprov.checks.verdict import Evidence, merged
from zkprov.model.host.disk_facts import Disk
from zkprov.model.host.layout import Layout
from zkprov.model.inventory.adopted_settings import ADMIN_ENABLED
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.plan.step import CURRENT, FORMER, Step

DEFAULT_ADMIN_PORT = "8080"
CONSEQUENCES = (
    "an update of your package or a replaced jar then has no effect, and only systemctl starts the right release; "
    "see `zkprov help start/adopt units-and-releases`"
)


def would_open_admin_server(host: InventoryHost, disk: Disk, layout: Layout) -> bool:
    """Whether Apache's jars would open a port that is closed now. Debian's jars, and those of 3.4, have no AdminServer."""
    port = disk.effective.get("admin.serverPort", DEFAULT_ADMIN_PORT).strip()
    is_closed = bool(layout.ports) and port not in map(str, layout.ports)
    is_enabled = disk.effective.get(ADMIN_ENABLED, "").strip().lower() != "false"
    return not layout.switches and host.admin_port is None and is_closed and is_enabled


def notes_about_jars(steps: Sequence[Step], layouts: Mapping[str, Layout]) -> Iterator[str]:
    """Which jars these steps take over, and which they give back."""
    lines = []
    for step in steps:
        if step.layout == CURRENT:
            places = " and ".join(layouts[step.host].hidden) or "your jars"
            lines.append(Evidence(step.host, f"zkprov mounts its jars over {places}; {CONSEQUENCES}"))
        elif step.layout == FORMER:
            lines.append(Evidence(step.host, f"the unit starts your own jars of {step.release} again"))
    return map(str, merged(lines))
