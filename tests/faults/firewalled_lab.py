"""Plays a scenario on a lab in a network namespace of its own, while a client writes. Prints a `Played` as JSON.

python -m tests.faults.firewalled_lab FOLDER drop|reject 'healthy 3|restart|at event act: close quorum port zk1'
"""

from __future__ import annotations

import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import msgspec

from tests.real.driver import Load, Sampler, mode, wait_for
from tests.real.lab_stage import LabStage
from tests.simulation.language.play import Player
from tests.simulation.language.script import Fault, number_of, parse
from tests.soak.network import enter_namespace
from tests.support.pace import patient
from zkprov.lab.lab import Lab

NO_NAMESPACE = 77
"""The exit code if this machine allows none."""
VERDICTS = {"drop": "drop", "reject": "reject with tcp reset"}
SETTINGS = {"initLimit": "300"}
"""ZooKeeper itself does not end a failed attempt to lead during a test, however slow the machine is."""


class Played(msgspec.Struct):
    """`lines`, `texts`: the summary and the output of each command. `lost`: acknowledged writes that a member lacks."""

    lines: list[str]
    texts: list[str]
    longest_pause_s: float
    lost: int


class FirewalledStage(LabStage):
    def add_firewall(self, verdict: str) -> None:
        rule = f"tcp dport @closed tcp flags syn {VERDICTS[verdict]}"
        chain = f"chain input {{ type filter hook input priority 0; {rule}; }}"
        _nft(f"table inet lab {{ set closed {{ type inet_service; }}; {chain}; }}")

    def cause(self, fault: Fault) -> None:
        verb = {"close quorum port": "add", "open quorum port": "delete"}.get(fault.verb)
        if verb is None:
            super().cause(fault)
            return
        ports = ", ".join(str(self.lab.host(number_of(name)).quorum_port) for name in fault.servers)
        _nft(f"{verb} element inet lab closed {{ {ports} }}")


def _nft(text: str) -> None:
    subprocess.run(("nft", "-f", "-"), input=text, text=True, check=True)


def play(folder: Path, verdict: str, lines: list[str]) -> Played:
    """Raises AssertionError unless all members serve in the end."""
    script = parse(lines)
    with ExitStack() as ending:

        def make_lab(servers: int, **keywords: Any) -> Lab:
            lab = Lab.create("firewalled", servers, home=folder / "labs", settings=SETTINGS, **keywords)
            ending.callback(lab.down)
            lab.up()
            return lab

        stage = FirewalledStage(script.setup, make_lab, folder)
        stage.add_firewall(verdict)
        player = Player(stage)
        members = stage.lab.founders
        with Load(members, per_s=20) as load, Sampler(stage.lab) as sampler:
            for action in script.actions:
                player.do(action)
            wait_for(lambda: all(map(mode, members)), patient(60), "all members to serve")
            written = len(load.acknowledged)
            wait_for(lambda: len(load.acknowledged) > written, patient(120), "a write")
        sampler.one_leader()
        lost = sum(len(load.missing(host)) for host in members)
        return Played(player.lines, [outcome.text for outcome in player.outcomes], load.longest_gap_s, lost)


def main() -> int:
    if reason := enter_namespace("tests.faults.firewalled_lab", sys.argv[1:]):
        print(reason)
        return NO_NAMESPACE
    folder, verdict, scenario = sys.argv[1:]
    print(msgspec.json.encode(play(Path(folder), verdict, scenario.split("|"))).decode())
    return 0


if __name__ == "__main__":
    sys.exit(main())
