"""How a new server will differ from the present members. Without this, a plan would show only that it joins.

It compares lines and flags as they are written. The gate `properties` compares what they mean, and knows no agent, path or
number of a port, so it cannot make this list.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence

import msgspec

from zkprov.checks.changes.inventory_mismatch import common_settings, may_be_copied
from zkprov.model.config.jvm_flags import is_for_any_start
from zkprov.model.config.system_properties import comparable_value
from zkprov.model.config.zoo_cfg import OF_VOTERS
from zkprov.model.disclosure import public_flag, public_value
from zkprov.model.host.jvm import Jvm
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.operations.add_node.member_defaults import heap_of_member
from zkprov.operations.configure.diff import FLAGS, ZOO_CFG, flags_in
from zkprov.plan.difference import Difference, difference_of


def differences_from_members(
    host: InventoryHost,
    zoo_cfg: Mapping[str, str],
    member_settings: Sequence[Mapping[str, str]],
    member_jvms: Sequence[Jvm],
) -> list[Difference]:
    """Finds the settings and flags in which a new server would differ from the members.

    `zoo_cfg`: the settings that the host will get. `member_settings`: those of each member. None of them is hidden yet.
    """
    found = (*_of_settings(host, zoo_cfg, member_settings), *_of_flags(host, member_jvms))
    return [msgspec.structs.replace(difference, hosts=(host.name,)) for difference in found]


def _of_settings(
    host: InventoryHost, zoo_cfg: Mapping[str, str], member_settings: Sequence[Mapping[str, str]]
) -> Iterator[Difference]:
    """A setting is no difference if some member has it as the new server will."""
    common = common_settings(member_settings)
    follows_role = OF_VOTERS.keys() - host.settings.keys()
    for key in dict.fromkeys((*zoo_cfg, *common)):
        own = comparable_value(zoo_cfg.get(key))
        is_usual = any(comparable_value(settings.get(key)) == own for settings in member_settings)
        if not member_settings or is_usual or key in follows_role or not may_be_copied(key):
            continue
        old = public_value(key, common[key]) if key in common else None
        new = public_value(key, zoo_cfg[key]) if key in zoo_cfg else None
        yield difference_of(f"{ZOO_CFG} {key}", old, new, is_hidden=old == new)


def _of_flags(host: InventoryHost, member_jvms: Sequence[Jvm]) -> Iterator[Difference]:
    """The flags of the inventory with which no member is known to run."""
    running = [
        (*jvm.flags, *(f"-D{name}={value}" for name, value in jvm.properties.items()))
        for jvm in member_jvms
        if jvm.flags is not None
    ]
    common = common_settings([flags_in("\n".join(map(public_flag, flags))) for flags in running])
    is_usual = not host.heap or any(heap_of_member(jvm, host) == host.heap for jvm in member_jvms)
    heap = () if is_usual else (f"-Xmx{host.heap}",)
    for flag in (*heap, *host.jvm_flags):
        if not running or not is_for_any_start(flag) or any(jvm.runs_with(flag) for jvm in member_jvms):
            continue
        for name, value in flags_in(public_flag(flag)).items():
            yield difference_of(f"{FLAGS} {name}", common.get(name), value, is_hidden=common.get(name) == value)
