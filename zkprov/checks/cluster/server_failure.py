"""Says what the failure in a server's log means, which file or setting causes it, and what to do."""

from __future__ import annotations

import re
from collections.abc import Sequence

from zkprov.checks.cluster.refill import suggest_stopping
from zkprov.model.host.server_failure import FailureKind, ServerFailure
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.inventory.statefulset_source import statefulset_of
from zkprov.model.suggestion import ABORT, Suggestion, Suggestions, Verb, manual_step
from zkprov.model.text.shell import ShellCommand, shell_command

DAMAGED = frozenset({FailureKind.LOG, FailureKind.SNAPSHOT, FailureKind.NO_SNAPSHOT, FailureKind.EPOCH})
"""Kinds after which the server cannot use its data."""
_REPEATED = frozenset({FailureKind.TOO_LARGE, FailureKind.KEY_STORE, FailureKind.LATER_EPOCH})
"""Kinds after which a server tries again forever, with the same result."""
REPEATS = 3
"""After so many equal failures, zkprov does not wait for another attempt."""


def is_hopeless(failure: ServerFailure) -> bool:
    """Whether waiting longer for a server that still runs, or runs again, is of no use."""
    if not failure.is_recent:
        return False
    is_repeated = failure.kind in _REPEATED and failure.times >= REPEATS
    return failure.has_exited or is_repeated or failure.kind is FailureKind.MEMORY


def evidence_of(failure: ServerFailure, host: InventoryHost) -> tuple[str, ...]:
    """What the log says, and what that means if it is known."""
    files = ", ".join(failure.files)
    data = f"{host.data_dir}/version-2"
    logs = f"{host.data_log_dir}/version-2"
    meanings = {
        FailureKind.THREADS: "the host allows it no more threads",
        FailureKind.MEMORY: "it has too little memory for the data",
        FailureKind.DISK_SPACE: "its disk is full",
        FailureKind.OPEN_FILES: "it may not open more files and connections",
        FailureKind.KEY_STORE: "it cannot read a key store or a trust store",
        FailureKind.ACCESS: "its user may not read or write one of its files",
        FailureKind.PORT: "another process has one of its ports",
        FailureKind.ADDRESS: "the address of its server line or clientPortAddress is not on this host",
        FailureKind.TOO_LARGE: "a znode or a transaction is larger than its jute.maxbuffer",
        FailureKind.EMPTY_LOG: f"transaction log without content: {files}",
        FailureKind.LOG: f"damaged transaction log: {files}" if files else f"a transaction log in {logs} is damaged",
        FailureKind.SNAPSHOT: f"no snapshot in {data} can be read",
        FailureKind.NO_SNAPSHOT: f"{logs} has transaction logs, but {data} has no snapshot",
        FailureKind.LATER_EPOCH: f"{data}/acceptedEpoch has a later epoch than the leader",
        FailureKind.EPOCH: f"currentEpoch or acceptedEpoch in {data} is damaged, or does not fit the data",
    }
    if not failure.is_logged:
        return (failure.said,)
    from_log = f"its log says: {failure.said}"
    return (from_log, meanings[failure.kind]) if failure.kind in meanings else (from_log,)


def suggest_for_failure(
    failure: ServerFailure, host: InventoryHost, *, has_quorum: bool, then: Suggestions = ()
) -> Suggestions:
    """What to do, in order; nothing for an unknown failure.

    `has_quorum`: whether the other members serve, so that this one can get their data
    `then`: what to type after a correction; nothing if the caller adds it
    """
    correction = correction_for(failure, host)
    steps = [correction, *then] if correction else []
    may_be_damage = failure.kind is FailureKind.TOO_LARGE and failure.while_loading
    if failure.kind in DAMAGED or may_be_damage:
        if steps:
            steps.append(manual_step("otherwise its data is damaged:"))
        steps += _replace_data(host, has_quorum=has_quorum)
    return tuple(steps)


