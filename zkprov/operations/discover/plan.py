"""Decides what an inventory of running servers says, and which values of an existing one are wrong."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from enum import StrEnum
from typing import Any

import msgspec

from zkprov.model.cluster.members import Members
from zkprov.model.cluster.server import WILDCARDS, loopback
from zkprov.model.disclosure import HIDDEN, public_value, without_passwords
from zkprov.model.inventory.adopted_settings import LISTEN_ON_ALL, adopted_settings
from zkprov.model.inventory.hosts import STOPPED, InventoryHost
from zkprov.model.security.tls_mode import TlsMode
from zkprov.operations.add_node.member_defaults import plain
from zkprov.operations.discover.releases import missing_checksum, needed_releases, release_entries
from zkprov.operations.discover.start_commands import COMMANDS, commands_of, why_no_commands
from zkprov.operations.discover.values import (
    DEFAULTS,
    Gap,
    Given,
    Member,
    Secret,
    Security,
    Values,
    common_settings,
    common_withheld,
    hidden_settings,
    new_server_settings,
    running_release,
    security_of,
    values_of,
)

OF_HOST = ("id", "address", "further_addresses", "role", "quorum_group", "quorum_weight")
"""Values that are never written for the whole group."""
FOLDERS = ("config_file", "config_dir", "data_dir", "data_log_dir", "log_dir")
STARTED_BY = ("unit", "user", *COMMANDS, "java", "classpath", "install_dir")
OF_NEW_SERVERS = ("release", "releases", "heap")
"""Values that count only if they are equal everywhere."""
PORTS = ("client_port", "client_host", "secure_client_port", "quorum_port", "election_port", "admin_port")
ORDER = (*OF_HOST, *FOLDERS, *STARTED_BY, *OF_NEW_SERVERS, *PORTS, "admin_address", "tunnel")
"""The order in which an inventory has the values; all others follow."""
NOT_ON_THIS_MACHINE = ("user", "unit", "heap", "install_dir")
"""Values that zkprov uses only on hosts that it reaches over SSH."""
LOCAL = {"ansible_connection": "local"}
SUPER_USER = "the super user's password"
SUPER_PASSWORD = "ZKPROV_SUPER_PASSWORD"  # noqa: S105 — the variable's name

Unfit = Callable[[str, Any], str]
"""Says why a field of `InventoryHost` cannot have a value; empty if it can."""


class Wish(msgspec.Struct, frozen=True):
    """What the operator said for a new inventory.

    `group`: the name of the ensemble's group
    `access`: Ansible's variables for hosts that are reached over SSH
    `files`: variables that name files on this machine
    `stopped`: whether no other program writes zoo.cfg; None if the operator did not say it
    `usual`: the settings that zkprov's template writes into zoo.cfg
    """

    group: str
    given: Given = Given()
    access: dict[str, Any] = {}
    files: dict[str, str] = {}
    stopped: bool | None = None
    usual: dict[str, str] = {}


class Draft(msgspec.Struct, frozen=True):
    """A new inventory. `hosts`, `shared`: variables of each host, and of the group."""

    group: str
    hosts: dict[str, dict[str, Any]]
    shared: dict[str, Any]
    gaps: tuple[Gap, ...] = ()
    secrets: tuple[Secret, ...] = ()


class WrongValue(msgspec.Struct, frozen=True):
    """A variable that contradicts the running server. Both values are text, as an inventory has them."""

    server: str
    variable: str
    inventory: str
    running: str


def draft_of(
    members: Sequence[Member], live: Members | None, wish: Wish, unfit: Unfit, known: Iterable[Gap] = ()
) -> Draft:
    """The inventory of these members, with what is missing in it. `known`: gaps that were found before."""
    security = security_of(members, wish.given)
    gaps = [*known, *security.gaps]
    if wrong := [f"zkprov_{f}: {why}" for f, v in security.values.items() if (why := unfit(f, v))]:
        gaps += [Gap((), what, "set TLS and SASL manually: see docs/security.md") for what in wrong]
        security.values = {}
    members = _with_folders(members, gaps)
    hosts, shared = _divided({m.name: _values(m, live, security, unfit, gaps) for m in members})
    _keep_from_new_hosts(members, hosts, shared)
    shared |= {field: value for field, value in security.values.items() if value != DEFAULTS[field]}
    shared |= _for_new_servers(members, wish, security, unfit, gaps)
    variables = {f"zkprov_{field}": _written(value) for field, value in _ordered(shared).items()}
    if wish.stopped:
        variables["zkprov_foreign_config_manager"] = STOPPED
    else:
        gaps.append(_manager(members, wish.stopped))
    every = {m.name: {**_reach(m, members), **_named(m, hosts[m.name])} for m in members}
    by_sasl = security.values.get("client_sasl") and security.values["sasl_super"]
    if not security.values.get("super_dn") and not by_sasl:
        security.secrets.insert(0, _super_user(members))
    return Draft(
        wish.group, every, {**_access(members, wish), **wish.files, **variables}, merged(gaps), tuple(security.secrets)
    )


def _with_folders(members: Sequence[Member], gaps: list[Gap]) -> Sequence[Member]:
    """The members that can be in one inventory.

    Servers of one machine need folders of their own, so one whose folders are unknown is left out.
    """
    machines = Counter(member.reach for member in members)
    left_out = [m for m in members if machines[m.reach] > 1 and not (m.setup and m.setup.settings)]
    for member in left_out:
        gaps += unread(member)
        what = "it is not in the inventory, because it shares a machine and its folders are unknown"
        gaps.append(Gap((member.name,), what, "repeat this when it runs"))
    return [m for m in members if m not in left_out]


def _values(member: Member, live: Members | None, security: Security, unfit: Unfit, gaps: list[Gap]) -> Values:
    values = values_of(member, live)
    if not TlsMode(security.values.get("posture", TlsMode.PLAIN)).has_secure_port:
        values.pop("secure_client_port", None)
    gaps += _add_start(member, values, unfit)
    for field, value in tuple(values.items()):
        if value is not None and (why := unfit(field, value)):
            del values[field]
            gaps.append(Gap((member.name,), f"zkprov_{field}: {why}", "zkprov cannot use this value"))
    gaps += unread(member)
    return _ordered(values)


def _for_new_servers(
    members: Sequence[Member], wish: Wish, security: Security, unfit: Unfit, gaps: list[Gap]
) -> Values:
    """The members' release with its archive, and their settings in zoo.cfg."""
    found: Values = {}
    releases = sorted({release for release in map(running_release, members) if not unfit("release", release)})
    if len(releases) == 1:
        found["release"] = releases[0]
    elif releases:
        gaps.append(Gap((), f"the members run {' and '.join(releases)}", "set zkprov_release after the upgrade"))
    else:
        gaps.append(Gap((), "the release of the members", "set zkprov_release, and its archive in zkprov_releases"))
    # on this machine, zkprov installs no archives
    if all(member.reach for member in members) and (needed := needed_releases(releases)):
        found["releases"] = release_entries(needed)
        gaps += map(missing_checksum, needed)
    settings = new_server_settings(common_settings(members), wish.usual, security.values)
    settings = {key: value for key, value in settings.items() if HIDDEN not in value}
    kept = hidden_settings(members)
    odd = [key for key, value in settings.items() if unfit("settings", {key: value})]
    odd += [key for key in kept if unfit("kept_settings", [key])]
    if odd:
        gaps.append(Gap((), f"the settings {', '.join(odd)}", "copy them from zoo.cfg to zkprov_settings"))
    if fit := {key: value for key, value in settings.items() if key not in odd}:
        found["settings"] = fit
    if names := [key for key in kept if key not in odd]:
        found["kept_settings"] = names
    return found


