"""What a new server takes from the members, because the inventory does not say it: heap, Java flags and lines of zoo.cfg."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence, Set
from statistics import mode
from typing import NamedTuple

import msgspec

from zkprov.checks.changes.inventory_mismatch import common_settings
from zkprov.checks.security.joiner_logins import MemberLogins, is_decided_by_variable, lacking_logins
from zkprov.model.config.jvm_flags import IGNORE_UNKNOWN, flags_of, is_guarding
from zkprov.model.config.system_properties import comparable_value, usual_settings
from zkprov.model.config.zoo_cfg import DEFAULTS, why_not_settable
from zkprov.model.disclosure import HIDDEN, names_password, public_flag, public_value
from zkprov.model.host.capacity import names_largest_heap
from zkprov.model.host.jvm import Jvm
from zkprov.model.inventory.adopted_settings import adopted_whitelist
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.security.admin_access import COMMAND_URL, WITH_TLS
from zkprov.model.security.login_names import (
    is_login_flag,
    is_login_setting,
    is_plain_value,
    jaas_path,
    login_properties,
    setting_of,
)
from zkprov.model.security.sasl import CONTEXTS, PROVIDER
from zkprov.model.text.sizes import java_size
from zkprov.operations.likeness.differences import logs_into
from zkprov.operations.likeness.unit_flags import (
    for_any_java,
    heap_fits,
    heap_of_member,
    may_be_flag,
    starts_by_own_command,
)

_NEVER_TAKEN = re.compile(
    r"(server|group|weight|quorum|observer|authProvider|enforce)\..*"
    r"|(ssl(?!QuorumReload)|secureClient|client(?!PortListen)|sessionRequire|requireClient).*|peerType"
)
"""The settings that belong to a single server or to the configuration, or that are made from other variables.

Those about logins are taken together with the operator's JAAS file, and the system properties by `with_properties`.
"""
_NEED_KEY_STORE = (*WITH_TLS, "client.portUnification")
_MAX_HEAP = "-Xmx"
_HEAP_FLAGS = (_MAX_HEAP, "-Xms", "-Xmn")


class CompletedHost(NamedTuple):
    """A host with what it takes from the members."""

    host: InventoryHost
    taken: tuple[str, ...]
    """The names of what it has taken, with the values that are no secrets."""


class _JavaOptions(NamedTuple):
    flags: tuple[str, ...] = ()
    heap: str = ""


def with_defaults(
    host: InventoryHost,
    zoo_cfg: Mapping[str, str],
    member_settings: Sequence[Mapping[str, str]],
    member_jvms: Sequence[Jvm],
    own_jvm: Jvm,
) -> CompletedHost:
    """Completes the host with what all members have in common.

    `zoo_cfg`: the settings that the host would have otherwise
    `member_settings`: the settings of each member, without passwords
    `own_jvm`: what is known about Java on the new host
    """
    # where the members differ, the most frequent value is better than a default of zkprov
    common = common_settings(member_settings) | usual_settings(member_settings, DEFAULTS)
    settings = {key: value for key, value in common.items() if _should_take(key, value, host, zoo_cfg)}
    java = _java_options(host, member_jvms, own_jvm)
    logins = member_logins(member_settings, member_jvms)
    login_flags = () if starts_by_own_command(host, own_jvm) else _login_flags_to_take(host, logins)
    flags = (*java.flags, *login_flags)
    login_settings = _login_settings_to_take(host, logins)
    if not jaas_path((*flags, *host.jvm_flags)):
        # without a JAAS file of the operator, the variables for SASL decide the others
        login_settings = {key: value for key, value in login_settings.items() if _is_other_provider(key, value)}
    settings |= login_settings

    taken = [f"heap {java.heap}"] if java.heap else []
    taken += [public_flag(flag) for flag in flags if flag != IGNORE_UNKNOWN]
    taken += [f"{key}={public_value(key, value)}" for key, value in settings.items()]
    completed = msgspec.structs.replace(
        host,
        settings={**settings, **host.settings, **adopted_whitelist(host, common)},
        jvm_flags=(*flags, *host.jvm_flags),
        heap=java.heap or host.heap,
    )
    return CompletedHost(completed, tuple(taken))


def with_properties(
    completed: CompletedHost, shared: Mapping[str, str], in_zoo_cfg: Set[str], *, has_own_start: bool
) -> CompletedHost:
    """Gives the host the `shared` system properties that it has no value for. The gate `properties` names the rest.

    `in_zoo_cfg`: the settings that stay lines of zoo.cfg, because a member or zkprov's template has them there
    """
    host = completed.host
    flags = []
    settings = {}
    for name, value in shared.items():
        key = setting_of(name)
        if _is_decided(name, host) or HIDDEN in value or key in _NEED_KEY_STORE:
            continue
        if not has_own_start and may_be_flag(name, value) and key not in in_zoo_cfg:
            flags.append(f"-D{name}={value}")
        elif key:
            settings[key] = value

    taken = (*completed.taken, *flags, *(f"{key}={public_value(key, value)}" for key, value in settings.items()))
    host = msgspec.structs.replace(host, settings=settings | host.settings, jvm_flags=(*flags, *host.jvm_flags))
    return CompletedHost(host, taken)


def _is_decided(name: str, host: InventoryHost) -> bool:
    """Whether the host has a value for this property, or gets one together with the members' logins."""
    key = setting_of(name)
    in_settings = key in (*host.settings, *host.posture_settings, *host.kept_settings)
    return in_settings or name in flags_of(host.flags).properties or is_login_setting(key)


