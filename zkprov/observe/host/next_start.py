"""Reads what would start on a host now: on this machine directly, elsewhere over SSH."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Any

import msgspec

from zkprov.model.config import jaas
from zkprov.model.errors import ZkprovError
from zkprov.model.host.start_facts import StartChange, StartFacts
from zkprov.model.inventory.hosts import InventoryHost, ReleaseSource
from zkprov.model.survey.facts import Fact, FactOutcome
from zkprov.observe.host.programs import HostProgram
from zkprov.remote.shell.trace import SERVER_CLASS
from zkprov.remote.shell.words import file_test
from zkprov.remote.start.next_start import next_start_facts

if TYPE_CHECKING:
    from zkprov.connect.ssh.connections import Connections

SOURCE = "next start"


def read_next_start(
    host: InventoryHost,
    connections: Callable[[], Connections],
    change: StartChange,
    *,
    software: ReleaseSource | None = None,
    own_playbook: bool = False,
) -> Fact[StartFacts]:
    """The start after `change`. Never raises for what the host does.

    `software`: the Java and the jars, if zkprov itself starts Java on this machine
    `own_playbook`: whether a playbook of the operator starts the server
    """
    arguments = _arguments(host, change, software, own_playbook=own_playbook)
    try:
        answer = HostProgram("next_start", next_start_facts).run(host, connections, arguments)
        return Fact(SOURCE, FactOutcome.OK, msgspec.convert(answer, StartFacts))
    except ZkprovError as problem:
        return Fact(SOURCE, FactOutcome.JUNK, detail=problem.problem)
    except (OSError, ValueError, msgspec.ValidationError) as error:
        return Fact(SOURCE, FactOutcome.JUNK, detail=str(error))


def _arguments(
    host: InventoryHost, change: StartChange, software: ReleaseSource | None, *, own_playbook: bool
) -> dict[str, Any]:
    by_unit = host.has_unit
    if by_unit and change.new_unit:
        software = ReleaseSource(host.classpath or f"{host.install_dir}/current/lib/*", host.java)
    flags_file = f"{host.config_dir}/jvm_flags"
    new_options = change.new_flags or (by_unit and change.new_unit)
    flags: tuple[str, ...] = ()
    if host.is_local and not new_options:
        flags = (f"@{flags_file}",) if file_test("-e", flags_file) else host.flags
    written = [flags_file] if change.new_flags else []
    if change.new_logins:
        written.append(f"{host.config_dir}/{jaas.NAME}")
    return {
        "zoo_cfg": host.zoo_cfg,
        "config_dir": host.config_dir,
        "user": host.user,
        "data_folders": [host.data_dir, host.data_log_dir],
        "install_dir": host.install_dir,
        "unit": host.unit if by_unit else "",
        "start_command": host.start_command,
        "java_command": [software.java, *flags, "-cp", software.classpath, SERVER_CLASS] if software else [],
        "unknown_start": "your own playbook starts the server" if own_playbook else "",
        "release": "" if change.as_before_adoption else change.release,
        "as_before_adoption": change.as_before_adoption,
        "written": written,
        "new_options": new_options,
        "new_zoo_cfg": change.new_zoo_cfg,
    }