def correction_for(failure: ServerFailure, host: InventoryHost) -> Suggestion | None:
    """What corrects the failure and keeps the server's data."""
    name = host.name
    if failure.kind is FailureKind.EMPTY_LOG:
        # ZooKeeper reads every file in version-2 whose name begins with `log.`
        logs = [path for path in failure.files if _is_transaction_log(path, host)]
        move = shell_command("mv {} {}/", logs, host.data_log_dir)
        return Suggestion(move, f"on {name}; no transaction is lost by that")

    folders = _data_folders(host)
    flags = "-Xmx in zkprov_jvm_flags" if host.is_local else "zkprov_heap, or -Xmx in your own unit"
    ports = f"{host.client_port}, {host.quorum_port} and {host.election_port}"
    manual_steps = {
        FailureKind.THREADS: f"raise TasksMax of the unit on {name}, or ulimit -u of the server's user",
        FailureKind.MEMORY: f"give {name} a larger heap ({flags}); its host must have that much memory",
        FailureKind.OPEN_FILES: f"raise LimitNOFILE of the unit on {name}, or ulimit -n of the server's user",
        FailureKind.KEY_STORE: f"correct location, type and password of ssl.*keyStore and ssl.*trustStore on {name}",
        FailureKind.TOO_LARGE: f"give {name} the -Djute.maxbuffer of the other members (zkprov_jvm_flags)",
        FailureKind.NO_SNAPSHOT: f"mount {host.data_dir} on {name}; for data of 3.4, set snapshot.trust.empty=true once",
    }
    commands = {
        FailureKind.DISK_SPACE: Suggestion(
            shell_command("df -h {}", folders), f"on {name}: free disk space there, or raise the quota"
        ),
        FailureKind.ACCESS: Suggestion(
            shell_command("ls -lR {}", folders), f"on {name}: the server's user must be able to write all of this"
        ),
        FailureKind.PORT: Suggestion(
            ShellCommand("ss -ltnp"), f"on {name}: shows what listens at the ports {ports}; stop that process"
        ),
        FailureKind.ADDRESS: Suggestion(
            ShellCommand("ip address"), f"on {name}: it must show the address of its server line and clientPortAddress"
        ),
        FailureKind.LATER_EPOCH: Verb.HEAL.suggest(plan=True, purpose="shows how it can join again"),
    }
    if failure.kind in manual_steps:
        return manual_step(manual_steps[failure.kind])
    return commands.get(failure.kind)


def _data_folders(host: InventoryHost) -> list[str]:
    """dataDir and dataLogDir, once if they are the same."""
    return list(dict.fromkeys((host.data_dir, host.data_log_dir)))


def _is_transaction_log(path: str, host: InventoryHost) -> bool:
    """Whether a path that the host reported is a transaction log of its server, by the inventory."""
    folder, _, name = path.rpartition("/")
    return folder == f"{host.data_log_dir}/version-2" and re.fullmatch(r"log\.[0-9a-f]+", name) is not None


def _replace_data(host: InventoryHost, *, has_quorum: bool) -> Suggestions:
    folders = [f"{folder}/version-2" for folder in _data_folders(host)]
    stop = suggest_stopping(host.name, _stop_command(host))
    if not has_quorum:
        return (
            stop,
            Suggestion(
                _move_aside(folders), f"on {host.name}, if another member has the data; otherwise restore a backup"
            ),
            Verb.STATUS.suggest(purpose="then shows the way to a quorum"),
        )
    return (ABORT, stop, *suggest_new_data(host.name, folders))


def suggest_new_data(name: str, folders: Sequence[str]) -> Suggestions:
    """How a stopped member gets the data of the others. `folders`: its folders `version-2`, if it still has any."""
    replace = Verb.REPLACE_NODE.suggest(name, same_host=True, purpose="starts it with the data of the others")
    if not folders:
        return (replace,)
    return (Suggestion(_move_aside(folders), f"on {name}: its data is damaged"), replace)


def suggest_moving_data(host: InventoryHost) -> Suggestions:
    """For damage that only the log reports. zkprov does not move such data itself."""
    folders = [f"{folder}/version-2" for folder in _data_folders(host)]
    move = Suggestion(_move_aside(folders), f"on {host.name}: its data is damaged")
    return suggest_stopping(host.name, _stop_command(host)), move


def _stop_command(host: InventoryHost) -> ShellCommand | None:
    """The command that also ends the restarts of a server that fails; empty if there is none."""
    if host.has_unit:
        return shell_command("systemctl stop {}", host.unit)
    if host.container:
        return shell_command("{} stop {}", host.container.runtime.value, host.container.name)
    return None


def log_advice(host: InventoryHost, inventory_path: str = "") -> str:
    """Where to find the log of a server that does not start."""
    if statefulset := statefulset_of(inventory_path):
        events = statefulset.kubectl(shell_command("describe pod {}", host.name))
        log = statefulset.kubectl(shell_command("logs {}", host.name))
        advice = f"see its events: {events}; if its container has started, see its log: {log}"
    elif host.container:
        advice = f"see its log: {host.container.log_command} on {host.access.host if host.access else host.name}"
    elif host.has_unit:
        journalctl = shell_command("journalctl -u {}", host.unit)
        advice = f"see its log: {journalctl} on {host.name}"
    else:
        advice = f"see its log in {host.log_dir} on {host.name}"
    if host.quorum_sasl:
        advice += "; with SASL, the members accept it only if they know its user and password"
    return advice


def _move_aside(folders: Sequence[str]) -> ShellCommand:
    return ShellCommand(" && ".join(shell_command("mv {} {}.damaged", folder, folder) for folder in folders))
