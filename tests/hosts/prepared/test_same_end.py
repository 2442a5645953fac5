"""A disturbed run that reaches exit code 0 by the printed advice leaves the hosts as an undisturbed one does.

Both runs begin with the same disks.
"""

from __future__ import annotations

import re
import shlex
import signal
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

import pytest

from tests.hosts.conftest import _boot
from tests.hosts.ends import read_end, write_hooks
from tests.hosts.machines import Machines
from tests.hosts.operator import BRIEF, QUICK, Operator
from tests.hosts.test_upgrade import Old
from tests.real.driver import Done, Zkprov, live_config, wait_for
from tests.real.watch import up_again
from tests.support.same_end import SERVER_RUNS_IN, End, differences, misplaced_hooks

pytestmark = [pytest.mark.real, pytest.mark.timeout(1500)]
HOSTS = ("zk1", "zk2", "zk3")
OF_RESTART = [f"{when}-{phase}" for phase in ("restart", "stop", "start") for when in ("before", "after")]
OF_UPGRADE = [*OF_RESTART, "before-release", "after-release", "before-backup", "after-backup"]
MOST_RETRIES = 4


class Change(NamedTuple):
    """`disks`: the name of those with which it begins. `variables`: of the inventory, which says how it shall end."""

    disks: str
    variables: Mapping[str, object]
    words: Sequence[str]
    hooks: Sequence[str]


class Played(NamedTuple):
    exit_codes: list[int]
    end: End


def play(machines: Machines, change: Change, folder: Path, faults: Mapping[tuple[str, int], str]) -> Played:
    """`faults`: a hook and the number of its call → the line of shell that it runs first."""
    folder.mkdir()
    operator = Operator(machines, (folder, ""), folder)
    operator.variables = dict(change.variables)
    zkprov = operator.of(len(HOSTS))
    _boot(machines, change.disks)
    up_again(operator.hosts())
    # a follower shows the new epoch only after a transaction, such as a new session
    assert len({live_config(host) for host in operator.hosts()}) == 1
    wait_for(lambda: zkprov("status").code == 0, 60, "a healthy status")

    count = f'name=${{0##*/}}; echo >>{folder}/$name; call="$name $(wc -l <{folder}/$name)"'
    cases = " ".join(f'"{name} {call}") {line};;' for (name, call), line in faults.items())
    write_hooks(folder / "hooks", machines, change.hooks, f"{count}\ncase $call in {cases} esac")

    runs = [zkprov(*change.words, *QUICK, "--playbooks", str(folder / "hooks"), timeout_s=600)]
    while runs[-1].code != 0:
        assert len(runs) <= MOST_RETRIES, runs
        runs.append(zkprov(*advice_after(runs[-1], zkprov), "--yes", inventory=False, timeout_s=600))
    end = read_end(operator)
    zkprov("plan", "sync", "--detailed-exitcode").expect(0, "in sync")
    return Played([run.code for run in runs], end)


def advice_after(run: Done, zkprov: Zkprov) -> list[str]:
    """A killed run prints none, so the operator asks `status`. That suggests itself until the run's session has ended."""

    def advice_of_status() -> list[str]:
        words = first_suggestion(zkprov("status"))
        return [] if words[0] == "status" else words

    return first_suggestion(run) if run.code > 0 else wait_for(advice_of_status, 120, "the advice of status")


def first_suggestion(done: Done) -> list[str]:
    command = re.search(r"(?ms)^next\s.*?\bzkprov ([^#\n]+)", f"{done.out}\n{done.err}")
    assert command, done
    return shlex.split(command[1])


def check_same_end(undisturbed: Played, disturbed: Played) -> None:
    wanted = undisturbed.end
    assert undisturbed.exit_codes == [0]
    assert tuple(wanted.members) == tuple(wanted.servers) == HOSTS
    assert all(started.passwords == {"the inventory's"} for started in wanted.servers.values())
    for host in HOSTS:
        assert {(name, host, SERVER_RUNS_IN.get(name, True)) for name in OF_RESTART} <= wanted.hooks
    assert [str(difference) for difference in differences(wanted, disturbed.end)] == []
    assert misplaced_hooks(disturbed.end) == []


def test_a_restart_with_all_its_hooks(machines_to_cut, three_members, zookeeper_archive, tmp_path: Path) -> None:
    """One hook fails, and zkprov gets a signal in another one."""
    variables = Operator(machines_to_cut, zookeeper_archive, tmp_path, f"{BRIEF} -Dnew=flag").variables
    variables["zkprov_settings"] = {"maxClientCnxns": 77}
    change = Change(three_members, variables, ("restart", "--config"), OF_RESTART)
    faults = {("after-stop", 2): "exit 1", ("after-stop", 4): "kill -TERM $PPID; sleep 600"}

    undisturbed = play(machines_to_cut, change, tmp_path / "undisturbed", {})
    disturbed = play(machines_to_cut, change, tmp_path / "disturbed", faults)
    assert disturbed.exit_codes == [7, 7, 0]
    for started in undisturbed.end.servers.values():
        assert started.settings["maxClientCnxns in effect"] == "77" and "-Dnew=flag" in started.files["jvm_flags"]
    check_same_end(undisturbed, disturbed)


def test_an_upgrade_that_is_killed(machines_to_cut, zookeeper_archive, tmp_path: Path) -> None:
    """zkprov is killed while the second server is stopped."""
    _boot(machines_to_cut, "bare")
    old = Old(Operator(machines_to_cut, zookeeper_archive, tmp_path, BRIEF), "3.8.6", "3.9.7")
    for machine in machines_to_cut:
        machine.power_cut()
        machine.keep_disk("old release")
    variables = old.made.variables | {"zkprov_release": "3.9.7"}
    change = Change("old release", variables, ("upgrade", "--to", "3.9.7", "--soak", "1s"), OF_UPGRADE)

    undisturbed = play(machines_to_cut, change, tmp_path / "undisturbed", {})
    disturbed = play(machines_to_cut, change, tmp_path / "disturbed", {("after-stop", 2): "kill -KILL $PPID; exit 1"})
    assert disturbed.exit_codes == [-signal.SIGKILL, 0]
    assert {started.release for started in undisturbed.end.servers.values()} == {"3.9.7"}
    assert sorted(backup.has_data for backup in undisturbed.end.backups) == [False, False, True]
    check_same_end(undisturbed, disturbed)
