"""What zkprov reads about the software of a simulated machine: its files, its Java, its heap and its next start."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from tests.simulation.edges.container_facts import recreation
from tests.simulation.edges.disk import FREE_BYTES
from tests.simulation.edges.host_releases import has_drop_in, has_foreign_unit, linked_release
from tests.simulation.edges.host_state import open_ports
from tests.simulation.world.machine import Machine
from tests.simulation.world.unit import (
    JAVA,
    JAVA_MAJOR,
    MEMORY_KB,
    SYSTEMD_VERSION,
    flags_of_start,
    unit_path,
    with_drop_in,
)
from zkprov.hosts.paths import place_of
from zkprov.model.config.secrets import Seal
from zkprov.model.host.capacity import HostCapacity
from zkprov.model.host.data_settings import Content, DataNeeds, DataSettings
from zkprov.model.host.installed import JAVA_DROP_IN, Installed, InstalledUnit, RunningDifferences, UnitFlags
from zkprov.model.host.jvm import Jvm
from zkprov.model.host.start_facts import (
    DataFacts,
    DataFault,
    DataFaultKind,
    Listener,
    Obstacle,
    ServerJar,
    StartChange,
    StartFacts,
    StartPart,
)
from zkprov.model.security.login_names import is_login_flag
from zkprov.observe.host.installed import NAMES, installed_arguments, running_arguments
from zkprov.remote.files.data_properties import relevant
from zkprov.remote.files.start_paths import drop_in_path, flags_drop_in_path
from zkprov.remote.files.zoo_cfg import properties
from zkprov.remote.process.java import heap_of
from zkprov.remote.process.java_options import lacking_flags
from zkprov.remote.read.jvm import describe_flags
from zkprov.remote.read.running import compare_flags
from zkprov.remote.secrets.harmless_names import PROPERTY_FLAGS
from zkprov.remote.server.unit_flags import describe_change
from zkprov.remote.software.libraries import libraries_in

DEFAULT_HEAP = heap_of(MEMORY_KB)


def installed(machine: Machine, seal: Seal) -> Installed:
    texts = {name: machine.files.get(place_of(machine.host, name)) for name in NAMES}
    sealed = {name: seal.text(name, text) for name, text in texts.items() if text is not None}
    if machine.compose is not None:
        return Installed(sealed, memory_kb=MEMORY_KB)
    wanted = running_arguments(machine.host)["flags"]
    running = msgspec.convert(compare_flags(wanted, machine.server.flags) if machine.server else {}, RunningDifferences)
    return Installed(
        sealed,
        unit=_installed_unit(machine, seal),
        current=linked_release(machine),
        releases=machine.releases,
        java=JAVA,
        memory_kb=MEMORY_KB,
        systemd_version=SYSTEMD_VERSION,
        running=running,
        unit_flags=_unit_flags(machine),
    )


def _unit_flags(machine: Machine) -> UnitFlags:
    host = machine.host
    asked = installed_arguments(host)["unit_flags"]
    lacking = lacking_flags(asked, machine.server.flags if machine.server else ())
    if not lacking and flags_drop_in_path(host.unit) not in machine.files:
        return UnitFlags()
    before = flags_of_start(host, machine.files)
    after = flags_of_start(host, with_drop_in(host, machine.files, asked))
    return msgspec.convert(describe_change(asked, list(before), list(after)), UnitFlags)


def _installed_unit(machine: Machine, seal: Seal) -> InstalledUnit:
    path = unit_path(machine.host)
    text = machine.files.get(path)
    if text is None:
        return InstalledUnit()
    drop_ins = (drop_in_path(machine.host.unit),) if has_drop_in(machine) else ()
    named_files = tuple(name for name in NAMES if name in text)
    return InstalledUnit(path, seal.text("unit", text), drop_ins, named_files=named_files)


def jvm(machine: Machine) -> Jvm:
    server = machine.server
    if server is None:
        return Jvm(None, MEMORY_KB, has_foreign_unit(machine))
    return _jvm_with(machine, server.flags)


def _jvm_with(machine: Machine, started: Sequence[str]) -> Jvm:
    logins = tuple(filter(is_login_flag, started))
    described = describe_flags(list(started))
    left_out = (f"-Xmx{DEFAULT_HEAP}", *logins)
    of_host = (*PROPERTY_FLAGS, "-Xlog", "-javaagent:", "-Dcom.sun.management.")
    flags = tuple(flag for flag in started if flag not in left_out and not flag.startswith(of_host))
    digests = tuple(described["digests"])
    # only the jars that an operator has replaced are among a machine's files
    patched = libraries_in(path for path in machine.files if f"/zookeeper-{machine.release}/lib/" in path)
    return Jvm(
        flags,
        MEMORY_KB,
        has_foreign_unit(machine),
        digests,
        logins,
        described["properties"],
        f"-Xmx{DEFAULT_HEAP}" in started,
        shown=tuple(described["shown"]),
        libraries=patched,
        later_libraries=tuple(patched),
    )


def capacity(machine: Machine) -> HostCapacity:
    host = machine.host
    is_foreign = has_foreign_unit(machine)
    unit = machine.files.get(unit_path(host))
    in_file = machine.files.get(place_of(host, "jvm_flags"))
    return HostCapacity(
        running=machine.server.flags if machine.server else None,
        reads_file=machine.server is not None and "jvm_flags" in (unit or ""),
        in_file=None if in_file is None else tuple(in_file.split()),
        in_unit=None if unit is None or is_foreign else flags_of_start(host, machine.files),
        has_operator_unit=is_foreign,
        default_heap=DEFAULT_HEAP,
        memory_kb=MEMORY_KB,
        free=FREE_BYTES,
    )


def next_start(machine: Machine, change: StartChange) -> StartFacts:
    """`machine.start_fails` is a cause that zkprov cannot see before the start."""
    host = machine.host
    server = machine.server
    listeners = tuple(Listener("::", port, own=True) for port in open_ports(machine))
    if machine.compose is not None:
        return StartFacts(listeners=listeners, recreation=recreation(machine))
    if unit_path(host) not in machine.files and "unit" not in dict(change.files):
        return StartFacts((Obstacle(StartPart.STARTER, f"there is no unit {host.unit}.service"),))
    if not machine.has_java:
        return StartFacts((Obstacle(StartPart.JAVA, f"{JAVA} does not exist"),), listeners=listeners)
    if machine.is_read_only:
        return StartFacts((Obstacle(StartPart.DATA, "version-2 is on a read-only file system"),))
    release = change.release or machine.release
    jar = ServerJar(f"{host.install_dir}/apache-zookeeper-{release}-bin/lib/zookeeper-{release}.jar", release)
    return StartFacts(
        java=JAVA,
        java_major=JAVA_MAJOR,
        jars=(jar,),
        same_jar=server is not None and server.release == release,
        listeners=listeners,
        settings=_data_settings(machine, change),
        data=_data_facts(machine),
        jvm=None if server else _jvm_with(machine, flags_of_start(host, machine.files)),
        flags=(server.flags, flags_of_start(host, _files_after(machine, change))) if server else None,
    )


def _files_after(machine: Machine, change: StartChange) -> dict[str, str]:
    host = machine.host
    files = machine.files | {place_of(host, name): text for name, text in change.files if name in NAMES}
    asked = dict(change.files).get(JAVA_DROP_IN)
    return files if asked is None else with_drop_in(host, files, asked.split())


def _data_facts(machine: Machine) -> DataFacts:
    if machine.data is None or not machine.data.is_damaged:
        return DataFacts()
    logs = f"{machine.host.data_log_dir}/version-2"
    fault = DataFault(DataFaultKind.DAMAGED, f"{logs}/log.1 has a damaged transaction at byte 16")
    return DataFacts((fault,), folders=tuple(dict.fromkeys((f"{machine.host.data_dir}/version-2", logs))))


def _data_settings(machine: Machine, change: StartChange) -> DataSettings:
    """A server whose files allow TTL znodes has one."""
    host = machine.host

    def properties_in(files: dict[str, str]) -> dict[str, str]:
        return relevant(list(flags_of_start(host, files)), properties(files.get(host.zoo_cfg, "")))

    present = properties_in(machine.files)
    has_ttl = present.get("zookeeper.extendedTypesEnabled") == "true"
    needs = DataNeeds({Content.TTL: "/lease"} if has_ttl else {})
    return DataSettings(present, properties_in(_files_after(machine, change)), needs)
