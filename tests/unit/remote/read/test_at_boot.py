"""What counts as a start at boot."""

from __future__ import annotations

import pytest

from zkprov.remote.process import systemd
from zkprov.remote.read import at_boot
from zkprov.remote.read.container_facts import supervision_of

OTHER_UNITS = {
    "kafka": "UnitFileState=enabled",
    "idle-kafka": "UnitFileState=disabled",
    "loop": "UnitFileState=static\nWantedBy=loop",
}


@pytest.mark.parametrize(
    ("state", "wanted_by", "starts"),
    [
        ("enabled", "multi-user.target", True),
        ("enabled-runtime", "multi-user.target", False),
        ("generated", "graphical.target multi-user.target", True),
        ("generated", "", False),
        ("disabled", "", False),
        ("disabled", "kafka", True),
        ("disabled", "idle-kafka", False),
        ("static", "loop", False),
    ],
)
def test_a_unit_starts_if_the_boot_leads_to_it(monkeypatch, state: str, wanted_by: str, starts: bool) -> None:
    monkeypatch.setattr(systemd, "systemctl", lambda *words, **_: OTHER_UNITS[words[-1]])
    assert at_boot.unit_starts_at_boot({"UnitFileState": state, "WantedBy": wanted_by}) is starts


@pytest.fixture
def boot_file(monkeypatch, tmp_path):
    monkeypatch.setattr(at_boot, "BOOT_PLACES", [str(tmp_path)])
    monkeypatch.setattr(systemd, "RUNNING_SYSTEMD", "/")
    monkeypatch.setattr(at_boot.os, "geteuid", lambda: 0)
    return tmp_path / "job"


@pytest.mark.parametrize(
    ("line", "starts"),
    [("/opt/bin/zkServer.sh start", True), ("@reboot /root/all.sh", True), ("# zkServer.sh start", False), ("", False)],
)
def test_a_server_without_a_unit_needs_a_line_that_may_start_it(boot_file, line: str, starts: bool) -> None:
    boot_file.write_text(f"true\n{line}\n")
    assert at_boot.may_start_at_boot(at_boot.NAMES_SERVER) is starts


@pytest.mark.parametrize(
    ("policy", "line", "starts"),
    [("always", "", True), ("", "ExecStart=docker compose up -d", True), ("", "", False), ("on-failure", "", False)],
)
def test_a_container_needs_a_restart_policy_or_a_unit(boot_file, policy: str, line: str, starts: bool) -> None:
    boot_file.write_text(line)
    inspected = {"State": {"Running": True, "Pid": 7}, "HostConfig": {"RestartPolicy": {"Name": policy}}}
    assert supervision_of({"unit": ""}, inspected, {}) == {"starts_at_boot": starts}