def _access(members: Sequence[Member], wish: Wish) -> dict[str, Any]:
    if not any(m.reach for m in members):
        return LOCAL
    return {**wish.access, "ansible_become": False} if any(m.host.no_sudo for m in members) else wish.access


def merged(gaps: Iterable[Gap]) -> tuple[Gap, ...]:
    """The same gaps, with servers that lack the same thing in one of them."""
    found: dict[tuple[str, str, bool], Gap] = {}
    for gap in gaps:
        before = found.get(key := (gap.what, gap.how, gap.blind))
        servers = (*(before.servers if before else ()), *gap.servers)
        found[key] = msgspec.structs.replace(gap, servers=tuple(dict.fromkeys(servers)))
    return tuple(found.values())


def _add_start(member: Member, values: Values, unfit: Unfit) -> Iterator[Gap]:
    """Add what starts and stops the server, if it is not a systemd unit that zkprov can use."""
    setup = member.setup
    if setup is None or setup.contained:
        return
    if member.reach and setup.unit:
        return
    commands = commands_of(setup)
    if not any(unfit(field, command) for field, command in commands.items()):
        values |= commands
    if not member.reach:
        for field in NOT_ON_THIS_MACHINE:
            values.pop(field, None)
    if "start_command" in values:
        return
    if not member.reach:
        values["classpath"] = setup.classpath
    # on this machine, zkprov starts the server itself, unless another program would start it too
    if member.reach or setup.supervised or setup.shared_unit or setup.secret_variables:
        how = "give it a unit of its own, or set zkprov_start_command, zkprov_stop_command and zkprov_is_active_command"
        yield Gap((member.name,), why_no_commands(setup), how)


