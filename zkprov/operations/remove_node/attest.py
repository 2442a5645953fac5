"""Records in the ledger what operators confirm about the disks of removed servers.

zkprov looks for the data first. It believes the operator only if it cannot look.
"""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from zkprov.checks.changes.removed_servers import is_left_behind, suggest_ending
from zkprov.checks.cluster.newcomers import invalid_entries, is_ledger_known
from zkprov.checks.copies.all_copies import copies_of
from zkprov.checks.copies.returned import void_confirmations, why_not_gone
from zkprov.checks.topology.topology import Topology, topology_of
from zkprov.ensemble.ensemble import Ensemble
from zkprov.ensemble.ledger.store import Ledger
from zkprov.ensemble.operator import operator_name
from zkprov.ensemble.surveyor import retired_in
from zkprov.ensemble.surveys.election_ports import try_silent_servers
from zkprov.ensemble.write.write_session import ledger_writer
from zkprov.hosts import data_copy
from zkprov.hosts.removed_data import moved_folders
from zkprov.model.errors import BadInput, NoDataError, NotHealthyError, UnreachableError, ZkprovError
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.model.suggestion import Command, Suggestion, Suggestions, Verb, manual_step
from zkprov.model.survey.ledger_entries import (
    Retired,
    how_to_delete_manually,
    suggest_clearing,
)
from zkprov.model.survey.used_folders import is_used
from zkprov.model.text.printable import printable
from zkprov.model.text.shell import shell_command


def attest_retired(ensemble: Ensemble, server_id: int, fate: str, reason: str) -> str:
    """Record that a disk is destroyed or wiped, and who confirmed it. Returns what zkprov itself saw of the disk, in words.

    Raises `BadInput` for an unknown server, and if it still runs or has its data.
    """
    topology = topology_of(ensemble.survey())
    retired = _retired_server(topology, server_id)
    if retired is None:
        problem = "zkprov did not write this entry, and does not use it"
        raise BadInput(problem, place=_znode(server_id), remedy=suggest_clearing(_znode(server_id)))

    again = Verb.RETIRED_ATTEST.command(server_id, **{fate: True}, reason=printable(reason))
    finding = _look_for_data(ensemble, topology, retired, again)
    _check_no_life(ensemble, topology, retired)
    with ledger_writer(ensemble, topology.survey) as ledger:
        # the former reason names the run that removed the server: if that run is resumed, it finds its entry by it
        confirmation = f"{fate}: {reason} ({operator_name()})"
        reasons = f"{retired.reason}; {confirmation}" if retired.reason else confirmation
        ledger.retire(msgspec.structs.replace(retired, fate=fate, reason=reasons))
        _forget_voter(ledger, server_id)
    return finding


def clear_retired(ensemble: Ensemble, server_id: int) -> bool:
    """Remove the entry. Returns False if it was invalid: then nothing else about that id is forgotten.

    Raises `BadInput` until the disk is confirmed as gone, because it could still vote.
    """
    topology = topology_of(ensemble.survey())
    retired = _retired_server(topology, server_id)
    if retired is not None and not retired.is_confirmed_gone:
        raise BadInput(
            f"the disk of server {server_id} is {retired.fate}, so its server may still vote",
            place=_znode(server_id),
            remedy=Verb.RETIRED_ATTEST.suggest(
                server_id, wiped=True, reason=..., purpose="when it is wiped; --destroyed if it no longer exists"
            ),
        )
    if retired is not None and retired in void_confirmations(topology):
        _check_no_life(ensemble, topology, retired)
    with ledger_writer(ensemble, topology.survey) as ledger:
        ledger.clear_retired(server_id)
        if retired is not None:
            _forget_voter(ledger, server_id)
    return retired is not None


def _check_no_life(ensemble: Ensemble, topology: Topology, retired: Retired) -> None:
    """Raises `BadInput` if the server answers zkprov or another host."""
    if why := why_not_gone(copies_of(topology, try_silent_servers(ensemble, topology)), retired):
        problem = f"server {retired.id} is not gone: {why}"
        raise BadInput(problem, place=retired.host, remedy=suggest_ending(topology, retired))


def _forget_voter(ledger: Ledger, server_id: int) -> None:
    """Forget the former voter with this id, unless a member uses the id again."""
    if server_id not in ledger.live().ids:
        ledger.remove_member(server_id)


