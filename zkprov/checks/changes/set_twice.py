"""Finds the values that an inventory sets in two ways, of which only one has an effect."""

from __future__ import annotations

from collections.abc import Iterator

from zkprov.model.config.jvm_flags import flags_of
from zkprov.model.config.system_properties import comparable_value
from zkprov.model.disclosure import public_value
from zkprov.model.host.capacity import heap_by, names_largest_heap
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.text.sizes import java_size


def why_heap_is_ignored(host: InventoryHost) -> str:
    """Empty unless a flag gives the server another heap than `zkprov_heap`."""
    if not host.heap or not names_largest_heap(host.jvm_flags) or heap_by(host.jvm_flags, 0) == java_size(host.heap):
        return ""
    return f"zkprov_heap: {host.heap} has no effect, because -Xmx in zkprov_jvm_flags wins; remove one of them"


def set_twice_warnings(host: InventoryHost) -> Iterator[str]:
    if why := why_heap_is_ignored(host):
        yield why
    flags = flags_of(host.jvm_flags)
    for key, in_flag in (flags.settings | flags.idle).items():
        if key in host.settings and comparable_value(public_value(key, host.settings[key])) != comparable_value(
            in_flag
        ):
            yield f"{key} in zkprov_jvm_flags has no effect, because zkprov_settings wins; remove one of them"
