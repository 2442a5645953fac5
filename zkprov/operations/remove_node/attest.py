"""Records in the ledger what operators confirm about the disks of removed servers.

zkprov looks for the data first. It believes the operator only if it cannot look.
"""

from __future__ import annotations

import msgspec

from zkprov.checks.cluster.newcomers import invalid_entries, is_ledger_known
from zkprov.checks.cluster.topology import Topology, topology_of
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.ledger.store import Ledger
from zkprov.ensemble.operator import operator_name
from zkprov.ensemble.write.write_session import ledger_writer
from zkprov.hosts import data_copy
from zkprov.hosts.removed_data import moved_folders
from zkprov.model.errors import BadInput, NotHealthyError, ZkprovError
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.survey.ledger_entries import GONE, LEFT_BEHIND, Retired, how_to_clear, how_to_delete_manually
from zkprov.model.survey.used_folders import is_used
from zkprov.model.text.printable import printable
from zkprov.model.text.shell import shell_command
from zkprov.remote.backup.disk_files import REMEDY as NO_DATA


def attest_retired(ensemble: Ensemble, server_id: int, fate: str, reason: str) -> str:
    """Record that a disk is destroyed or wiped, and who confirmed it. Returns what zkprov itself saw of the disk, in words.

    Raises `BadInput` for an unknown server, and if its data is still there.
    """
    known = _retired_server(ensemble, server_id)
    if known is None:
        what = "zkprov did not write this entry, and does not use it"
        raise BadInput(what, place=_znode(server_id), remedy=how_to_clear(_znode(server_id)))
    again = shell_command("zkprov retired attest {} --{} --reason {:text}", server_id, fate, printable(reason))
    seen = _look_for_data(ensemble, known, again)
    with ledger_writer(ensemble) as ledger:
        # the former reason names the run that removed the server: if that run is resumed, it finds its entry by it
        reasons = "; ".join(filter(None, (known.reason, f"{fate}: {reason} ({operator_name()})")))
        ledger.retire(msgspec.structs.replace(known, fate=fate, reason=reasons))
        _forget_voter(ledger, server_id)
    return seen


def clear_retired(ensemble: Ensemble, server_id: int) -> bool:
    """Remove the entry. Returns False if it was invalid: then nothing else about that id is forgotten.

    Raises `BadInput` until the disk is confirmed as gone, because it could still vote.
    """
    known = _retired_server(ensemble, server_id)
    if known is not None and known.fate not in GONE:
        raise BadInput(
            f"the disk of server {server_id} is {known.fate}, so its server may still vote",
            place=_znode(server_id),
            remedy=f"zkprov retired attest {server_id} --wiped --reason …  when it is wiped; --destroyed if it no longer exists",
        )
    with ledger_writer(ensemble) as ledger:
        ledger.clear_retired(server_id)
        if known is not None:
            _forget_voter(ledger, server_id)
    return known is not None


def _forget_voter(ledger: Ledger, server_id: int) -> None:
    """Forget the former voter with this id, unless a member uses the id again."""
    if server_id not in ledger.live().ids:
        ledger.remove_member(server_id)


def _retired_server(ensemble: Ensemble, server_id: int) -> Retired | None:
    """The ledger's entry; None if it is invalid. Raises `BadInput` if there is none, `NotHealthyError` if that is unknown (R9)."""
    topology = topology_of(ensemble.whole_survey())
    found = next((r for r in ensemble.retired if r.id == server_id), None)
    if found is None and _znode(server_id) in invalid_entries(topology):
        return None
    if found is None and not is_ledger_known(topology):
        raise NotHealthyError(
            f"cannot determine whether server {server_id} was removed: no quorum reported the removed servers",
            place="/zkprov/retired",
            remedy="zkprov status  then try again",
        )
    if found is None:
        raise BadInput(
            f"no removed server has the id {server_id}", place="/zkprov/retired", remedy="zkprov retired list"
        )
    return found


def _look_for_data(ensemble: Ensemble, known: Retired, again: str) -> str:
    """Look for the data of a removed server. Returns what was seen, in words. Raises `BadInput` if the data is there.

    `again`: the command that the operator typed
    """
    host = ensemble.inventory.host(known.host)
    if host is None:
        return f"not checked: {known.host} is not in the inventory, so zkprov believes you"
    disk = ensemble.last.disk(host.name) if ensemble.last else None
    if ensemble.last is not None:
        _refuse_data_in_place(topology_of(ensemble.last), host, known)
    hosts = ensemble.inventory.hosts
    moved = moved_folders(host, known, hosts)
    is_foreign = bool(known.where) and known.where not in moved
    is_in_use = is_foreign and is_used(known.where, host, hosts)
    try:
        if disk is None and not known.where:
            raise NotHealthyError("its disk was not read")
        left = [place for place in moved if _has_data(ensemble, host, place)]
        # the folders of the host may have changed in the inventory since
        is_elsewhere = is_foreign and not is_in_use and _has_data(ensemble, host, known.where)
    except ZkprovError as error:
        return f"not checked, so zkprov believes you: {host.name}: {error.problem}"
    if is_elsewhere:
        raise BadInput(
            f"the ledger names {known.where}, which has data, but is not where zkprov moves the data of this host",
            place=host.name,
            remedy=f"find out which server wrote that data; if it was server {known.id}, delete it manually\n"
            f"otherwise the entry is wrong: {how_to_delete_manually(_znode(known.id))}",
        )
    if not left and is_in_use:
        return (
            f"not checked, so zkprov believes you: the ledger names {known.where}, which a server of the inventory uses"
        )
    if not left:
        return f"zkprov found no data of server {known.id} on {host.name}"
    where = "" if host.connection == "local" else f"on {host.name}: "
    raise BadInput(
        f"the data of server {known.id} is still at {' and '.join(left)}",
        place=host.name,
        remedy=shell_command("rm -r {}", left) + f"  {where}deletes it for good\n{again}",
    )


def _refuse_data_in_place(topology: Topology, host: InventoryHost, known: Retired) -> None:
    """Raises `BadInput` if the data folder of `host` has data with the id of the removed server.

    The error never advises to delete that folder. The entry or `myid` may be forged, and the data may be the only copy
    of stranded writes.
    """
    disk = topology.survey.disk(host.name)
    live = topology.live
    if disk is None or disk.my_id != known.id or not disk.has_data:
        return
    if live is not None and known.id in live.ids:
        return
    if known.fate == LEFT_BEHIND and live is not None and topology.member_on(host) is None:
        remedy = f"zkprov remove-node {host.name}  stops the server and moves its data aside"
    else:
        remedy = (
            "zkprov status  shows what runs there\n"
            f"if it is server {known.id}, stop it and move that folder aside manually"
        )
    raise BadInput(
        f"the data of server {known.id} is still in {host.data_dir}, where a server can start with it",
        place=host.name,
        remedy=remedy,
    )


def _znode(server_id: int) -> str:
    return f"/zkprov/retired/{server_id}"


def _has_data(ensemble: Ensemble, host: InventoryHost, place: str) -> bool:
    try:
        return bool(data_copy.files_on(ensemble.host(host.name), place))
    except NotHealthyError as error:
        if error.remedy != NO_DATA:
            raise
        return False
