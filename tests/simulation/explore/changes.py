"""Each kind of change, on the smallest ensembles on which it takes different paths."""

from __future__ import annotations

from typing import NamedTuple


class Change(NamedTuple):
    """`before`: the lines of a scenario up to `command`. `servers`: those that faults hit; the others behave like them.

    `exit_code`: of the command without a fault
    """

    name: str
    before: tuple[str, ...]
    command: str
    servers: tuple[str, ...]
    exit_code: int = 0


def _change(name: str, before: str, command: str, servers: str, exit_code: int = 0) -> Change:
    return Change(name, tuple(before.split("; ")), command, tuple(servers.split()), exit_code)


_OWN_JARS = "healthy 3; release 3.8.6; own unit zk1, zk3"
"""zk2 has zkprov's unit, as a server that was added after the adoption."""
_ON_OWN_LAYOUT = (
    _change("add", "healthy 3; spare zk4", "add zk4", "zk1 zk3 zk4"),
    _change("add-second", "healthy 1; spare zk2", "add zk2", "zk1 zk2"),
    _change("add-two", "healthy 3; spare zk4, zk5", "add zk4 zk5", "zk1 zk3 zk4 zk5"),
    _change("add-observer", "healthy 3; spare zk4", "add zk4 --role observer", "zk1 zk3 zk4"),
    _change("remove", "healthy 4", "remove zk1", "zk1 zk2 zk4"),
    _change("remove-leader", "healthy 4", "remove zk4", "zk1 zk2 zk4"),
    _change("remove-stopped", "healthy 5; crash zk1; wait 5s", "remove zk1", "zk1 zk2 zk5"),
    _change("remove-dead", "healthy 5; power off zk1; wait 15s", "remove zk1", "zk2 zk5"),
    _change("replace", "healthy 3; spare zk4", "replace zk1 zk4", "zk1 zk2 zk3 zk4"),
    _change("replace-disk", "healthy 3; crash zk1; wipe zk1; wait 5s", "replace zk1 --same-host", "zk1 zk2 zk3"),
    _change("replace-data", "healthy 3; crash zk1; damage log zk1; wait 5s", "replace zk1 --same-host", "zk1 zk2 zk3"),
    _change("promote", "healthy 3 observers 1", "zkprov set-role zk4 participant", "zk1 zk3 zk4"),
    _change("demote", "healthy 4", "zkprov set-role zk4 observer", "zk1 zk2 zk4"),
    _change("set-address", "healthy 3; new port zk1", "zkprov set-address zk1", "zk1 zk2 zk3"),
    _change("set-address-down", "healthy 3; renumber zk1; wait 15s", "zkprov set-address zk1", "zk1 zk2 zk3"),
    _change("restart", "healthy 3", "restart", "zk1 zk2 zk3"),
    _change("restart-config", "healthy 3; new setting", "restart --config", "zk1 zk2 zk3"),
    _change("reboot", "healthy 3", "restart --reboot", "zk1 zk2 zk3"),
    _change("start", "healthy 3; crash zk1, zk2; wait 5s", "restart zk1 zk2", "zk1 zk2 zk3"),
    _change("upgrade", "healthy 3; release 3.8.6", "zkprov upgrade --to 3.9.5 --soak 1s", "zk1 zk2 zk3"),
    _change("downgrade", "healthy 3", "zkprov downgrade --to 3.8.6 --soak 1s --reason bug", "zk1 zk2 zk3"),
    _change("adopt", "static 3", "zkprov adopt --soak 1s", "zk1 zk2 zk3"),
    _change("adopt-unit", "static 3; release 3.8.0; own unit zk1, zk2, zk3", "zkprov adopt --soak 1s", "zk1 zk2 zk3"),
    _change("upgrade-unit", _OWN_JARS, "zkprov upgrade --to 3.9.5 --soak 1s", "zk1 zk2 zk3"),
    _change(
        "downgrade-unit",
        f"{_OWN_JARS}; zkprov upgrade --to 3.9.5 --soak 1s",
        "zkprov downgrade --to 3.8.6 --soak 1s --reason bug",
        "zk1 zk2 zk3",
    ),
    _change(
        "revert",
        "healthy 3; release 3.8.0; own unit zk1, zk2, zk3; zkprov adopt --soak 1s",
        "zkprov adopt --revert",
        "zk1 zk2 zk3",
    ),
    _change("convert", "standalone", "zkprov adopt", "zk1"),
    _change("repair", "healthy 3; overwrite zk1, zk2, zk3", "zkprov adopt", "zk1 zk3"),
    _change(
        "repair-restarted",
        "healthy 3; overwrite zk1, zk2, zk3; bounce zk1; wait 5s",
        "zkprov adopt",
        "zk1 zk2 zk3",
    ),
    _change(
        "repair-most",
        "healthy 3; overwrite zk1, zk2; crash zk1, zk2, zk3; start zk1, zk2; wait 5s; start zk3; wait 5s",
        "zkprov adopt",
        "zk1 zk2 zk3",
    ),
    _change("heal-data", "healthy 3; diverge zk1; wait 5s", "zkprov heal --keep zk3", "zk1 zk2 zk3"),
    _change(
        "heal",
        "healthy 3; spare zk4, zk5, zk6, zk7; outage zk4, zk5, zk6, zk7",
        "zkprov heal --keep zk1",
        "zk1 zk3 zk4 zk7",
    ),
    _change("sync-create", "empty 3", "sync", "zk1 zk2 zk3"),
    _change("sync-replace", "healthy 3; spare zk4; absent zk1; new port zk2; new setting", "sync", "zk1 zk2 zk3 zk4"),
    _change("sync-dead", "healthy 3; spare zk4; absent zk1; power off zk1; wait 15s", "sync", "zk2 zk3 zk4"),
    _change(
        "sync-release",
        "healthy 3 observers 1; release 3.8.6; edit all release=3.9.5 heap=2g; edit zk4 role=participant; edit zk1 role=observer",
        "sync --soak 1s",
        "zk1 zk3 zk4",
    ),
    _change("bootstrap", "empty 3", "zkprov bootstrap", "zk1 zk2 zk3"),
    _change(
        "recover",
        "healthy 3; wipe zk1, zk2; wait 5s",
        "zkprov recover --wiped zk1=disk --wiped zk2=disk",
        "zk1 zk2 zk3",
    ),
    _change(
        "recover-two",
        "healthy 5; crash zk5; wait 5s; wipe zk1, zk2, zk3; wait 5s",
        "zkprov recover --wiped zk1=disk --wiped zk2=disk --wiped zk3=disk",
        "zk1 zk4 zk5",
    ),
    _change(
        "restore",
        "healthy 3; zkprov backup create --data-of zk1; crash zk1, zk2, zk3; wipe zk1, zk2, zk3",
        "zkprov backup restore --wiped zk1=disk --wiped zk2=disk --wiped zk3=disk",
        "zk1 zk2 zk3",
    ),
)
_MOVE = "adopted 3; spare zk4, zk5, zk6; absent zk1, zk2, zk3; client app knows zk1, zk2, zk3 count=3"
_STOPPED = 7
_WITH_CLIENTS = (
    _change("clients-move", "healthy 4; client app knows zk1, zk2, zk4 count=3", "remove zk1", "zk1 zk2 zk4"),
    _change("clients-stay", "healthy 5; client app knows zk1", "remove zk1", "zk1 zk2 zk5", _STOPPED),
    _change("clients-of-leader", "healthy 4; client app knows zk4", "remove zk4", "zk1 zk3 zk4", _STOPPED),
    _change(
        "clients-of-observer", "healthy 3 observers 1; client app knows zk4", "remove zk4", "zk1 zk3 zk4", _STOPPED
    ),
    _change("clients-of-two", "healthy 5; client app knows zk2, zk1", "remove zk1 zk2", "zk1 zk2 zk5", _STOPPED),
    _change(
        "clients-replace", "adopted 3; spare zk4; client app knows zk1", "replace zk1 zk4", "zk1 zk3 zk4", _STOPPED
    ),
    _change(
        "clients-replace-move",
        "healthy 3; spare zk4; client app knows zk1, zk2, zk3 count=3",
        "replace zk1 zk4",
        "zk1 zk3 zk4",
    ),
    _change("clients-accept", "healthy 4; client app knows zk1", "remove zk1 --accept stranded-clients", "zk1 zk2 zk4"),
    _change(
        "clients-sync", f"{_MOVE}; hook before-remove: client app knows zk4, zk5, zk6 count=3", "sync", "zk1 zk3 zk4"
    ),
    _change(
        "clients-port",
        "healthy 3; client app knows zk1; edit zk1 client_port=2182",
        "zkprov set-address zk1",
        "zk1 zk2 zk3",
        _STOPPED,
    ),
    _change("clients-sync-stay", f"{_MOVE}; hook before-remove", "sync", "zk1 zk3 zk4", _STOPPED),
    _change("clients-sync-stop", _MOVE, "sync", "zk1 zk3 zk4", _STOPPED),
)
_ON_OTHER_LAYOUTS = {
    "adopted": ("add", "remove-dead", "replace", "replace-disk", "restart", "start", "sync-dead", "recover", "restore"),
    "static": ("replace-disk", "replace-data", "restart", "start", "upgrade"),
}


def _on_layout(change: Change, layout: str) -> Change:
    first, *rest = change.before
    return change._replace(name=f"{change.name}-{layout}", before=(first.replace("healthy", layout), *rest))


_ON_EACH_LAYOUT = _ON_OWN_LAYOUT + tuple(
    _on_layout(change, layout)
    for layout, names in _ON_OTHER_LAYOUTS.items()
    for change in _ON_OWN_LAYOUT
    if change.name in names
)
CHANGES = _ON_EACH_LAYOUT + _WITH_CLIENTS
IN_CONTAINERS = (
    _change("restart-container", "healthy 3; in containers", "restart", ""),
    _change("recreate", "healthy 3; in containers; compose all TZ=UTC", "restart", ""),
)
"""Their hooks run at other moments, so only the faults of hooks are explored on them."""