def _retired_server(topology: Topology, server_id: int) -> Retired | None:
    """The ledger's entry; None if it is invalid. Raises `BadInput` if there is none, `NotHealthyError` if that is unknown (R9)."""
    for retired in retired_in(topology.survey):
        if retired.id == server_id:
            return retired
    if _znode(server_id) in invalid_entries(topology):
        return None
    if not is_ledger_known(topology):
        raise NotHealthyError(
            f"cannot determine whether server {server_id} was removed: no quorum reported the removed servers",
            place="/zkprov/retired",
            remedy=Verb.STATUS.suggest(purpose="then try again"),
        )
    raise BadInput(
        f"no removed server has the id {server_id}", place="/zkprov/retired", remedy=Verb.RETIRED_LIST.suggest()
    )


def _look_for_data(ensemble: Ensemble, topology: Topology, retired: Retired, again: Command) -> str:
    """Look for the data of a removed server. Returns what was seen, in words. Raises `BadInput` if the data is there.

    `again`: the command that the operator typed
    """
    host = ensemble.inventory.host(retired.host)
    if host is None:
        return f"not checked: {retired.host} is not in the inventory, so zkprov believes you"

    _check_no_data_in_place(topology, host, retired)
    if topology.survey.disk(host.name) is None and not retired.where:
        return f"not checked, so zkprov believes you: {host.name}: its disk was not read"
    return _look_in_moved_folders(ensemble, host, retired, again)


def _look_in_moved_folders(ensemble: Ensemble, host: InventoryHost, retired: Retired, again: Command) -> str:
    """Look where zkprov moves the data of this host, and where the ledger says that it is."""
    hosts = ensemble.inventory.hosts
    moved = moved_folders(host, retired, hosts)
    # the folders of the host may have changed in the inventory since
    names_other_folder = bool(retired.where) and retired.where not in moved
    is_in_use = names_other_folder and is_used(retired.where, host, hosts)
    folders = [*moved, retired.where] if names_other_folder and not is_in_use else moved
    with_data = []
    why_unread = ""
    for folder in folders:
        try:
            if _has_data(ensemble, host, folder):
                with_data.append(folder)
        except ZkprovError as error:
            why_unread = error.problem
            if isinstance(error, UnreachableError):
                break

    if names_other_folder and retired.where in with_data:
        raise _data_in_other_folder(host, retired)
    if with_data:
        raise _data_still_there(host, retired, with_data, again)
    if why_unread:
        return f"not checked, so zkprov believes you: {host.name}: {why_unread}"
    if is_in_use:
        why = f"the ledger names {retired.where}, which a server of the inventory uses"
        return f"not checked, so zkprov believes you: {why}"
    return f"zkprov found no data of server {retired.id} on {host.name}"


def _data_in_other_folder(host: InventoryHost, retired: Retired) -> BadInput:
    return BadInput(
        f"the ledger names {retired.where}, which has data, but is not where zkprov moves the data of this host",
        place=host.name,
        remedy=(
            manual_step(f"find out which server wrote that data; if it was server {retired.id}, delete it manually"),
            manual_step(f"otherwise the entry is wrong: {how_to_delete_manually(_znode(retired.id))}"),
        ),
    )


def _data_still_there(host: InventoryHost, retired: Retired, folders: Sequence[str], again: Command) -> BadInput:
    purpose = "deletes it for good" if host.is_local else f"on {host.name}: deletes it for good"
    delete = Suggestion(shell_command("rm -r {}", folders), purpose)
    problem = f"the data of server {retired.id} is still at " + " and ".join(folders)
    return BadInput(problem, place=host.name, remedy=(delete, Suggestion(again)))


def _check_no_data_in_place(topology: Topology, host: InventoryHost, retired: Retired) -> None:
    """Raises `BadInput` if the data folder of `host` has data with the id of the removed server.

    The error never advises to delete that folder. The entry or `myid` may be forged, and the data may be the only copy
    of stranded writes.
    """
    disk = topology.survey.disk(host.name)
    live = topology.live
    if disk is None or disk.my_id != retired.id or not disk.has_data:
        return
    if live is not None and retired.id in live.ids:
        return

    remedy: Suggestions
    if is_left_behind(topology, retired) and live is not None and topology.member_on(host) is None:
        remedy = (Verb.REMOVE_NODE.suggest(host.name, purpose="stops the server and moves its data aside"),)
    else:
        remedy = (
            Verb.STATUS.suggest(purpose="shows what runs there"),
            manual_step(f"if it is server {retired.id}, stop it and move that folder aside manually"),
        )
    raise BadInput(
        f"the data of server {retired.id} is still in {host.data_dir}, where a server can start with it",
        place=host.name,
        remedy=remedy,
    )


def _znode(server_id: int) -> str:
    return f"/zkprov/retired/{server_id}"


def _has_data(ensemble: Ensemble, host: InventoryHost, place: str) -> bool:
    try:
        return bool(data_copy.files_on(ensemble.host(host.name), place))
    except NoDataError:
        return False