def member_logins(member_settings: Sequence[Mapping[str, str]], member_jvms: Sequence[Jvm]) -> MemberLogins:
    return MemberLogins([jvm.logins for jvm in member_jvms if jvm.flags is not None], member_settings)


def _login_flags_to_take(host: InventoryHost, members: MemberLogins) -> tuple[str, ...]:
    """The flags about logins that the host lacks, and that all members have alike. The gate `logins` names the rest."""
    common = common_settings([login_properties(flags) for flags in members.flags])
    lacking = lacking_logins(host, members).properties
    return tuple(f"-D{name}={value}" for name, value in lacking.items() if name in common and is_plain_value(value))


def _login_settings_to_take(host: InventoryHost, members: MemberLogins) -> dict[str, str]:
    """Like `_login_flags_to_take`, for lines of zoo.cfg."""
    common = common_settings(members.settings)
    defaults = CONTEXTS.keys() - host.settings.keys()
    wanted = lacking_logins(host, members).settings.keys() | defaults
    return {key: value for key, value in common.items() if key in wanted and HIDDEN not in value}


def _is_other_provider(key: str, value: str) -> bool:
    return key.startswith("authProvider.") and value != PROVIDER


def _should_take(key: str, value: str, host: InventoryHost, zoo_cfg: Mapping[str, str]) -> bool:
    """Whether neither a rule nor the inventory decides this setting, and the new server would have another value."""
    is_in_inventory = key in host.settings or key in host.posture_settings
    if is_in_inventory or comparable_value(zoo_cfg.get(key)) == comparable_value(value):
        return False
    names_file = value.startswith("/") and key != COMMAND_URL
    if names_password(key) or HIDDEN in value or names_file:
        return False
    if is_decided_by_variable(key, host):
        return False
    if key in WITH_TLS and not host.posture.quorum:
        return False  # the new server has no key store, and would not start
    return not _NEVER_TAKEN.fullmatch(key) and not why_not_settable(key)


def _java_options(host: InventoryHost, member_jvms: Sequence[Jvm], own_jvm: Jvm) -> _JavaOptions:
    """The Java flags and the heap that the host takes from the members."""
    if starts_by_own_command(host, own_jvm):
        return _JavaOptions()
    offered = _offered_flags(host, member_jvms)
    heap = heap_to_take(host, member_jvms, own_jvm)

    # the other flags about the heap fit only the members' heap
    left_out = (_MAX_HEAP,) if heap else _HEAP_FLAGS
    return _JavaOptions(for_any_java([flag for flag in offered if not flag.startswith(left_out)]), heap)


def _offered_flags(host: InventoryHost, member_jvms: Sequence[Jvm]) -> list[str]:
    """The options of Java itself that all members have. Flags of the inventory that are not about logins replace those for tuning."""
    running = [jvm for jvm in member_jvms if jvm.flags is not None]
    known = [(*(jvm.flags or ()), *(flag for flag in jvm.shown if logs_into(flag, host.log_dir))) for jvm in running]
    shared = [flag for flag in dict.fromkeys(known[0] if known else ()) if all(flag in flags for flags in known)]
    if all(map(is_login_flag, host.jvm_flags)):
        return shared
    return [flag for flag in shared if is_guarding(flag) and flag not in host.jvm_flags]


def heap_to_take(host: InventoryHost, member_jvms: Sequence[Jvm], own_jvm: Jvm) -> str:
    """The heap of most members; empty if the inventory decides, or if it needs more than three quarters of the host's memory."""
    heaps = [heap_of_member(jvm, host) for jvm in member_jvms if jvm.flags is not None]
    if host.heap or names_largest_heap(host.jvm_flags) or not heaps:
        return ""
    heap = mode(heaps)
    size = java_size(heap) or 0
    fits = not own_jvm.was_read or heap_fits(size, own_jvm.memory_kb)
    initial_sizes = [java_size(flag.removeprefix("-Xms")) or 0 for flag in host.jvm_flags if flag.startswith("-Xms")]
    return heap if fits and max(initial_sizes, default=0) <= size else ""
