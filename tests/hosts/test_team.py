"""Two machines with separate state take an ensemble from a role to its adoption, and each sees what the other has done."""

from __future__ import annotations

import signal
from pathlib import Path
from typing import cast

import pytest
import yaml
from kazoo.exceptions import NoAuthError

from tests.hosts.conftest import MakeMachines
from tests.hosts.layouts import DEBIAN, write
from tests.hosts.operator import DIGEST, PASSWORD, QUICK
from tests.hosts.years import ADOPT, Years
from tests.real.driver import Done, Running, Zkprov, client, events_in, wait_for
from zkprov.lab.lab import Lab

pytestmark = [pytest.mark.real, pytest.mark.timeout(1200)]
DUE = "a restart is due"
STALE = "the inventory may be out of date"
NOT_READ = "runs from other machines were not read"


class Workplace(Zkprov):
    """It shares only the inventory with the other one."""

    def __init__(self, folder: Path, inventory: Path) -> None:
        super().__init__(cast(Lab, None), folder, inventory, (PASSWORD, DIGEST))
        self.view = ()

    def start(self, *arguments: str, inventory: bool = True) -> Running:
        with pytest.MonkeyPatch.context() as patch:
            for name in ("HOME", "XDG_CACHE_HOME", "XDG_CONFIG_HOME"):
                patch.setenv(name, str(self.folder))
            return super().start(*arguments, inventory=inventory)

    def __call__(self, *arguments: str, inventory: bool = True, timeout_s: float = 500) -> Done:
        done = super().__call__(*arguments, inventory=inventory, timeout_s=timeout_s)
        print(f"{self.folder.name}: {done}" if "json" not in arguments else "", flush=True)
        return done

    def runs(self) -> list[tuple[str, str, str]]:
        return [(run["kind"], run["state"], run["who"]) for run in self("history", "--output", "json").expect(0).json]


def test_from_a_role_to_the_adoption_with_one_history(make_machines: MakeMachines, tmp_path: Path) -> None:
    years = Years(make_machines, tmp_path, DEBIAN, known=("3.8.6",))
    made = years.made
    ann = Workplace(tmp_path / "ann", made.inventory)
    ci = Workplace(tmp_path / "ci", made.inventory)
    del made.variables["zkprov_super_password"]
    made.of(3)
    original = [machine.shell(f"cat {DEBIAN.zoo_cfg}") for machine in years.machines]

    def run_role(more: str) -> None:
        for machine, text in zip(years.machines, original, strict=True):
            write(machine, DEBIAN.zoo_cfg, f"{text}\n{more}\n")

    def status() -> Done:
        return ann("status", "--timeout", "20").expect(0)

    # Debian's servers do not answer `conf`
    assert NOT_READ not in ci("history").expect(0, "no runs").said
    run_role("# Ansible managed")
    assert DUE not in status().expect(0, "zoo.cfg is newer than the server").said
    opened = "4lw.commands.whitelist=srvr,mntr,conf,cons\n"
    run_role(f"{opened}maxClientCnxns=100")
    status().expect(0, DUE, "zkprov restart --only zk1,zk2,zk3")
    ci("restart", "--only", "zk1,zk2,zk3", "--as", "job-1", "--reason", "OPS-7 password=hunter22", *QUICK).expect(0)

    (tmp_path / "discovered.yml").unlink()
    made.variables["zkprov_settings"] = years.discover()["vars"]["zkprov_settings"]
    made.of(3)
    run_role(f"# the same values\nmaxClientCnxns = 100\n{opened}")
    assert "zoo.cfg" not in status().said
    run_role(f"{opened}maxClientCnxns=120")
    status().expect(0, DUE, "maxClientCnxns 100 → 120")

    # the first mistake: the adoption begins with the old inventory
    made.variables["zkprov_super_password"] = PASSWORD
    made.of(3)
    ann(*ADOPT, "--dry-run").expect(0, STALE, "maxClientCnxns 100 (members: 120)", "zkprov discover -i")
    (paste,) = ann("discover", "--output", "json").expect(4).json["paste"]
    made.variables |= yaml.safe_load(paste["yaml"])
    made.of(3)
    assert STALE not in ann(*ADOPT, "--as", "ann").expect(0).said
    assert DUE not in status().said
    ann("plan", "sync", "--detailed-exitcode").expect(0)

    assert ann.runs() == ci.runs() == [("adopt", "done", "ann"), ("restart", "done", "job-1")]
    with client(years.hosts[0]) as session:
        assert b"hunter22" not in session.get("/zkprov/history")[0]
        with pytest.raises(NoAuthError):  # the restart has created it without a password
            session.set("/zkprov/history", b"")

    # a job is cancelled, and the other machine completes its run
    events = tmp_path / "events.jsonl"
    job = ci.start("restart", "--only", "zk1", "--as", "job-2", "--reason", "patch", "--events", str(events), *QUICK)
    wait_for(lambda: any(event["kind"] == "step.begun" for event in events_in(events)), 200, "the first step")
    job.signal(signal.SIGKILL)
    job.wait()
    run = events_in(events)[-1]["run"]
    wait_for(lambda: "interrupted" in ann("history").out, 120, "the end of its lock")
    ann("report", run[:4]).expect(0, "Interrupted", "job-2", "patch", str(ci.journal))
    ann("resume", run).expect(0)
    assert ci.runs()[0][:2] == ("restart", "done") and len(ci.runs()) == 3
    ci("history").expect(0, "job-2,")
    assert "zkprov resume" not in ci("report", "last").expect(0, "Done", str(ann.journal)).said

    # the other mistakes: no inventory, and the events of a colleague's run
    assert "adopt" not in ci("history", inventory=False).expect(0, NOT_READ, "-i INVENTORY").out
    (adoption,) = ci("history", "--kind", "adopt", "--output", "json").json
    ci("history", adoption["id"]).expect(2, f"zkprov report {adoption['id']} -i")
    ci("report", adoption["id"], "--html", str(tmp_path / "adoption.html")).expect(0)
    assert str(ann.journal) in (tmp_path / "adoption.html").read_text()

    for machine in years.machines[:2]:
        machine.shell(f"systemctl stop {DEBIAN.unit}")
    wait_for(lambda: NOT_READ in ci("history").expect(0, "job-1").said, 60, "the loss of the quorum")
