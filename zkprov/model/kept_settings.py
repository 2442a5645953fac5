"""`zkprov_kept_settings`: lines of zoo.cfg whose values stay on the servers, so that the inventory need not have them."""

from __future__ import annotations

from zkprov.model.disk_facts import Disk
from zkprov.model.facts import Survey
from zkprov.model.inventory import InventoryHost


def kept_settings(host: InventoryHost, own: Disk | None, survey: Survey | None) -> dict[str, str]:
    """The real values of the host's kept settings.

    A server that has a zoo.cfg keeps its own values. Any other gets those on which the servers in `survey` agree.
    """
    if own is not None and own.settings:
        sources = [own.real_settings]
    else:
        servers = survey.servers if survey is not None else ()
        sources = [disk.real_settings for facts in servers if (disk := facts.disk.value) is not None]
    kept = {}
    for key in host.kept_settings:
        values = {settings[key] for settings in sources if key in settings}
        if len(values) == 1:
            kept[key] = values.pop()
    return kept
