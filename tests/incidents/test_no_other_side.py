"""A leader cannot lead, and there is no second side. `heal` names the incident and refuses, and its advice repairs the
ensemble.
"""

from __future__ import annotations

import re
import resource
import shlex
import subprocess
import time
from pathlib import Path

import pytest

from tests.incidents import outcomes
from tests.incidents.conftest import Broken
from tests.incidents.descriptions import matches_its_description
from tests.incidents.ways_out import nothing_is_lost, one_ensemble
from tests.real.driver import QUICK, Zkprov, mode, wait_for
from tests.support.advice import pasted_words
from tests.support.pace import patient
from zkprov.hosts.local.host import LocalHost
from zkprov.lab.lab import Lab
from zkprov.lab.writers import stop_writers
from zkprov.model.inventory.hosts import InventoryHost
from zkprov.remote.files.history import history_at
from zkprov.stored.advice import read_suggestion

pytestmark = pytest.mark.real


class Told:
    """What one `zkprov status` says, and `zkprov heal` beside it."""

    def __init__(self, zkprov: Zkprov, shape: str) -> None:
        began = time.monotonic()
        status = zkprov("status", "--output", "json")
        self.seen_s = time.monotonic() - began
        self.exit_code = status.code
        (incident,) = status.json["incidents"]
        assert incident["shape"] == shape and incident["evidence"], incident
        self.steps: list[str] = incident["next"]
        refused = zkprov("heal", "--yes").expect(4, f"{shape}: ", "there is no other side to fence")
        # heal adds the typed options to the command
        parts = re.split(r"  +", self.steps[0])
        assert all(re.sub(r"\s+", " ", part) in refused.said for part in parts), "heal says what to do as well"

    def step(self, words: str) -> str:
        """The one of them that has these words, up to its explanation."""
        return re.split(r"  +|; then start it", next(s for s in self.steps if words in s))[0]

    def restart(self, zkprov: Zkprov) -> None:
        """As it is typed; and what a machine that nobody sits at adds to it."""
        said = shlex.split(self.step("zkprov restart"))
        assert said[0] == "zkprov"
        zkprov(*said[1:], *QUICK).expect(0)

    def stop(self, lab: Lab) -> InventoryHost:
        """The server that is to be stopped, by the command for it."""
        command = self.step("pkill -f ").partition("pkill -f ")[2]
        host = next(h for h in lab.hosts if command == f"{h.config_dir}/zoo.cfg")
        subprocess.run(["pkill", "-f", command], check=True)
        wait_for(lambda: not LocalHost(host).service.is_active(), what=f"{host.name} has ended")
        return host


def well_again(lab: Lab, zkprov: Zkprov) -> tuple[float, dict[str, int]]:
    """One leader, writes served by all, `check` 0, and nothing lost: when `check` said so, and what became of acknowledged writes."""
    deadline = time.monotonic() + patient(60)
    while (checked := zkprov("check")).code:
        assert time.monotonic() < deadline, repr(checked)
    well = time.monotonic()
    stop_writers(lab.folder)
    one_ensemble(lab, zkprov, list(lab.founders), is_checked=True)
    there, letters, rest = nothing_is_lost(lab, list(lab.founders), [], ())
    assert there and not letters and not rest, rest
    return well, {"there": there, "letters": letters, "gone": len(rest)}


def make_room(host: InventoryHost) -> None:
    """What stands for room in a lab: its server may write files as large as it likes (`fill`)."""
    for process in LocalHost(host).processes():
        _, most = resource.prlimit(process.pid, resource.RLIMIT_FSIZE)
        resource.prlimit(process.pid, resource.RLIMIT_FSIZE, (most, most))


