"""Reads how a change has ended from the machines and their servers. It uses none of zkprov's records."""

from __future__ import annotations

import re
import shlex
from collections.abc import Sequence
from pathlib import Path

from kazoo.exceptions import NoAuthError
from kazoo.security import make_digest_acl

from tests.hosts.machine import Machine
from tests.hosts.machines import Machines
from tests.hosts.operator import PASSWORD, Operator
from tests.real.driver import client, live_config, mode, word
from tests.support.same_end import Backup, End, HookRun, Started
from zkprov.model.inventory.hosts import InventoryHost

SERVER = "pgrep -f '[Q]uorumPeerMain'"
HOOK_RUNS = "/root/hook-runs"
PASSWORDS = {"the inventory's": PASSWORD, "a wrong one": "wrong"}
WRITTEN_BY_SERVER = "zoo.cfg*"
"""A server rewrites these files when it joins a leader, so only the settings are compared."""


def write_hooks(folder: Path, machines: Machines, names: Sequence[str], first_line: str) -> None:
    """Each hook notes on its host that it has succeeded, and whether the server ran. `first_line` may end it before."""
    folder.mkdir()
    addresses = " ".join(f"{machine.name}) address={machine.address};;" for machine in machines)
    ssh = f"ssh -o BatchMode=yes -o UserKnownHostsFile={machines.known_hosts} -i {machines.key} ops@$address"
    for name in names:
        note = shlex.quote(f"echo {name} $({SERVER} -c) | sudo tee -a {HOOK_RUNS}")
        (folder / name).write_text(f"#!/bin/sh\n{first_line}\ncase $ZKPROV_HOST in {addresses} esac\n{ssh} {note}\n")
        (folder / name).chmod(0o755)


def read_end(operator: Operator) -> End:
    hosts = [(host, operator.machines[host.name]) for host in operator.hosts()]
    running = [(host, machine) for host, machine in hosts if mode(host)]
    lines = re.findall(r"(?m)^server\.(\d+)=(.*)$", live_config(*(host for host, _ in running)))
    return End(
        members={f"zk{number}": line for number, line in lines},
        leader=next(host.name for host, _ in running if mode(host) == "leader"),
        servers={host.name: _started(host, machine) for host, machine in running},
        backups=tuple(backup for host, machine in hosts for backup in _backups(host, machine)),
        hooks=frozenset(run for _, machine in hosts for run in _hook_runs(machine)),
    )


def _started(host: InventoryHost, machine: Machine) -> Started:
    settings = re.findall(r"(?m)^([^#=\s]+)=(.*)$", machine.shell(f"cat {host.zoo_cfg}"))
    in_effect = re.findall(r"(?m)^(?!server\.|version=|data\w*Size=)([^=\s]+)=(.*)$", word(host, "conf"))
    assert in_effect, f"{host.name} has not answered `conf`"
    return Started(
        release=re.search(r"version: ([\d.]+)", word(host))[1],
        settings=dict(settings) | {f"{key} in effect": value for key, value in in_effect},
        files=_files(host, machine),
        flags=tuple(machine.shell(f"tr '\\0' '\\n' </proc/$({SERVER})/cmdline").splitlines()),
        passwords=frozenset(name for name, password in PASSWORDS.items() if _is_super_user(host, password)),
    )


def _files(host: InventoryHost, machine: Machine) -> dict[str, str]:
    """Name → text. A file that is newer than the process is not the one that it has started with."""
    started = "$(systemctl show --value -p ExecMainStartTimestamp --timestamp=us+utc zookeeper)"
    find = f"cd {host.config_dir}; find . -maxdepth 1 -type f ! -name '{WRITTEN_BY_SERVER}'"
    newer = machine.shell(f'{find} -newermt "{started}"').split()
    return {
        name.removeprefix("./"): "newer" if name in newer else machine.shell(f"cat {host.config_dir}/{name}")
        for name in machine.shell(find).split()
    }


def _is_super_user(host: InventoryHost, password: str) -> bool:
    """Only the super user can read a znode of another user."""
    with client(host) as session:
        session.add_auth("digest", f"super:{password}")
        acl = [make_digest_acl("another", "user", all=True)]
        path = session.create("/private-", acl=acl, ephemeral=True, sequence=True)
        try:
            session.get(path)
        except NoAuthError:
            return False
        return True


def _backups(host: InventoryHost, machine: Machine) -> list[Backup]:
    manifests = machine.shell(f"ls {host.backups}/*/manifest.json 2>/dev/null || true").split()
    folders = (manifest.removesuffix("/manifest.json") for manifest in manifests)
    return [Backup(host.name, bool(machine.shell(f"find {folder} -name 'snapshot.*'"))) for folder in folders]


def _hook_runs(machine: Machine) -> list[HookRun]:
    """The hooks of a backup get no host, because a run takes the data from any member that is in sync."""
    rows = (line.split() for line in machine.shell(f"cat {HOOK_RUNS} 2>/dev/null || true").splitlines())
    return [HookRun(name, "" if name.endswith("-backup") else machine.name, count != "0") for name, count in rows]
