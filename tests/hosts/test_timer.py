"""The printed units in a real systemd: the trial finds what is missing, changes nothing, and only then enables the timer."""

from __future__ import annotations

import re
import shlex
import shutil
import sys
from collections.abc import Callable
from importlib import metadata
from pathlib import Path

import pytest
from packaging.requirements import Requirement

from tests.hosts.machines import Machine
from tests.hosts.operator import PASSWORD, QUICK, Operator
from tests.support.pace import patient

pytestmark = [pytest.mark.real, pytest.mark.timeout(900)]

ROOT = Path(__file__).parents[2]
UNIT = "zkprov-nightly-kafka"
SECRETS = "/etc/zkprov/nightly-kafka.env"
PROGRAMS = {"zkprov": "zkprov.__main__"} | {
    f"ansible-{name}": f"ansible.cli.{name}" for name in ("playbook", "inventory", "config")
}
# The ensemble has this release already, so no plan shows what the step needs.
RUNBOOK = """
runbook: nightly
window: {time_zone: UTC, start: 2026-01-01T00:00, length: 24h, recurrence: FREQ=DAILY}
steps: [upgrade: {to: 3.9.7}]
"""


def copy_dependencies(name: str, target: Path, copied: set[str]) -> None:
    for requirement in map(Requirement, metadata.requires(name) or ()):
        if requirement.name in copied or (requirement.marker and not requirement.marker.evaluate({"extra": ""})):
            continue
        copied.add(requirement.name)
        package = metadata.distribution(requirement.name)
        for top in {file.parts[0] for file in package.files} - {"..", "__pycache__"}:
            source = package.locate_file(top)
            if source.is_dir():
                shutil.copytree(source, target / top, dirs_exist_ok=True)
            else:
                shutil.copy2(source, target)
        copy_dependencies(requirement.name, target, copied)


def install_zkprov(machine: Machine) -> None:
    """The machine reaches no package index, so it gets the libraries of this Python."""
    libraries = machine.root / f"usr/local/lib/python3.{sys.version_info.minor}/dist-packages"
    if not libraries.is_dir():
        pytest.skip("the test machine has another release of Python")
    copy_dependencies("zkprov", libraries, set())
    for folder in ("zkprov", "playbooks", "templates"):
        shutil.copytree(ROOT / folder, libraries / folder)
    for name, module in PROGRAMS.items():
        (machine.root / "usr/local/bin" / name).write_text(f"#!/usr/bin/python3\nfrom {module} import main\nmain()\n")
    machine.shell("chmod -R a+rX /usr/local/lib; chmod 755 /usr/local/bin/*")


def give_files_to_ops(setup: Operator) -> None:
    """The inventory has no password."""
    machines = setup.machines
    home = machines[0].root / "home/ops"
    shutil.copy(machines.key, home / "key")
    shutil.copy(machines.known_hosts, home / "known")
    machines.inventory(
        home / "hosts.yml",
        ansible_ssh_private_key_file="/home/ops/key",
        ansible_ssh_common_args="-o UserKnownHostsFile=/home/ops/known",
        **{name: value for name, value in setup.variables.items() if value != PASSWORD},
    )
    (home / "nightly.yml").write_text(RUNBOOK)
    machines[0].shell("chown -R ops /home/ops; install -d -m 755 /etc/zkprov")


def test_the_timer_is_enabled_only_after_its_trial(operator: Callable[[int], Operator]) -> None:
    setup = operator(1)
    machine = setup.machines[0]
    setup.of(1)("bootstrap", *QUICK, timeout_s=300).expect(0)
    install_zkprov(machine)
    give_files_to_ops(setup)

    def shell(command: str) -> str:
        return machine.shell(command, timeout_s=patient(180))

    def as_ops(command: str) -> str:
        return shell(f"su - ops -c {shlex.quote(command)}")

    schedule = "LANG=C.UTF-8 zkprov runbook schedule nightly.yml -i hosts.yml"
    printed = as_ops(f"{schedule} 2>/dev/null")
    for unit in re.split(r"^# /", printed, flags=re.MULTILINE)[1:]:
        path, _, text = unit.partition("\n")
        (machine.root / path).write_text(text)
    last_step = printed.rpartition("# then: ")[2].strip()

    def expect(*texts: str, timer: str = "disabled") -> None:
        log = shell(
            f"{last_step} || true; journalctl --sync; journalctl -u {UNIT}.trial.service --cursor-file=/run/seen"
        )
        assert all(text in log for text in texts) and PASSWORD not in log, log
        assert shell(f"systemctl is-enabled {UNIT}.timer || true").strip() == timer, log

    shell("chmod 644 /usr/local/bin/zkprov")
    expect("203/EXEC")
    shell(f"chmod 755 /usr/local/bin/zkprov; echo ANSIBLE_BECOME_FLAGS=--no-such-flag >{SECRETS}")
    expect("give the super user's password", "reach.yml", SECRETS)
    shell(f"echo ZKPROV_SUPER_PASSWORD=wrong >{SECRETS}; chown root /home/ops/key")
    expect("correct the super user's password", "key: Permission denied")
    shell(f"echo ZKPROV_SUPER_PASSWORD={PASSWORD} >{SECRETS}; chown ops /home/ops/key {SECRETS}")

    trial_for_cron = as_ops(f"{schedule} --cron 2>&1").rpartition("next   ")[2]
    assert "The trial has passed" in shell(f"exec 2>&1; {trial_for_cron}")
    assert "no runbook runs" in as_ops("zkprov runbook status"), "although the window is open"
    expect("The trial has passed", timer="enabled")
    shell(f"systemctl start {UNIT}.service")
    assert "done" in as_ops("zkprov runbook status")
