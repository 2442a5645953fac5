"""Refuses a recovery if the disk of a member has data that cannot be compared with the others."""

from __future__ import annotations

from zkprov.checks.blocker import Blocker
from zkprov.checks.cluster.refill import suggest_stopping
from zkprov.model.cluster.server import Server
from zkprov.model.host.disk_facts import Disk
from zkprov.model.inventory.hosts import Inventory, InventoryHost
from zkprov.model.repair.recovery import Survivor
from zkprov.model.rules import Rule
from zkprov.model.suggestion import Suggestion, Verb, manual_step
from zkprov.model.text.shell import ShellCommand, shell_command
from zkprov.operations.rebuild.confirmations import BACKUPS
from zkprov.plan.rules.refusals import AGAIN

RECOVER = Verb.RECOVER.suggest(purpose=AGAIN)


def refuse_damaged(all_damaged: list[Survivor], sound: list[Survivor], inventory: Inventory) -> Blocker:
    """A damaged disk cannot be ranked. The operator must give up the writes after the damage, or the whole disk."""
    damaged = max(all_damaged, key=_sound_zxid)
    host = next(host for host in inventory.hosts if host.name == damaged.host)
    part = damaged.reached.sound_part
    evidence = [damaged.reached.damaged]
    if part:
        evidence.append(f"{host.name}: readable up to {part.zxid:#x}; it may have had later writes")
    evidence += map(str, sound)

    steps = [manual_step(f"stop ZooKeeper on {host.name}")]
    # a disk keeps its epoch when it is cut, so it could win against one with more data
    if part and all(part.zxid > other.reached.zxid for other in sound):
        commands = ShellCommand(" && ".join(_cut_command(path, size) for path, size in part.cuts))
        steps.append(Suggestion(commands, f"on {host.name}; gives up the damaged part, and keeps a copy"))
    else:
        steps.append(manual_step(f"to give up its data, move {_data_folders(host)} aside"))
    return Blocker(
        Rule.ASK_EVERY_SERVER,
        f"cannot determine the last write on the disk of {host.name}",
        evidence=tuple(evidence),
        next=(*steps, RECOVER) if sound else (*steps, RECOVER, BACKUPS),
    )


def refuse_half_disk(server: Server, host: InventoryHost, disk: Disk) -> Blocker:
    my_id = "missing" if disk.my_id is None else disk.my_id
    return Blocker(
        Rule.ASK_EVERY_SERVER,
        f"{host.name} has data of another server, or only part of its own",
        evidence=(f"its myid is {my_id}, not {server.id}", *disk.problems),
        next=(
            suggest_stopping(host.name),
            manual_step(f"find out which: restore its files, or move {_data_folders(host)} aside"),
            RECOVER,
        ),
    )


def refuse_unread(host: InventoryHost, why: str) -> Blocker:
    return Blocker(
        Rule.ASK_EVERY_SERVER,
        f"cannot determine the last write on the disk of {host.name}",
        evidence=(why,),
        next=(
            manual_step(f"make {host.data_dir} on {host.name} readable"),
            manual_step(f"if its data is lost, stop its service, and move {_data_folders(host)} aside"),
            RECOVER,
        ),
    )


def _sound_zxid(damaged: Survivor) -> int:
    part = damaged.reached.sound_part
    return part.zxid if part else 0


def _cut_command(path: str, size: int) -> ShellCommand:
    """The command that leaves `size` bytes of a snapshot or a log, and the original under another name."""
    folder, _, name = path.rpartition("/")
    # ZooKeeper would still read the file with a suffix
    original = f"{folder}/damaged-{name}"
    if not size:
        return shell_command("mv --backup=numbered {} {}", path, original)
    return shell_command("cp -p --backup=numbered {} {} && truncate -s {} {}", path, original, size, path)


def _data_folders(host: InventoryHost) -> str:
    return " and ".join(dict.fromkeys((host.data_dir, host.data_log_dir)))
