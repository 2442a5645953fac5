"""The result of an aborted run: what remains, and which hosts still have its fence."""

from __future__ import annotations

from collections.abc import Sequence

from zkprov.engine.active_run import ActiveRun
from zkprov.engine.result import Result
from zkprov.model.members import Members
from zkprov.model.shell import plain_name, shell_command
from zkprov.plan.plan import Leaver
from zkprov.plan.run_state import State


def aborted_result(
    run: ActiveRun,
    live: Members,
    undone: str | None,
    fenced: Sequence[str],
    *,
    stands: str = "",
    needs: tuple[str, ...] = (),
    more: tuple[str, ...] = (),
) -> Result:
    """`undone`: what was undone; None if the step could not be undone.

    `fenced`: hosts that could not be reached, and so still have the run's fence
    `stands`: the state of the server that the run was changing
    `needs`: commands for a member that is not as it was before the run; with any, the exit code is 4
    `more`: other commands
    """
    return Result(
        run.plan.id,
        State.ABORTED,
        4 if needs else 0,
        f"Aborted run {run.plan.id}.",
        undone=undone or "",
        stands=f"members {live}" + f"; {stands}" * bool(stands) + fences_left(run, live, fenced),
        next=(*needs, *more),
    )


def fences_left(run: ActiveRun, live: Members, fenced: Sequence[str]) -> str:
    """Where the run's fence remains, and how to remove it.

    A server that is being removed may no longer be in the inventory. Then no variable says where its fence is.
    """
    known = [name for name in fenced if run.ensemble.inventory.host(name) is not None]
    removals = {name: shell_command("rm {}", run.ensemble.host(name).fence_file) for name in known}
    texts = [
        f"; {name} could not be reached and still has this run's fence, which stops other runs: on {name}, {remove}"
        for name, remove in removals.items()
    ]
    # a run fences the host of a leaving server only once that server is no longer a member
    gone = [x for x in run.plan.leavers if x.host in fenced and x.host not in known and x.server.id not in live.ids]
    return "".join((*texts, *(_unseen(x) for x in gone)))


def _unseen(leaver: Leaver) -> str:
    from zkprov.hosts.ansible.host import CONTROL

    remove = shell_command("rm {}", f"{CONTROL}/{plain_name(leaver.host)}/run")
    return (
        f"; {leaver.host} is not in this inventory, so its server may still run, and this run's fence may still be there: "
        f"stop the server, and {remove} (with ansible_connection local: <zkprov_config_dir>.zkprov/run)"
    )