def replace_damaged_data(zkprov: Zkprov, host: InventoryHost) -> None:
    """A server that keeps running writes on behind a torn transaction, where its next start would stop reading."""
    wait_for(lambda: not zkprov("status", "--output", "json").json["incidents"], 60, "the incident is over")
    history = history_at(f"{host.data_dir}/version-2", f"{host.data_log_dir}/version-2", read_log=True)
    if not history.get("has_damaged_log"):
        return
    checked = zkprov("check", "--output", "json").expect(4, "has a damaged transaction")
    stop, move, replace = map(read_suggestion, checked.json["next"])
    assert stop.purpose.startswith(f"stop {host.name} ")
    LocalHost(host).service.stop(patient(30))
    subprocess.run(["sh", "-c", move.text], check=True)
    zkprov(*pasted_words(replace), *QUICK).expect(0)


def test_the_advice_for_a_full_disk_repairs_the_ensemble(broken: Broken, tmp_path: Path) -> None:
    lab, incident = broken("full-disk-leader")
    matches_its_description(lab, incident, "full-disk-leader")
    zkprov = Zkprov(lab, tmp_path / "runs")
    told = Told(zkprov, "full-disk")
    began = time.monotonic()
    place = told.step("(df -h ")
    host = next(h for h in lab.founders if f" {h.name} " in place)
    assert f"(df -h {host.data_log_dir})" in place or f"(df -h {host.data_dir})" in place
    if LocalHost(host).service.is_active():
        make_room(host)
    if not LocalHost(host).service.is_active():
        told.restart(zkprov)
    replace_damaged_data(zkprov, host)
    well, writes = well_again(lab, zkprov)
    outcomes.keep(shape="full-disk-leader", named="full-disk", seen_s=told.seen_s, healed_s=well - began, **writes)


def test_a_leader_whose_disk_cannot_be_freed_is_stopped(broken: Broken, tmp_path: Path) -> None:
    """Its server is stopped: the others elect one that can write. Started again (with room, since it is another process) all is well."""
    lab, _ = broken("full-disk-leader")
    zkprov = Zkprov(lab, tmp_path / "runs")
    told = Told(zkprov, "full-disk")
    if any("pkill" in s for s in told.steps):
        told.stop(lab)
    wait_for(
        lambda: zkprov("status", "--output", "json").json["ensemble"]["verdict"] == "degraded", 30, "the others go on"
    )
    told.restart(zkprov)
    well_again(lab, zkprov)


def test_the_advice_for_a_leader_that_cannot_resolve_its_name_repairs_the_ensemble(
    broken: Broken, tmp_path: Path
) -> None:
    lab, incident = broken("unresolvable-name")
    matches_its_description(lab, incident, "unresolvable-name")
    zkprov = Zkprov(lab, tmp_path / "runs")
    told = Told(zkprov, "cannot-commit")
    assert told.exit_code in (3, 4)
    began = time.monotonic()
    leader = told.stop(lab)
    assert any(s.startswith("getent hosts") and f" on {leader.name}: " in s for s in told.steps)
    told.restart(zkprov)
    well, writes = well_again(lab, zkprov)
    outcomes.keep(shape="unresolvable-name", named="cannot-commit", seen_s=told.seen_s, healed_s=well - began, **writes)


def test_the_advice_for_a_promotion_that_cannot_commit_repairs_the_ensemble(broken: Broken, tmp_path: Path) -> None:
    """By hand: it is no run of zkprov's."""
    lab, incident = broken("pending-promotion")
    matches_its_description(lab, incident, "pending-promotion")
    zkprov = Zkprov(lab, tmp_path / "runs")
    told = Told(zkprov, "cannot-commit")
    assert told.exit_code in (3, 4)
    began = time.monotonic()
    zkprov("resume").expect(4, "no server opened a session")
    promoted = told.stop(lab)
    assert promoted == lab.host(4)
    LocalHost(promoted).service.start()  # "as it is started there"
    well, writes = well_again(lab, zkprov)
    assert mode(lab.host(4)) in ("follower", "leader"), "it votes"
    outcomes.keep(shape="pending-promotion", named="cannot-commit", seen_s=told.seen_s, healed_s=well - began, **writes)
