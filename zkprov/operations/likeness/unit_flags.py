"""Chooses the Java flags that make the operator's unit start a new server like the members."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence

from zkprov.checks.cluster.likeness import Weight, is_asked, is_property
from zkprov.checks.cluster.profiles import Profile
from zkprov.checks.gates.likeness import NewServer, Unlike, differences
from zkprov.model.config.jvm_flags import IGNORE_UNKNOWN
from zkprov.model.disclosure import public_value
from zkprov.model.host.capacity import heap_by
from zkprov.model.host.jvm import Jvm
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.login_names import is_login_flag, is_plain_value
from zkprov.model.survey.traits import HEAP, flag_traits

_COLLECTOR = re.compile(r"-XX:Use\w+GC")


def starts_by_own_command(host: InventoryHost, own_jvm: Jvm) -> bool:
    """Whether the operator's own unit or command starts the server, so that it does not read `jvm_flags`."""
    return own_jvm.has_operator_unit or bool(host.start_command)


def heap_fits(heap: int, memory_kb: int) -> bool:
    """`heap`: in bytes."""
    return heap // 1024 <= memory_kb * 3 // 4


def heap_of_member(member: Jvm, host: InventoryHost) -> str:
    """Empty if the member has the default that the host would get too: that of zkprov's unit, or else Java's."""
    if member.named_heap or not host.has_unit or member.has_default_heap:
        return member.named_heap
    by_java = heap_by(member.flags or (), member.memory_kb)
    return f"{by_java >> 20}m" if by_java else ""


def for_any_java(flags: Sequence[str]) -> tuple[str, ...]:
    """The members' flags, so that another release of Java starts with them too."""
    return (IGNORE_UNKNOWN, *flags) if any(flag.startswith(("-XX:", "-Xlog")) for flag in flags) else tuple(flags)


def may_be_flag(name: str, value: str) -> bool:
    """Whether a system property may stand in a command line, which all users of a host can see."""
    return is_plain_value(value) and public_value(name, value) == value


def flags_for_unit(
    new: NewServer, voters: Mapping[str, Profile], jvms: Sequence[Jvm], memory_kb: int
) -> tuple[str, ...]:
    """`new`: as its unit would start it now. `jvms`: those of the voters. No flag has a secret, because all users can see it."""
    unwanted = [one for one in differences(new, voters) if not is_asked(one.name, new.profile, one.model, new.asked)]
    names = {one.name for one in unwanted}
    of_member = next((jvm.flags for jvm in jvms if jvm.flags), ())
    last_of = {name: flag for flag in of_member for name in flag_traits([flag])}
    # the young generation fits only the members' heap
    flags = [flag for name, flag in last_of.items() if name in names and name != "-Xmn"]
    if any(map(_COLLECTOR.fullmatch, names)) and any(map(_COLLECTOR.fullmatch, new.profile.traits)):
        # Java does not start with two collectors
        flags = [flag for flag in flags if not flag.startswith("-XX:")]

    for one in unwanted:
        if one.name == HEAP and one.weight is Weight.MATTERS:
            flags += _larger_heap(new, one, memory_kb)
        elif is_property(one.name) and one.name in one.model.traits:
            flags += _public_property(one.name, one.model.traits[one.name])
    return for_any_java(flags)


def _larger_heap(new: NewServer, unlike: Unlike, memory_kb: int) -> list[str]:
    """The heap that is asked for, or else that of the members. A smaller one could be below the unit's `-Xms`."""
    heap = int(new.asked.get(HEAP, unlike.model.traits[HEAP]))
    is_larger = heap > int(new.profile.traits[HEAP])
    return [f"-Xmx{heap >> 20}m"] if is_larger and heap_fits(heap, memory_kb) else []


def _public_property(name: str, value: str) -> list[str]:
    """The gate `logins` asks the operator for the flags about logins, because they need files."""
    flag = f"-D{name}={value}"
    return [flag] if may_be_flag(name, value) and not is_login_flag(flag) else []