def unread(member: Member) -> Iterator[Gap]:
    """What is missing because the host, or the server's files, could not be read."""
    host = member.host
    setup = member.setup
    own = (member.name,)
    if host.no_sudo:
        yield Gap(own, f"zkprov cannot become root there: {host.no_sudo}", host.remedy)
    if setup is None and host.problem:
        yield Gap(own, f"the host was not read: {host.problem}", host.remedy, blind=True)
    elif setup is None:
        what = "the host hides the processes of other users" if host.hidden else "no server with these ports runs there"
        yield Gap(own, what, "read it as root" if host.hidden else "start the server, then repeat this", blind=True)
    elif setup.contained:
        yield Gap(own, "the server runs in a container", "zkprov checks it, but does not change it")
    elif not setup.settings:
        yield Gap(own, f"zoo.cfg was not read: {setup.problem}", "read it as root", blind=True)


def _manager(members: Sequence[Member], stopped: bool | None) -> Gap:
    said = next((f"{m.name}'s zoo.cfg says: {m.setup.managed}" for m in members if m.setup and m.setup.managed), "")
    what, none = ("writes", "once none does") if stopped is False else ("may write", "if none does")
    what = f"another program {what} zoo.cfg"
    how = f"{none}, set zkprov_foreign_config_manager: {STOPPED}"
    return Gap((), f"{what} ({said})" if said else what, how)


def _super_user(members: Sequence[Member]) -> Secret:
    if any(m.setup and m.setup.super_digest for m in members):
        return Secret(SUPER_USER, f"{SUPER_PASSWORD}; ask the person who set superDigest")
    if any(m.setup and m.setup.settings for m in members):
        return Secret(SUPER_USER, f"{SUPER_PASSWORD}; there is none yet: choose one, and `zkprov adopt` sets it")
    return Secret(SUPER_USER, SUPER_PASSWORD)


def _divided(found: Mapping[str, Values]) -> tuple[dict[str, Values], Values]:
    """The values of each host, and those that all hosts share. Defaults are left out.

    A host whose value is unknown gets that of the others, if they agree.
    """
    hosts: dict[str, Values] = {name: {} for name in found}
    shared: Values = {}
    if all(v.get("data_log_dir") == v.get("data_dir") for v in found.values()):
        found = {name: {f: v for f, v in values.items() if f != "data_log_dir"} for name, values in found.items()}
    # a new server gets zkprov's own unit, also on a host with Kafka's packages
    unshared = [*OF_HOST]
    if any("config_file" in values for values in found.values()):
        unshared += ["config_file", "unit"]
    for field in dict.fromkeys(f for values in found.values() for f in values):
        known = {name: values[field] for name, values in found.items() if field in values}
        first = next(iter(known.values()))
        if field not in unshared and all(value == first for value in known.values()):
            if first != DEFAULTS[field] or field == "data_log_dir":
                shared[field] = first
        elif field not in OF_NEW_SERVERS:
            for name, value in known.items():
                if value != DEFAULTS[field] or field in (*OF_HOST[:2], "data_log_dir"):
                    hosts[name][field] = value
    return hosts, shared


def _keep_from_new_hosts(members: Sequence[Member], hosts: dict[str, Values], shared: Values) -> None:
    """Move values from the group to each host, if they do not suit an empty host that is added later."""
    fields = [*COMMANDS]
    if any(member.reach for member in members):
        fields.append("java")
    if shared.get("user") == "root":
        fields.append("user")
    moved = {field: shared.pop(field) for field in fields if field in shared}
    for member in members:
        # only a host that was not read gets the commands of the others
        own = {
            field: value for field, value in moved.items() if field not in COMMANDS or _may_use(member, field, value)
        }
        hosts[member.name] = _ordered(hosts[member.name] | own)


def _may_use(member: Member, field: str, command: str) -> bool:
    return member.setup is None or commands_of(member.setup).get(field) == command


def _ordered(values: Values) -> Values:
    return dict(sorted(values.items(), key=lambda one: ORDER.index(one[0]) if one[0] in ORDER else len(ORDER)))


