"""Removes a `currentEpoch` that a stop during a sync has left older than the data."""

import os

from ..files.file_changes import remove_file, sync_folder
from ..files.history import list_data_files, read_epochs
from ..files.safe_files import open_file
from ..files.snapshots import has_right_seal
from .repair_files import logged_transaction


def drop_outdated_epoch(data_dir: str, log_dir: str) -> bool:
    """Removes `currentEpoch` if the data has a later epoch, which the server has accepted. Returns whether it did."""
    folder = os.path.join(data_dir, "version-2")
    epochs = read_epochs(folder)
    current = epochs.get("current")
    accepted = epochs.get("accepted", 0)
    if current is None or accepted <= current:
        return False
    if not current < epoch_of_data(folder, os.path.join(log_dir or data_dir, "version-2"), current) <= accepted:
        return False
    remove_file(os.path.join(folder, "currentEpoch"))
    sync_folder(folder)
    return True


def epoch_of_data(snapshots: str, logs: str, current: int) -> int:
    """The epoch of the last transaction that a start would load. Snapshots up to the epoch `current` are not read."""
    last = logged_transaction(logs, None)
    logged = last[0] >> 32 if last else 0
    for snapshot in reversed(list_data_files(snapshots, b"snapshot.")):
        if snapshot.zxid >> 32 <= max(logged, current):
            break
        with open_file(snapshot.path) as file:
            is_sealed = has_right_seal(file, os.fsdecode(snapshot.path))
        # one that cannot be verified may be torn; then the log must still keep the epoch from falling
        if is_sealed or (is_sealed is None and logged >= current):
            return snapshot.zxid >> 32
    return logged