def _reach(member: Member, members: Sequence[Member]) -> dict[str, Any]:
    """How one host is reached, if that is not how the others are."""
    if not member.reach:
        return LOCAL if any(m.reach for m in members) else {}
    return {"ansible_host": member.reach} if member.reach != member.name else {}


def _named(member: Member, values: Values) -> dict[str, Any]:
    """The variables of one host. `zkprov_address` is left out if it is how the host is reached."""
    usual = member.reach or member.name
    return {f"zkprov_{f}": _written(v) for f, v in values.items() if f != "address" or v != usual}


def _written(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _as_typed(one) for key, one in value.items()}
    if isinstance(value, StrEnum):
        return str(value)
    return 0 if value is None else value


def _as_typed(setting: str | dict[str, str]) -> Any:
    """A setting of zoo.cfg as people write it in YAML: numbers and `true` without quotes."""
    if isinstance(setting, dict):
        return setting
    if re.fullmatch(r"0|[1-9]\d{0,17}", setting, re.ASCII):
        return int(setting)
    return {"true": True, "false": False}.get(setting, setting)


def wrong_values(
    hosts: Sequence[tuple[InventoryHost, Member]], live: Members | None, given: Given, usual: Mapping[str, str]
) -> tuple[WrongValue, ...]:
    """The variables that contradict the running servers, in the order of the hosts."""
    members = [member for _, member in hosts]
    security = security_of(members, given)
    real = common_settings(members) | without_passwords(common_withheld(members))
    common = new_server_settings(real, usual, security.values)
    read = any(m.setup and m.setup.settings for m in members)
    secured = {"posture": TlsMode.PLAIN, "quorum_sasl": False, **security.values} if read and not security.gaps else {}
    found = []
    for host, member in hosts:
        running = {**values_of(member, live), **secured}
        for field, right in running.items():
            own = getattr(host, field)
            if field == "further_addresses" and own is None:
                own = ()
            if own != right and not _agree(host, member, field, right):
                found.append(WrongValue(host.name, f"zkprov_{field}", _text(own), _text(right)))
        found += _wrong_start(host, member)
        written = {**usual, **host.posture_settings, **host.settings, **adopted_settings(host, common, [LISTEN_ON_ALL])}
        for key, value in common.items():
            is_kept = key in host.kept_settings and key not in written
            if HIDDEN in value or is_kept or plain(written.get(key, "")) == plain(value):
                continue
            listed = public_value(key, written[key]) if key in written else "not set"
            found.append(WrongValue(host.name, f"zkprov_settings: {key}", listed, public_value(key, value)))
    return tuple(found)


def _wrong_start(host: InventoryHost, member: Member) -> Iterator[WrongValue]:
    """The commands that the inventory lacks for a server without a unit of its own."""
    setup = member.setup
    if setup is None or setup.unit or host.start_command or host.connection == "local":
        return
    for field, command in commands_of(setup).items():
        yield WrongValue(host.name, f"zkprov_{field}", "not set", command)


def _agree(host: InventoryHost, member: Member, field: str, right: Any) -> bool:
    """Whether another value is right too, or is the operator's choice."""
    setup = member.setup
    line = member.line
    match field:
        case "java" | "heap" | "release":
            return True  # for new servers
        case "install_dir":
            taken = member.host.install_dir_taken and host.install_dir == DEFAULTS[field]
            return (
                bool(host.why_no_switch) or host.connection == "local" or not (taken or (setup and setup.install_dir))
            )
        case "id" | "quorum_group" | "quorum_weight":
            return getattr(host, field) is None
        case "address":
            return line is not None and (
                host.address in {a.host for a in line.addresses} or line.address.host in WILDCARDS
            )
        case "further_addresses":
            return line is not None and host.has_addresses_of(line)
        case "client_host":
            return right in (None, host.address) and host.client_host in (None, host.address, *WILDCARDS)
        case "client_port":
            return host.posture.clients
        case "secure_client_port":
            return not host.posture.has_secure_port
        case "config_dir" | "config_file":
            return setup is not None and any(f in setup.same for f in (host.zoo_cfg, f"{host.config_dir}/zoo.cfg"))
        case "user" | "unit":
            return host.connection == "local" or (field == "unit" and bool(host.start_command))
        case "admin_address":
            return host.admin_address is None or loopback(str(right))
    return False


def _text(value: Any) -> str:
    """A value as text: `0` for no port, `true` for True."""
    if value is None:
        return "0"
    if isinstance(value, tuple):
        return f"[{', '.join(value)}]"
    return str(value).lower() if isinstance(value, bool) else str(value)
